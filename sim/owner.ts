/** The owner of a VIOLIN: signs its versions and sends them to all hosts concerned. */
import { directRecipients } from '#core/records/holders.ts'
import { hostsNamedIn } from '#core/records/view.ts'
import { type Chain, issueOwnerChain } from '#core/admission/chain.ts'
import { ownerProofBytes } from '#core/admission/link.ts'
import { renewedViolinEnd } from '#core/records/renewal.ts'
import { ascii } from '#core/base/derive.ts'
import { withMove, withPower } from '#core/layout/edits.ts'
import { expectedRunner, hostWithFiles } from '#core/run/claims.ts'
import { withNewGenerations } from '#core/run/generations.ts'
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import { tinyImage } from '#core/spec/image.ts'
import { type FoundingBlock, type LocalOwnerKey, violinIdOf } from '#core/records/format/bodies.ts'
import { maxClockErrorMs } from '#core/records/clock.ts'
import { type ViolinDraft, type ViolinRecord, maxLifetimeMs, packedIfLarge } from '#core/records/record.ts'
import { type Spec, type SpecEntity, hostsPerEntity } from '#core/spec/spec.ts'
import type { Host, ViolinOwner, World } from './contract.ts'
import { type VirtualSigner, signerNamed, virtualCrypto } from './keys.ts'
import type { EntitiesPlan, ViolinPlan } from './scenario.ts'

/** Candidates for the vSwitch of a VIOLIN's vLAN. */
const candidates = 3

