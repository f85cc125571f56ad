/**
 * A daemon in memory, for tests of its clients. It stores applied topologies, runs programs of this machine as
 * entities, and records every request.
 */
import { rm } from 'node:fs/promises'
import { Classes } from '#daemon/classes/classes.ts'
import { noTiming } from '#core/status/timing.ts'
import { spawn } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { duplexPair, type Duplex, type Readable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { mergeLinkSettings, formatLinkSettings } from '#core/spec/link.ts'
import {
  encodeSessionFrame,
  maxSessionPayload,
  SessionDecoder,
  sessionFrameType,
  type SessionRequest
} from '#core/base/session.ts'
import { watchRow } from '#api/changes.ts'
import { reportOf } from '#core/checks/report.ts'
import { answeredTrace } from '../core/trace/traces.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Service } from '#api/contract.ts'
import type {
  AttachRow,
  EventRow,
  ListRow,
  NetworkMember,
  NetworkRow,
  Plan,
  Progress,
  Show,
  ViolinState,
  WatchRow
} from '#api/results.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { plainHost } from './host-row.ts'

export interface MemoryService extends Service {
  /** Every request, in order. */
  readonly requests: readonly { readonly method: string; readonly request: unknown }[]
  /** Adds an event, which followers receive. */
  note(text: string): void
  /** Number of readers that follow the events. */
  readonly followers: number
  /** Resolves when no reader follows the events. */
  unfollowed(): Promise<void>
  /** Number of sessions with a running program. */
  readonly programs: number
}

const at = '2030-01-01T00:00:00.000Z'
const id = '12D3KooWPrinceton'

export function createMemoryService(dir: string = '/dev/null'): MemoryService {
  const requests: { method: string; request: unknown }[] = []
  const violins = new Map<string, Topology>()
  const gone = new Set<string>()
  /** Stopped entities, as VIOLIN/NAME. */
  const stopped = new Set<string>()
  const journal = new Journal()
  let programs = 0

  const find = (name: string): Topology => {
    const topology = violins.get(name) ?? [...violins.values()].find((one) => idOf(one.name) === name)
    if (topology !== undefined) return topology
    throw new ViolinError('unknown-violin', `this host knows no VIOLIN ${name}`, 'create one: violin up FILE')
  }

  const service: Service = {
    about: () =>
      Promise.resolve({
        id,
        name: 'princeton',
        mesh: 'ab'.repeat(32),
        version: oldestPeer,
        pid: 7,
        listen: []
      }),
    hosts: () =>
      Promise.resolve([
        {
          ...plainHost,
          id,
          name: 'princeton',
          state: 'alive',
          self: true,
          rttMs: 0,
          via: null,
          load: 0.5,
          memoryMiB: 4096,
          entities: 2,
          version: '0.1.0',
          draining: true,
          clockAheadMs: 0,
          membershipEndsAt: '2027-11-25T00:00:00.000Z'
        },
        {
          ...plainHost,
          id: '12D3KooWPurdue',
          name: 'purdue',
          state: 'dead',
          self: false,
          rttMs: null,
          via: null,
          load: null,
          memoryMiB: null,
          entities: null,
          version: null,
          draining: false,
          clockAheadMs: 0,
          membershipEndsAt: null
        }
      ]),
    connections: () => Promise.resolve([]),
    checkNetwork: () =>
      Promise.resolve([
        { name: 'frames (UDP)', ok: true, detail: 'no NAT: frames pass directly', remedy: '' }
      ]),
    ping: ({ host }) =>
      Promise.resolve({
        id,
        name: host,
        path: 'relayed',
        via: 'princeton',
        rttMs: 12,
        reason: null,
        frames: [
          { violin: 'net', ...pathOfFrames, ping: { result: 'untested', reason: 'the hosts share no vLAN' } }
        ]
      }),
    invite: ({ uses, role }) =>
      Promise.resolve({ token: `token-${uses}-${role}`, expiresAt: '2030-01-01T00:00:00.000Z' }),
    previewSetting: () => Promise.resolve({ stops: [] }),
    reloadSettings: () => Promise.resolve({}),
    invites: () => Promise.resolve([]),
    storedState: () => Promise.resolve({ entries: [], violins: [] }),
    succeed: ({ file }) =>
      Promise.reject(new ViolinError('refused', `${file} is of another mesh`, 'choose another')),
    folder: () => Promise.resolve({ dir: '', name: null, slices: 0, checks: [] }),
    problems: () => Promise.resolve({ problems: [], checks: [] }),
    restoredViolins: () => Promise.resolve({ violins: [], waiting: [] }),
    finishJoin: () => Promise.resolve({ name: 'princeton' }),
    cancelInvite: ({ token }) => {
      if (token.startsWith('token-')) return Promise.resolve({})
      return Promise.reject(new ViolinError('token-malformed', 'that is not a token', 'copy all of it'))
    },
    refuse: ({ owner }) => Promise.resolve({ owner, text: `${owner} is blocked on this host` }),
    admins: ({ add }) =>
      Promise.resolve(
        ['princeton', ...(add === undefined ? [] : [add])].map((name) => ({
          id: `12D3KooW${name}`,
          name,
          self: name === 'princeton',
          state: 'alive'
        }))
      ),
    revoke: ({ host }) =>
      host === 'purdue'
        ? Promise.resolve({ id: '12D3KooWpurdue', name: host, isKnown: true, others: [] })
        : Promise.reject(new ViolinError('unknown-host', `no host named ${host}`, 'known hosts: purdue')),
    config: ({ name }) =>
      Promise.resolve(
        find(name).entities.map(({ name: entity }) => ({
          entity,
          files: entity === 'a' ? [{ path: '/etc/frr/frr.conf', text: 'hostname a\n' }] : [],
          start: entity === 'a' ? 'vtysh -b\n' : ''
        }))
      ),
    async *addNic({ entity, lan }) {
      yield { kind: 'done', text: `${entity} has eth9 on ${lan}` }
    },
    async *checkpoint({ violin }) {
      yield { kind: 'done', text: `saved a checkpoint of ${violin}` }
    },
    volumes: () => Promise.resolve({ volumes: [], unreachable: [] }),
    checkBinds: ({ folders }) => Promise.resolve({ problems: folders.map(() => 'this host has no slices') }),
    async *removeVolumes({ violin }) {
      yield { kind: 'done', text: `removed the volumes of ${violin}` }
    },
    trash: () => Promise.resolve({ items: [], unreachable: [] }),
    forecastTrash: () => Promise.resolve({ warnings: [] }),
    emptyTrash: () => Promise.resolve({ items: [], unreachable: [] }),
    async *restoreTrash({ id }) {
      yield { kind: 'done', text: `restored ${id}` }
    },
    ...new Classes(dir, (folder) => rm(folder, { recursive: true })).service,
    async *readTrash() {
      yield { data: '' }
    },
    checkpoints: () => Promise.resolve([]),
    async *deleteCheckpoint({ name }) {
      yield { kind: 'done', text: `deleted the checkpoint ${name}` }
    },
    async *rollback({ violin }) {
      yield { kind: 'done', text: `${violin} has returned to a checkpoint` }
    },
    machineFault: async ({ entity, offsetS }) => {
      const faults = offsetS ? { clockOffsetS: offsetS } : {}
      return { faults, machines: [entity].flat().map((name) => ({ name, faults })) }
    },
    async *removeNic({ entity, nic }) {
      yield { kind: 'done', text: `${entity} has no ${nic} any more` }
    },
    images: () =>
      Promise.resolve([
        { hash: 'ab'.repeat(32), names: ['router'], bytes: 1, files: 1, usedBy: ['net'], reason: '' },
        { hash: 'cd'.repeat(32), names: [], bytes: null, files: null, usedBy: [], reason: 'is on its way' }
      ]),
    async *pullImage({ image, from }) {
      yield { kind: 'done', text: `${image} is here, from ${from ?? 'anyone'}` }
    },
    removeImage: ({ image }) => Promise.resolve({ hash: image, names: [image] }),
    choosePorts: ({ ports }) => Promise.resolve(ports.map(({ port }) => port)),
    missingFiles: () => Promise.resolve([]),
    putFiles: () => Promise.resolve({}),
    plan: ({ topology }) => Promise.resolve(planOf(topology, violins.get(topology.name))),
    topology: async ({ name }) => find(name),
    async *apply({ topology, wait }) {
      const { name, steps } = planOf(topology, violins.get(topology.name))
      const creation = { kind: 'add', what: 'violin', name, hosts: [], why: 'new' } as const
      yield { kind: 'plan', plan: { name, steps: violins.has(name) ? steps : [creation, ...steps] } }
      violins.set(topology.name, topology)
      yield { kind: 'warning', text: 'purdue did not get the version' }
      if (topology.entities.some(({ name }) => name === 'slow')) {
        yield { kind: 'waiting', text: '1 of 2 run; slow is booting\x1b[31m' }
        await setTimeout(3_500)
      }
      if (topology.entities.some(({ name }) => name === 'unbootable')) {
        throw new ViolinError('boot-failed', 'unbootable did not start', 'change the file and apply again')
      }
      yield { kind: 'done', text: wait ? `${topology.name} runs` : `${topology.name} is being made` }
    },
    list: () =>
      Promise.resolve(
        [...violins.values()].map((topology): ListRow => ({
          role: 'owner',
          isPending: false,
          name: topology.name,
          id: idOf(topology.name),
          owner: 'princeton',
          state: 'running',
          entities: topology.entities.length,
          running: topology.entities.length,
          mine: true
        }))
      ),
    show: async ({ name }) => showOf(find(name), stopped),
    async *watch({ name }) {
      const running = showOf(find(name), stopped)
      yield { kind: 'state', at, events: [], show: running }
      const degraded: Show = { ...running, state: 'degraded' }
      yield watchRow(running, degraded, at) as WatchRow
    },
    stats: async ({ name }) => {
      const counters = { rxFrames: 1, txFrames: 2, rxBytes: 100, txBytes: 2_000_000 }
      const nics = find(name).entities.flatMap(({ name: entity, nics: own }) =>
        own.map(({ name: nic, lan }) => ({ entity, nic, lan, host: 'princeton', ...counters, drops: [] }))
      )
      const lans = find(name).lans.map(({ name: lan }) => ({ lan, frames: 2, bytes: 200, drops: [] }))
      const trunk = { host: 'princeton', peer: 'purdue', up: true, rttMs: 12, rejected: 0, ...counters }
      return {
        at,
        nics,
        lans,
        trunks: [trunk],
        hosts: ['princeton', 'purdue'].map((host) => ({ host, timing: noTiming }))
      }
    },
    wait: async ({ name, for: state }): Promise<{ state: ViolinState }> => {
      if (state === 'gone' && gone.has(name)) return { state }
      find(name)
      if (state === 'running') return { state }
      throw new ViolinError('timeout', `${name} is not gone after 1 s`, `see violin show ${name}`)
    },
    async *delete({ name: given }) {
      const { name } = find(given)
      violins.delete(name)
      gone.add(name)
      yield { kind: 'step', text: 'the deletion is stored' } satisfies Progress
      yield { kind: 'done', text: `${name} is gone` } satisfies Progress
    },
    migrate: async ({ violin, lan, to }) => {
      if (find(violin).lans.some(({ name }) => name === lan)) return { active: to ?? 'purdue', term: 3 }
      throw new ViolinError('unknown-lan', `${violin} has no vLAN ${lan}`, 'see violin show')
    },
    async *move({ violin, entity, to }) {
      if (!find(violin).entities.some(({ name }) => name === entity))
        throw new ViolinError('unknown-entity', `no entity ${entity}`, 'see violin show')
      yield { kind: 'done', text: `${entity} runs on ${to}` } satisfies Progress
    },
    async *jetway({ violin, jetway, open }) {
      find(violin)
      yield { kind: 'done', text: `${violin}/${jetway} is ${open ? 'open' : 'shut'}` } satisfies Progress
    },
    async *offer({ violin, lan, to }) {
      yield { kind: 'done', text: `${violin}/${lan} is offered to ${to}` } satisfies Progress
    },
    async *answerRole({ name, accepts }) {
      yield { kind: 'done', text: `this host ${accepts ? 'is owner' : 'has no role'} in ${name}` }
    },
    async *share({ name, host, role }) {
      yield { kind: 'done', text: `${host} is ${role} in ${name}` } satisfies Progress
    },
    ownership: ({ name }) =>
      Promise.resolve({
        name,
        fullName: `${name}@princeton`,
        owner: 'princeton',
        mine: true,
        role: 'owner',
        isPending: false
      }),
    roles: () => Promise.resolve([]),
    setJetwayPermission: ({ owner }) =>
      Promise.resolve({ owner, text: `${owner} may open jetways on this host` }),
    networks: () => Promise.resolve([networkRow]),
    network: () =>
      Promise.resolve({ ...networkRow, members: [networkMember], acceptsRoutes: false, installedRoutes: [] }),
    networkRules: ({ name }) => Promise.resolve({ name, access: null }),
    explainAccess: ({ name = 'home', ...question }) =>
      Promise.resolve({
        name,
        ...question,
        allowed: true,
        rule: null,
        reason: `${name} has no access rules`
      }),
    async *createNetwork({ name }) {
      yield { kind: 'done', text: `this host is princeton in the network ${name}` } satisfies Progress
    },
    async *joinNetwork({ name = 'home' }) {
      yield { kind: 'done', text: `this host is princeton in the network ${name}` } satisfies Progress
    },
    async *addDevice({ name }) {
      yield { kind: 'done', text: `${name} can join home` } satisfies Progress
    },
    async *changeDevice({ name }) {
      yield { kind: 'done', text: `${name} is changed` } satisfies Progress
    },
    async *removeDevice({ name }) {
      yield { kind: 'done', text: `${name} is removed from home` } satisfies Progress
    },
    devices: () => Promise.resolve([]),
    async *openPortal({ violin }) {
      yield { kind: 'done', text: `this host is a portal of ${violin}` } satisfies Progress
    },
    async *closePortal({ violin }) {
      yield { kind: 'done', text: `this host is no longer a portal of ${violin}` } satisfies Progress
    },
    servePages: () => Promise.resolve({ port: null }),
    checkPages: () => Promise.resolve({ checks: [] }),
    firewalls: () => Promise.resolve({ warnings: [] }),
    exit: () => Promise.resolve({ use: null }),
    async *useExit({ name }) {
      yield { kind: 'done', text: `this host uses an exit of ${name}` } satisfies Progress
    },
    async *stopExit() {
      yield { kind: 'done', text: 'this host uses no exit' } satisfies Progress
    },
    async *offerExit({ name }) {
      yield { kind: 'done', text: `this host is an exit of ${name}` } satisfies Progress
    },
    async *allowExit({ name, member }) {
      yield { kind: 'done', text: `${member} can be an exit of ${name}` } satisfies Progress
    },
    async *rename({ name }) {
      yield { kind: 'done', text: `this host is named ${name}` } satisfies Progress
    },
    async *enableNetworkIpv6({ name }) {
      yield { kind: 'done', text: `the private network ${name} has IPv6` } satisfies Progress
    },
    async *leaveNetwork({ name }) {
      yield { kind: 'done', text: `this host left the network ${name}` } satisfies Progress
    },
    async *attach({ violin, lan, ip }) {
      const ips = [ip ?? '10.0.0.9/24']
      find(violin)
      yield { kind: 'attached', violin, lan, entity: 'princeton', device: 'violin0', ips } satisfies AttachRow
    },
    detach: ({ violin, lan }) => Promise.resolve({ from: [`${violin}/${lan}`] }),
    power: async ({ violin, entity, on }) => {
      for (const one of [entity].flat()) {
        if (!find(violin).entities.some(({ name }) => name === one))
          throw new ViolinError('unknown-entity', `no entity ${one}`, 'see violin show')
        if (on) stopped.delete(`${violin}/${one}`)
        else stopped.add(`${violin}/${one}`)
      }
      return { version: 2 }
    },
    pathFault: ({ fault }) => Promise.resolve({ version: 2, fault }),
    heal: () => Promise.resolve({ version: 3 }),
    link: async ({ violin, entity, nic, reset, set, down }) => {
      const topology = find(violin)
      const one = topology.entities.find(({ name }) => name === entity)
      const port = one?.nics.find(({ name }) => name === nic)
      if (one === undefined || port === undefined)
        throw new ViolinError('unknown-entity', `no vNIC ${entity}:${nic}`, 'see violin show')
      const { down: out, ...words } = mergeLinkSettings(reset === true ? {} : (port.link ?? {}), set ?? {})
      const link = { ...words, ...((down ?? out) === true ? { down: true as const } : {}) }
      const nics = one.nics.map((each) => (each === port ? { ...each, link } : each))
      const entities = topology.entities.map((each) => (each === one ? { ...one, nics } : each))
      violins.set(topology.name, { ...topology, entities })
      return { version: 2, link: formatLinkSettings(link) }
    },
    async *drain({ off }) {
      yield { kind: 'done', text: off ? 'princeton takes part' : 'princeton is drained' } satisfies Progress
    },
    events: ({ follow }) => journal.read(follow),
    async *logs() {
      yield { lines: [] }
    },
    async *leave({ stop }) {
      if (violins.size > 0 && !stop) {
        throw new ViolinError(
          'entities-running',
          'entities run on this host',
          'stop them with violin leave --yes'
        )
      }
      yield { kind: 'done', text: 'princeton has left' } satisfies Progress
    },
    check: async ({ violin, checks = [] }) => {
      const results = checks.map(({ name, from, points = 1, hint = null }) => ({
        name,
        maxPoints: points,
        attempts: 1,
        durationMs: 20,
        ...(from === 'broken'
          ? { status: 'failed' as const, points: 0, hint, detail: 'it entered r1 and did not leave' }
          : { status: 'passed' as const, points, hint: null, detail: 'b answered' })
      }))
      return reportOf(violin, results)
    },
    trace: async ({ from, to }) => ({ ...answeredTrace, from, to }),
    async *captureHosts({ violin, what }) {
      const runs = find(violin).entities.some(({ name, nics }) =>
        'lan' in what ? nics.some(({ lan }) => lan === what.lan) : name === what.entity
      )
      yield { hosts: runs ? [{ id, name: 'princeton' }] : [] }
    },
    session: async (request) => {
      if ('capture' in request)
        throw new ViolinError('not-running-here', 'no frames pass here', 'capture on a host of a mesh')
      const entity = find(request.violin).entities.find(({ name }) => name === request.entity)
      if (entity === undefined) {
        throw new ViolinError('unknown-entity', `no entity ${request.entity}`, 'see violin show')
      }
      if ('freeze' in request) throw new ViolinError('refused', 'nothing can be frozen here', 'use a daemon')
      programs++
      return runHere(request, entity.env, () => programs--)
    }
  }

  const noted = Object.entries(service).map(([method, call]) => [
    method,
    (request: never) => {
      // Every client begins by asking for the daemon's release.
      if (method !== 'about') requests.push({ method, request })
      return (call as (request: never) => unknown)(request)
    }
  ])
  return Object.defineProperties(Object.fromEntries(noted) as MemoryService, {
    requests: { value: requests },
    note: { value: (text: string) => journal.note(text) },
    unfollowed: { value: () => journal.unfollowed() },
    followers: { get: () => journal.followers },
    programs: { get: () => programs }
  })
}

const pathOfFrames = { path: 'direct', via: null, rttMs: 9, rate: 94e6, datagramBytes: 1472 } as const

const networkRow: NetworkRow = {
  name: 'home',
  id: 'ab'.repeat(32),
  owner: 'princeton',
  subnet: '10.70.1.0/24',
  address: '10.70.1.1',
  detached: null,
  members: 2,
  open: true
}
const networkMember: NetworkMember = {
  name: 'purdue',
  host: 'purdue',
  self: false,
  address: '10.70.1.2',
  path: 'relayed',
  via: 'washington',
  rttMs: 12,
  routes: ['192.168.7.0/24']
}

const idOf = (name: string): string => Buffer.from(name).toString('hex').padEnd(64, '0')

function planOf(topology: Topology, before: Topology | undefined): Plan {
  const known = new Set(before?.entities.map(({ name }) => name))
  const now = new Set(topology.entities.map(({ name }) => name))
  return {
    name: topology.name,
    steps: [
      ...topology.entities.map(({ name }) => ({
        kind: known.has(name) ? ('keep' as const) : ('add' as const),
        what: 'entity' as const,
        name,
        hosts: ['princeton'],
        why: 'the least loaded'
      })),
      ...[...known]
        .filter((name) => !now.has(name))
        .map((name) => ({
          kind: 'remove' as const,
          what: 'entity' as const,
          name,
          hosts: ['princeton'],
          why: 'not in the file'
        }))
    ]
  }
}

function showOf(topology: Topology, stopped: ReadonlySet<string>): Show {
  return {
    name: topology.name,
    id: idOf(topology.name),
    owner: 'princeton',
    ownerKey: 'ab'.repeat(32),
    hosts: ['princeton', 'purdue'],
    state: 'running',
    version: 1,
    expiresAt: '2027-11-25T00:00:00.000Z',
    lost: null,
    lans: topology.lans.map(({ name, subnet, ipv6 }) => ({
      name,
      subnet: subnet ?? null,
      ipv6: ipv6 ?? null,
      vswitch: { active: 'princeton', standby: null, term: 1 },
      ports: topology.entities.flatMap((entity) =>
        entity.nics
          .filter((nic) => nic.lan === name)
          .map((nic) => ({ entity: entity.name, nic: nic.name, mac: '02:00:00:00:00:01', host: 'princeton' }))
      )
    })),
    entities: topology.entities.map((entity) => ({
      name: entity.name,
      kind: entity.kind === 'router' ? 'router' : 'host',
      driver: entity.driver,
      image: entity.image,
      host: 'princeton',
      hostId: id,
      hosts: ['princeton'],
      restart: entity.restart ?? 'failover',
      by: null,
      state: stopped.has(`${topology.name}/${entity.name}`) ? 'stopped' : 'running',
      reason: '',
      bootMs: 100,
      warnings: entity.name === 'b' ? ['FRR refused a line'] : [],
      nics: entity.nics.map((nic) => ({
        name: nic.name,
        lan: nic.lan,
        mac: '02:00:00:00:00:01',
        ips: [`${nic.ip ?? '10.0.0.1'}/24`],
        up: true,
        link: formatLinkSettings(nic.link ?? {})
      }))
    })),
    jetways: [],
    offers: [],
    stale: ['purdue'],
    paths: [
      { hosts: ['princeton', 'purdue'], ...pathOfFrames },
      { hosts: ['purdue', 'washington'], ...pathOfFrames, path: 'relayed', via: 'princeton' }
    ]
  }
}

/** Events with the readers that follow them. */
class Journal {
  readonly #rows: EventRow[] = []
  readonly #followers = new Set<() => void>()
  #idle: (() => void)[] = []

  get followers(): number {
    return this.#followers.size
  }

  note(text: string): void {
    this.#rows.push({ at: '2030-01-01T00:00:00.000Z', kind: 'note', violin: null, text })
    for (const wake of this.#followers) wake()
  }

  unfollowed(): Promise<void> {
    return new Promise((resolve) => {
      this.#idle.push(resolve)
      this.#tellIdle()
    })
  }

  #tellIdle(): void {
    if (this.#followers.size > 0) return
    for (const resolve of this.#idle.splice(0)) resolve()
  }

  read(follow: boolean): AsyncIterableIterator<EventRow> {
    let at = 0
    let ended = false
    let wake = (): void => {}
    const follower = (): void => wake()
    if (follow) this.#followers.add(follower)
    const rows = this.#rows
    const end = (): IteratorResult<EventRow> => {
      ended = true
      this.#followers.delete(follower)
      wake()
      this.#tellIdle()
      return { done: true, value: undefined }
    }
    return {
      [Symbol.asyncIterator]() {
        return this
      },
      async next() {
        for (;;) {
          const row = ended ? undefined : rows[at++]
          if (row !== undefined) return { done: false, value: row }
          at = rows.length
          if (ended || !follow) return end()
          await new Promise<void>((resolve) => (wake = resolve))
        }
      },
      return: () => Promise.resolve(end())
    }
  }
}

/** Runs a program of this machine as a session. */
function runHere(request: SessionRequest, env: Readonly<Record<string, string>>, over: () => void): Duplex {
  const [near, far] = duplexPair()
  const [program, ...args] = request.argv.length === 0 ? ['/bin/sh'] : request.argv
  const child = spawn(program as string, args, { env: { ...process.env, ...env } })
  const decoder = new SessionDecoder()
  const frame = (type: number, payload: Uint8Array): boolean => far.write(encodeSessionFrame(type, payload))
  const end = (status: number): void => {
    const payload = Buffer.alloc(4)
    payload.writeInt32BE(status)
    if (!far.writableEnded) far.end(encodeSessionFrame(sessionFrameType.exit, payload))
  }
  const forward = (output: Readable, type: number): void => {
    output.on('data', (chunk: Buffer) => {
      let room = true
      for (let at = 0; at < chunk.length; at += maxSessionPayload)
        room = frame(type, chunk.subarray(at, at + maxSessionPayload))
      if (!room) output.pause()
    })
    far.on('drain', () => output.resume())
  }
  forward(child.stdout, sessionFrameType.stdout)
  forward(child.stderr, sessionFrameType.stderr)
  child.stdin.on('error', () => {})
  child.stdin.on('drain', () => far.resume())
  far.on('data', (chunk: Buffer) => {
    for (const { type, payload } of decoder.push(chunk)) {
      if (type === sessionFrameType.stdin && !child.stdin.write(Buffer.from(payload))) far.pause()
      if (type === sessionFrameType.stdinEnd) child.stdin.end()
      if (type === sessionFrameType.resize)
        frame(sessionFrameType.stderr, Buffer.from(`resized ${payload.join(' ')}\n`))
    }
  })
  const gone = (): void => {
    child.kill('SIGKILL')
    // Paused output would delay the event `close` of the child forever.
    for (const output of [child.stdout, child.stderr]) output.destroy()
  }
  // A caller that disconnects with unread output destroys its side, which the other side of a pair may not notice.
  near.once('close', gone)
  far.once('end', gone).once('close', gone)
  child.once('error', (error: NodeJS.ErrnoException) => {
    over()
    frame(sessionFrameType.stderr, Buffer.from(`${program} ${error.code}\n`))
    end(error.code === 'ENOENT' ? 127 : 126)
  })
  child.once('close', (status, signal) => {
    if (child.pid === undefined) return
    over()
    end(status ?? (signal === null ? 1 : 137))
  })
  return near
}
