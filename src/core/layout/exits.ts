/** Exits of a private network: members that carry the traffic of others to the Internet. */
import type { HostId } from '../base/ids.ts'
import type { Spec } from '../spec/spec.ts'
import { addressOf } from './addresses.ts'
import { isAttached } from './doors.ts'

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
 * forwarding it. Access rules must pass the test and its answer.
 */
export const exitProbe = { network: '198.19.255.0/24', port: 9 } as const

export interface Exit {
  readonly name: string
  readonly host: HostId
  /** Its addresses in the private network, without prefix lengths. */
  readonly ipv4: string
  readonly ipv6: string | null
}

/** Returns the exits that the owner allows, in order of preference: as in the record, and failed ones last. */
export function exitsOf(
  { entities }: Pick<Spec, 'entities'>,
  hasFailed: (host: HostId) => boolean = () => false
): readonly Exit[] {
  const exits = entities.flatMap((entity) => {
    const [[nic], [host]] = [entity.nics, entity.hosts]
    if (entity.exit !== true || !isAttached(entity) || nic === undefined || host === undefined) return []
    const ipv4 = addressOf(nic, false)
    return ipv4 === undefined ? [] : [{ name: entity.name, host, ipv4, ipv6: addressOf(nic, true) ?? null }]
  })
  return exits.slice(0, maxExits).toSorted((a, b) => Number(hasFailed(a.host)) - Number(hasFailed(b.host)))
}
