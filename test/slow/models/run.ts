/** Plays the steps of one seed in a lab of its own, and checks the invariants after each. */
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Lab } from '#test-mesh/lab.ts'
import { Random } from '../../../sim/random.ts'
import { buildTreeTool, treeToolPath } from '../../support/tree-tool.ts'
import { nearMs } from '../../support/world.ts'
import { unpackRelease, upgrade } from '../upgrades/release.ts'
import { busyFolder, type Contents, readContents, writeRows } from './contents.ts'
import { Disks } from './disks.ts'
import { extraOperations } from './extras.ts'
import { type Fault, faults } from './faults.ts'
import { fileInvariants } from './file-invariants.ts'
import { fileOperations } from './file-operations.ts'
import { effects, forbiddenRelays, history, leftovers, recovery } from './invariants.ts'
import {
  allowEnd,
  hostNames,
  type Machine,
  members,
  type Model,
  newMachine,
  nothingAllowed,
  owner,
  secondOwner,
  sharedPath,
  violin
} from './model.ts'
import { createNetwork, deleteNetwork, networkOperations } from './network.ts'
import { entityIn, eventsSince, type Observation, observe } from './observe.ts'
import { type Action, type Context, machinesOn, operations } from './operations.ts'
import { saveEvidence } from './evidence.ts'
import { trashOperations } from './trash.ts'
import { CommandFailed, withFirstNames, World } from './world.ts'

export interface RunOptions {
  readonly seed: number
  readonly steps: number
  /** Numbers of steps, and names of operations and faults, that are drawn but not played. */
  readonly skip: readonly string[]
  readonly log: (line: string) => void
  /** Called with the name of each operation and fault that is played. */
  readonly count: (name: string) => void
}

/** Time for the hosts to recover on a busy machine, with the back-off of failed steps. */
const settleMs = 90_000
const lookMs = 200
/** Share of the seeds that have a private network beside the VIOLIN. */
const networkShare = 0.5
/** Share of the seeds that have the network, a jetway and renames. */
const extrasShare = 0.25
/** Share of the seeds whose hosts and machines begin with the previous release. */
const upgradeShare = 0.25
const faultShare = 0.55
/** A quarter of the faults outlast the ten seconds after which other hosts take over. */
const faultMs = { short: [100, 2_500], long: [12_000, 16_000], longShare: 0.25 } as const
/** A silence can end in a takeover if it is longer than this, because hosts need some seconds to reconnect. */
const harmlessMs = 6_000

/** Throws at the first violation. Removes the lab at the end. */
export async function runSeed(options: RunOptions): Promise<void> {
  using disks = new Disks()
  using release = new Random(options.seed, 'upgrade').chance(upgradeShare) ? unpackRelease() : null
  await using lab = await Lab.create(hostNames.map((name) => ({ name, delayMs: nearMs })))
  disks.attach(lab)
  const world = new World(lab, disks)
  try {
    for (const host of lab.hosts) host.program = release?.program ?? host.program
    const model = await begin(world, new Random(options.seed, 'start'), release !== null)
    for (const { name, entry } of model.machines) options.log(`${name}: ${JSON.stringify(entry)}`)
    if (release !== null) await upgradeAll(world, model, options)
    const hasExtras = new Random(options.seed, 'extras').chance(extrasShare)
    const hasNetwork = hasExtras || new Random(options.seed, 'network').chance(networkShare)
    using _network = hasNetwork ? await createNetwork(world, model) : null
    if (hasExtras) await addJetway(world, model)
    let now = await settle(world, model, { ...recovery, ...effects })
    for (let step = 1; step <= options.steps; step++) {
      const log = (line: string): void => options.log(`${step}: ${line}`)
      const random = new Random(options.seed, `step ${step}`)
      if (!options.skip.includes(String(step)))
        now = await play(world, model, now, random, { ...options, log })
    }
    await world.violin('down', violin, '--volumes', '--yes')
    await world.violin('trash', 'empty', '--yes')
    if (model.network !== null) await deleteNetwork(world, model)
    await eventually(async () =>
      [...leftovers(world, model, now.show.id)].map((text) => `nothing is left behind: ${text}`)
    )
  } catch (error: unknown) {
    options.log(`logs and events: ${await saveEvidence(world, options.seed)}`)
    throw error
  }
}

