/** Exits of a private network: members that carry the traffic of others to the Internet. */
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import type { HostId } from '../base/ids.ts'
import type { Spec } from '../spec/spec.ts'
import { addressOf } from '../layout/addresses.ts'
import { isAttached } from '../layout/doors.ts'
import { chooseNextHop, type Move, type ProbeHistory } from './next-hop.ts'

/** Exits of one private network. */
export const maxExits = 16

/** Stands for every exit of a private network, in place of the name of one. */
export const anyExit = 'any'

/** Networks that are not the Internet: private, shared, loopback, link-local, multicast and reserved (RFC 6890). */
export const notInternet = {
  ipv4: [
    '0.0.0.0/8',
    '10.0.0.0/8',
    '100.64.0.0/10',
    '127.0.0.0/8',
    '169.254.0.0/16',
    '172.16.0.0/12',
    '192.0.0.0/24',
    '192.168.0.0/16',
    '224.0.0.0/3'
  ],
  ipv6: ['::/3', '4000::/2', '8000::/1']
} as const

/**
 * Members test an exit with a TCP connection to an address of this network (RFC 2544), which the exit resets instead of
 * forwarding it. Access rules pass the test and its answer.
 */
export const exitProbe = { network: '198.19.128.0/17', port: 9 } as const

/**
 * Every exit answers DNS queries to this address and to those of {@link exitProbe}, with the name servers of its own host.
 * Access rules pass them, and the exit decides who may ask (access/exit-users.ts).
 */
export const exitResolver = '198.19.0.53'

export interface Exit {
  readonly name: string
  readonly host: HostId
  /** Its addresses in the private network, without prefix lengths. */
  readonly ipv4: string
  readonly ipv6: string | null
}

/** Returns the exits that the owner allows, in the order of the record. */
export function exitsOf({ entities }: Pick<Spec, 'entities'>): readonly Exit[] {
  const exits = entities.flatMap((entity) => {
    const [nic] = entity.nics
    const [host] = entity.hosts
    if (entity.exit !== true || !isAttached(entity) || nic === undefined || host === undefined) return []
    const ipv4 = addressOf(nic, false)
    return ipv4 === undefined ? [] : [{ name: entity.name, host, ipv4, ipv6: addressOf(nic, true) ?? null }]
  })
  return exits.slice(0, maxExits)
}

/**
 * Returns the address with which an exit is tested. Each exit has its own, because routes select the exit by it. Thus an
 * exit that tests other exits has no route for its own address, and treats the test as traffic to the Internet.
 */
export function probeAddressOf(network: string, exit: HostId): string {
  let hash = 0
  // The modulus leaves the last addresses to routers (routers.ts).
  for (const letter of `${network} ${exit}`) hash = (hash * 31 + letter.charCodeAt(0)) % 32_749
  return `198.19.${128 + (hash >> 8)}.${hash & 0xff}`
}

/** Returns the exits among which a host chooses, in its own order. `wanted` is empty for any exit. */
export function wantedExits(exits: readonly Exit[], wanted: readonly HostId[]): readonly Exit[] {
  return wanted.length === 0 ? exits : wanted.flatMap((one) => exits.filter(({ host }) => host === one))
}

/** Returns the exit to use, and the move that leads there from the address `current` (next-hop.ts). */
export function chooseExit(
  exits: readonly Exit[],
  current: string | null,
  historyOf: (exit: Exit) => ProbeHistory | null
): { readonly exit: Exit | undefined; readonly move: Move | null } {
  const offered = exits.map((exit) => ({ exit, via: exit.ipv4, history: historyOf(exit) }))
  const { hop, move } = chooseNextHop(offered, current)
  return { exit: hop?.exit, move }
}

/** Returns a spec in which a member is an exit, or is none. Throws ViolinError `unknown-entity`, `too-large`. */
export function withExit(spec: Spec, member: string, isExit: boolean): Spec {
  const entity = spec.entities.find((one) => one.name === member && isAttached(one))
  if (entity === undefined)
    throw new ViolinError(
      'unknown-entity',
      `no host of ${spec.name} is named ${member}`,
      `choose one of ${nearestNames(member, spec.entities.filter(isAttached))}`
    )
  const { exit, ...plain } = entity
  if (isExit && exit === undefined && exitsOf(spec).length >= maxExits)
    throw new ViolinError(
      'too-large',
      `${spec.name} already has ${maxExits} exits`,
      `remove one: violin network exit allow ${spec.name} MEMBER --undo`
    )
  const changed = isExit ? { ...plain, exit: true as const } : plain
  return { ...spec, entities: spec.entities.map((one) => (one === entity ? changed : one)) }
}
