/** Connects the production code of a private network's shortcuts to the trunks of a virtual host. */
import type { HostKey, Mac } from '#core/base/ids.ts'
import { Members } from '#core/members/members.ts'
import { decodeMemberMessage, encodeMemberMessage, type MemberMessage } from '#core/members/message.ts'
import { formatMac, macNumber } from '#frame/ethernet.ts'
import { MemberTable } from '#frame/member-table.ts'
import { acceptingTags } from './accepting-tags.ts'
import type { Host, Slice, World } from './contract.ts'
import { machineMac } from './frame-bytes.ts'

/** Returns whether a host of a private network has these shortcuts. The others stand for hosts of release 0.6.0. */
export function hasMemberShortcuts({ scenario }: World, host: Pick<Host, 'index'>): boolean {
  return scenario.pauses !== undefined && scenario.flows !== undefined && host.index % 5 !== 4
}

export function memberMac(hostIndex: number): Mac {
  const { high, low } = machineMac(hostIndex)
  return formatMac(high, low) as Mac
}

/** The simulated hosts send no multicast frames, and announce no groups. */
export class VirtualMembers {
  readonly members: Members
  readonly table: MemberTable

  constructor(world: World, host: Host, slice: Slice, lan: number) {
    const trunkTo = (key: HostKey) => world.trunk(host, world.hostByKey(key))
    this.table = new MemberTable({
      frameTo: (peer) => {
        this.members.shortcuts.noteFrame(world.host(peer).key, slice.now)
        slice.noteFrame(world.host(peer))
      },
      frameToGroup: () => undefined
    })
    this.table.ownMacs = new Set([macNumber(memberMac(host.index))])
    this.members = new Members({
      self: host.key,
      tags: acceptingTags(world, host, slice, lan),
      send: (to, message) =>
        trunkTo(to)?.send(host, message.kind, () => {
          const decoded = decodeMemberMessage(encodeMemberMessage(message)) as MemberMessage
          world.hostByKey(to).slice.lans.get(lan)?.receiveMemberMessage(host, decoded)
        }),
      isUp: (peer) => trunkTo(peer)?.isUp(host) === true,
      isAnswering: (peer) => trunkTo(peer)?.isAnswering(host) === true,
      needTrunk: (peer) => {
        world.createTrunk(host.index, world.hostByKey(peer).index)
        trunkTo(peer)?.noteUse()
      },
      setShortcut: (peer, shortcut) => this.table.shortcuts.set(world.hostByKey(peer).index, shortcut),
      setGroups: () => undefined,
      setListeners: () => undefined,
      suspectActive: () => undefined
    })
  }
}