/** Founds the mesh, and starts three machines that have files. */
async function begin(world: World, random: Random, isPrevious: boolean): Promise<Model> {
  const keepsSometimes = (): { keep?: true } => (random.chance(0.5) ? { keep: true } : {})
  const model: Model = {
    hosts: hostNames.map((name) => ({
      name,
      isDraining: false,
      isRevoked: false,
      settings: { relay: random.chance(0.5) }
    })),
    machines: [
      newMachine('m1', { driver: random.chance(0.25) ? 'uml' : 'netns', ...keepsSometimes() }),
      newMachine('m2', { snapshot: '10s', ...(!isPrevious && keepsSometimes()) }),
      newMachine('m3', keepsSometimes())
    ],
    mtu: 1_500,
    hasSecondOwner: false,
    network: null,
    jetway: null
  }
  for (const { name, entry } of model.machines) {
    const hasNewWords = entry.keep === true && !isPrevious
    if (hasNewWords && random.chance(0.7)) entry.volumes = { [busyFolder]: `rows-${name}` }
    if (hasNewWords && random.chance(0.6)) entry.snapshot = '10s'
    if (random.chance(0.5)) entry.users = true
    if (random.chance(0.3)) entry.shared = { [sharedPath]: '' }
    if (random.chance(0.2)) entry.files[treeToolPath] = buildTreeTool()
  }
  for (const host of model.hosts) world.writeSettings(host)
  await world.lab.foundMesh()
  world.writeTopology(model)
  await world.violin('apply', world.file, '--yes', '--pull', 'never')
  for (const machine of model.machines) {
    adopt(machine, await readContents(world, machine))
    for (const { draw } of Object.values(fileOperations)) await draw({ random, model, world, machine })?.run()
  }
  return model
}

/** Upgrades the hosts one by one, and then the machines, while these write. Throws if a file is lost. */
async function upgradeAll(world: World, model: Model, { seed, log, count }: RunOptions): Promise<void> {
  count('upgrade')
  const others = new Random(seed, 'order').sample(hostNames.slice(1), hostNames.length - 1)
  log(`upgrade ${[owner, ...others].join(', ')}`)
  const writers = await Promise.all(model.machines.map((one) => writeRows(world, one)))
  for (const name of [owner, ...others]) await upgrade(world.lab.host(name))
  await world.lab.waitUntilConverged()
  await world.violin('apply', world.file, '--yes', '--update', '--pull', 'never')
  const now = await settle(world, model, { ...recovery, ...effects })
  await Promise.all(writers.map((collect) => collect()))
  for (const machine of model.machines) {
    machine.allowed = nothingAllowed()
    const found = await readContents(world, machine)
    const step = { before: now, events: [] }
    const violations = violationsOf(fileInvariants, (check) => check(machine, found, now, step))
    if (violations.length > 0) throw new Error(violations.join('\n'))
    adopt(machine, found)
  }
}

async function addJetway(world: World, model: Model): Promise<void> {
  model.jetway = 'off'
  world.writeTopology(model)
  await world.violin('jetway', 'allow', owner)
  await world.violin('apply', world.file, '--yes', '--pull', 'never')
}

/** Plays one operation, perhaps with a fault, and returns the state after it. */
async function play(
  world: World,
  model: Model,
  before: Observation,
  random: Random,
  options: RunOptions
): Promise<Observation> {
  const startedAt = new Date()
  for (const machine of model.machines) machine.allowed = nothingAllowed()
  const machine = random.pick(running(model))
  const at = model.hasSecondOwner ? random.pick([owner, secondOwner]) : owner
  const context = { random, model, world, show: before.show, machine, at }
  const writers = await Promise.all(running(model).map((one) => writeRows(world, one)))
  const action = await drawAction(context, options)
  options.log(action.text)
  const [name, fault] = drawWeighted(random, faults)
  const hasFault = random.chance(faultShare) && !options.skip.includes(name)
  const wasFull = hasFault && name === 'full-disk'
  if (hasFault) {
    options.count(name)
    const failure = await runWithFault(context, action, name, fault, options.log)
    if (failure !== null) {
      options.log(`  ${failure.message}; typing it again after the recovery`)
      await settle(world, model, recovery, wasFull)
      await action.run()
    }
  } else await action.run()
  const now = await settle(world, model, { ...recovery, ...effects }, wasFull)
  await Promise.all(writers.map((collect) => collect()))
  const contents = await Promise.all(
    running(model).map(async (one) => [one, await readContents(world, one)] as const)
  )
  const step = { before, events: await eventsSince(world, startedAt) }
  const violations = violationsOf(history, (check) => check(now, model, step))
  for (const [one, found] of contents)
    violations.push(...violationsOf(fileInvariants, (check) => check(one, found, now, step)))
  if (violations.length > 0) throw new Error(violations.join('\n'))
  for (const [one, found] of contents) adopt(one, found)
  return now
}

/** Makes the files that a machine has those that it must keep. */
function adopt(machine: Machine, { tree, rows }: Contents): void {
  if (!isDeepStrictEqual(tree, machine.tree)) machine.unchangedSince = Date.now()
  Object.assign(machine, { tree, rows: new Set(rows) })
}

function running({ machines }: Model): Machine[] {
  return machines.filter(({ isStopped }) => !isStopped)
}

