/**
 * Runs hosts in one process with a real mesh on loopback, real records, and a store in a temporary folder. Only the
 * slices are fake: they report at once that everything runs.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { Duplex } from 'node:stream'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { Progress } from '#api/results.ts'
import { silentLog } from '#core/base/log.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { foundMesh, joinMesh } from '#daemon/membership/founding.ts'
import { Doors } from '#daemon/doors/doors.ts'
import { withSettings } from '#daemon/peers/drivers.ts'
import { hostMemoryMiB, loadHost, publishHostRecord, type Host } from '#daemon/peers/host.ts'
import { loadIdentity, saveName } from '#daemon/local/identity.ts'
import { createControlPlane, type ControlPlane } from '#daemon/control-plane.ts'
import { createHostMesh } from '#daemon/peers/host-mesh.ts'
import { Peers } from '#daemon/peers/peers.ts'
import { PathRates } from '#daemon/trunks/path-rates.ts'
import type { Reconciler } from '#daemon/runtime/reconciler.ts'
import { Records } from '#daemon/records/records.ts'
import { Renewal, renewExpiredMembership } from '#daemon/membership/renewal.ts'
import { Settings } from '#daemon/local/settings.ts'
import { SlotRecovery } from '#daemon/membership/slot-recovery.ts'
import { watchOwnRevocation } from '#daemon/membership/own-revocation.ts'
import type { Slices } from '#daemon/slices/slices.ts'
import { ImageStore } from '#images/store.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { SliceSpec } from '#slice/contract.ts'
import { releaseNumber } from '#core/spec/capabilities.ts'
import type { SliceCounters, SliceStatus } from '#slice/status.ts'
import { openStore } from '#store/level.ts'

const quiet = (): void => {}

/** Returns the objects and the API methods of all folders side by side. */
function flatten({
  basics,
  loads,
  membership,
  hostImages,
  runtime,
  status,
  editing,
  rights,
  moving
}: ControlPlane) {
  const api = { ...membership.api, ...status.api, ...editing.api, ...rights.api, ...moving.api }
  const parts = { ...membership, ...hostImages, ...runtime, ...status, ...editing, ...rights, ...moving }
  return { ...parts, peers: basics.peers, loads, api }
}

export interface TestHost extends ReturnType<typeof flatten> {
  readonly host: Host
  readonly dir: string
  readonly records: Records
  readonly mesh: Mesh
  readonly settings: Settings
  readonly doors: Doors
  readonly renewal: Renewal
  readonly slotRecovery: SlotRecovery
  readonly eventLog: EventLog
  /** Warnings that the daemon printed to its terminal. */
  readonly warnings: readonly string[]
  /** Fake slices, with the last spec of each. */
  readonly slices: FakeSlices
  /** Resolves when a condition on what runs here holds. */
  reconciled(condition: () => boolean): Promise<void>
  close(): Promise<void>
}

export class FakeSlices {
  readonly specs: Map<ViolinId, SliceSpec> = new Map<ViolinId, SliceSpec>()
  /** Trunks that every slice reports. */
  trunks: SliceStatus['trunks'] = []
  readonly applyLimits = quiet
  /** The folder for the large files of machines. `startHost` sets it. */
  contentsFolder = ''
  /** Entities that have not finished their boot. */
  readonly booting: Set<string> = new Set<string>()
  /** Receives the events of the slices. */
  onEvent: Reconciler['handleSliceEvent'] = quiet
  /** Called after each change of `specs`. */
  readonly watchers: Set<() => void> = new Set()

