/**
 * A private network of all hosts of a world. Its owner admits a host, changes a link and removes a host. Then the owner is
 * off while several hosts join at once with the same name, and adopts their entries when it is back.
 */
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import { withAdmissions } from '#core/networks/admissions.ts'
import { withLink } from '#core/layout/edits.ts'
import { entryOf, networkLan, withoutAttachedHosts } from '#core/layout/networks.ts'
import {
  addressesOf,
  chooseEntry,
  entryState,
  isEntryFree,
  type StatedEntry
} from '#core/networks/stated-entries.ts'
import { confirmEntry, type NetworkView } from '#core/records/entries.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { Host, World } from './contract.ts'
import { runScenario } from './run.ts'
import { scenario } from './scenario.ts'
import { settleMs } from './world.ts'

/** Hosts that join without the owner. */
const statingHosts = 3
export const minMembers: number = statingHosts + 5
/** Time for one step, and for its measurement. It includes one round of synchronisation on every host. */
const stepMs = 3_000
/** Hosts have only this many names, so that the others need a number. */
const distinctNames = 1_500

/** The cost of one step. */
export interface StepCost {
  readonly step: string
  /** Bytes of gossip and synchronisation that a host sends on average. */
  readonly bytesPerHost: number
  /** Time until the last member had the new version; null: the step changes nothing. */
  readonly spreadMs: number | null
}

export interface NetworkOutcome {
  readonly violation: string | null
  readonly costs: readonly StepCost[]
  readonly recordBytes: number
}

export function playPrivateNetwork(members: number, seed: number): NetworkOutcome {
  const plan = scenario('members', 'all hosts join one private network', members, {
    lans: [],
    traffic: null,
    violins: [{ owner: 0, hosts: [] }],
    steps: [{ atMs: 4 * stepMs, fault: { kind: 'kill', host: 0, forMs: (statingHosts + 1) * stepMs } }],
    restMs: 4 * stepMs
  })
  let network!: PrivateNetwork
  const onWorld = (world: World): void => {
    network = new PrivateNetwork(world)
    network.schedule()
  }
  const { violation } = runScenario(plan, { seed, onWorld })
  return {
    violation: violation === null ? network.disagreement() : `${violation.invariant}: ${violation.what}`,
    costs: network.costs,
    recordBytes: network.recordBytes
  }
}

class PrivateNetwork {
  readonly costs: StepCost[] = []
  readonly #world: World
  readonly #owner: Host
  readonly #id: ViolinId
  #lastVersionAt = 0

