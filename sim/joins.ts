/** Hosts of one image join a mesh and its private network at the same moment, with one invite and through its founder. */
import { admissionPauseMs, type Applicant, withAdmissions } from '#core/networks/admissions.ts'
import { entryOf } from '#core/layout/networks.ts'
import { addressesOf } from '#core/networks/stated-entries.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { Host, World } from './contract.ts'
import { foundNetwork } from './private-network.ts'
import { runScenario } from './run.ts'
import { scenario } from './scenario.ts'
import { settleMs } from './world.ts'

/** Time within which all hosts must have joined. */
export const joinsWithinMs = 60_000

export interface JoinsOutcome {
  readonly violation: string | null
  /** Time until the last host had a version that lists it; null: one never had. */
  readonly joinedMs: number | null
  /** Versions that the owner signed for them. */
  readonly versions: number
}

export function playJoins(newcomers: number, seed: number): JoinsOutcome {
  const plan = scenario('joins', 'hosts of one image join a private network at once', 1, {
    newcomers,
    invites: [newcomers],
    network: { delayMs: [[20]], jitterMs: 5, loss: 0 },
    lans: [],
    traffic: null,
    violins: [{ owner: 0, hosts: [] }],
    steps: Array.from({ length: newcomers }, (_, index) => ({
      atMs: 0,
      fault: { kind: 'join', host: index + 1, invite: 0, via: 0 } as const
    })),
    restMs: joinsWithinMs
  })
  let joins!: Joins
  const { violation } = runScenario(plan, { seed, onWorld: (world) => void (joins = new Joins(world)) })
  return {
    violation: violation === null ? joins.disagreement() : `${violation.invariant}: ${violation.what}`,
    joinedMs: joins.joinedMs,
    versions: joins.versions
  }
}

/** The owner's queue, as in daemon/networks/admission-queue.ts. */
class Joins {
  versions = 0
  joinedMs: number | null = null
  readonly #world: World
  readonly #owner: Host
  readonly #waiting: Set<Host>
  readonly #queue: Applicant[] = []
  #isPausing = false

  constructor(world: World) {
    this.#world = world
    this.#owner = world.host(0)
    this.#waiting = new Set(world.hosts.slice(1))
    for (const { daemon } of this.#waiting) daemon.joining.name = 'worker'
    world.clock.at(0, () => foundNetwork(world, [this.#owner]))
    world.subscribe((event) => {
      if (event.kind !== 'record') return
      const host = world.host(event.host)
      const { record } = event
      // The owner admits a host once it has its record.
      if (record.kind === 'host' && host === this.#owner) this.#ask(world.hostById(record.body.host))
      if (record.kind !== 'violin' || entryOf(record.body.spec, host.id) === undefined) return
      if (this.#waiting.delete(host) && this.#waiting.size === 0) this.joinedMs = world.clock.now - settleMs
    })
  }

  /** Returns what differs from one name and one address for each host, in the mesh and the network; null: nothing. */
  disagreement(): string | null {
    const { hosts } = this.#world
    if (this.#waiting.size > 0) return `${this.#waiting.size} hosts have not joined`
    const { spec, hash, id } = this.#network
    const { members } = this.#owner.daemon.view
    const other = hosts.find((host) => entryOf(spec, host.id)?.name !== members.get(host.id)?.body.name)
    if (other !== undefined) return `host ${other.index} has two names`
    if (new Set(spec?.entities.flatMap(addressesOf)).size !== hosts.length)
      return 'two hosts have one address'
    const behind = hosts.find(({ daemon }) => daemon.view.violins.get(id)?.hash !== hash)
    return behind === undefined ? null : `host ${behind.index} lacks the last version`
  }

  get #network(): ViolinView {
    return this.#owner.daemon.view.violins.get(this.#world.violin(0).id) as ViolinView
  }

  #ask(host: Host | null | undefined): void {
    if (host == null || !this.#waiting.has(host)) return
    host.daemon.connections.call(this.#owner, 'join', () => {
      const name = this.#owner.daemon.view.members.get(host.id)?.body.name ?? ''
      this.#queue.push({ host: host.id, name, routes: [] })
      if (!this.#isPausing) this.#sign()
    })
  }

  #sign(): void {
    this.#isPausing = this.#queue.length > 0
    if (!this.#isPausing) return
    const { spec } = withAdmissions(this.#network.spec as Spec, this.#queue.splice(0), this.#owner.id)
    this.#owner.daemon.owner.publishSpec(0, spec)
    this.versions++
    this.#world.clock.after(admissionPauseMs(spec), () => this.#sign())
  }
}
