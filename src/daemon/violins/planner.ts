/** Turns a topology into the specification of a VIOLIN's next version, and into the steps that lead there. */
import { sentenceOf } from '#core/base/diagnosis.ts'
import { accessWarnings } from '#core/access/bind.ts'
import { dnsWarnings } from '#core/names/bind.ts'
import { rootOnlyWarnings } from '#core/layout/container-users.ts'
import { expectedRunner } from '#core/run/claims.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { withGuests } from '#core/layout/doors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { findInherited, type Inherited, type RunningMachine, type Update } from '#core/layout/inherited.ts'
import { withInits } from '#core/layout/inits.ts'
import { keptQemuImages } from '#core/layout/kept-disks.ts'
import { withPlainImages } from '#core/layout/plain-images.ts'
import { hostsNamedIn } from '#core/layout/placement/find-host.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import type { PlannedSpec, SpecRequest } from '#core/plan/plan-spec.ts'
import type { Change, Keeper } from '#core/plan/plan.ts'
import { withHiddenValues } from '#core/plan/value-changes.ts'
import { isPinnedMove } from '#core/files/carried-files.ts'
import { expectedKeeper, strandedMachines } from '#core/files/kept-files.ts'
import { nameWarnings, planNotes } from '#core/plan/plan-notes.ts'
import { sizeProblem, sizeRemedy } from '#core/records/least-size.ts'
import type { ViolinView } from '#core/records/view.ts'
import { withoutWaiting } from '#core/layout/start-order.ts'
import type { Quality } from '#core/layout/placement/best-places.ts'
import type { Placement } from '#core/layout/resolve.ts'
import { describeExposure } from '#core/status/exposure.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { separatedFolders } from '#core/run/shared-folders.ts'
import type { DriverName } from '#core/spec/drivers.ts'
import { hostAddressOf, hostInterfaceOf } from '#core/spec/host-interface.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { assertPathRules, assertRulesSurvive } from '#core/faults/edits.ts'
import type { Plan } from '#api/results.ts'
import { checkFile } from '#slice/machines/virtual/archive.ts'
import { hostAboveLoadedBytes, maxHostLoadedBytes } from '#core/files/file-index.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { someOf } from '#core/base/suggest.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { assertNoOverlap } from '../doors/attached.ts'
import type { Doors } from '../doors/doors.ts'
import { assertInterfaceFree } from '../doors/host-interface.ts'
import { assertForwarding } from '../doors/nat.ts'
import { assertCanPublishPorts } from '../peers/drivers.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Images } from '../images/images.ts'
import type { OpenedTopology } from '../images/topology-files.ts'
import type { Loads } from '../peers/loads.ts'
import type { RoundTrips } from '../peers/round-trips.ts'
import { isLarge } from '../records/task-thread.ts'
import { unjailedWarning } from '../slices/without-jail.ts'
import type { DefinedMachines } from './defined-machines.ts'
import type { DryRuns, Forecast } from './dry-run/dry-runs.ts'
import { distortedInPlan, linkWarnings } from './distorted-links.ts'
import { type AppliedInputs, type MachineInputs, readingsOf } from './machine-inputs.ts'
import { olderHostWarnings } from './outdated-hosts.ts'
import { hostsToRenew } from './renew-slices.ts'
import type { Violins } from '../status/violins.ts'
import { lastResortWarnings, leftOutNotes, withChosenHosts } from '#core/layout/placement/unchosen-hosts.ts'
import type { DistortedLinks } from '#core/wires/distorted-links.ts'
import type { Volumes } from './volumes.ts'
import { isOwnJetway } from '#core/spec/own-jetways.ts'
import { assertCanReachInternet } from '../doors/internet.ts'

/**
 * Functions that throw ViolinError `refused` for a file that machines of a driver cannot receive. Null: they accept any
 * file.
 */
const fileChecks: Readonly<Record<DriverName, typeof checkFile | null>> = {
  uml: checkFile,
  qemu: checkFile,
  netns: null,
  tap: null
}

function checkFiles({ entities }: Spec): void {
  for (const { driver, image, files } of entities) for (const file of files) fileChecks[driver]?.(file, image)
}

function awayIn({ entities }: Placement): Map<string, string> {
  return new Map([...entities].flatMap(([name, { away, why }]) => (away ? [[name, why] as const] : [])))
}

