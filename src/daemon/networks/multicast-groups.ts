/**
 * Passes the multicast groups of this host's kernel to the slices of its private networks (core/members). The kernel's own
 * list is complete, whereas a firewall can drop IGMP and MLD, and a packet socket joins a group without them.
 */
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { groupsOf, hasMulticastRouter } from '#core/doors/kernel-groups.ts'
import { isAttached, isDevice } from '#core/layout/doors.ts'
import type { Group } from '#core/members/message.ts'
import { privateLanOf } from '#core/run/reconcile.ts'
import { entitiesOn } from '#core/spec/lan-index.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { readOrEmpty } from '#process/files/read.ts'
import type { SliceStatus } from '#slice/status.ts'
import { openOwnNetlinkSocket } from '#syscalls/jails/netlink.ts'
import { acceptsAllMulticast, indexOf } from '#syscalls/jails/rtnetlink.ts'
import { close } from '#syscalls/libc.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import type { Records } from '../records/records.ts'
import type { Slice } from '../slices/slice.ts'
import type { Slices } from '../slices/slices.ts'
import type { Doors } from '../doors/doors.ts'

/** Most changes come with a report that the slice sees. This interval finds the others. */
const pollMs = 2_000

interface Parts {
  readonly self: HostId
  readonly records: Records
  readonly slices: Slices
  readonly doors: Doors
  readonly log: Log
}

export class MulticastGroups {
  readonly #parts: Parts
  /** The groups that each connection to a slice has carried last. A slice forgets them when its connection ends. */
  readonly #sent = new WeakMap<SliceStatus, string>()
  readonly #timer: NodeJS.Timeout

  constructor(parts: Parts) {
    this.#parts = parts
    this.#timer = setInterval(() => {
      for (const { violin } of parts.slices.all()) this.update(violin)
    }, pollMs)
  }

  update(violin: ViolinId): void {
    const slice = this.#parts.slices.get(violin)
    if (slice === null) return
    this.#send(slice).catch((error: unknown) =>
      this.#parts.log.debug('groups not passed on', { violin, reason: errorData(error).message })
    )
  }

  close(): void {
    clearInterval(this.#timer)
  }

  async #send(slice: Slice): Promise<void> {
    const { self, records } = this.#parts
    const spec = records.view.violins.get(slice.violin)?.spec ?? null
    const lan = spec === null ? undefined : privateLanOf(spec)
    if (spec === null || lan === undefined || isPreviousSlice(slice)) return
    const local = entitiesOn(spec.entities, lan.name).filter(({ hosts }) => hosts.includes(self))
    const lists = local.map((entity) => this.#groupsOf(slice.violin, entity))
    const groups = lists.every((list) => list !== null) ? lists.flat() : null
    const { hello } = slice
    const text = JSON.stringify(groups)
    if (this.#sent.get(hello) === text) return
    this.#sent.set(hello, text)
    await slice.call('setGroups', { groups }).catch(() => this.#sent.delete(hello))
  }

  /** Returns null if the entity may listen to any group. The gateway of a device routes no multicast. */
  #groupsOf(violin: ViolinId, entity: SpecEntity): readonly Group[] | null {
    if (!isAttached(entity)) return isDevice(entity) ? [] : null
    const device = this.#parts.doors.deviceOf(violin, entity.name)
    try {
      return device === null ? [] : readGroups(device)
    } catch {
      // Another program has renamed or removed the interface.
      return null
    }
  }
}

/** Returns the groups of an interface; null: it accepts all. Throws SyscallError. */
function readGroups(device: string): readonly Group[] | null {
  using descriptors = new DisposableStack()
  const socket = descriptors.adopt(openOwnNetlinkSocket('route'), close)
  const routerTables = ['ip_mr_vif', 'ip6_mr_vif'].map((name) => readOrEmpty(`/proc/self/net/${name}`))
  const acceptsAll =
    acceptsAllMulticast(socket, indexOf(socket, device)) ||
    routerTables.some((table) => hasMulticastRouter(table, device))
  return acceptsAll ? null : groupsOf(readOrEmpty('/proc/self/net/dev_mcast'), device)
}
