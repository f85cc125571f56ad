/** Chooses a first command to run in a new VIOLIN. Pure. */
import type { Show, ShowEntity } from '#api/results.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { isMachine } from '#core/spec/drivers.ts'

interface Address {
  readonly entity: ShowEntity
  readonly lan: string
  /** With its prefix length. */
  readonly ip: string
}

/**
 * Returns the arguments of `violin` for a ping between neighbours, which depends on no route. Without neighbours, the
 * command lists addresses. Null: no machine runs. `hasNames`: the machines resolve each other's names.
 */
export function firstCommand(
  { name, entities }: Pick<Show, 'name' | 'entities'>,
  hasNames = true
): string | null {
  const machines = entities
    .filter(({ state, driver, by }) => state === 'running' && isMachine({ driver }) && by === null)
    .toSorted((a, b) => Number(a.kind === 'router') - Number(b.kind === 'router'))
  const addresses = machines.flatMap((entity) =>
    entity.nics.flatMap(({ lan, up, ips }) => (up ? ips.map((ip) => ({ entity, lan, ip })) : []))
  )
  for (const [from, ...others] of Map.groupBy(addresses, ({ lan }) => lan).values()) {
    const to = others.find((other) => areNeighbours(from as Address, other))
    if (from !== undefined && to !== undefined)
      return `exec ${name}/${from.entity.name} -- ping -c 3 ${targetOf(to, hasNames)}`
  }
  return machines[0] === undefined ? null : `exec ${name}/${machines[0].name} -- ip addr`
}

function areNeighbours(a: Address, b: Address): boolean {
  const first = parseNetwork(a.ip)
  const second = parseNetwork(b.ip)
  return a.entity !== b.entity && first !== null && second !== null && overlaps(first, second)
}

/** The name of a machine with several addresses can stand for one on another vLAN. */
function targetOf({ entity, ip }: Address, hasNames: boolean): string {
  return hasNames && entity.nics.flatMap(({ ips }) => ips).length === 1 ? entity.name : ip.replace(/\/.*/, '')
}
