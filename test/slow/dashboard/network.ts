/** Networks for tests and pictures of the dashboard, and a daemon in memory that reports them. */
import { cancellable } from '#api/cancellable.ts'
import { describeChange, watchRow } from '#api/changes.ts'
import type { EventRow, HostRow, Show, ShowEntity, ShowLan, ShowPath, Stats, WatchRow } from '#api/results.ts'
import type { Topology } from '#core/spec/spec.ts'
import { createMemoryService, type MemoryService } from '../../api/memory-service.ts'
import { plainHost } from '../../api/host-row.ts'

type State = ShowEntity['state']

export interface Machine {
  readonly name: string
  readonly host: string
  /** vLANs, each with an address. */
  readonly on: Readonly<Record<string, string>>
  readonly state?: State
  readonly reason?: string
  readonly link?: Readonly<Record<string, string>>
}

interface Lan {
  readonly name: string
  readonly subnet: string
  readonly active: string | null
  readonly standby: string | null
}

export function showOf(
  name: string,
  hosts: readonly string[],
  lans: readonly Lan[],
  machines: readonly Machine[]
): Show {
  const entities = machines.map((machine): ShowEntity => {
    const nics = Object.entries(machine.on).map(([lan, ip], place) => ({
      name: `eth${place}`,
      lan,
      mac: `02:7a:cf:d1:4c:${String(place).padStart(2, '0')}`,
      ips: [`${ip}/${lans.find((one) => one.name === lan)?.subnet.split('/')[1] ?? 24}`],
      up: true,
      link: place === 0 ? (machine.link ?? {}) : {}
    }))
    return {
      name: machine.name,
      kind: nics.length > 1 ? 'router' : 'host',
      driver: 'uml',
      image: 'tiny',
      host: machine.host,
      hostId: machine.host,
      hosts: [machine.host, ...hosts.filter((host) => host !== machine.host)].slice(0, 3),
      restart: 'failover',
      by: null,
      state: machine.state ?? 'running',
      reason: machine.reason ?? '',
      bootMs: 900,
      nics
    }
  })
  return {
    name,
    id: `id-${name}`,
    owner: 'princeton',
    ownerKey: 'ab'.repeat(32),
    hosts,
    state: 'running',
    version: 1,
    expiresAt: '2030-01-01T00:00:00.000Z',
    lost: null,
    lans: lans.map(({ name: lan, subnet, active, standby }): ShowLan => ({
      name: lan,
      subnet,
      ipv6: null,
      vswitch: { active, standby, term: 1 },
      ports: entities.flatMap((entity) =>
        entity.nics
          .filter((nic) => nic.lan === lan)
          .map((nic) => ({ entity: entity.name, nic: nic.name, mac: nic.mac, host: entity.host }))
      )
    })),
    entities,
    jetways: [],
    offers: [],
    stale: []
  }
}

const campusHosts = ['chicago', 'princeton', 'purdue', 'washington']

/** Four hosts, four vLANs, and three routers between them. */
export const campus: Show = showOf(
  'campus',
  campusHosts,
  [
    { name: 'core', subnet: '10.0.0.0/24', active: 'chicago', standby: 'washington' },
    { name: 'lab', subnet: '10.0.1.0/24', active: 'purdue', standby: 'washington' },
    { name: 'office', subnet: '10.0.2.0/24', active: 'purdue', standby: 'princeton' },
    { name: 'servers', subnet: '10.0.3.0/24', active: 'chicago', standby: 'washington' }
  ],
  [
    { name: 'r-office', host: 'princeton', on: { core: '10.0.0.2', office: '10.0.2.1' } },
    { name: 'r-dc', host: 'chicago', on: { core: '10.0.0.3', servers: '10.0.3.1' } },
    { name: 'r-lab', host: 'purdue', on: { core: '10.0.0.1', lab: '10.0.1.1' } },
    { name: 'bench1', host: 'washington', on: { lab: '10.0.1.10' } },
    { name: 'bench2', host: 'purdue', on: { lab: '10.0.1.11' } },
    { name: 'bench3', host: 'washington', on: { lab: '10.0.1.12' } },
    { name: 'alice', host: 'purdue', on: { office: '10.0.2.10' } },
    { name: 'bob', host: 'chicago', on: { office: '10.0.2.11' } },
    { name: 'carol', host: 'princeton', on: { office: '10.0.2.12' }, link: { delay: '50ms' } },
    { name: 'web', host: 'princeton', on: { servers: '10.0.3.10' } },
    { name: 'db', host: 'chicago', on: { servers: '10.0.3.11' } },
    { name: 'dns', host: 'washington', on: { servers: '10.0.3.12' } }
  ]
)

/** Returns the path of a shortcut, as `show` reports it. */
function shortcut(lan: string, ...hosts: [string, string]): ShowPath {
  return { hosts, shortcuts: [lan], path: 'direct', via: null, rttMs: 10, datagramBytes: 1_472 }
}