  constructor(world: World) {
    this.#world = world
    ;({ id: this.#id, owner: this.#owner } = world.violin(0))
    world.subscribe((event) => {
      if (event.kind === 'record' && event.record.kind === 'violin') this.#lastVersionAt = world.clock.now
    })
  }

  get recordBytes(): number {
    return this.#viewOn(this.#owner).record.bytes.length
  }

  schedule(): void {
    const { clock, hosts } = this.#world
    const at = (step: number, run: () => void): void => clock.at(settleMs + step * stepMs, run)
    const [late, ...stating] = hosts.slice(-statingHosts).toReversed() as [Host, ...Host[]]
    // It leaves from the middle of the list, which moves the most entries, and joins again without the owner.
    const leaving = this.#world.host(hosts.length >> 1)
    const nameOf = (spec: Spec): string => entryOf(spec, leaving.id)?.name as string
    clock.at(0, () => foundNetwork(this.#world, hosts.slice(0, -statingHosts)))
    at(0, () => this.#measure('no change', null))
    at(1, () => this.#measure('one join', (spec) => admit(spec, late, this.#owner.id)))
    at(2, () =>
      this.#measure('one link', (spec) => withLink(spec, { entity: nameOf(spec), nic: 'eth0', down: true }))
    )
    at(3, () =>
      this.#measure('one leave', (spec) => withoutAttachedHosts(spec, (host) => host === leaving.id))
    )
    for (let round = 0; round < statingHosts; round++)
      at(4.1 + round, () => this.#stateEntries([leaving, ...stating]))
    at(7 + statingHosts, () =>
      this.#owner.daemon.owner.publishSpec(0, this.#viewOn(this.#owner).spec as Spec)
    )
  }

  /** Returns how a host's view differs from a network with one name and one address for each host; null: none does. */
  disagreement(): string | null {
    const { hosts } = this.#world
    const { hash, signedSpec } = this.#viewOn(this.#owner)
    const entities = signedSpec?.entities ?? []
    const counts = [
      new Set(entities.map(({ name }) => name)).size,
      new Set(entities.flatMap(addressesOf)).size,
      hosts.filter(({ id }) => entryOf(signedSpec, id) !== undefined).length
    ]
    if (counts.some((count) => count !== hosts.length))
      return `the owner has ${counts.join(', ')} names, addresses and members instead of ${hosts.length}`
    const other = hosts.find((host) => {
      const view = host.daemon.view.violins.get(this.#id)
      return view?.hash !== hash || view.spec !== view.signedSpec
    })
    return other === undefined ? null : `host ${other.index} has other members than the owner`
  }

  #measure(step: string, change: ((spec: Spec) => Spec) | null): void {
    const { clock, hosts } = this.#world
    const sent = (): number =>
      hosts.reduce((sum, host) => sum + host.sent.gossipBytes + host.sent.syncBytes, 0)
    const before = sent()
    const startedAt = clock.now
    if (change !== null)
      this.#owner.daemon.owner.publishSpec(0, change(this.#viewOn(this.#owner).spec as Spec))
    clock.after(stepMs - 1, () => {
      const spreadMs = change === null ? null : this.#lastVersionAt - startedAt
      this.costs.push({ step, bytesPerHost: Math.round((sent() - before) / hosts.length), spreadMs })
    })
  }

  /** Lets each host without an effective entry choose one. All choose before any learns of the others. */
  #stateEntries(hosts: readonly Host[]): void {
    const chosen = hosts.flatMap((host, index) => {
      const witness = this.#world.host(index + 1)
      const { network, entries } = this.#viewOn(witness) as ViolinView & { network: NetworkView }
      const former = entries.get(host.id)?.body.entry as StatedEntry | undefined
      if (former !== undefined && entryState(network, host.id, former) === 'effective') return []
      const entry = chooseEntry(network, host.id, { name: 'laptop', addresses: [], routes: [] })
      return isEntryFree(network, host.id, entry) ? [{ host, witness, entry }] : []
    })
    for (const { host, witness, entry } of chosen) {
      const { daemon, signer, wallNow } = host
      const record = daemon.publishRecord(signer, {
        kind: 'entry',
        version: (daemon.set.get('entry', signer.publicKey, this.#id)?.version ?? 0) + 1,
        issuedAt: wallNow,
        expiresAt: (wallNow + maxLifetimeMs.entry) as WallTime,
        chain: daemon.chain,
        body: {
          violin: this.#id,
          entry,
          confirmation: confirmEntry(this.#id, host.id, entry, wallNow, witness.signer)
        }
      })
      // As in the daemon, the host and its witness exchange their records.
      witness.daemon.merge(record.bytes)
      witness.daemon.gossip.publish(record.bytes, null)
      const { record: version } = this.#viewOn(witness)
      daemon.recordsChanged(
        daemon.set.merge(version.bytes, wallNow, () => true).verdict === 'accepted' ? [version] : [],
        []
      )
    }
  }

  #viewOn(host: Host): ViolinView {
    return host.daemon.view.violins.get(this.#id) as ViolinView
  }
}

/** Admits the first members one by one, and gives all of them the resulting version. */
export function foundNetwork(world: World, members: readonly Host[]): void {
  const empty: Spec = {
    name: 'all',
    admit: 'members',
    lans: [{ name: networkLan, subnet: '10.64.0.0/16', hosts: [] }],
    entities: []
  }
  const { id, owner } = world.violin(0)
  const resume = world.suspendGossip()
  owner.daemon.owner.publishSpec(
    0,
    members.reduce((spec, host) => admit(spec, host, owner.id), empty),
    false
  )
  const { record } = owner.daemon.view.violins.get(id) as ViolinView
  for (const host of members) host.daemon.merge(record.bytes)
  resume()
}

/** Adds a member as the daemon of an owner does. */
function admit(spec: Spec, { id, index }: Host, owner: HostId): Spec {
  return withAdmissions(spec, [{ host: id, name: `host-${index % distinctNames}`, routes: [] }], owner).spec
}
