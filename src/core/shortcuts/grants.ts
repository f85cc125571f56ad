/** The part of the vSwitch in shortcuts: it tells two edges that exchange frames which MACs the other one owns. */
import type { HostKey, Instant, Mac } from '../base/ids.ts'
import { maxShortcutPorts } from './message.ts'
import { leaseMs, retryMs, type ShortcutEnvironment } from './types.ts'

export class Grants {
  readonly #env: Pick<ShortcutEnvironment, 'send' | 'roundTripMs'>
  /** As the election decides. */
  readonly #macs = new Map<HostKey, readonly Mac[]>()
  readonly #owners = new Map<Mac, HostKey>()
  /** For each edge, the hosts about which it got a grant, and when. */
  readonly #granted = new Map<HostKey, Map<HostKey, Instant>>()

  constructor(env: Pick<ShortcutEnvironment, 'send' | 'roundTripMs'>) {
    this.#env = env
  }

  /** Sets the MACs that a host owns. With `isActive`, the edges that have a grant for it learn of a change at once. */
  setMacs(host: HostKey, macs: readonly Mac[], isActive: boolean, now: Instant): void {
    const former = this.#macs.get(host) ?? []
    if (former.length === macs.length && macs.every((mac) => this.#owners.get(mac) === host)) return
    for (const mac of former) if (this.#owners.get(mac) === host) this.#owners.delete(mac)
    for (const mac of macs) this.#owners.set(mac, host)
    this.#macs.set(host, macs)
    for (const [edge, peers] of isActive ? this.#granted : [])
      if (now - (peers.get(host) ?? -Infinity) < leaseMs) this.#send(edge, host)
  }

  /** Handles that an edge sends frames to some MACs. */
  receiveWant(from: HostKey, macs: readonly Mac[], now: Instant): void {
    for (const owner of new Set(macs.map((mac) => this.#owners.get(mac)))) {
      if (owner === undefined || owner === from) continue
      this.#grant(from, owner, now)
      this.#grant(owner, from, now)
    }
  }

  /** Answers every retry, but requests of both edges at the same time only once. */
  #grant(edge: HostKey, about: HostKey, now: Instant): void {
    const peers = this.#granted.get(edge) ?? new Map<HostKey, Instant>()
    this.#granted.set(edge, peers)
    if (now - (peers.get(about) ?? -Infinity) < retryMs / 2) return
    peers.set(about, now)
    this.#send(edge, about)
  }

  #send(edge: HostKey, host: HostKey): void {
    const macs = this.#macs.get(host) ?? []
    const rttMs = Math.ceil(this.#env.roundTripMs(host) ?? 0xffff)
    this.#env.send(edge, { kind: 'grant', host, rttMs, macs: macs.length > maxShortcutPorts ? [] : macs })
  }
}
