/** How a file spells each kind of check. The key of a kind is its name. */
import type { Condition } from '#core/spec/check.ts'
import type { FileCheck } from './schema.ts'

interface Kind {
  /** The field of the check that has the value of the kind's key. */
  readonly subject: string
  /** The other keys that it allows. Their fields have the same names. */
  readonly options: readonly (keyof FileCheck)[]
}

export const kinds: Readonly<Record<Condition['kind'], Kind>> = {
  reachable: { subject: 'to', options: ['ipv6', 'tcp', 'path'] },
  unreachable: { subject: 'to', options: ['ipv6', 'tcp', 'unsent'] },
  route: { subject: 'prefix', options: ['via', 'protocol'] },
  bgp: { subject: 'neighbour', options: ['ipv6'] },
  ospf: { subject: 'neighbour', options: ['ipv6'] },
  dns: { subject: 'query', options: ['server', 'answer', 'ipv6'] },
  run: { subject: 'command', options: ['status', 'contains', 'matches', 'json'] }
}