export class VirtualViolinOwner implements ViolinOwner {
  readonly #world: World
  readonly #host: Host
  /** The host's own owner key, or the copy of another host's. */
  readonly #signer: VirtualSigner
  readonly #isCopied: boolean
  /** Number of signed versions of VIOLINs with entities. */
  #changes = 0
  /** The owner key's chain, cached for the host's current chain. */
  #cachedChain: { readonly on: Chain; readonly chain: Chain } | null = null

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    const { violins } = world.scenario
    const source = violins.find(({ copies }) => copies?.includes(host.index) === true)
    this.#signer = signerNamed(`owner ${source?.owner ?? host.index}`)
    this.#isCopied =
      source !== undefined ||
      violins.some(({ owner, copies }) => owner === host.index && copies !== undefined)
  }

  get copiedKey(): LocalOwnerKey | null {
    if (!this.#isCopied) return null
    const { publicKey } = this.#host.signer
    const proof = this.#signer.sign(ownerProofBytes(this.#world.root.publicKey, publicKey))
    return { key: this.#signer.publicKey, proof }
  }

  get chain(): Chain | null {
    const { chain } = this.#host.daemon
    return chain === null ? null : this.#chainOn(chain)
  }

  violinId(index: number): ViolinId {
    return violinIdOf(this.#foundingOf(index), virtualCrypto)
  }

  #foundingOf(index: number): FoundingBlock {
    const nonce = new Uint8Array(16)
    nonce.set(ascii(`violin ${index}`).subarray(0, 16))
    return { nonce, owners: [this.#signer.publicKey] }
  }

  publishVersion(index: number, hosts: readonly HostId[]): void {
    if (this.#host.daemon.chain === null) return
    const former = this.#currentVersion(index)
    // An ended VIOLIN stays ended, and one that never existed cannot end.
    if (former === null ? hosts.length === 0 : former.body.ended !== null) return
    const { entities } = this.#world.scenario.violins[index] as ViolinPlan
    const spec = hosts.length === 0 ? null : this.#buildSpec(`violin-${index}`, hosts, former, entities)
    this.#sign(index, spec && this.#withNewGenerations(index, spec), hosts)
  }

  publishSpec(index: number, spec: Spec, isSent: boolean = true): void {
    const { daemon, id } = this.#host
    const before = daemon.holdersOf(this.violinId(index))
    this.#sign(
      index,
      spec,
      isSent ? directRecipients({ holders: hostsNamedIn(spec), spec }, before, id) : [],
      false
    )
  }

  migrate(index: number, entity: number, to: Host): void {
    const { connections } = this.#host.daemon
    const move = (): void => {
      const { daemon } = this.#host
      const isThere = daemon.view.members.get(to.id)?.body.draining === false && !daemon.hasRevoked(to)
      if (!isThere) return
      const spec = this.#changeEntity(index, entity, (former, one, runs) =>
        withMove(former, one.name, to.id, hostWithFiles(runs, one))
      )
      const moved = spec?.entities[entity]
      if (moved === undefined) return
      const { name, generation } = moved
      const violin = this.violinId(index)
      this.#world.emit({ kind: 'migrated', violin, name, to: to.index, generation })
    }
    if (to === this.#host) move()
    else connections.dial(to.index, move)
  }

  setPower(index: number, entity: number, on: boolean): void {
    if (this.isStopped(index, entity) !== on) return
    this.#changeEntity(index, entity, (former, one, runs) =>
      withPower(former, one.name, on, expectedRunner(runs, one))
    )
  }

  isStopped(index: number, entity: number): boolean {
    return this.#currentVersion(index)?.body.spec?.entities[entity]?.stopped === true
  }

  /** Publishes a version with one changed entity, and returns its spec; null: there is no such entity. */
  #changeEntity(
    index: number,
    entity: number,
    change: (
      former: Spec,
      entity: Spec['entities'][number],
      runs: Parameters<typeof expectedRunner>[0]
    ) => Spec
  ): Spec | null {
    const former = this.#currentVersion(index)?.body.spec ?? null
    const one = former?.entities[entity]
    if (former === null || one === undefined || this.chain === null) return null
    const runs = this.#host.daemon.view.runs.get(this.violinId(index)) ?? new Map()
    const spec = this.#withNewGenerations(index, change(former, one, runs))
    this.#sign(
      index,
      spec,
      spec.entities.flatMap(({ hosts }) => hosts)
    )
    return spec
  }

  #withNewGenerations(index: number, spec: Spec): Spec {
    return withNewGenerations(spec, this.#host.daemon.view.violins.get(this.violinId(index)) ?? null)
  }

  #currentVersion(index: number): ViolinRecord | null {
    return this.#host.daemon.set.get('violin', this.#signer.publicKey, this.violinId(index))
  }

  /**
   * Signs the next version and sends it to these hosts, and with `toFormer` to those of the previous one. A null
   * spec ends the VIOLIN.
   */
  #sign(index: number, spec: Spec | null, hosts: readonly HostId[], toFormer: boolean = true): void {
    const { daemon, wallNow } = this.#host
    if (daemon.chain === null) return
    const chain = this.#chainOn(daemon.chain)
    const founding = this.#foundingOf(index)
    const id = this.violinId(index)
    const before = [...daemon.holdersOf(id)].filter((host) => host !== this.#host.id)
    const draft: ViolinDraft = {
      kind: 'violin',
      version: (this.#currentVersion(index)?.version ?? 0) + 1,
      issuedAt: wallNow,
      expiresAt: Math.min(wallNow + maxLifetimeMs.violin, chain.endsAt) as WallTime,
      chain,
      body:
        spec === null
          ? { founding, spec, ended: { name: `violin-${index}`, hosts: before } }
          : { founding, spec, ended: null }
    }
    daemon.publishRecord(this.#signer, packedIfLarge(draft, this.#signer.publicKey, virtualCrypto))
    if (!daemon.disk.isFull) this.#sendToHosts(id, new Set([...hosts, ...(toFormer ? before : [])]))
  }

  renewSignatures(): void {
    const { daemon, wallNow, clockAheadMs } = this.#host
    const violins = daemon.set.violins()
    if (daemon.chain === null || violins.length === 0) return
    const chain = this.#chainOn(daemon.chain)
    const clockIsRight = Math.abs(clockAheadMs) <= maxClockErrorMs
    const keeper = {
      owner: chain,
      slots: daemon.view.slotWinners,
      clockIsRight,
      mayBeOutdated: false
    }
    for (const violin of violins) {
      const record = daemon.set.get('violin', this.#signer.publicKey, violin)
      if (record === null) continue
      const expiresAt = renewedViolinEnd(record, keeper, wallNow)
      if (expiresAt === null) continue
      const { version, body } = record
      daemon.publishRecord(this.#signer, {
        kind: 'violin',
        version: version + 1,
        issuedAt: wallNow,
        expiresAt,
        body,
        chain
      })
    }
  }

  /**
   * Builds the next spec. Every second version moves running entities; the others only change their host
   * lists.
   */
  #buildSpec(
    name: string,
    hosts: readonly HostId[],
    former: ViolinRecord | null,
    plan: EntitiesPlan | undefined
  ): Spec {
    if (plan === undefined)
      return specWith(
        name,
        hosts.slice(0, candidates),
        hosts.map((host) => ({ hosts: [host], generation: 0, restart: 'failover' }))
      )
    const raise = this.#changes++ % 2
    const switches = this.#world.scenario.lans[plan.lan]?.candidates.map(
      (hostIndex) => this.#world.host(hostIndex).id
    )
    const { restarts = [] } = plan
    const entities = Array.from({ length: plan.count }, (_, turn) => ({
      hosts: Array.from(
        { length: Math.min(hostsPerEntity, hosts.length) },
        (_, hostIndex) => hosts[(turn + hostIndex) % hosts.length] as HostId
      ),
      generation: (former?.body.spec?.entities[turn]?.generation ?? 0) + raise,
      restart: restarts[turn % restarts.length] ?? 'failover'
    }))
    return specWith(name, switches ?? [], entities)
  }

  #chainOn(on: Chain): Chain {
    if (this.#cachedChain?.on === on) return this.#cachedChain.chain
    const { signer } = this.#host
    const chain = issueOwnerChain(on, signer, this.#signer.publicKey, on.endsAt, virtualCrypto)
    this.#cachedChain = { on, chain }
    return chain
  }

  /** Connects to each host and synchronizes the VIOLIN's records. */
  #sendToHosts(violin: ViolinId, hosts: ReadonlySet<HostId>): void {
    const { connections, repair } = this.#host.daemon
    for (const host of hosts) {
      const hostIndex = this.#world.hostById(host)?.index
      if (hostIndex === undefined || hostIndex === this.#host.index) continue
      connections.dial(hostIndex, () => repair.syncWith(hostIndex, [violin]))
    }
  }
}

/** Builds a spec with one vLAN and these entities. */
function specWith(
  name: string,
  switches: readonly HostId[],
  entities: readonly Pick<SpecEntity, 'hosts' | 'generation' | 'restart'>[]
): Spec {
  return {
    name,
    lans: [{ name: 'lan', subnet: '10.0.0.0/16', hosts: switches }],
    entities: entities.map((one, turn) => ({
      name: `vhost${turn}`,
      kind: 'host',
      driver: 'uml',
      image: tinyImage,
      memoryMiB: 64,
      nics: [{ name: 'eth0', lan: 'lan', ips: [`10.0.${(turn + 1) >> 8}.${(turn + 1) & 255}/16`] }],
      routes: [],
      env: {},
      files: [],
      run: '',
      pinned: false,
      ...one
    }))
  }
}
