/**
 * One virtual host: its slice's worker, its slice's main thread and its daemon can stall separately and die
 * together. Data on disk (records, membership) survives.
 */
import { hostKeyOf } from '#core/base/derive.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, HostKey, WallTime } from '#core/base/ids.ts'
import type { Daemon, EntityRunner, Host, LivenessMonitor, SentBytes, Slice, World } from './contract.ts'
import { type VirtualSigner, signerNamed, virtualCrypto } from './keys.ts'
import type { Presence } from './network.ts'
import { Thread, type ThreadName, threadNames } from './thread.ts'
import { VirtualDaemon } from './daemon.ts'
import { VirtualLivenessMonitor } from './liveness.ts'
import { VirtualEntityRunner } from './entity-runner.ts'
import { VirtualSlice } from './slice.ts'

interface Identity {
  readonly signer: VirtualSigner
  readonly id: HostId
  readonly key: HostKey
}

/**
 * Identities by host index, shared by all worlds: deriving them takes 5 % of the run time of a small world.
 */
const identities: Identity[] = []

export class VirtualHost implements Host {
  readonly index: number
  readonly signer: VirtualSigner
  readonly id: HostId
  readonly key: HostKey
  readonly threads: Readonly<Record<ThreadName, Thread>>
  readonly daemon: Daemon
  readonly sent: SentBytes = { trunkBytes: 0, messages: 0, gossipBytes: 0, syncBytes: 0, livenessBytes: 0 }
  clockAheadMs = 0
  incarnation = 0
  slice: Slice
  livenessMonitor: LivenessMonitor | null = null
  entityRunner: EntityRunner | null = null
  readonly #world: World

  constructor(world: World, index: number) {
    this.#world = world
    this.index = index
    const { signer, id, key } = identityOf(index)
    this.signer = signer
    this.id = id
    this.key = key
    this.threads = {
      worker: new Thread(world.clock),
      main: new Thread(world.clock),
      daemon: new Thread(world.clock)
    }
    this.daemon = new VirtualDaemon(world, this)
    this.slice = new VirtualSlice(world, this)
  }

  get presence(): Presence {
    return this.#world.network.presence(this.index)
  }

  set presence(presence: Presence) {
    this.#world.network.setPresence(this.index, presence)
  }

  get running(): boolean {
    const { presence } = this
    return presence === 'running' || presence === 'suspended'
  }

  get wallNow(): WallTime {
    return (this.#world.wallNow + this.clockAheadMs) as WallTime
  }

  get stalled(): boolean {
    return threadNames.some((name) => this.threads[name].stalled)
  }

  start(): void {
    this.incarnation++
    this.presence = 'running'
    this.slice = new VirtualSlice(this.#world, this)
    this.slice.start()
    this.daemon.start()
    const { liveness, hosts, violins } = this.#world.scenario
    if (!liveness || this.index >= hosts) return
    this.livenessMonitor = new VirtualLivenessMonitor(this.#world, this)
    this.livenessMonitor.start()
    if (violins.every(({ entities }) => entities === undefined)) return
    this.entityRunner = new VirtualEntityRunner(this.#world, this)
    this.entityRunner.start()
  }

  stop(presence: 'dead' | 'off'): void {
    this.presence = presence
    for (const name of threadNames) this.threads[name].kill()
  }
}

function identityOf(index: number): Identity {
  const known = identities[index]
  if (known !== undefined) return known
  const signer = signerNamed(`host ${index}`)
  const id = hostIdOf(signer.publicKey)
  const made = { signer, id, key: hostKeyOf(virtualCrypto, id) }
  identities[index] = made
  return made
}
