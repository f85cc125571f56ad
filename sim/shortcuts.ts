/** Connects the production code of shortcuts to the trunks of a virtual host, and ticks it. */
import { decodeShortcutMessage, encodeShortcutMessage } from '#core/shortcuts/message.ts'
import { Shortcuts } from '#core/shortcuts/shortcuts.ts'
import type { HostKey, Instant } from '#core/base/ids.ts'
import type { Host, Lan, Slice, World } from './contract.ts'
import { acceptingTags } from './accepting-tags.ts'

export class VirtualShortcuts {
  /** The tags under which this host sends directly, by peer. */
  readonly sendTags: Map<Host, number> = new Map()
  readonly #shortcuts: Shortcuts
  readonly #world: World
  readonly #host: Host
  readonly #slice: Slice
  #tickAt = Infinity

  constructor(world: World, host: Host, slice: Slice, { index, fabric }: Pick<Lan, 'index' | 'fabric'>) {
    this.#world = world
    this.#host = host
    this.#slice = slice
    const trunkTo = (key: HostKey) => world.trunk(host, world.hostByKey(key))
    this.#shortcuts = new Shortcuts({
      self: host.key,
      tags: acceptingTags(world, host, slice, index),
      send: (to, message) =>
        trunkTo(to)?.send(host, message.kind, () => {
          const decoded =
            message.kind === 'hello' ? message : decodeShortcutMessage(encodeShortcutMessage(message))
          if (decoded === null) throw new Error(`a ${message.kind} that does not decode`)
          world.hostByKey(to).slice.lans.get(index)?.receiveShortcutMessage(host, decoded)
        }),
      setShortcut: (key, shortcut) => {
        const peer = world.hostByKey(key)
        fabric.shortcuts.set(peer.index, shortcut)
        if (shortcut?.sendTag == null) this.sendTags.delete(peer)
        else this.sendTags.set(peer, shortcut.sendTag)
      },
      takeUse: (peer) => fabric.shortcuts.takeUse(world.hostByKey(peer).index),
      roundTripMs: (peer) => trunkTo(peer)?.roundTripMs(host) ?? null,
      needTrunk: (peer) => {
        world.createTrunk(host.index, world.hostByKey(peer).index)
        trunkTo(peer)?.noteUse()
      }
    })
  }

  /** Passes an input to the shortcuts, and schedules their next tick. */
  run(input: (shortcuts: Shortcuts, now: Instant) => void): void {
    const { clock } = this.#world
    if (this.#host.slice !== this.#slice || !this.#host.running) return
    input(this.#shortcuts, this.#slice.now)
    const at = Math.max(clock.now, this.#shortcuts.deadline - this.#slice.clockMs) + 1e-6
    if (at >= this.#tickAt) return
    this.#tickAt = at
    clock.at(at, () => {
      if (this.#tickAt !== at) return
      this.#host.threads.worker.run('port', () => {
        this.#tickAt = Infinity
        this.run((shortcuts, now) => shortcuts.tick(now))
      })
    })
  }
}
