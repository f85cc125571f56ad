/** Finds, lists and shows the VIOLINs that this host knows. */
import { setTimeout } from 'node:timers/promises'
import { withDiagnoses } from '#api/diagnoses.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { expectedEntities, isGuestHost } from '#core/layout/doors.ts'
import { editableTopology } from '#core/layout/editable-topology.ts'
import { ownerRefusal } from '#core/layout/limits.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import type { ShareRole } from '#core/records/format/sharing-body.ts'
import { describeLostParts, grantedRole, lostParts, ownersOf } from '#core/records/sharing/access.ts'
import { hasAccepted, keepsAlive } from '#core/records/sharing/consent.ts'
import { includesRole } from '#core/records/sharing/grants.ts'
import { isCreatorKey, roleOf } from '#core/records/sharing/rights.ts'
import { missingRoleError, type OwnerState } from '#core/records/sharing/missing-role.ts'
import { grantedHosts } from '#core/records/sharing/shared-state.ts'
import { describeMissingPaths, missingPaths } from '#core/run/paths.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { revokedHostProblem } from '#core/status/revoked-host.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity, Topology } from '#core/spec/spec.ts'
import type { EntityConfig, ListRow, Ownership, RoleRow, Show, ShowPath, Stats } from '#api/results.ts'
import type { TopologyFiles } from '../images/topology-files.ts'
import type { Settings } from '../local/settings.ts'
import { ownerRevocationError } from '../membership/own-revocation.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import type { Host } from '../peers/host.ts'
import { findOwnerHost, type Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import {
  guestView,
  configOf,
  entityState,
  type MissingHost,
  ownerOf,
  buildShow,
  stateOf,
  type StatusMap,
  withPublishedStates
} from './show.ts'
import type { DropStatus, SliceCounters, TrunkStatus } from '#slice/status.ts'
import { judgeLinks, mergeCounters, type Reports } from './counters.ts'
import type { FrameContacts } from './frame-contacts.ts'
import type { Patience, SliceReports } from './slice-reports.ts'
import { meshWarnings } from './mesh-warnings.ts'
import { showPaths, withDetours } from './paths.ts'
import type { Statuses } from './statuses.ts'
import { olderHostProblem } from '../peers/older-host.ts'

/** Time for two hosts to find a path, before a missing path is reported. */
const pathGraceMs = 2_000

export interface ViolinsParts {
  readonly host: Host
  readonly records: Records
  readonly peers: Peers
  readonly settings: Pick<Settings, 'limits'>
  readonly statuses: Statuses
  readonly frameContacts: FrameContacts
  readonly files: Pick<TopologyFiles, 'specOf' | 'problemOf'>
  readonly drops: SliceReports<DropStatus>
  readonly trunks: SliceReports<TrunkStatus>
  readonly counters: SliceReports<SliceCounters>
}

interface FindOptions {
  readonly alsoEnded?: boolean
  readonly alsoBlocked?: boolean
}

export class Violins {
  readonly #parts: ViolinsParts

  constructor(parts: ViolinsParts) {
    this.#parts = parts
  }

  /**
   * Finds a VIOLIN by name, id or name@owner. A plain name finds no VIOLIN of a blocked owner. Throws `unknown-violin`,
   * `ambiguous-name`, or `refused` if this release cannot read it.
   */
  find(nameOrId: string, { alsoEnded = false, alsoBlocked = false }: FindOptions = {}): ViolinView {
    const all = [...this.#parts.records.view.violins.values()].filter(
      ({ spec }) => alsoEnded || spec !== null
    )
    const [name, owner] = nameOrId.split('@', 2) as [string, string | undefined]
    const isMeant =
      owner === undefined ? (one: ViolinView) => alsoBlocked || !this.#isBlocked(one) : this.#ownedBy(owner)
    const named = all.filter(
      (violin) =>
        violin.id === nameOrId ||
        (nameOrId.length >= 8 && violin.id.startsWith(nameOrId)) ||
        (violin.name === name && isMeant(violin))
    )
    const existing = named.filter(({ spec }) => spec !== null)
    // After the deletion of its own VIOLIN, a host does not wait for that of another owner.
    const isOwnEnded = this.preferred(existing).length === 0 && named.some((one) => this.isCreator(one))
    const candidates = existing.length > 0 && !isOwnEnded ? existing : named
    const claimed = this.preferred(candidates)
    const ownCandidates = claimed.length > 0 ? claimed : candidates.filter((one) => this.isPending(one))
    const match =
      candidates.length === 1 ? candidates[0] : ownCandidates.length === 1 ? ownCandidates[0] : undefined
    if (match !== undefined) return match
    if (candidates.length > 1) {
      const owned = candidates.map(
        ({ name: one, ownerHost }) => `${one}@${this.#parts.peers.nameOf(ownerHost)}`
      )
      // NAME@OWNER can be ambiguous, too: hosts may share a name, and hosts with the same owner key own the same
      // VIOLINs.
      const byOwner = owner === undefined && new Set(owned).size === owned.length
      const options = byOwner ? owned : candidates.map(({ id }) => id.slice(0, 12))
      throw new ViolinError(
        'ambiguous-name',
        `${candidates.length} VIOLINs are named ${nameOrId}`,
        `use ${byOwner ? 'the name with its owner' : 'its id'}: ${options.join(', ')}`
      )
    }
    this.#parts.records.unread.assertReadable(name)
    throw this.#unknownError(nameOrId, all)
  }

  #unknownError(nameOrId: string, all: readonly ViolinView[]): ViolinError {
    const blocked = all.find((one) => one.name === nameOrId && this.#isBlocked(one))
    if (blocked !== undefined)
      return new ViolinError(
        'unknown-violin',
        `this host blocks the owner of ${nameOrId}`,
        `if you mean that VIOLIN, write ${this.fullName(blocked)}`
      )
    const parent = all.find(({ spec }) => spec?.entities.some((entity) => entity.name === nameOrId))
    if (parent !== undefined)
      return new ViolinError(
        'unknown-violin',
        `this host knows no VIOLIN ${nameOrId}; ${parent.name} has such a machine`,
        `write ${parent.name}; to remove only ${nameOrId}, delete it from the file and run \`violin up FILE\``
      )
    const existingNames = all.flatMap((violin) => (violin.spec === null ? [] : [violin.name]))
    const knownNames = [...new Set(existingNames)].toSorted()
    return new ViolinError(
      'unknown-violin',
      `this host knows no VIOLIN ${nameOrId}`,
      knownNames.length === 0
        ? 'create one: violin up FILE'
        : `choose one of ${nearestNames(nameOrId, knownNames)}`
    )
  }

  /** Returns whether `violin refuse` has blocked an owner of a VIOLIN that this host does not own. */
  #isBlocked(violin: ViolinView): boolean {
    const { host, records, settings } = this.#parts
    const owners = ownersOf(violin, records.view, host.identity.id)
    return (
      ownerRefusal(owners, { allow: null, refuse: settings.limits.refuse }) !== null && !this.isMine(violin)
    )
  }

  /**
   * Returns whether a VIOLIN belongs to an owner, given by key, or by name or id of a host. Throws `ambiguous-name`.
   */
  #ownedBy(owner: string): (violin: ViolinView) => boolean {
    const host = findOwnerHost(owner, this.#parts.records)
    // A revoked host is no longer a member, but VIOLINs can still be found by its name.
    const isOwnerHost = (one: HostId): boolean =>
      host === null ? this.#parts.peers.nameOf(one) === owner : one === host
    return (violin) => violin.owner === owner || this.actingOwners(violin).some(isOwnerHost)
  }

  /** Finds a VIOLIN that this host's owner may change. Throws `not-owner` as well. */
  findOwned(nameOrId: string): ViolinView {
    return this.findToChange(nameOrId, 'owner')
  }

  /** Finds a VIOLIN in which this host has accepted a role with these rights. Throws `not-owner` as well. */
  findToChange(nameOrId: string, needed: ShareRole): ViolinView {
    const violin = this.assertRole(this.find(nameOrId), needed)
    if (!this.needsConsent(violin, needed)) return violin
    throw new ViolinError(
      'not-owner',
      `${this.#parts.host.identity.name} has not accepted the role ${this.roleIn(violin)} in ${this.fullName(violin)}`,
      `accept it on that host: ${this.acceptCommand(violin)}`
    )
  }

  /** Returns NAME@OWNER. */
  fullName({ name, ownerHost }: ViolinView): string {
    return `${name}@${this.#parts.peers.nameOf(ownerHost)}`
  }

  ownership(violin: ViolinView): Ownership {
    return {
      name: violin.name,
      fullName: this.fullName(violin),
      owner: this.#ownerText(violin),
      mine: this.isMine(violin),
      role: this.roleIn(violin),
      isPending: this.isPending(violin)
    }
  }

  acceptCommand(violin: ViolinView): string {
    return `violin share ${this.fullName(violin)} --accept`
  }

  /** Returns the VIOLIN if this host has the rights of a role. Throws `not-owner`, with `otherwise` as a further remedy. */
  assertRole(violin: ViolinView, needed: ShareRole, otherwise?: string): ViolinView {
    const role = this.roleIn(violin)
    if (includesRole(role, needed)) return violin
    const { host, peers, records } = this.#parts
    const revocation = ownerRevocationError(
      { ownerChain: signingKeyFor(host.ownerKeys, violin).chain },
      records
    )
    if (revocation !== null) throw revocation
    const owners = this.actingOwners(violin).map((one) => ({
      name: peers.nameOf(one),
      state: this.#stateOf(one)
    }))
    const missing = { violin: violin.name, host: host.identity.name, role, needed, owners }
    throw missingRoleError(otherwise === undefined ? missing : { ...missing, otherwise })
  }

  /** Returns the role of this host, even a pending one; null: it has none. */
  roleIn(violin: ViolinView): ShareRole | null {
    const { host, records } = this.#parts
    const keys = this.#creatorKeys(violin)
    if (keys.length === 0 && records.consents.stateOf(violin) === 'declined') return null
    return roleOf(violin, records.view, { host: host.identity.id, keys })
  }

  /** Returns whether this host has a role that it has not accepted. */
  isPending(violin: ViolinView): boolean {
    return this.#parts.records.consents.stateOf(violin) === 'pending' && !this.isCreator(violin)
  }

  /** Returns whether a pending role has to be accepted for a change. The role that was accepted before it still counts. */
  needsConsent(violin: ViolinView, needed: ShareRole): boolean {
    return this.isPending(violin) && !includesRole(this.#parts.records.consents.agreedRole(violin), needed)
  }

  /** Returns whether a host has a role that it has not accepted. */
  #isPendingOn(violin: ViolinView, host: HostId): boolean {
    if (host === this.#parts.host.identity.id) return this.isPending(violin)
    return grantedRole(violin, host) !== null && !hasAccepted(violin, host)
  }

  /** Returns the owners without those that have neither accepted their role nor keep the VIOLIN alive. */
  actingOwners(violin: ViolinView): readonly HostId[] {
    return violin.ownerHosts.filter((host) => !this.#isPendingOn(violin, host) || keepsAlive(violin, host))
  }

  /** Returns the hosts with a role, the owners first, by seniority. */
  async roles(violin: ViolinView): Promise<RoleRow[]> {
    const { peers } = this.#parts
    const hosts = new Set([
      ...violin.ownerHosts,
      ...(this.#isGuest(violin) ? [] : grantedHosts(violin.sharing))
    ])
    const framesOnly = await this.#parts.frameContacts.amongLost([...hosts])
    return Array.from(hosts, (host): RoleRow => {
      const grant = violin.sharing?.roles.grants.get(host)
      const state: RoleRow['state'] = framesOnly.has(host) ? 'frames-only' : this.#stateOf(host)
      // The answer of a revoked host no longer counts.
      const isPending = state !== 'revoked' && this.#isPendingOn(violin, host)
      const row = { host: peers.nameOf(host), id: host, state, isPending }
      if (grant?.role == null) return { ...row, role: 'owner', by: null }
      const issuer = violin.founding.owners.includes(grant.by) ? violin.ownerHost : hostIdOf(grant.by)
      return { ...row, role: grant.role, by: peers.nameOf(issuer) }
    })
  }

  #stateOf(host: HostId): OwnerState['state'] {
    const { peers } = this.#parts
    const state = peers.stateOf(host)
    if (peers.isRevoked(host)) return 'revoked'
    if (state === 'left') return state
    return peers.isConnected(host) || state === 'alive' ? 'reachable' : 'unreachable'
  }

  /** Returns the VIOLINs that this host owns with one founding key, each with the other hosts that can change it. */
  listWithOneOwnerKey(): { readonly name: string; readonly others: readonly HostId[] }[] {
    const { host: own, records, peers } = this.#parts
    const isOther = (host: HostId): boolean => host !== own.identity.id && !peers.isFormerMember(host)
    return [...records.view.violins.values()]
      .filter((violin) => violin.spec !== null && this.isMine(violin) && violin.founding.owners.length === 1)
      .map((violin) => ({ name: violin.name, others: this.actingOwners(violin).filter(isOther) }))
  }

  /** Returns for each VIOLIN a name that no other has on this host. */
  distinctNames(): ReadonlyMap<ViolinId, string> {
    const all = Array.from(this.#parts.records.view.violins.values(), (violin) => ({
      name: violin.name,
      id: violin.id,
      owner: this.#parts.peers.nameOf(violin.ownerHost),
      mine: this.isCreator(violin),
      exists: violin.spec !== null
    })).filter(({ exists }) => exists)
    return new Map(all.map((one) => [one.id, distinctName(one, all)]))
  }

  async list(): Promise<ListRow[]> {
    const rows = await Promise.all(
      [...this.#parts.records.view.violins.values()]
        .filter(({ spec }) => spec !== null)
        .map(async (violin): Promise<ListRow> => {
          const answers = await this.statusesOf(violin)
          const statuses = withPublishedStates(violin, answers, await this.#framesOnly(answers))
          const entities = expectedEntities({ entities: this.#visibleEntities(violin) })
          const running = entities.filter(
            (entity) => entityState(violin, entity, statuses).state === 'running'
          )
          return {
            name: violin.name,
            id: violin.id,
            owner: this.#ownerText(violin),
            state: this.#isRevoked() ? 'degraded' : stateOf(violin, statuses),
            entities: entities.length,
            running: running.length,
            mine: this.isMine(violin),
            role: this.roleIn(violin),
            isPending: this.isPending(violin),
            ...(this.#isBlocked(violin) && { isBlocked: true })
          }
        })
    )
    return rows.toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : a.id < b.id ? -1 : 1))
  }

  async show(name: string, patience: Patience = 'prompt'): Promise<Show> {
    const violin = this.find(name)
    // A guest does not see the hosts.
    const hosts = this.#isGuest(violin) ? [] : hostsOf(violin)
    const hasLinks =
      violin.spec?.entities.some(({ nics }) => nics.some(({ link }) => link !== undefined)) === true
    const [statuses, drops, trunks, stats] = await Promise.all([
      this.statusesOf(violin),
      this.#parts.drops.of(hosts, violin.id, patience),
      this.#parts.trunks.answersOf(hosts, violin.id, patience),
      hasLinks ? this.stats(name, patience) : null
    ])
    const shown = await this.showWith(violin, statuses)
    if (this.#isGuest(violin)) return shown
    const rows = [...drops].flatMap(([host, counts]) =>
      counts.map(({ reason, frames }) => ({ host: this.#parts.peers.nameOf(host), reason, frames }))
    )
    const show: Show = {
      ...(await this.#withPaths(violin, shown, trunks, patience)),
      ...(patience === 'brief' && { late: this.#lateHosts(violin, trunks) }),
      drops: rows,
      warnings: [],
      ...(stats?.longLinks === undefined ? {} : { longLinks: stats.longLinks }),
      ...(stats?.lossyLinks === undefined ? {} : { lossyLinks: stats.lossyLinks })
    }
    return withDiagnoses(show, {
      warnings: meshWarnings(this.#parts),
      behind: stats?.diagnoses?.behind ?? null,
      restrictions: this.restrictionsOf(violin)
    })
  }

  /** Names the older hosts of a VIOLIN, each with its remedy. */
  restrictionsOf({ spec }: ViolinView): Diagnosis[] {
    const hosts = spec === null ? [] : [...new Set(namedHosts(spec))]
    return hosts.flatMap((host) => olderHostProblem(this.#parts.records, host) ?? [])
  }

  /** Adds the paths of frames between hosts. A running VIOLIN whose hosts find no path to each other is degraded. */
  async #withPaths(
    violin: ViolinView,
    shown: Show,
    trunks: ReadonlyMap<HostId, readonly TrunkStatus[]>,
    patience: Patience
  ): Promise<Show> {
    const pathsOf = (all: typeof trunks): readonly ShowPath[] =>
      withDetours(
        showPaths(all, (host) => this.#parts.peers.nameOf(host)),
        shown.lans
      )
    let paths = pathsOf(trunks)
    // A slice that does not answer explains the missing paths to its host.
    if (shown.trouble !== undefined) return { ...shown, state: 'degraded', paths }
    const silent = [...shown.stale, ...this.#lateHosts(violin, trunks)]
    if (shown.state !== 'running' || missingPaths(paths, silent).length === 0) return { ...shown, paths }
    // Hosts that have just started may still be agreeing on trunk keys.
    await setTimeout(pathGraceMs)
    paths = pathsOf(await this.#parts.trunks.of(hostsOf(violin), violin.id, patience))
    const trouble = describeMissingPaths(missingPaths(paths, silent))
    return trouble === null ? { ...shown, paths } : degraded({ ...shown, paths }, trouble)
  }

  #lateHosts(violin: ViolinView, answers: ReadonlyMap<HostId, unknown>): string[] {
    return hostsOf(violin).flatMap((host) => (answers.has(host) ? [] : this.#parts.peers.nameOf(host)))
  }

  /** Returns the counters of the hosts that answer. For a guest there are none. */
  async stats(name: string, patience?: Patience): Promise<Stats> {
    const violin = this.find(name)
    const reports = await this.#parts.counters.of(
      this.#isGuest(violin) ? [] : hostsOf(violin),
      violin.id,
      patience
    )
    const { spec } = violin
    const nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)
    const stats = mergeCounters(reports, nameOf, new Date().toISOString())
    if (spec === null) return stats
    return { ...stats, ...judgeLinks(reports, spec, nameOf) }
  }

  /** Returns the counters of this host and of the connected ones, so that a failed host causes no wait. */
  countersOf(violin: ViolinView): Promise<Reports> {
    const { counters, peers } = this.#parts
    const hosts = hostsOf(violin).filter((host) => peers.isConnected(host))
    return counters.of(hosts, violin.id, 'prompt')
  }

  /** Returns the state of a VIOLIN from the answers of its hosts, without the counters. */
  async showWith(violin: ViolinView, answers: StatusMap): Promise<Show> {
    const passing = await this.#framesOnly(answers)
    const statuses = withPublishedStates(violin, answers, passing)
    const missingHost = (host: HostId): MissingHost | null =>
      this.#parts.peers.stateOf(host) === 'left'
        ? 'left'
        : this.#parts.peers.isRevoked(host)
          ? 'revoked'
          : null
    const lost = this.#parts.records.superseded.lost(violin)
    const built = await buildShow(
      violin,
      statuses,
      (host) => this.#parts.peers.nameOf(host),
      missingHost,
      lost
    )
    const framesOnly = Array.from(passing, (host) => this.#parts.peers.nameOf(host))
    const show = {
      ...built,
      owner: this.#ownerText(violin),
      lost: built.lost ?? this.#lostChanges(violin),
      roles: await this.roles(violin),
      stale: [...built.stale, ...framesOnly],
      framesOnly
    }
    const self = this.#parts.peers.nameOf(this.#parts.host.identity.id)
    const visible = this.#isGuest(violin) ? guestView(show, self) : show
    return this.#isRevoked() ? degraded(visible, revokedHostProblem) : visible
  }

  #ownerText(violin: ViolinView): string {
    const { peers } = this.#parts
    return ownerOf(
      { ownerHosts: this.actingOwners(violin) },
      (host) => peers.nameOf(host),
      (host) => peers.isFormerMember(host)
    )
  }

  /** Every VIOLIN is degraded on a revoked host. */
  #isRevoked(): boolean {
    return this.#parts.records.set.isRevoked(this.#parts.host.chain)
  }

  /** Returns the hosts that have not answered, but whose frames pass. */
  #framesOnly(answers: StatusMap): Promise<ReadonlySet<HostId>> {
    return this.#parts.frameContacts.among([...answers.keys()].filter((host) => answers.get(host) === null))
  }

  /** Describes the changes of a shared VIOLIN that are not in force; null: there are none. */
  #lostChanges(violin: ViolinView): string | null {
    const { sharing } = violin
    if (sharing === null || this.#isGuest(violin)) return null
    const hosts = new Set([this.#parts.host.identity.id, ...sharing.history.lost.map(({ host }) => host)])
    const lines = [...hosts].flatMap((host) => {
      const parts = lostParts(sharing, host)
      return parts.length === 0 ? [] : [describeLostParts(this.#parts.peers.nameOf(host), parts)]
    })
    return lines.length === 0 ? null : lines.join('; ')
  }

  /** Returns the trunks of a VIOLIN, as its hosts report them. */
  trunksOf(violin: ViolinView): Promise<ReadonlyMap<HostId, readonly TrunkStatus[]>> {
    return this.#parts.trunks.of(hostsOf(violin), violin.id)
  }

  /** Returns the current statuses of a VIOLIN on its hosts. */
  statusesOf(violin: ViolinView): Promise<StatusMap> {
    return this.#parts.statuses.ofAll(hostsOf(violin), violin.id)
  }

  /** Returns whether this host has created a VIOLIN, or has accepted the role owner. */
  isMine(violin: ViolinView): boolean {
    return this.roleIn(violin) === 'owner' && !this.isPending(violin)
  }

  /**
   * Returns whether a founding key on this host signed a version of a VIOLIN, or shared it. Being listed is not enough,
   * because the founder of a VIOLIN can list any key.
   */
  isCreator(violin: ViolinView): boolean {
    return this.#creatorKeys(violin).length > 0
  }

  #creatorKeys(violin: ViolinView): PublicKey[] {
    const { host, records } = this.#parts
    const { id, sharing } = violin
    const hasSigned = (key: PublicKey): boolean =>
      records.set.get('violin', key, id) !== null ||
      [...(sharing?.roles.grants.values() ?? [])].some(({ by }) => by === key)
    return host.ownerKeys
      .map(({ signer }) => signer.publicKey)
      .filter((key) => isCreatorKey(violin, records.view, key) && hasSigned(key))
  }

  /** Returns the VIOLINs on which this host has the strongest claim: created here, or else with an accepted role. */
  preferred(all: readonly ViolinView[]): readonly ViolinView[] {
    const created = all.filter((violin) => this.isCreator(violin))
    return created.length > 0
      ? created
      : all.filter((violin) => this.roleIn(violin) !== null && !this.isPending(violin))
  }

  /**
   * Returns the generated service configuration of a VIOLIN's entities; a guest sees only its own entities. Throws
   * `unknown-violin`.
   */
  config(name: string): EntityConfig[] {
    const violin = this.find(name)
    const visibleNames = new Set(this.#visibleEntities(violin).map((entity) => entity.name))
    return configOf({ ...violin, spec: this.#withFiles(violin, visibleNames) }).filter(({ entity }) =>
      visibleNames.has(entity)
    )
  }

  /** Returns the topology of a VIOLIN in which this host has the role owner, even a pending one. Throws ViolinError. */
  topology(name: string): Topology {
    const { members } = this.#parts.records.view
    const names = [...members.keys()].map((host) => this.#parts.peers.nameOf(host))
    // Two hosts can have the same name; a file then needs the id.
    const wordOf = (host: HostId): string => {
      const word = this.#parts.peers.nameOf(host)
      return names.filter((other) => other === word).length > 1 ? host : word
    }
    return editableTopology(this.#withFiles(this.assertRole(this.find(name), 'owner')), wordOf)
  }

  /** Returns the specification with the files of its entities. Throws `refused` if this host lacks those of `names`. */
  #withFiles(violin: ViolinView, names?: ReadonlySet<string>): Spec {
    const spec = this.#parts.files.specOf(violin) as Spec
    const sets = spec.entities.find(({ name, fileSets }) => fileSets && names?.has(name) !== false)?.fileSets
    if (sets === undefined) return spec
    const problem = this.#parts.files.problemOf(violin, sets) ?? ''
    throw new ViolinError('refused', problem, 'try again later, or on the host of its owner')
  }

  /** Returns the entities that this host's owner may see: a guest sees only its own. */
  #visibleEntities(violin: ViolinView): readonly SpecEntity[] {
    const { id } = this.#parts.host.identity
    const entities = violin.spec?.entities ?? []
    return this.#isGuest(violin) ? entities.filter(({ by }) => by === id) : entities
  }

  #isGuest(violin: ViolinView): boolean {
    return (
      violin.spec !== null &&
      this.roleIn(violin) === null &&
      isGuestHost(violin.spec, this.#parts.host.identity.id)
    )
  }
}

/** Returns the hosts that run parts of a VIOLIN, or ran them when it was deleted. */
export function hostsOf(violin: ViolinView): readonly HostId[] {
  return violin.spec === null ? (violin.ended?.hosts ?? []) : namedHosts(violin.spec)
}

function degraded(show: Show, trouble: Diagnosis): Show {
  return withDiagnoses<Show>({ ...show, state: 'degraded' }, { trouble })
}
