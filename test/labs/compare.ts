/** Compares a machine with its lab's files, and finds the note or warning that reports each difference. */
import { type Machine, present } from './facts.ts'
import type { Observed } from './probe.ts'

export interface Difference {
  readonly machine: string
  readonly text: string
  /** Null: nothing reports it. */
  readonly note: string | null
}

/** Lines in the output of a script that show a failed command. */
const errorLine =
  /: (?:command )?not found$|^RTNETLINK answers|^Error: |^Cannot find device|SIOC\w+: |unrecognized option|^Usage: /

/** Returns the name of a machine in VIOLIN. */
export function entityOf(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replaceAll(/^-|-$/g, '')
}

/** `notes`: those of the import as `FILE:LINE: TEXT`, and the warnings of `apply` as `MACHINE: TEXT`. */
export function compare(machine: Machine, observed: Observed, notes: readonly string[]): Difference[] {
  const { name, facts } = machine
  const entity = entityOf(name)
  const warnings = notes.filter((note) => note.startsWith(`${entity}: `))
  const imported = notes.filter((note) => /^\S*\/.*:\d+: /.test(note))
  // These concern all commands of the machine.
  const general = [
    ...imported.filter(
      (note) => note.includes(`commands of ${entity} are not`) || note.includes('too large to run')
    ),
    ...warnings.filter((note) => /ended early|still runs|more warnings/.test(note))
  ]
  const differences: Difference[] = []
  const add = (text: string, note: string | undefined): void =>
    void differences.push({ machine: name, text, note: note ?? null })
  for (const [key, { value, origin }] of facts) {
    const values = observed.get(key) ?? []
    if (value === present ? values.length > 0 : values.includes(value)) continue
    const text = `${key} is ${values.length === 0 ? 'missing' : `${values.join(', ')} instead of ${value}`} (${origin})`
    const isAboutFile = (note: string): boolean =>
      note.includes(`${origin} of ${entity} `) || note.includes(`/${name}${origin}:0: `)
    const isRouting = (note: string): boolean => note.includes(`FRR configuration of ${entity} `)
    if (key.startsWith('file ')) add(text, imported.find(isAboutFile))
    else
      add(
        text,
        warnings.find((note) => note.includes(` ${origin}: `)) ??
          imported.find((note) => note.includes(`/${origin}: `) && !/replaces|renamed/.test(note)) ??
          (key.startsWith('process ')
            ? warnings.find((note) => note.includes(`${key.slice(8)} did not start`))
            : undefined) ??
          (/^(?:process|address|neighbour) /.test(key) ? imported.find(isRouting) : undefined) ??
          general[0]
      )
  }
  for (const text of invented(machine, observed)) add(`${text}, which the lab does not state`, general[0])
  const error = observed.get('log')?.find((line) => errorLine.test(line))
  // A command whose status the lab itself ignores is no failure.
  if (error !== undefined && warnings.length === 0 && !machine.commands.some((line) => line.includes('||')))
    add(`its script printed: ${error}`, undefined)
  return differences
}

/** Returns the interfaces, addresses and routes that occur in none of the machine's commands and files. */
function invented({ facts, files, commands, isManaged }: Machine, observed: Observed): string[] {
  const text = [...commands, ...files.values()].join('\n').toLowerCase()
  // containerlab connects `eth0` to its management network, and Kathará adds an interface for ports.
  const nics = [...observed.keys()].filter((key) => /^interface eth\d+$/.test(key) && !facts.has(key))
  const management = isManaged ? nics[0]?.slice('interface '.length) : undefined
  return [...observed].flatMap(([key, values]) => {
    const [kind, nic = '', address = ''] = key.split(' ')
    if (facts.has(key) || nic === management) return []
    if (nics.includes(key)) return text.includes(nic) ? [] : [key]
    if (kind === 'address' && values.includes('static'))
      return text.includes(address.replace(/\/.*/, '')) ? [] : [key]
    if (kind !== 'route' && kind !== 'route6') return []
    return values
      .filter((via) => via !== 'automatic' && !text.includes(via))
      .map((via) => `${key} via ${via}`)
  })
}