async function drawAction(context: Context, { skip, count }: RunOptions): Promise<Action> {
  const { network, jetway } = context.model
  const all = {
    ...fileOperations,
    ...operations,
    ...trashOperations,
    ...(network && networkOperations),
    ...(jetway && extraOperations)
  }
  for (;;) {
    const [name, { draw }] = drawWeighted(context.random, all)
    if (skip.includes(name)) return { text: 'nothing', run: async () => undefined }
    const action = await draw(context)
    if (action === null) continue
    count(name)
    return action
  }
}

/** Injects a fault before or during an action, and heals it. Returns the failure of the action; null: it succeeded. */
async function runWithFault(
  context: Context,
  action: Action,
  name: string,
  fault: Fault,
  log: RunOptions['log']
): Promise<CommandFailed | null> {
  const { random, model, world, show, machine } = context
  const names = members(model).map((one) => one.name)
  const own = entityIn(show, machine.name)?.host ?? owner
  const host = random.pick([owner, own, own, random.pick(names), ...(action.hosts ?? [])])
  const other = random.pick(names.filter((one) => one !== host))
  // The unit is the time that a command needs to reach its daemon, so that a busy machine is hit in the same phase.
  const at = random.chance(0.25) ? -random.between(0, 2) : random.between(0.8, 3)
  const atMs = Math.round(at * (await world.commandMs()))
  const [shortest, longest] = random.chance(faultMs.longShare) ? faultMs.long : faultMs.short
  const forMs = fault.isInstant ? 0 : Math.round(random.between(shortest, longest))
  log(`  ${name} at ${host}${fault.isBetween ? ` from ${other}` : ''} after ${atMs} ms, for ${forMs} ms`)
  const outcome = pause(Math.max(0, -atMs))
    .then(action.run)
    .then(
      () => null,
      (error: Error) => error
    )
  await pause(Math.max(0, atMs))
  const injectedAt = performance.now()
  const heal = await fault.inject(world, host, other)
  await pause(forMs)
  const during = fault.isBetween
    ? await world
        .api(owner)
        .show({ name: violin })
        .then(withFirstNames, () => show)
    : show
  await heal?.()
  await Promise.all(hostNames.map((one) => world.startDaemon(one).catch(() => undefined)))
  const isLong = performance.now() - injectedAt > harmlessMs
  const failure = await outcome
  await Promise.all(names.map((one) => world.startDaemon(one)))
  if (failure !== null && !(failure instanceof CommandFailed)) throw failure
  const [relay] = during === show ? [] : forbiddenRelays(during, model)
  if (relay !== undefined) throw new Error(`settings are obeyed: ${relay}`)
  if (fault.ends === 'never' || (fault.ends === 'if-long' && !isLong)) return failure
  const hit = fault.ends === 'all' ? hostNames : fault.isBetween ? [host, other] : [host]
  for (const one of model.machines) {
    const arrives = one.allowed.moves && hit.includes(one.allowed.host ?? host)
    if (arrives || hit.some((name) => machinesOn(context, name).includes(one))) allowEnd(one)
  }
  return failure
}

/** Returns the first observation in which the invariants hold. */
async function settle(
  world: World,
  model: Model,
  invariants: typeof recovery,
  wasFull = false
): Promise<Observation> {
  let now!: Observation
  await eventually(async () => {
    now = await observe(world, model)
    if (wasFull) await restartAfterFullDisk(world, model, now)
    return violationsOf(invariants, (check) => check(now, model))
  })
  return now
}

/** A host stops a machine whose files have grown on a full disk. Its remedy must bring back all kept files. */
async function restartAfterFullDisk(world: World, model: Model, { show }: Observation): Promise<void> {
  for (const machine of running(model)) {
    const { state, reason = '' } = entityIn(show, machine.name) ?? {}
    if (machine.entry.keep !== true || state !== 'failed' || !reason.includes('free some space there'))
      continue
    allowEnd(machine)
    await world.violin('restart', `${violin}/${machine.name}`)
  }
}

/** Waits until there are no violations; throws the last ones after a time-out. */
async function eventually(look: () => Promise<readonly string[]>): Promise<void> {
  const end = performance.now() + settleMs
  for (;;) {
    const violations = await look().catch((error: Error) => [error.message])
    if (violations.length === 0) return
    if (performance.now() > end) throw new Error(violations.join('\n'))
    await pause(lookMs)
  }
}

function violationsOf<Check>(
  invariants: Readonly<Record<string, Check>>,
  run: (check: Check) => Iterable<string>
): string[] {
  return Object.entries(invariants).flatMap(([name, check]) =>
    [...run(check)].map((text) => `${name}: ${text}`)
  )
}

function drawWeighted<T extends { readonly weight: number }>(
  random: Random,
  table: Readonly<Record<string, T>>
): [string, T] {
  const entries = Object.entries(table)
  let rest = random.between(
    0,
    entries.reduce((sum, [, { weight }]) => sum + weight, 0)
  )
  return entries.find(([, { weight }]) => (rest -= weight) < 0) as [string, T]
}
