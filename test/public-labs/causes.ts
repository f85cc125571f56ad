/** Sorts notes and warnings by their causes. */

const failed = String.raw`ended with status \d+: .*`

/** The first pattern that matches counts. A note that matches none has the cause `other`. */
const patterns = [
  ['image', /an image of VIOLIN replaces/],
  [
    'program of the image',
    /no image has such a service|ended with status 127:|status 1: service \S+ start$|which the images of VIOLIN lack/
  ],
  ['names', / is renamed to |become one vLAN/],
  ['size', /exceeds? the limit|larger than \d+ bytes|too large to run|at most \d+ files/],
  ['shared folder', /shared folder| is a copy of |its own copy of /],
  [
    'kernel',
    new RegExp(
      `kernel (?:of \\S+ )?lacks|${failed}(?:type (?:vlan|vrf|bond|dummy|wireguard)|netem|ip tunnel|vlan_filtering|bridge vlan|mpls)`
    )
  ],
  [
    'file or user of the image',
    new RegExp(`${failed}(?:/etc/(?:apache2|bind|exim4|init\\.d|nginx|samba|squid|ssl)\\b|/\\.bashrc|chown )`)
  ],
  ['real network', /no connection to the real network|add a jetway|violin attach|is not published/],
  ['memory', /MiB of memory instead/],
  ['setting', /no such setting|certificates are not issued|no shutdown script/],
  ['routing', /FRR/],
  ['failed command', /ended with status|ended early|still runs|more warnings/]
] as const

export type Cause = (typeof patterns)[number][0] | 'follows from a missing program' | 'other'

/** The lab's own image is missing, or a program of it. */
export const imageCauses: readonly Cause[] = ['image', 'program of the image']

/** Returns the cause of each note. `ip` commands that fail after the kernel refused a device have that cause too. */
export function causesOf({
  notes,
  consequences = []
}: {
  readonly notes: readonly string[]
  readonly consequences?: readonly string[]
}): Map<string, Cause> {
  const causes = new Map<string, Cause>()
  const lacksDevice = new Set<string>()
  // A lab that has all its images lacks no program of them.
  const lacksImage = notes.some((note) => patterns[0][1].test(note))
  const possible = patterns.filter(([cause]) => lacksImage || cause !== 'program of the image')
  for (const note of notes) {
    const cause = possible.find(([, pattern]) => pattern.test(note))?.[0] ?? 'other'
    const [machine = ''] = note.split(': ')
    if (cause === 'kernel') lacksDevice.add(machine)
    const follows =
      cause === 'failed command' && lacksDevice.has(machine) && /\d: ip |more warnings/.test(note)
    const isConsequence = consequences.includes(note) && !imageCauses.includes(cause)
    causes.set(note, isConsequence ? 'follows from a missing program' : follows ? 'kernel' : cause)
  }
  return causes
}

/**
 * Returns whether a text only reports the result of a lab's own line. All others state that VIOLIN differs from the lab's
 * tool. Only a replay can show that the line has the same result there.
 */
export function isWarning(text: string, cause: Cause): boolean {
  const result = /^[\w-]+: (?:FRR refused |\S+ (?:a command ended with|ended early with|still runs after) )/
  return cause !== 'kernel' && result.test(text)
}

/** Returns the programs and services that an image of VIOLIN lacks. */
export function missingPrograms(notes: readonly string[]): string[] {
  return notes.flatMap((note) => {
    const [, service, program] = /(\S+) is not started: no image|status 127: *(\S+)/.exec(note) ?? []
    return (
      service ??
      (program === undefined || /^(?:bash|systemctl|service|\/etc\/init)/.test(program) ? [] : program)
    )
  })
}