export interface Planned extends AppliedInputs {
  readonly existing: ViolinView | null
  readonly spec: Spec
  readonly changes: readonly Change[]
  /** Null: there are no new entities. */
  readonly quality: Quality | null
  readonly notes: readonly string[]
  /** `plan` lists these among its notes. */
  readonly warnings: readonly string[]
  /** The warnings of machines that go to hosts which the owner has not chosen. */
  readonly unchosen: readonly string[]
  /** The links that the warnings name. */
  readonly distorted: DistortedLinks
  /** Entities on unreachable hosts, each with the reason to report. */
  readonly away: ReadonlyMap<string, string>
}

export interface PlannerParts extends HostParts<'host' | 'records' | 'peers' | 'slices'> {
  readonly violins: Violins
  readonly loads: Loads
  readonly dryRuns: DryRuns
  readonly volumes: Volumes
  readonly roundTrips: RoundTrips
  readonly images: Images
  readonly doors: Pick<Doors, 'assertPortsFree' | 'choosePorts' | 'agreed' | 'deviceOf'>
  /** Returns whether a host has been silent for so long that others take over its entities. */
  readonly isLost: (host: HostId) => boolean
}

export class Planner {
  readonly #parts: PlannerParts
  readonly #defined: DefinedMachines
  readonly #inputs: MachineInputs

  constructor(parts: PlannerParts, defined: DefinedMachines, inputs: MachineInputs) {
    this.#parts = parts
    this.#defined = defined
    this.#inputs = inputs
  }

  /** Throws ViolinError if the topology cannot be placed. */
  async resolve(opened: OpenedTopology, existing: ViolinView | null, update: Update): Promise<Planned> {
    const { topology } = opened
    const tooLarge = sizeProblem(topology)
    if (tooLarge !== null) throw new ViolinError('too-large', tooLarge, sizeRemedy)
    if (topology.entities.some(({ jetway }) => jetway?.mode === 'ports'))
      assertCanPublishPorts(this.#parts.host)
    const { untouched = [] } = topology
    if (
      topology.entities.some(({ name, jetway }) => jetway?.toInternet === true && !untouched.includes(name))
    )
      await assertCanReachInternet()
    const optional = topology.entities.filter((one) => one.optional === true)
    if (optional.length === 0) return this.#resolve(opened, existing, update)
    const problems = new Map<string, string>()
    const offers = new Map<string, string>()
    const resolveOthers = (): Promise<Planned> => {
      const entities = topology.entities.filter(({ name }) => !problems.has(name))
      return this.#resolve({ ...opened, topology: { ...topology, entities } }, existing, update)
    }
    for (const jetway of optional) {
      const problem = await this.#findJetwayProblem(jetway, existing)
      if (problem !== null) problems.set(jetway.name, problem)
    }
    const possible = await resolveOthers()
    const impossible = problems.size
    for (const entity of optional.flatMap(({ name }) => findByName(possible.spec.entities, name) ?? [])) {
      const refusal = await this.#parts.dryRuns.ofEntity(existing, entity)
      if (refusal === null) {
        const clash = await this.#findSubnetClash(entity, existing)
        if (clash !== null) problems.set(entity.name, `${clash}; free that subnet or choose another one`)
        continue
      }
      const command = `violin jetway allow ${this.#parts.peers.nameOf(refusal.host)}`
      const flag = hostInterfaceOf(entity) === undefined ? '' : ' --reach host'
      problems.set(entity.name, `${refusal.reason}; permit it: ${command}${flag}`)
      // Every containerlab file gets this jetway without asking for it.
      if (hostAddressOf(entity) !== undefined && topology.labFolder !== undefined)
        offers.set(entity.name, `to reach nodes from this host: ${command}${flag}, then \`up\` again`)
    }
    const planned = problems.size === impossible ? possible : await resolveOthers()
    const warnings = Array.from(
      Map.groupBy(
        [...problems.keys()].filter((name) => !offers.has(name)),
        (name) => problems.get(name)
      ),
      ([problem, names]) =>
        `no connection to the real network through ${names.join(', ')}: ${problem}, then run \`violin up FILE\` again`
    )
    return {
      ...planned,
      notes: [...planned.notes, ...offers.values()],
      warnings: [...planned.warnings, ...warnings]
    }
  }

  /** Returns why this host cannot open an optional jetway, with the remedy; null: it can. */
  async #findJetwayProblem(jetway: TopologyEntity, existing: ViolinView | null): Promise<string | null> {
    const [own] = await this.#parts.loads.placementHosts([this.#parts.host.identity.id])
    if (own?.available !== true || !own.drivers.includes('tap'))
      return 'this host opens no jetways; see `violin doctor`'
    const name = hostInterfaceOf(jetway)
    if (name !== undefined && existing?.spec?.entities.some((one) => hostInterfaceOf(one) === name) === true)
      return null
    return (name === undefined ? assertForwarding() : assertInterfaceFree(name)).then(
      () => null,
      (error: unknown) => `${errorData(error).message}; ${errorData(error).remedy}`
    )
  }

