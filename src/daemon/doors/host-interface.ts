/**
 * A jetway with `interface:`: a TAP in this host's own network, with at most the address of `ip:`. The name from the record is
 * only an alternative one, so it matches no rule of the host's firewall, and closing the door removes no other interface.
 */
import { ViolinError } from '#core/base/errors.ts'
import { attachedRules, deadEndRules } from '#core/doors/jetway-rules.ts'
import { hostAddressOf, isHostInterface } from '#core/spec/host-interface.ts'
import { close } from '#syscalls/libc.ts'
import { isIpv6Off } from '#syscalls/sockets/interfaces.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { assertNoOverlap, isolateInterface } from './attached.ts'
import { type Door, type DoorPlan, txQueueLength } from './door.ts'
import { OwnedTable } from './owned-table.ts'
import { ip, ipJson } from './tools.ts'

/** Opens the jetway. Throws ViolinError `refused` if the name is not valid, or it or the subnet is in use; SyscallError. */
export async function openHostInterface(plan: DoorPlan, name: string): Promise<Door> {
  const { device, mac, mtu, offload, ownPorts } = plan
  await assertInterfaceFree(name)
  const tableName = `violin_${device}`
  const rules = attachedRules({ table: tableName, device, reach: [], subnet: null, ownPorts })
  const address = hostAddressOf(plan.entity)
  if (address !== undefined) {
    await assertNoOverlap({ name: plan.lan.name, subnet: address })
    rules.push(...deadEndRules(tableName, device, address))
  }
  await using undo = new AsyncDisposableStack()
  const table = await OwnedTable.open({ table: `inet ${tableName}`, rules, device, sources: [] })
  undo.defer(() => table.close())
  const tap = undo.adopt(openTap(device, { offload }), close)
  configureInterface(device, { mac, mtu, txQueueLength })
  isolateInterface(device, !isIpv6Off())
  await ip([
    `link property add dev ${device} altname ${name}`,
    ...(address === undefined ? [] : [`address add ${address} dev ${device}`]),
    `link set ${device} up`
  ])
  undo.move()
  return { ...table.asDoor(), tap, device, text: `interface ${name} (${device})` }
}

/** Throws ViolinError `refused` unless a new interface can have this name. */
export async function assertInterfaceFree(name: string): Promise<void> {
  if (!isHostInterface(name))
    throw new ViolinError('refused', 'the name of its interface is not valid', 'choose another name')
  if ((await ipJson('link', 'show', 'dev', name).catch(() => null)) !== null)
    throw new ViolinError('refused', `this host already has an interface ${name}`, 'choose another name')
}
