/**
 * Generates the routing rules for the routes that a member accepts. These routes have a table of their own, which the mesh
 * skips: the subnet of a site can contain the only address at which its members are reachable.
 */
import { attachedPrefix } from './interface-names.ts'
import { meshSelectors } from './mesh-bypass.ts'

/** Marks the routes and their rules (rtnetlink(7)). It is above the numbers of routing daemons. */
export const acceptedProtocol = 218
/** The table of `violin0`. Its rules follow those of an exit. */
const firstTable = 4800
const tableStep = 10

/** Returns the routing table of an interface, which is also the priority of its first rule. */
export function routeTableOf(device: string): number {
  return firstTable + tableStep * Number(device.slice(attachedPrefix.length))
}

/**
 * Returns commands for `ip -4` that lead new connections, and packets from `sources`, to the table.
 * Packets with another source keep their usual routes, so answers leave where their requests arrived. So do packets to `excepted`.
 */
export function addRulesCommands(
  device: string,
  sources: readonly string[],
  ownPorts: readonly string[],
  excepted: readonly string[]
): string[] {
  const table = routeTableOf(device)
  const add = (step: number, rule: string): string =>
    `rule add priority ${table + step} protocol ${acceptedProtocol} ${rule}`
  return [
    // The kernel ignores a `goto` until its target exists.
    add(2, 'nop'),
    ...meshSelectors(ownPorts).map((packets) => add(0, `${packets} goto ${table + 2}`)),
    ...excepted.map((subnet) => add(0, `to ${subnet} goto ${table + 2}`)),
    ...['0.0.0.0/32', ...sources].map((from) => add(1, `from ${from} lookup ${table}`))
  ]
}

/** Returns the priorities of an interface's rules, in the order in which they can be removed. */
export function rulePriorities(device: string): number[] {
  return [1, 0, 2].map((step) => routeTableOf(device) + step)
}

/** Returns commands for `ip -4` that remove the rules of an interface, if it has any. */
export function removeRulesCommands(device: string): string[] {
  return rulePriorities(device).map((one) => `rule flush priority ${one} protocol ${acceptedProtocol}`)
}
