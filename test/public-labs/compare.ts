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
export function compare(
  observations: ReadonlyMap<Machine, Observed>,
  notes: readonly string[]
): Difference[] {
  const found = [...observations].flatMap(([machine, observed]) => differencesOf(machine, observed, notes))
  return found.map(({ machine, text, note, peer }) => {
    // A neighbour cannot answer for an address that it lacks.
    const address = ` ${text.split(' ')[2]}/`
    const cause = found.find(
      (one) => one.machine === peer && one.text.startsWith('address ') && one.text.includes(address)
    )
    return { machine, text, note: note ?? cause?.note ?? null }
  })
}

function differencesOf(machine: Machine, observed: Observed, notes: readonly string[]) {
  const entity = entityOf(machine.name)
  const found: { text: string; note?: string | undefined; peer?: string | undefined }[] = []
  for (const [key, { value, origin, peer }] of machine.facts) {
    const values = observed.get(key) ?? []
    if (value === present ? values.length > 0 : values.includes(value)) continue
    const is = values.length === 0 ? 'missing' : `${values.join(', ')} instead of ${value}`
    const note = notes.find((one) => explains(one, machine.name, key, origin))
    found.push({ text: `${key} is ${is} (${origin})`, note, peer })
  }
  const rewritten = notes.find((note) => note.includes('too large to run as written'))
  for (const text of invented(machine, observed))
    found.push({ text: `${text}, which the lab does not state`, note: rewritten })
  const error = observed.get('log')?.find((line) => errorLine.test(line))
  const warning = notes.find((note) => note.startsWith(`${entity}: `))
  if (error !== undefined && warning === undefined)
    found.push({ text: `its script printed: ${error}`, note: rewritten })
  return found.map((one) => ({ machine: machine.name, ...one }))
}

/** Returns whether a note is about the line, file or service from which a fact comes. A replaced image explains nothing. */
function explains(note: string, name: string, key: string, origin: string): boolean {
  const entity = entityOf(name)
  const has = (...parts: string[]): boolean => parts.some((part) => note.includes(part))
  if (has('an image of VIOLIN replaces', ' is renamed to ')) return false
  if (key.startsWith('file ')) return has(`${origin} of ${entity} `, `/${name}${origin}:0: `)
  if (has(`/${origin}: `, `commands of ${entity} are not imported`, 'too large to run as written'))
    return true
  if (has(`FRR configuration of ${entity} `)) return /^(?:process|address|neighbour) /.test(key)
  if (!note.startsWith(`${entity}: `)) return false
  if (key.startsWith('process ') && has(`${key.slice('process '.length)} did not start`)) return true
  return has(
    ` ${origin}: `,
    ' more warnings',
    ...['ended early', 'still runs'].map((how) => `${origin.replace(/:\d+$/, '')} ${how}`)
  )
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
    const own = kind === 'route' ? /^address eth0 ([\d.]+\.)\d+\//m : /^address eth0 ((?!fe80)\S+::)\w+\//m
    const [, gateway] = own.exec([...observed.keys()].join('\n')) ?? []
    return values
      .filter((via) => !(management === 'eth0' && nic === 'default' && via === `${gateway}1`))
      .filter((via) => via !== 'automatic' && !text.includes(via))
      .map((via) => `${key} via ${via}`)
  })
}
