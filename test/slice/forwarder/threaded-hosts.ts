/**
 * Two hosts in network namespaces, each with several forwarding threads and vLANs. The machine of a host is on
 * all vLANs. Needs root.
 */
import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { hostKeyOf, lanKeyOf } from '#core/base/derive.ts'
import type { HostId, LanKey, Mac, ViolinId } from '#core/base/ids.ts'
import { descriptorsOf, openTrunkSockets } from '#daemon/slices/trunk-socket.ts'
import type { ThreadSockets } from '#slice/contract.ts'
import { ForwarderClient } from '#slice/forwarder-client/client.ts'
import { createKeyShare, deriveTrunkSession } from '#slice/trunks/keys.ts'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { inNamespace, type Site, Underlay } from './underlay.ts'

const hash = {
  sha256: (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest()
}
const violin = 'cd'.repeat(32) as ViolinId

interface Host extends Site {
  readonly id: HostId
  readonly port: number
  readonly sockets: readonly ThreadSockets[]
  readonly client: ForwarderClient
}

export class ThreadedHosts implements AsyncDisposable {
  readonly hosts: readonly [Host, Host]
  readonly #underlay: Underlay
  readonly #lans: readonly LanKey[]

  /** vLAN n belongs to thread n. */
  constructor(prefix: string, threads: number, lans = threads) {
    this.#underlay = new Underlay(prefix)
    this.#lans = Array.from({ length: lans }, (_, thread) => lanKeyOf(hash, `lan${thread}`))
    this.hosts = [this.#add(1, threads), this.#add(2, threads)]
    const [left, right] = this.hosts
    const halves = [left, right].map(({ underlayIp, port }) => createKeyShare([{ ip: underlayIp, port }]))
    const [leftHalf, rightHalf] = halves as [
      ReturnType<typeof createKeyShare>,
      ReturnType<typeof createKeyShare>
    ]
    for (const [self, peer, own, { half: peerHalf }] of [
      [left, right, leftHalf, rightHalf],
      [right, left, rightHalf, leftHalf]
    ] as const) {
      const peerKey = hostKeyOf(hash, peer.id)
      const parties = { violin, self: self.id, peer: peer.id, peerKey, own, peerHalf, authForMs: 3_600_000 }
      self.client.setTrunk(deriveTrunkSession(parties))
    }
    this.#configure()
  }

  /** Returns the address of a host's machine on the vLAN of a thread. */
  ip(host: Host, thread: number): string {
    return `192.168.${100 + thread}.${host.number}`
  }

  /** Resolves when all threads have a path to the other host, and each vLAN has a vSwitch. */
  async connected(): Promise<void> {
    for (const { client } of this.hosts) {
      const isConnected = async (): Promise<boolean> => {
        const status = await client.status()
        const isSwitched = status?.lans.every(({ active }) => active !== null) === true
        return isSwitched && status.trunks.length > 0 && status.trunks.every(({ up }) => up)
      }
      while (!(await isConnected())) await setTimeout(20)
    }
  }

  #add(number: number, threads: number): Host {
    const site = this.#underlay.site(number)
    const { port, sockets } = inNetworkNamespace(`/run/netns/${site.host}`, () =>
      openTrunkSockets({ first: 4790, last: 4799 }, threads)
    )
    const id = `12D3KooWThreads${number}` as HostId
    const ignore = (): void => undefined
    const client = new ForwarderClient({
      self: hostKeyOf(hash, id),
      sockets,
      events: {
        lan: ignore,
        trunk: ignore,
        trunkUsed: () => undefined,
        datagram: () => undefined,
        peersChanged: () => undefined,
        sessionNeeded: ignore,
        port: ignore,
        carrier: ignore,
        superseded: ignore,
        portLost: ignore,
        sessionsLost: ignore,
        failed: (error) => {
          throw error
        }
      }
    })
    return { ...site, id, port, sockets, client }
  }

  #configure(): void {
    const keys = this.hosts.map(({ id }) => hostKeyOf(hash, id))
    for (const host of this.hosts) {
      host.client.setLans(this.#lans.map((lan, thread) => ({ lan, thread, candidates: keys, members: keys })))
      for (const [thread, lan] of this.#lans.entries()) {
        const mac = `02:00:00:00:${thread.toString(16).padStart(2, '0')}:0${host.number}` as Mac
        const device = `eth${thread}`
        const fd = inNetworkNamespace(`/run/netns/${host.machine}`, () => {
          const tap = openTap(device, { offload: true })
          configureInterface(device, { mac, mtu: 1500, txQueueLength: 500, up: true })
          return tap
        })
        inNamespace(host.machine, 'ip', 'addr', 'add', `${this.ip(host, thread)}/24`, 'dev', device)
        host.client.addPort(lan, mac, { kind: 'tap', fd }, 0, null)
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { client, sockets } of this.hosts) {
      await client.stop()
      for (const fd of sockets.flatMap(descriptorsOf)) close(fd)
    }
    this.#underlay[Symbol.dispose]()
  }
}
