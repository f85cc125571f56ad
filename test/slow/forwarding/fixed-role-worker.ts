/**
 * A forwarding worker whose vLANs have a fixed switch, the first candidate: for tests of the path alone.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import type { ElectionMessage } from '#core/election/message.ts'
import type { ElectionEffect, ElectionInput, Tag } from '#core/election/types.ts'
import type { HostKey } from '#core/base/ids.ts'
import type { Command, ForwarderStart } from '#slice/forwarder/base/contract.ts'
import type { Elector } from '#slice/forwarder/lans/lans.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import { openTapSource } from './tap-source.ts'

const port = parentPort
if (port === null) throw new Error('runs in a worker thread')
/** The switch's tag for a host: even where the switch is the lower key, as {@link TagSpace} gives them. */
function tagOf(active: HostKey, other: HostKey): Tag {
  return (active < other ? 2 : 1) as Tag
}

class FixedElection implements Elector {
  readonly deadline = null
  readonly #self: HostKey

  constructor(self: HostKey) {
    this.#self = self
  }

  handle(input: ElectionInput<ElectionMessage>): readonly ElectionEffect<ElectionMessage>[] {
    if (input.kind !== 'configure') return []
    const active = input.eligible[0] as HostKey
    const others = input.members.filter((member) => member !== this.#self)
    const own = active === this.#self
    const peers = own ? others : [active]
    const tag = (peer: HostKey): Tag => (own ? tagOf(this.#self, peer) : tagOf(peer, this.#self))
    const accepted = peers.map((from): ElectionEffect<ElectionMessage> => ({
      kind: 'accept',
      from,
      tag: tag(from)
    }))
    const downlinks = new Map(others.map((peer) => [peer, tagOf(this.#self, peer)] as const))
    return [
      ...accepted,
      {
        kind: 'role',
        role: own
          ? { kind: 'active', downlinks }
          : { kind: 'edge', uplink: { peer: active, tag: tag(active) } }
      },
      { kind: 'view', view: { active, standby: null, term: 1, role: own ? 'active' : 'edge' } }
    ]
  }
}

new ForwarderLoop(workerData as ForwarderStart, {
  nextCommand: () => (receiveMessageOnPort(port)?.message ?? null) as Command | null,
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  report: (report) => port.postMessage(report),
  now: () => performance.now(),
  openPort: openTapSource,
  election: {
    create: (options) => new FixedElection(options.self),
    encode: () => new Uint8Array(0),
    decode: () => null
  }
}).run()
