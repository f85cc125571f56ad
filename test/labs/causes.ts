/** Sorts notes and warnings by their causes. */

/** The first pattern that matches counts. A note that matches none has the cause `other`. */
const patterns = [
  ['image', /an image of VIOLIN replaces/],
  ['program of the image', /no image has such a service|ended with status 127:/],
  ['names', / is renamed to |become one vLAN/],
  ['size', /exceed the limit|larger than \d+ bytes|too large to run|at most \d+ files/],
  ['shared folder', /no shared folder|ended with status \d+: .*(?:\/shared|hostlab)\//],
  [
    'kernel',
    /ended with status \d+: .*(?:type (?:vlan|vrf|bond|dummy|wireguard)|netem|ip tunnel|vlan_filtering|bridge vlan|mpls)/
  ],
  ['real network', /use a jetway|add a jetway|violin attach|is not published/],
  ['routing', /FRR/],
  ['failed command', /ended with status|ended early|still runs/]
] as const

export type Cause = (typeof patterns)[number][0] | 'other'

/** Causes that disappear with the lab's own image. */
export const imageCauses: readonly Cause[] = ['image', 'program of the image']

export function causeOf(note: string): Cause {
  return patterns.find(([, pattern]) => pattern.test(note))?.[0] ?? 'other'
}

export function causesOf({ notes }: { readonly notes: readonly string[] }): Map<string, Cause> {
  return new Map(notes.map((note) => [note, causeOf(note)]))
}
