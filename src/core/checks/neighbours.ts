/** Judges the neighbours that FRR reports as JSON. */
import { isObject, parseJson } from '../base/json.ts'
import type { HasNeighbour } from '../spec/check.ts'
import { excerpt } from './output.ts'
import { belongsTo, type Ports } from './places.ts'
import { fail, pass, type Verdict } from './report.ts'

interface Neighbour {
  /** Its addresses, and its router id. */
  readonly addresses: readonly unknown[]
  readonly state: unknown
}

type Fields = Readonly<Record<string, unknown>>

/** Returns the command of vtysh that lists the neighbours. */
export function neighboursCommand({ kind, ipv6 }: HasNeighbour): string {
  if (kind === 'bgp') return 'show bgp neighbors json'
  return ipv6 === true ? 'show ipv6 ospf6 neighbor detail json' : 'show ip ospf neighbor json'
}

export function judgeNeighbour(check: HasNeighbour, stdout: string, network: Ports): Verdict {
  const { kind, neighbour } = check
  const protocol = kind.toUpperCase()
  const all = parseJson(stdout)
  if (!isObject(all)) return fail(`FRR lists no ${protocol} neighbours: ${excerpt(stdout)}`)
  const isNeighbour = belongsTo(network, neighbour)
  const states = neighboursIn(check, all)
    .filter(({ addresses }) => addresses.some(isNeighbour))
    .map(({ state }) => (typeof state === 'string' ? state : 'unknown'))
  const up = states.find((state) => /^(?:Established|Full)\b/.test(state))
  if (up !== undefined) return pass(`${neighbour} is ${up}`)
  const [state] = states
  return fail(state === undefined ? `${neighbour} is no ${protocol} neighbour` : `${neighbour} is ${state}`)
}

function neighboursIn({ kind, ipv6 }: HasNeighbour, all: Fields): Neighbour[] {
  if (kind === 'bgp')
    return entriesOf(all).flatMap(([key, peer]) => {
      // The key of an unnumbered session is its interface.
      const address = peer['bgpNeighborAddr'] ?? key
      const isWanted = ipv6 !== true || (typeof address === 'string' && address.includes(':'))
      return isWanted ? [{ addresses: [address], state: peer['bgpState'] }] : []
    })
  if (ipv6 === true)
    return entriesOf(all).map(([key, peer]) => ({
      addresses: [key.split('%')[0], peer['linkLocalAddress']],
      state: peer['neighborState']
    }))
  // FRR 8 has renamed `address` and `state`.
  return entriesOf(all['neighbors']).map(([id, peer]) => ({
    addresses: [id, peer['ifaceAddress'] ?? peer['address']],
    state: peer['nbrState'] ?? peer['state']
  }))
}

/** Returns the objects of a map with their keys. A value can be a list of objects. */
function entriesOf(map: unknown): (readonly [string, Fields])[] {
  return Object.entries(isObject(map) ? map : {}).flatMap(([key, value]) =>
    [value]
      .flat()
      .filter(isObject)
      .map((fields) => [key, fields] as const)
  )
}
