/** Connects the members of a private network (core/members) to the trunks and to the fabric of their vLAN. */
import { rangesOf } from '#core/access/addresses.ts'
import type { HostKey, Instant, LanKey, Mac } from '#core/base/ids.ts'
import { Members } from '#core/members/members.ts'
import { encodeMemberMessage, type MemberMessage } from '#core/members/message.ts'
import { macAt, macNumber } from '#frame/ethernet.ts'
import { MemberTable } from '#frame/member-table.ts'
import { hasOffload, offloadHeaderBytes } from '#frame/offload.ts'
import { answerTo, solicitedAddress } from '#frame/solicitation.ts'
import { controlType } from '#frame/trunk/control.ts'
import type { MemberPort } from '../base/contract.ts'
import type { Trunk } from '../trunks/trunk.ts'
import type { Trunks } from '../trunks/trunks.ts'
import { acceptingTags } from './accepting-tags.ts'

interface Parts {
  readonly self: HostKey
  readonly lan: LanKey
  readonly trunks: Trunks
  /** Handles a frame that would take a trunk if that had a path. */
  noteFrame(trunk: Trunk): void
  readonly suspectActive: () => void
}

export class LanMembers {
  readonly members: Members
  readonly table: MemberTable
  readonly #parts: Parts
  #hostsByMac = new Map<Mac, HostKey>()
  /** The ports of other hosts. */
  readonly #portsByAddress = new Map<bigint, MemberPort>()

  constructor(parts: Parts) {
    this.#parts = parts
    const { self, lan, trunks, suspectActive } = parts
    const indexOf = (host: HostKey): number => trunks.toPeer(host).index
    const table = new MemberTable({
      frameTo: (trunk) => this.#noteFrameTo(trunks.byIndex(trunk)),
      frameToGroup: (group) => this.members.streams.noteFrame(group, this.#now)
    })
    this.table = table
    this.members = new Members({
      self,
      tags: acceptingTags(lan, trunks),
      send: (to, message) => this.#send(to, message),
      isUp: (host) => trunks.find(host)?.up === true,
      isAnswering: (host) => trunks.find(host)?.isAnswering === true,
      needTrunk: (host) => trunks.noteUse(host),
      setShortcut: (peer, shortcut) => table.shortcuts.set(indexOf(peer), shortcut),
      setGroups(host, groups) {
        if (groups === null) table.groups.delete(indexOf(host))
        else table.groups.set(indexOf(host), new Set(groups))
      },
      setListeners(group, hosts) {
        if (hosts === null) return void table.listeners.delete(group)
        // The vSwitch can know a member before this host does.
        const listeners = hosts.map((host) => trunks.find(host)?.index)
        if (listeners.every((trunk) => trunk !== undefined)) table.listeners.set(group, listeners)
        else table.listeners.delete(group)
      },
      suspectActive
    })
  }

  get #now(): Instant {
    return this.#parts.trunks.unstalledMs as Instant
  }

  configure(hosts: ReadonlySet<HostKey>, ports: readonly MemberPort[]): void {
    const { self } = this.#parts
    this.table.ownMacs = new Set(ports.flatMap(({ host, mac }) => (host === self ? macNumber(mac) : [])))
    this.#hostsByMac = new Map(ports.map(({ mac, host }) => [mac, host]))
    this.#portsByAddress.clear()
    for (const port of ports) {
      if (port.host === self || !hosts.has(port.host)) continue
      for (const { first } of rangesOf(port.addresses)) this.#portsByAddress.set(first, port)
    }
    this.members.configure(hosts, ports, this.#now)
  }

  #noteFrameTo(trunk: Trunk): void {
    this.members.shortcuts.noteFrame(trunk.peer, this.#now)
    this.#parts.noteFrame(trunk)
  }

  /** Returns whether only a grant of the vSwitch can give a shortcut to a MAC. */
  needsGrant(mac: Mac): boolean {
    const host = this.#hostsByMac.get(mac)
    return host === undefined || this.members.shortcuts.needsGrant(host, this.#now)
  }

  /**
   * Spares the other members a local member's request for the MAC of a recorded address. If the shortcut to its owner works,
   * this replaces the frame at `at` by the answer, and returns the answer's length. Otherwise it returns null, and addresses
   * the request to the owner alone, so that a dead member stays unreachable. A repeated request stays a broadcast, because
   * another member may have taken the address over.
   */
  resolve(at: number, length: number): number | null {
    const { trunks } = this.#parts
    const { bytes, view } = trunks.buffers.memory
    // A guest behind the member needs the vSwitch in any case.
    const isPlain = this.table.ownMacs.has(macAt(view, at + 6)) && !hasOffload(bytes, at - offloadHeaderBytes)
    const address = isPlain ? solicitedAddress(view, at, length) : null
    const owner = address === null ? undefined : this.#portsByAddress.get(address)
    if (owner === undefined) return null
    this.#noteFrameTo(trunks.toPeer(owner.host))
    const reach = this.members.shortcuts.reachOf(owner.host, this.#now)
    const mac = Uint8Array.fromHex(owner.mac.replaceAll(':', ''))
    if (reach === 'pending') bytes.set(mac, at)
    if (reach !== 'direct') return null
    const answer = answerTo(bytes.subarray(at, at + length), mac)
    bytes.set(answer, at)
    return answer.length
  }

  #send(to: HostKey, message: MemberMessage): void {
    const { self, lan, trunks } = this.#parts
    if (to === self) this.members.receive(self, message, this.#now)
    else trunks.toPeer(to).control.queue(controlType.member, lan, encodeMemberMessage(message))
  }
}