/** Shortcuts of {@link campus}, each between two hosts that have ports on a vLAN but not its vSwitch. */
export const campusShortcuts: readonly ShowPath[] = [
  shortcut('core', 'princeton', 'purdue'),
  shortcut('office', 'princeton', 'chicago'),
  shortcut('servers', 'princeton', 'washington')
]

/** The host of two vSwitches fails; its standby takes over; its entities start elsewhere. */
export function campusFailover(): readonly Show[] {
  const wasThere = (entity: ShowEntity): boolean => entity.host === 'chicago'
  const change = (before: Show, entities: (one: ShowEntity) => ShowEntity, more: Partial<Show>): Show => ({
    ...before,
    ...more,
    entities: before.entities.map(entities)
  })
  const silent = change(
    campus,
    (one) => (wasThere(one) ? { ...one, state: 'unreachable', reason: 'its host does not answer' } : one),
    { stale: ['chicago'], state: 'degraded' }
  )
  const switched = {
    ...silent,
    lans: silent.lans.map((lan) =>
      lan.vswitch.active === 'chicago'
        ? { ...lan, vswitch: { active: 'washington', standby: 'princeton', term: 2 } }
        : lan
    )
  }
  const booting = change(
    switched,
    (one) => (wasThere(one) ? { ...one, host: 'purdue', state: 'booting', reason: '' } : one),
    {}
  )
  const over = change(booting, (one) => ({ ...one, state: 'running' }), { state: 'running' })
  return [silent, switched, booting, over]
}

/** A network of many entities, of which a few are broken. */
export function largeNetwork(count: number): Show {
  const hosts = ['princeton', 'chicago', 'purdue', 'washington', 'seattle']
  const at = <T>(all: readonly T[], place: number): T => all[place % all.length] as T
  const lanCount = Math.ceil(count / 10)
  const lans = Array.from({ length: lanCount }, (_, place) => ({
    name: place === 0 ? 'core' : `lan${place}`,
    subnet: `10.${Math.floor(place / 250)}.${place % 250}.0/24`,
    active: at(hosts, place * 3 + 1),
    standby: at(hosts, place * 3 + 3)
  }))
  const machines = Array.from({ length: count }, (_, place): Machine => {
    const isRouter = place < lanCount - 1
    const lan = at(lans, isRouter ? place + 1 : place).name
    const host = at(hosts, place * 7 + Math.floor(place / 5))
    const on = { ...(isRouter ? { core: `10.0.0.${place + 1}` } : {}), [lan]: `10.0.1.${(place % 250) + 1}` }
    const isBroken = place % 97 === 53
    const state = isBroken ? { state: 'failed' as const, reason: 'the kernel panicked' } : {}
    return { name: `${isRouter ? 'r' : 'h'}${place}`, host, on, ...state }
  })
  return { ...showOf(`mix${count}`, hosts, lans, machines), state: 'degraded' }
}

const shellTopology: Topology = {
  name: 'shell',
  lans: [],
  entities: [
    { name: 'vhost', kind: 'host', driver: 'uml', image: 'tiny', memoryMiB: 64, nics: [], env: {}, files: [] }
  ]
}

/** Returns the topology that a daemon would have applied to show this. */
function topologyOf({ name, lans, entities }: Show): Topology {
  return {
    name,
    lans: lans.map((lan) => ({ name: lan.name, subnet: lan.subnet ?? '', vswitch: [] })),
    entities: entities.map(({ name: entity, kind, image, nics }) => ({
      name: entity,
      kind,
      driver: 'uml',
      image,
      memoryMiB: 64,
      nics: nics.map((nic) => ({ name: nic.name, lan: nic.lan, ip: nic.ips[0]?.split('/')[0] ?? '' })),
      env: {},
      files: []
    }))
  }
}

/** Returns the trunk of a path as each of its hosts counts it. */
function trunksOf({ hosts: [a, b], rttMs, shortcuts = [] }: ShowPath): Stats['trunks'] {
  const counts = { up: true, rttMs, shortcuts, rejected: 0, rxFrames: 1, txFrames: 1, rxBytes: 1, txBytes: 1 }
  return [
    { host: a, peer: b, ...counts },
    { host: b, peer: a, ...counts }
  ]
}

async function finished(rows: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of rows);
}

/** Returns the events that a daemon would log for a change. */
function eventsOf(before: Show, after: Show): EventRow[] {
  const at = new Date().toISOString()
  return (watchRow(before, after, at)?.events ?? []).flatMap((event) => {
    const host = event.to === 'silent' ? 'host-lost' : 'host-back'
    const kind = { host, vswitch: 'vswitch', link: 'changed' }[event.kind as string]
    return kind === undefined
      ? []
      : { at, kind, violin: after.name, text: describeChange(event), host: after.owner }
  })
}