  /** Returns what already has the subnet in which a jetway gives this host an address; null: nothing. */
  async #findSubnetClash(jetway: SpecEntity, existing: ViolinView | null): Promise<string | null> {
    const { doors, records } = this.#parts
    const subnet = hostAddressOf(jetway) ?? ''
    const wanted = parseNetwork(subnet)
    if (wanted === null) return null
    // The door of a VIOLIN that has just been applied has no route yet.
    for (const { id, name, spec } of records.view.violins.values())
      for (const other of id === existing?.id ? [] : (spec?.entities ?? [])) {
        const used = other.jetway?.enabled === true ? parseNetwork(hostAddressOf(other) ?? '') : null
        if (used !== null && other.hosts[0] === jetway.hosts[0] && overlaps(used, wanted))
          return `this host has ${hostAddressOf(other)} in ${name}`
      }
    const device = (existing && doors.deviceOf(existing.id, jetway.name)) ?? undefined
    return assertNoOverlap({ name: jetway.name, subnet }, false, device).then(
      () => null,
      (error: unknown) => errorData(error).message
    )
  }

  async #resolve(
    { topology, fileSets }: OpenedTopology,
    existing: ViolinView | null,
    update: Update
  ): Promise<Planned> {
    const hosts = await this.#placementHosts(topology, existing, update)
    const running = existing && this.#parts.images.topologyFiles.specOf(existing)
    const formerSpec = running && withoutWaiting(running)
    const completeTopology = withGuests(this.#publishHere(topology), formerSpec)
    const images = await this.#parts.images.findByName(topology.entities.map(({ image }) => image))
    const programs = this.#parts.images.programsOf(topology.entities, images)
    const entries = withInits(withPlainImages(topology, programs, []), programs, [])
    const readings = readingsOf(entries)
    const machines = this.#runningMachines(existing, running)
    const inherited = findInherited(entries, readings, machines, images, update)
    const needs = await this.#parts.images.needsOf([...images, ...keptImages(inherited, formerSpec)])
    const { view, thread } = this.#parts.records
    const runs = (existing && view.runs.get(existing.id)) ?? new Map()
    const volumes = await this.#parts.volumes.findIdle(topology, existing)
    const planned = await thread.runIf(isLarge(topology) || isLarge(formerSpec), 'planSpec', {
      topology: completeTopology,
      former: formerSpec,
      hosts,
      inherited,
      fileSets,
      untouchedSets: new Map(topology.untouched?.map((name) => [name, machines.get(name)?.fileSets ?? []])),
      runs,
      images,
      needs,
      programs,
      imageVolumes: this.#parts.images.volumesOf(topology.entities, images),
      idleVolumes: volumes.idle,
      ...this.#stateOfHosts(formerSpec, runs, hosts)
    })
    const { placement, spec, loaded, changes } = planned
    await this.#assertRunnable(existing, planned)
    const away = awayIn(placement)
    const notes = [
      ...planNotes(topology, changes, planned.inherited, spec),
      ...leftOutNotes(placement, hosts, formerSpec),
      ...this.#sharingNotes(existing)
    ]
    const { quality = null } = placement
    const hostOf = (entity: SpecEntity): HostId =>
      (isPinnedMove(entity) ? entity.hosts[0] : expectedRunner(runs, entity)) as HostId
    const unchosen = lastResortWarnings(placement, hosts)
    const distorted = await distortedInPlan(this.#parts, existing, spec, hosts, hostOf)
    const warnings = [
      ...unchosen,
      ...volumes.warnings,
      ...nameWarnings(topology),
      ...this.#jailWarnings(existing, spec),
      ...olderHostWarnings(spec, hosts),
      ...accessWarnings(spec).map(sentenceOf),
      ...dnsWarnings(spec).map(sentenceOf),
      ...linkWarnings(distorted),
      ...separatedFolders(loaded.entities, (one) => this.#parts.peers.nameOf(hostOf(one))).map(sentenceOf),
      ...rootOnlyWarnings(topology, programs, spec, formerSpec),
      ...(existing === null ? this.#namesakeWarnings(topology.name) : [])
    ]
    const inputs = { loaded, readings, inherited: planned.inherited }
    const remarks = { notes, warnings, unchosen, distorted, away }
    return { ...inputs, ...remarks, existing, spec, changes, quality }
  }

  /** Throws ViolinError if the hosts could not run a planned version. */
  async #assertRunnable(existing: ViolinView | null, { spec, loaded }: PlannedSpec): Promise<void> {
    checkFiles(loaded)
    this.#assertLoadable(loaded)
    assertPathRules(spec)
    if (existing?.spec != null && spec.faults !== undefined) assertRulesSurvive(existing.spec, spec)
    await this.#parts.doors.assertPortsFree(existing?.id ?? null, spec)
  }

  async #placementHosts(
    topology: Topology,
    existing: ViolinView | null,
    update: Update
  ): Promise<readonly PlacementHost[]> {
    const { peers, records, loads, roundTrips } = this.#parts
    await peers.connectNamed(hostsNamedIn(topology))
    const hasCopies = topology.entities.some(({ snapshotSeconds }) => snapshotSeconds !== undefined)
    const unrenewed =
      existing === null || update !== 'none' || !hasCopies ? [] : await hostsToRenew(this.#parts, existing)
    const hosts = (await roundTrips.addTo(await loads.placementHosts())).map((host) => ({
      ...host,
      isPrevious: unrenewed.includes(host.id) || !records.hasCapability(host.id, 'thisRelease')
    }))
    return loads.forViolin(existing, withChosenHosts(hosts, topology.chosenHosts ?? []))
  }

  /** Returns the machines whose files this host has. `loaded`: the specification with these files. */
  #runningMachines(violin: ViolinView | null, loaded: Spec | null): Map<string, RunningMachine> {
    if (violin?.spec == null || loaded === null) return new Map()
    const others = new Set(this.#defined.others(violin).map(({ name }) => name))
    const readings = this.#inputs.lastReadings(violin.id, loaded)
    const sets = new Map(violin.spec.entities.map(({ name, fileSets }) => [name, fileSets]))
    const complete = loaded.entities.filter(({ fileSets }) => fileSets === undefined)
    return new Map(
      complete.map((entity) => {
        const { name } = entity
        const fileSets = sets.get(name) ?? []
        return [name, { entity, fileSets, isDefinedHere: !others.has(name), last: readings.get(name) }]
      })
    )
  }

  #stateOfHosts(
    spec: Spec | null,
    runs: ViolinView['runs'],
    hosts: readonly PlacementHost[]
  ): Pick<SpecRequest, 'gone' | 'stranded' | 'keepers'> {
    const { peers, records } = this.#parts
    const silent = new Set(hosts.flatMap(({ id, isSilent }) => (isSilent === true ? id : [])))
    const answers = (host: HostId): boolean =>
      peers.isConnected(host) && !silent.has(host) && !records.isOlderHost(host)
    const isLost = (host: HostId): boolean => peers.isFormerMember(host) || this.#parts.isLost(host)
    const keeperOf = (entity: SpecEntity): Keeper => {
      const keeper = expectedKeeper(entity, runs)
      return keeper !== undefined && peers.isFormerMember(keeper) ? 'gone' : 'member'
    }
    return {
      gone: new Set([...runs.keys(), ...(spec === null ? [] : namedHosts(spec))].filter(isLost)),
      stranded: strandedMachines(spec, runs, { answers, isLost }),
      keepers: new Map(spec?.entities.map((entity) => [entity.name, keeperOf(entity)]))
    }
  }

  #assertLoadable({ entities }: Spec): void {
    const host = hostAboveLoadedBytes(entities)
    if (host === null) return
    throw new ViolinError(
      'too-large',
      `the scripts and configurations of the machines on ${this.#parts.peers.nameOf(host)} exceed the limit of ${maxHostLoadedBytes / 2 ** 20} MiB`,
      'use more hosts, or put what the machines have in common into an image'
    )
  }

  /** Warns of each host that runs a machine without a jail, or can take one over. */
  #jailWarnings(existing: ViolinView | null, { entities }: Spec): string[] {
    const { host, records, peers, slices } = this.#parts
    const hosts = new Set(entities.flatMap((entity) => entity.hosts))
    const warnings: string[] = []
    if (hosts.has(host.identity.id) && slices.isUnjailed(existing?.id ?? null))
      warnings.push(sentenceOf(unjailedWarning()))
    const others = [...hosts].filter(
      (one) => one !== host.identity.id && records.hasCapability(one, 'withoutJail')
    )
    if (others.length > 0) warnings.push(describeExposure(others.map((one) => peers.nameOf(one))))
    return warnings
  }

  #sharingNotes(violin: ViolinView | null): string[] {
    const { host, peers } = this.#parts
    if (violin?.sharing == null) return []
    const others = violin.ownerHosts.filter((one) => one !== host.identity.id).map((one) => peers.nameOf(one))
    return others.length === 0
      ? []
      : [`${violin.name} also belongs to ${others.join(', ')}; the file replaces their earlier changes`]
  }

  /** Places own jetways, those that name an interface, and optional ones on this host. */
  #publishHere(topology: Topology): Topology {
    const on = this.#parts.host.identity.id
    const entities = topology.entities.map((entity) =>
      isOwnJetway(entity.jetway) || hostInterfaceOf(entity) !== undefined || entity.optional === true
        ? { ...entity, on }
        : entity
    )
    return { ...topology, entities }
  }

  /** Returns the existing VIOLIN that `apply` would change; null: `apply` creates a new one. Throws `ambiguous-name`. */
  findExisting(name: string): ViolinView | null {
    const { violins, records } = this.#parts
    const preferred = violins.preferred(this.#named(name))
    if (preferred.length > 1 && !preferred.some((one) => violins.isCreator(one))) violins.find(name)
    if (preferred[0] !== undefined && violins.isMine(preferred[0])) return preferred[0]
    records.unread.assertReadable(name)
    return null
  }

  #named(name: string): ViolinView[] {
    const all = [...this.#parts.records.view.violins.values()]
    return all.filter((violin) => violin.spec !== null && violin.name === name)
  }

  /** Warns that a new VIOLIN takes over a name that meant another owner's VIOLIN on this host. */
  #namesakeWarnings(name: string): string[] {
    const { violins } = this.#parts
    const pending = this.#named(name).find((one) => violins.isPending(one) && violins.roleIn(one) === 'owner')
    if (pending !== undefined)
      return [
        `this is a new VIOLIN beside ${violins.fullName(pending)}; to change that one, first run: ${violins.acceptCommand(pending)}`
      ]
    const others = this.#named(name).map((one) => violins.fullName(one))
    if (others.length === 0) return []
    return [`this is a new VIOLIN beside that of another owner; for that one, write ${someOf(others)}`]
  }

  format(topology: Topology, planned: Planned & Pick<Forecast, 'displaced'>): Plan {
    const steps = planned.changes.map((change) => ({
      ...change,
      ...(topology.hidesValues && change.values && { values: withHiddenValues(change.values) }),
      hosts: change.hosts.map((host) => this.#parts.peers.nameOf(host))
    }))
    const { quality, notes, unchosen, displaced } = planned
    return {
      name: topology.name,
      steps,
      ...(quality === null ? {} : { placement: quality }),
      ...(unchosen.length === 0 ? {} : { unchosen }),
      ...(displaced.length === 0 ? {} : { displaced }),
      ...(notes.length === 0 ? {} : { notes })
    }
  }
}

/** Returns the images that running machines keep, each with its hash in place of a name. */
function keptImages(inherited: readonly Inherited[], former: Spec | null): (readonly [string, ImageHash])[] {
  const hashes = [...inherited.flatMap(({ entity }) => entity.imageHash ?? []), ...keptQemuImages(former)]
  return hashes.map((hash) => [hash, hash])
}