  all(): unknown[] {
    return [...this.specs.keys()].map((violin) => this.#slice(violin))
  }

  isUnjailed(): boolean {
    return false
  }

  get(violin: ViolinId): unknown {
    return this.specs.has(violin) ? this.#slice(violin) : null
  }

  /** Returns the slices that a former daemon of this host left running. */
  adopt(): { readonly violin: ViolinId; readonly hello: SliceStatus }[] {
    return Array.from(this.specs, ([violin, spec]) => ({ violin, hello: statusOf(spec, this.booting) }))
  }

  ensure(violin: ViolinId): Promise<unknown> {
    return Promise.resolve(this.#slice(violin))
  }

  remove(violin: ViolinId): Promise<void> {
    this.specs.delete(violin)
    for (const watcher of this.watchers) watcher()
    return Promise.resolve()
  }

  /** Ends the boot of an entity. */
  boot(name: string): void {
    this.booting.delete(name)
    for (const [violin, spec] of this.specs)
      this.onEvent(violin, { kind: 'status', status: statusOf(spec, this.booting) })
  }

  #slice(violin: ViolinId): unknown {
    return {
      violin,
      hello: { release: releaseNumber },
      movedFolder: '/nonexistent',
      contentsFolder: this.contentsFolder,
      // As a machine that cannot tell which files have changed.
      session: (): Promise<Duplex> => {
        const exit = encodeSessionFrame(sessionFrameType.exit, Uint8Array.of(0, 0, 0, 3))
        return Promise.resolve(Duplex.from([exit]))
      },
      configure: (spec: SliceSpec): Promise<void> => {
        this.specs.set(violin, spec)
        for (const watcher of this.watchers) watcher()
        return Promise.resolve()
      },
      unlessLate: (requests: () => Promise<unknown>): Promise<unknown> => requests(),
      call: (method: string): Promise<unknown> => {
        if (method === 'counters') return Promise.resolve(countersOf(this.specs.get(violin) as SliceSpec))
        const status = { ...statusOf(this.specs.get(violin) as SliceSpec, this.booting), trunks: this.trunks }
        if (method === 'status') this.onEvent(violin, { kind: 'status', status })
        return Promise.resolve(status)
      }
    }
  }
}

/** Every vNIC received 1 frame and sent 2, of 100 bytes each, into vLANs that dropped 3. */
function countersOf(spec: SliceSpec): SliceCounters {
  const drops = [{ reason: 'no-receiver', frames: 3 }]
  return {
    nics: spec.entities.flatMap(({ name: entity, nics }) =>
      nics.map(({ name: nic, lan }) => ({
        entity,
        nic,
        lan,
        rxFrames: 1,
        txFrames: 2,
        rxBytes: 100,
        txBytes: 200,
        drops: []
      }))
    ),
    lans: spec.lans.map(({ name: lan }) => ({ lan, drops })),
    trunks: [],
    threadsCpuMs: []
  }
}

export function statusOf(spec: SliceSpec, booting: ReadonlySet<string> = new Set()): SliceStatus {
  return {
    contract: 1,
    pid: process.pid,
    version: spec.version,
    port: 1,
    memoryBytes: 0,
    entities: spec.entities.map(({ name, claim }) => ({
      name,
      state: booting.has(name) ? 'booting' : 'running',
      reason: '',
      claim,
      superseded: null,
      again: false,
      bootMs: 1,
      nics: []
    })),
    switches: spec.lans.map((lan) => ({
      lan: lan.name,
      active: lan.hosts[0] as HostId,
      standby: null,
      term: 1
    })),
    trunks: [],
    drops: [{ reason: 'no-trunk', frames: 3 }]
  }
}

/**
 * Starts the hosts of one mesh: the first founds it, and the others join with one invite. All end with the stack.
 */
export async function meshOf(
  names: readonly string[],
  stack: AsyncDisposableStack,
  listen: readonly string[] = ['/ip4/127.0.0.1/tcp/0']
): Promise<TestHost[]> {
  const folder = await mkdtemp(joinPath(tmpdir(), 'violin-hosts-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  const hosts: TestHost[] = []
  let token = ''
  for (const [index, name] of names.entries()) {
    // Several hosts can have the same name, as after joins in a partition.
    const dir = joinPath(folder, `${index}-${name}`)
    if (index === 0) await foundMesh(dir, { name, listen })
    else await joinMesh(dir, token, { name, listen }).then(() => saveName(dir, name))
    // The default of this setting depends on the user.
    await writeFile(joinPath(dir, 'settings.json'), '{ "netns": true }')
    const host = await startHost(dir)
    stack.defer(() => host.close())
    hosts.push(host)
    token ||= (
      await host.invites.create({ expiresMs: 60_000, uses: Math.max(1, names.length - 1), role: 'member' })
    ).token
  }
  const all = (): boolean =>
    hosts.every(
      ({ records, mesh }) =>
        records.view.members.size === names.length && mesh.members().length === names.length - 1
    )
  await until(hosts, all)
  return hosts
}

/** Starts the control plane of a host from its folder, over fake slices. */
export async function startHost(dir: string, fakeSlices: FakeSlices = new FakeSlices()): Promise<TestHost> {
  await using undo = new AsyncDisposableStack()
  const identity = await loadIdentity(dir)
  const settings = await Settings.load(dir, hostMemoryMiB)
  const host = await loadHost(dir, identity, settings)
  // Fake slices have all drivers, whatever this computer lacks.
  Object.assign(host, { missingDrivers: () => withSettings(new Map(), settings.limits) })
  const store = undo.adopt(await openStore(joinPath(dir, 'store')), (one) => one.close())
  const warned: string[] = []
  const warn = (line: string): void => {
    const text = /^\[(?:shut-out|owner-shut-out|displaced)\] (.*)/.exec(line)?.[1]
    if (text !== undefined) warned.push(text)
  }
  const eventLog = new EventLog({ ...silentLog, warn })
  const log = silentLog
  const records = undo.adopt(
    new Records({ root: identity.mesh, self: identity.id, store, eventLog, log }),
    (one) => one.close()
  )
  await renewExpiredMembership(dir, host, records, store)
  const mesh = undo.adopt(
    await createHostMesh({ host, records, store, eventLog, log }, { listen: identity.listen, mdns: false }),
    (one) => one.close()
  )
  records.attach(mesh)
  const doors = new Doors({
    store,
    self: identity.id,
    folder: dir,
    ownPorts: ['4780'],
    records,
    limits: () => settings.limits,
    isRevoked: () => records.set.isRevoked(host.chain),
    eventLog
  })
  fakeSlices.contentsFolder = joinPath(dir, 'contents')
  const slices = fakeSlices as unknown as Slices
  const imageStore = new ImageStore(joinPath(dir, 'images'))
  const pathRates = undo.adopt(new PathRates(slices, () => records.isQuiet), (one) => one.close())
  const peers = undo.adopt(new Peers({ host, records, store, mesh, eventLog, log }), (one) => one.close())
  const basics = { dir, host, records, store, mesh, peers, slices, settings, eventLog, log }
  const plane = flatten(
    createControlPlane(
      { basics, doors, pathRates, imageStore, onLeft: async () => {}, shutdown: quiet },
      undo
    )
  )
  const { reconciler } = plane
  fakeSlices.onEvent = (violin, event) => reconciler.handleSliceEvent(violin, event)
  const say = (): Promise<boolean> =>
    publishHostRecord(host, records, { addresses: mesh.addresses(), draining: false, left: false })
  await say()
  plane.admins.onPromoted(say)
  const renewal = new Renewal({
    inTurn: (work) => plane.changes.inTurn(work),
    dir,
    host,
    records,
    store,
    peers,
    mesh,
    eventLog,
    log,
    onMembershipChanged: say
  })
  undo.defer(watchOwnRevocation({ host, records, store, mesh, eventLog, log }, say))
  const seat = await SlotRecovery.load({
    dir,
    host,
    records,
    mesh,
    eventLog,
    log,
    onMembershipChanged: say
  })
  for (const { violin, hello } of fakeSlices.adopt()) reconciler.adopt(violin, hello)
  await reconciler.start()
  const reconciled = (condition: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const check = (): void => {
        if (!condition()) return
        unwatch()
        fakeSlices.watchers.delete(check)
        resolve()
      }
      const unwatch = reconciler.violins.watch(check)
      fakeSlices.watchers.add(check)
      reconciler.reconcile()
      check()
    })
  const owned = undo.move()
  return {
    ...plane,
    host,
    dir,
    doors,
    settings,
    records,
    mesh,
    renewal,
    slotRecovery: seat,
    warnings: warned,
    eventLog,
    slices: fakeSlices,
    reconciled,
    close: () => owned.disposeAsync()
  }
}

/** Resolves when the condition holds, checked after each change of the records or connections of these hosts. */
export async function until(hosts: readonly TestHost[], condition: () => boolean): Promise<void> {
  if (condition()) return
  await new Promise<void>((resolve) => {
    const check = (): void => {
      if (condition()) resolve()
    }
    for (const { records, mesh } of hosts) {
      records.onChange(check)
      mesh.on(check)
    }
  })
}

/** Returns all rows of a progress stream after its end. */
export async function collect(progress: AsyncIterable<Progress>): Promise<Progress[]> {
  const rows: Progress[] = []
  for await (const row of progress) rows.push(row)
  return rows
}

/** Returns a topology of one vLAN with an entity on each named host. */
export function oneLan(name: string, on: readonly string[]): Topology {
  const entities = on.map((host, index): TopologyEntity => ({
    name: `vhost${index + 1}`,
    kind: 'host',
    driver: 'uml',
    image: 'tiny',
    memoryMiB: 64,
    on: host,
    nics: [{ name: 'eth0', lan: 'lan1' }],
    env: {},
    files: []
  }))
  return { name, lans: [{ name: 'lan1', subnet: '10.1.0.0/24', vswitch: [] }], entities }
}

/** Returns a topology of one vLAN with one unpinned entity. */
export function unpinned(name: string): Topology {
  const topology = oneLan(name, ['a'])
  const entities = topology.entities.map(
    ({ name: one, kind, driver, image, memoryMiB, nics, env, files }) => ({
      name: one,
      kind,
      driver,
      image,
      memoryMiB,
      nics,
      env,
      files
    })
  )
  return { ...topology, entities }
}