export interface ScriptedDaemon extends MemoryService {
  /** Reports the next state to every page. */
  change(show: Show): void
  /** The paths whose shortcuts `stats` reports. */
  paths: readonly ShowPath[]
}

/** Returns a daemon that has these VIOLINs; `change` replaces the one with the same id. */
export function scriptedDaemon(first: readonly Show[]): ScriptedDaemon {
  const memory = createMemoryService()
  const shows = new Map(first.map((show) => [show.id, show]))
  const waiting = new Set<() => void>()
  const current = (name: string): Show => {
    const show = shows.get(name) ?? [...shows.values()].find((one) => one.name === name)
    if (show === undefined) throw new RangeError(`no VIOLIN ${name}`)
    return show
  }
  const startedAt = Date.now()
  const logged: EventRow[] = []
  const openSession = memory.session.bind(memory)
  const readTopology = memory.topology.bind(memory)
  const applied = Promise.all(
    first.map((show) => finished(memory.apply({ topology: topologyOf(show), wait: true, timeoutMs: 1 })))
  )
  const daemon: ScriptedDaemon = Object.assign(memory, {
    paths: [],
    /** A console is a shell of this machine. */
    session: async (request: Parameters<MemoryService['session']>[0]) => {
      await finished(memory.apply({ topology: shellTopology, wait: true, timeoutMs: 1 }))
      return openSession('entity' in request ? { ...request, violin: 'shell', entity: 'vhost' } : request)
    },
    change: (show: Show): void => {
      logged.push(...eventsOf(shows.get(show.id) ?? show, show))
      shows.set(show.id, show)
      for (const wake of waiting) wake()
    },
    list: async () =>
      [...shows.values()].map(({ name, id, owner, state, entities }) => ({
        name,
        id,
        owner,
        state,
        entities: entities.length,
        running: entities.length,
        mine: true
      })),
    hosts: async () => {
      const names = new Set([...shows.values()].flatMap(({ hosts }) => hosts))
      return [...names].map((name, place): HostRow => ({
        ...plainHost,
        id: name,
        name,
        state: 'alive',
        self: name === 'princeton',
        rttMs: name === 'princeton' ? 0 : 38 + place,
        via: null,
        load: 0.4,
        memoryMiB: 4_096,
        entities: 3,
        version: '0.1.0',
        draining: false,
        clockAheadMs: 0,
        membershipEndsAt: null
      }))
    },
    topology: async ({ name }: { readonly name: string }) => {
      await applied
      return readTopology({ name: current(name).name })
    },
    /** Each host reports the first vSwitch. */
    events: async function* ({ violin }: { readonly violin?: string }): AsyncGenerator<EventRow, void, void> {
      if (violin === undefined) return
      const { name, owner, hosts, lans } = current(violin)
      const event = (secondsAgo: number, kind: string, text: string, host = owner): EventRow => ({
        at: new Date(startedAt - 1_000 * secondsAgo).toISOString(),
        kind,
        violin: name,
        text,
        host
      })
      yield event(95, 'created', 'version 1')
      const [lan] = lans
      for (const host of hosts)
        yield event(
          94,
          'vswitch',
          `${lan?.vswitch.active} is the active vSwitch of ${lan?.name} (term 1)`,
          host
        )
      yield* logged.filter((row) => row.violin === name)
    },
    show: async ({ name }: { readonly name: string }) => current(name),
    watch: ({ name }: { readonly name: string }) =>
      cancellable(async function* ({ signal }): AsyncGenerator<WatchRow, void, void> {
        let before: Show | null = null
        while (!signal.aborted) {
          const { promise: changed, resolve } = Promise.withResolvers<void>()
          waiting.add(resolve)
          signal.onabort = () => resolve()
          const next = current(name)
          const row = watchRow(before, next, new Date().toISOString())
          before = next
          if (row !== null) yield row
          await changed
        }
      }),
    stats: async ({ name }: { readonly name: string }): Promise<Stats> => {
      const seconds = (Date.now() - startedAt) / 1_000
      const { lans, entities } = current(name)
      const bytes = (place: number): number =>
        Math.round(seconds * 90_000 * (place + 1) + 40_000 * Math.sin(seconds * 2))
      return {
        at: new Date().toISOString(),
        nics: entities.flatMap(({ name: entity, host, nics }, place) =>
          nics.map(({ name: nic, lan }) => ({
            entity,
            nic,
            lan,
            host: host ?? '',
            rxFrames: 1,
            txFrames: 1,
            rxBytes: bytes(place),
            txBytes: bytes(place),
            drops: []
          }))
        ),
        lans: lans.map(({ name: lan }, place) => ({ lan, frames: 1, bytes: bytes(place + 2), drops: [] })),
        trunks: daemon.paths.flatMap(trunksOf)
      }
    }
  })
  return daemon
}
