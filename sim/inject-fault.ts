/** Effects of each fault on a world. */
import type { Chain } from '#core/admission/chain.ts'
import { type Fault, describeFault } from './faults.ts'
import type { Host, World } from './contract.ts'
import { actByzantine } from './byzantine.ts'
import { type ThreadName, threadNames } from './thread.ts'

/** Stalls up to this length are weather, not faults. */
export const maxWeatherStallMs = 300

type LastingFault = Extract<Fault, { readonly forMs: number }>
type Operation = Exclude<Fault, LastingFault>

/** Starts a fault now and schedules its end. */
export function injectFault(world: World, fault: Fault): void {
  world.log(describeFault(fault))
  world.emit({ kind: 'fault', fault, began: true })
  if (!('forMs' in fault)) return runOperation(world, fault)
  const end = startFault(world, fault)
  if (end === null) return
  world.clock.after(fault.forMs, () => {
    end()
    world.log(`ended: ${describeFault(fault)}`)
    world.emit({ kind: 'fault', fault, began: false })
  })
}

/** Starts a fault and returns the function that ends it; null: the fault has no target now. */
function startFault(world: World, fault: LastingFault): (() => void) | null {
  switch (fault.kind) {
    case 'kill':
    case 'power':
      return takeDown(world, world.resolve(fault.host), fault.kind === 'kill' ? 'dead' : 'off')
    case 'suspend':
      return suspend(world, world.resolve(fault.host), fault.forMs)
    case 'stall':
      return injectStall(world, world.resolve(fault.host), fault)
    case 'impair':
      return withTopologyChange(world, world.network.impair(fault))
    case 'starve':
      return starve(world, fault)
    case 'churn':
      return churn(world, fault)
    case 'cut':
      return cut(world, fault)
    case 'partition':
      return partition(world, fault.hosts)
    case 'nat':
      return withTopologyChange(world, world.network.nat(fault.hosts))
    case 'skew': {
      const host = world.host(fault.host)
      host.clockAheadMs += fault.byMs
      return () => void (host.clockAheadMs -= fault.byMs)
    }
    case 'disk-full': {
      const { disk } = world.host(fault.host).daemon
      disk.fill()
      return () => disk.free()
    }
    case 'disk-lost':
      return takeDown(world, world.host(fault.host), 'dead', (host) => host.daemon.restore([]))
    case 'backup':
      return backUp(world, world.host(fault.host))
    case 'no-gossip':
      return world.suspendGossip()
    case 'stop':
      return stopEntity(world, fault)
    case 'drain':
      return drain(world, world.resolve(fault.host))
  }
}

/** Runs an operation that a member or an owner performs once. */
function runOperation(world: World, fault: Operation): void {
  switch (fault.kind) {
    case 'handoff':
      return handoff(world, fault.to)
    case 'publish':
      return runInDaemon(world.host(fault.host), ({ daemon }) => daemon.publish())
    case 'change': {
      const signer = fault.by === undefined ? world.violin(fault.violin).owner : world.host(fault.by)
      const hosts = fault.hosts.map((index) => world.host(index).id)
      return runInDaemon(signer, ({ daemon }) => daemon.owner.publishVersion(fault.violin, hosts))
    }
    case 'migrate':
      return runInDaemon(world.violin(fault.violin).owner, ({ daemon }) =>
        daemon.owner.migrate(fault.violin, fault.entity, world.host(fault.to))
      )
    case 'join': {
      const { daemon } = world.host(fault.host)
      const token = world.tokens[fault.invite]
      if (token !== undefined && daemon.chain === null) daemon.joining.join(token, fault.via)
      return
    }
    case 'revoke':
      return revoke(world, world.host(fault.host).daemon.chain)
    case 'refuse':
      return revoke(world, world.violin(fault.violin).owner.daemon.owner.chain)
    case 'lie':
      return actByzantine(world, world.host(fault.host), fault.lie)
  }
}

/** Runs a command in a host's daemon, if the host runs. */
function runInDaemon(host: Host, command: (host: Host) => void): void {
  if (host.running) host.threads.daemon.run('command', () => command(host))
}

function partition(world: World, hosts: readonly number[]): () => void {
  const groups = new Int16Array(world.hosts.length)
  for (const index of hosts) groups[index] = 1
  return withTopologyChange(world, world.network.partition(groups))
}

/** Backs a host up and returns the function that restores it, with a restart. */
function backUp(world: World, host: Host): () => void {
  const saved = host.daemon.backup()
  return () => {
    const restart = takeDown(world, host, 'dead')
    host.daemon.restore(saved)
    restart?.()
  }
}

/** Updates reachability now, and after the fault ends. */
function withTopologyChange(world: World, end: () => void): () => void {
  world.topologyChanged(null)
  return () => {
    end()
    world.topologyChanged(null)
  }
}

/** Stops a host's processes and returns the function that restarts them. `lost` runs in between. */
function takeDown(
  world: World,
  host: Host | null,
  presence: 'dead' | 'off',
  lost: (host: Host) => void = () => {}
): (() => void) | null {
  if (host?.running !== true) return null
  host.stop(presence)
  world.log(presence === 'dead' ? 'dies' : 'loses power', host.index)
  lost(host)
  world.topologyChanged(host)
  return () => {
    world.log('starts', host.index)
    host.start()
    world.topologyChanged(host)
  }
}

/** Interval at which a command is repeated until the daemon has carried it out. */
const retryMs = 1_000

function stopEntity(world: World, { violin, entity }: Extract<Fault, { kind: 'stop' }>): (() => void) | null {
  const { owner } = world.violin(violin)
  if (!owner.running) return null
  const setPower = (on: boolean): void =>
    runInDaemon(owner, ({ daemon }) => daemon.owner.setPower(violin, entity, on))
  setPower(false)
  return retryUntil(
    world,
    () => setPower(true),
    () => !owner.daemon.owner.isStopped(violin, entity)
  )
}

function drain(world: World, host: Host | null): (() => void) | null {
  if (host?.running !== true || host.daemon.chain === null) return null
  const setDraining = (on: boolean): void => runInDaemon(host, ({ daemon }) => daemon.setDraining(on))
  setDraining(true)
  return retryUntil(
    world,
    () => setDraining(false),
    () => !host.daemon.draining
  )
}

/** Repeats a command until it is done, because a daemon that died has forgotten it. */
function retryUntil(world: World, ask: () => void, isDone: () => boolean): () => void {
  const turn = (): void => {
    ask()
    world.clock.after(retryMs, () => isDone() || turn())
  }
  return turn
}

function suspend(world: World, host: Host | null, forMs: number): (() => void) | null {
  if (host?.presence !== 'running') return null
  const { incarnation } = host
  host.presence = 'suspended'
  // Scheduled before the threads resume, so that their first messages are sent.
  world.clock.after(forMs, () => {
    if (host.incarnation === incarnation && host.presence === 'suspended') host.presence = 'running'
  })
  stallThreads(world, host, threadNames, forMs)
  world.topologyChanged(host)
  return () => world.topologyChanged(host)
}

function injectStall(
  world: World,
  host: Host | null,
  fault: Extract<Fault, { kind: 'stall' }>
): (() => void) | null {
  if (host?.running !== true) return null
  stallThreads(world, host, fault.part === 'all' ? threadNames : [fault.part], fault.forMs)
  return () => {}
}

/** Stalls some threads of a host. */
export function stallThreads(world: World, host: Host, parts: readonly ThreadName[], forMs: number): void {
  const what = parts.length === 1 ? `${parts[0]} stalls` : 'stalls'
  // Frequent weather would displace all other entries of a trace without messages.
  if (world.tracesMessages || forMs > maxWeatherStallMs)
    world.log(`${what} for ${Math.round(forMs)} ms`, host.index)
  for (const part of parts) stallThread(world, host, part, forMs)
}

function stallThread(world: World, host: Host, part: ThreadName, forMs: number): void {
  host.threads[part].stall(forMs, (stalledMs, readWaiting) => {
    if (part === 'worker') host.slice.resumed(stalledMs, readWaiting)
    else readWaiting()
    // A stall that began during another one lasts as long as both.
    if (stalledMs > maxWeatherStallMs) world.topologyChanged(host)
  })
  if (forMs <= maxWeatherStallMs) return
  world.topologyChanged(host)
  world.clock.after(Math.min(forMs, 2 * maxWeatherStallMs), () => world.topologyChanged(host))
}

/** Mean and longest wait of a starved daemon for a processor, and the share of the time in which it runs. */
const starvation = { meanMs: 900, maxMs: 5_000, share: 0.07 } as const

function starve(world: World, fault: Extract<Fault, { kind: 'starve' }>): () => void {
  const random = world.random.fault(describeFault(fault))
  let over = false
  const turn = (host: Host): void => {
    if (over) return
    const waitMs = Math.min(random.exponential(starvation.meanMs), starvation.maxMs)
    // The topology does not count as changed: a starved daemon is alive.
    if (host.running) host.threads.daemon.stall(waitMs, (_stalledMs, readWaiting) => readWaiting())
    world.clock.after(waitMs / (1 - starvation.share), () => turn(host))
  }
  for (const index of fault.hosts) turn(world.host(index))
  return () => void (over = true)
}

function churn(world: World, fault: Extract<Fault, { kind: 'churn' }>): () => void {
  const random = world.random.fault(`churn ${fault.everyMs} ${fault.awayMs} ${fault.forMs}`)
  let over = false
  const turn = (): void => {
    if (over) return
    const host = random.pick(world.hosts)
    const awayMs = Math.min(random.exponential(fault.awayMs), 2 * fault.awayMs)
    const restart = takeDown(world, host, random.chance(0.5) ? 'dead' : 'off')
    if (restart !== null) world.clock.after(awayMs, restart)
    world.clock.after(random.exponential(fault.everyMs), turn)
  }
  turn()
  return () => void (over = true)
}

function cut(world: World, fault: Extract<Fault, { kind: 'cut' }>): () => void {
  const from = fault.from.map((ref) => world.resolve(ref)).filter((host) => host !== null)
  const to =
    fault.to === null
      ? world.hosts.filter((host) => !from.includes(host))
      : fault.to.map((ref) => world.resolve(ref)).filter((host) => host !== null)
  const ways: [number, number][] = []
  for (const a of from) {
    for (const b of to) {
      if (a === b) continue
      ways.push([a.index, b.index])
      if (fault.both) ways.push([b.index, a.index])
    }
  }
  for (const [a, b] of ways) world.network.cut(a, b)
  return withTopologyChange(world, () => {
    for (const [a, b] of ways) world.network.heal(a, b)
  })
}

/** Revokes a chain; the founder admitted all hosts. */
function revoke(world: World, chain: Chain | null): void {
  const founder = world.host(0)
  if (chain !== null) runInDaemon(founder, ({ daemon }) => daemon.revoke(chain))
}

function handoff(world: World, to: number | null): void {
  for (const host of world.hosts) {
    const lan = host.running ? host.slice.lans.get(0) : undefined
    if (lan?.role.kind !== 'active') continue
    const key = to === null ? null : world.host(to).key
    host.threads.worker.run('command', () => host.slice.handoff(0, key))
  }
}
