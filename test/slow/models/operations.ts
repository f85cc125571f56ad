/**
 * What users do. An operation draws its arguments, records its effect in the model, and returns the commands. A command
 * that fails during a fault is run again after it, so `run` must be repeatable.
 */
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import type { Plan, Show } from '#api/results.ts'
import type { Random } from '../../../sim/random.ts'
import { busyFolder, edit, syncOf } from './contents.ts'
import {
  allowEnd,
  allowMove,
  appPath,
  filesAfterStart,
  firstNote,
  type Host,
  isRestricted,
  type Machine,
  members,
  type Model,
  newMachine,
  notePath,
  owner,
  pathOf,
  secondOwner,
  topologyText,
  violin
} from './model.ts'
import { entityIn } from './observe.ts'
import { CommandFailed, type World } from './world.ts'

/** Draws must not depend on `show`, because placement differs between runs of one seed. */
export interface Context {
  readonly random: Random
  readonly model: Model
  readonly world: World
  /** The state before the step. */
  readonly show: Show
  /** A running machine, drawn for operations that need one. */
  readonly machine: Machine
  /** An owner's host, drawn for operations that any owner can type. */
  readonly at: string
}

export interface Action {
  readonly text: string
  /** Hosts at which a fault is most likely to disturb it, besides those of the owner and of the machine. */
  readonly hosts?: readonly string[]
  readonly run: () => Promise<unknown>
}

export interface Operation {
  readonly weight: number
  /** Null: not possible in this state. */
  readonly draw: (context: Context) => Action | null | Promise<Action>
}

/** Other hosts take over after ten seconds, and then restore a copy. */
const failoverMs = 18_000
const maxWritesDuringMove = 30
const machineCount = { least: 2, most: 5 }

export const operations: Readonly<Record<string, Operation>> = {
  apply: { weight: 5, draw: (context) => apply(context, context.random.pick(edits)(context)) },
  // A machine with `snapshot:` cannot have `on:`.
  pin: { weight: 2, draw: (context) => ('snapshot' in context.machine.entry ? null : pin(context)) },
  migrate: { weight: 6, draw: migrate },
  failover: { weight: 12, draw: failover },
  restart: {
    weight: 2,
    draw: ({ world, machine, at }) => {
      Object.assign(machine.allowed, { restart: 'must', files: filesAfterStart(machine), moves: true })
      return command(world, at, 'restart', pathOf(machine))
    }
  },
  reset: {
    weight: 1,
    draw: ({ world, machine, at }) => {
      Object.assign(machine.allowed, { restart: 'must', files: 'go', moves: true })
      return command(world, at, 'reset', pathOf(machine), '--yes')
    }
  },
  rollback: { weight: 2, draw: rollback },
  stop: {
    weight: 1,
    draw: ({ model, world, machine, at }) => {
      if (model.machines.filter(({ isStopped }) => !isStopped).length <= machineCount.least) return null
      machine.isStopped = true
      return command(world, at, 'stop', pathOf(machine))
    }
  },
  start: {
    weight: 3,
    draw: ({ model, world, at }) => {
      const machine = model.machines.find(({ isStopped }) => isStopped)
      if (machine === undefined) return null
      machine.isStopped = false
      Object.assign(machine.allowed, { files: filesAfterStart(machine), moves: true })
      return command(world, at, 'start', pathOf(machine))
    }
  },
  link: {
    weight: 2,
    draw: ({ world, machine, at }) => {
      machine.isLinkDown = !machine.isLinkDown
      return command(world, at, 'link', machine.isLinkDown ? 'down' : 'up', `${pathOf(machine)}:eth0`)
    }
  },
  nic: {
    weight: 2,
    draw: ({ world, machine }) => {
      const adds = (machine.hasSecondNic = !machine.hasSecondNic)
      const args = adds ? ['add', pathOf(machine), '--lan', 'lan2'] : ['remove', pathOf(machine), 'eth1']
      const { text, run } = command(world, owner, 'nic', ...args)
      const isDone = async (): Promise<boolean> =>
        entityIn((await world.violin('show', violin, '--json').then(JSON.parse)) as Show, machine.name)?.nics
          .length === (adds ? 2 : 1)
      return { text, run: unlessDone(run, isDone) }
    }
  },
  share: {
    weight: 6,
    draw: ({ model, world }) => {
      // The jetway is permitted to one owner only.
      if (model.hasSecondOwner || model.jetway !== null || members(model).length < model.hosts.length)
        return null
      model.hasSecondOwner = true
      const run = async (): Promise<void> => {
        await world.violin('share', violin, '--with', secondOwner, '--role', 'owner')
        await world.run(secondOwner, ['share', `${violin}@${owner}`, '--accept'])
      }
      return { text: `share with ${secondOwner}`, hosts: [secondOwner], run }
    }
  },
  conflict: { weight: 4, draw: (context) => (context.model.hasSecondOwner ? conflict(context) : null) },
  backup: {
    weight: 1,
    draw: ({ world, at }) => command(world, at, 'backup', `${world.disks.path(at)}/recovery`, '--force')
  },
  save: { weight: 2, draw: save },
  drain: {
    weight: 2,
    draw: (context) => {
      const host = restrictable(context)
      host.isDraining = !host.isDraining
      for (const machine of machinesOn(context, host.name)) allowMove(machine)
      const args = host.isDraining ? ['drain'] : ['drain', '--off']
      return {
        text: `${args.join(' ')} at ${host.name}`,
        hosts: [host.name],
        run: () => context.world.run(host.name, args)
      }
    }
  },
  settings: { weight: 2, draw: settings },
  revoke: {
    weight: 0.5,
    draw: (context) => {
      const { random, model, world } = context
      if (model.hosts.some(({ isRevoked }) => isRevoked)) return null
      const host = random.pick(model.hosts.filter(({ name }) => name !== owner))
      host.isRevoked = true
      if (host.name === secondOwner) model.hasSecondOwner = false
      for (const machine of machinesOn(context, host.name)) {
        allowEnd(machine)
        machine.allowed.loss = true
      }
      const { text, run } = command(world, owner, 'revoke', world.nameOf(host.name), '--yes')
      const isDone = async (): Promise<boolean> => !(await world.violin('hosts')).includes(host.name)
      return { text, run: unlessDone(run, isDone) }
    }
  }
}

/** Changes of the topology file; each returns its description. */
const edits: readonly ((context: Context) => string)[] = [
  () => 'nothing',
  ({ random, machine }) =>
    `env of ${machine.name}: ${(machine.entry.env.COLOUR = `c${random.below(1_000)}`)}`,
  ({ random, machine }) =>
    `memory of ${machine.name}: ${(machine.entry.memory = random.pick(['96M', '128M']))}`,
  ({ random, model }) => `mtu: ${(model.mtu = random.pick([1_400, 1_500]))}`,
  ({ machine }) => toggle(machine, 'snapshot', '10s'),
  ({ machine }) => {
    if (machine.entry.volumes !== undefined) return 'nothing'
    // A fault can end the machine before it is copied, which no event of a machine with `keep:` reports.
    machine.allowed.files = machine.entry.keep === true ? 'go' : 'may-go'
    return toggle(machine, 'keep', true)
  },
  ({ machine: { name, entry } }) => {
    if (entry.keep !== true || entry.volumes !== undefined) return 'nothing'
    entry.volumes = { [busyFolder]: `rows-${name}-${randomUUID()}` }
    return `volume of ${name}`
  },
  ({ random, machine }) => {
    machine.entry.files[notePath] = `applied ${random.bits()}\n`
    return `note of ${machine.name}`
  },
  // Kept files need their owners.
  ({ machine }) => (machine.entry.keep ? 'nothing' : toggle(machine, 'users', true)),
  ({ machine }) => toggle(machine, 'restart', 'on-failure'),
  ({ machine }) =>
    toggle(machine, 'link', { delay: '2ms', send: { rate: '100mbit', discipline: 'fq_codel' } }),
  ({ random, model: { machines } }) => {
    if (machines.length >= machineCount.most) return 'nothing'
    const name = random.pick(
      ['m1', 'm2', 'm3', 'm4', 'm5'].filter((one) => !machines.some((m) => m.name === one))
    )
    machines.push(newMachine(name, {}))
    return `add ${name}`
  },
  ({ model: { machines }, machine }) => {
    if (machines.length <= machineCount.least) return 'nothing'
    machines.splice(machines.indexOf(machine), 1)
    return `remove ${machine.name}`
  }
]

function toggle<Word extends 'keep' | 'snapshot' | 'restart' | 'link' | 'users'>(
  { name, entry }: Machine,
  word: Word,
  value: Machine['entry'][Word]
): string {
  // Copies are only for machines that fail over.
  if (word === 'snapshot' && 'restart' in entry) return 'nothing'
  if (word === 'restart') delete entry.snapshot
  if (word in entry) delete entry[word]
  else entry[word] = value
  return `${word in entry ? 'set' : 'unset'} ${word} of ${name}`
}

async function apply({ model, world }: Context, change: string): Promise<Action> {
  world.writeTopology(model)
  const follow = ({ steps }: Plan, restart: 'must' | 'may'): string[] =>
    model.machines.flatMap(({ name, entry, allowed }) => {
      if (steps.find((step) => step.what === 'entity' && step.name === name)?.kind !== 'restart') return []
      if (allowed.restart !== 'must') Object.assign(allowed, { restart, moves: true })
      if (entry.keep !== true && allowed.files === 'stay') allowed.files = 'may-go'
      allowed.loss ||= entry.snapshot !== undefined && entry.keep !== true
      return [name]
    })
  const restarts = follow(JSON.parse(await world.violin('plan', world.file, '--json')) as Plan, 'must')
  for (const machine of model.machines) {
    if (machine.isStopped) machine.allowed.files = filesAfterStart(machine)
    machine.allowed.newNote = machine.appliedNote !== machine.entry.files[notePath]
    machine.appliedNote = machine.entry.files[notePath]
    Object.assign(machine, { isStopped: false, isLinkDown: false, hasSecondNic: false })
  }
  return {
    text: `apply (${change}); the plan restarts ${restarts.join(', ') || 'nothing'}`,
    run: async () => {
      // A fault can change the plan, which `apply` prints first.
      const onLine = (line: string): void => {
        const row = JSON.parse(line) as { readonly plan?: Plan }
        if (row.plan !== undefined) follow(row.plan, 'may')
      }
      await world.run(owner, ['apply', world.file, '--yes', '--json', '--pull', 'never'], onLine)
    }
  }
}

/** Applies the file with an `on:` for one machine, and then without it. The machine stays on that host. */
async function pin(context: Context): Promise<Action> {
  const { random, model, world, show, machine } = context
  const target = random.pick(members(model).filter((host) => !isRestricted(host))).name
  const unpin = await apply(context, `${machine.name} on ${target}, and free again`)
  const { entry, allowed } = machine
  if (entityIn(show, machine.name)?.host !== target) allowMove(machine)
  allowed.host = target
  const machines = model.machines.map((one) =>
    one === machine ? { ...one, entry: { ...entry, on: world.nameOf(target) } } : one
  )
  const file = `${world.file}.pinned.yaml`
  writeFileSync(file, topologyText({ ...model, machines }))
  const run = async (): Promise<void> => {
    await world.violin('apply', file, '--yes', '--pull', 'never')
    await unpin.run()
  }
  return { text: unpin.text, hosts: [target], run }
}

function migrate({ random, model, world, show, machine, at }: Context): Action {
  const target = random.pick(members(model).filter((host) => !isRestricted(host))).name
  const churns = random.chance(0.3)
  if (entityIn(show, machine.name)?.host !== target) allowMove(machine)
  machine.allowed.host = target
  const { text, run } = command(world, at, 'migrate', pathOf(machine), '--to', world.nameOf(target))
  const churn = `cd ${busyFolder} && for i in $(seq 150); do : > $i; usleep 10000; rm $i; done`
  return {
    text: churns ? `${text}, while temporary files come and go` : text,
    hosts: [target, target],
    run: async () => {
      if (churns) await world.exec(machine.name, `setsid sh -c '${churn}' < /dev/null > /dev/null 2>&1 &`)
      await (churns ? run() : writeDuring(run, world, machine))
    }
  }
}

/** Cuts the power of the host of a machine with `snapshot:`, until the machine runs on another one. */
function failover(context: Context): Action | null {
  const { random, model, world, show } = context
  const copied = model.machines.filter(({ entry, isStopped }) => entry.snapshot !== undefined && !isStopped)
  // The lost host could be the only one with room.
  if (copied.length === 0 || model.hosts.some((one) => isRestricted(one) || one.isRevoked)) return null
  const machine = random.pick(copied)
  const lost = world.lab.host(entityIn(show, machine.name)?.host ?? owner)
  for (const one of machinesOn(context, lost.name)) allowEnd(one)
  const run = async (): Promise<void> => {
    await lost.killAll()
    await pause(failoverMs)
    await world.startDaemon(lost.name)
  }
  return { text: `lose the host of ${machine.name}`, hosts: [lost.name], run }
}

/** Creates files during a move, each in a new session. */
async function writeDuring(move: () => Promise<unknown>, world: World, machine: Machine): Promise<void> {
  const state = { isMoving: true }
  const writing = (async () => {
    for (let count = 0; state.isMoving && count < maxWritesDuringMove; count++) {
      const name = `row-${randomUUID()}`
      const script = `touch ${busyFolder}/${name}; ${syncOf(machine)}`
      const { status } = await world.lab
        .host(owner)
        .runViolin(['exec', '-n', pathOf(machine), '--', 'sh', '-ec', script])
      if (status === 0) machine.rows.add(name)
    }
  })()
  await move().finally(() => {
    state.isMoving = false
    return writing
  })
}

/** Saves a checkpoint, changes the files of a machine, and returns to the checkpoint. */
function rollback({ model, world, machine }: Context): Action | null {
  const keeping = model.machines.filter(({ entry }) => entry.keep === true)
  // The files of a stopped machine can be on a host that is revoked or drains.
  if (keeping.length === 0 || keeping.some(({ isStopped }) => isStopped)) return null
  for (const one of model.machines.filter(({ isStopped }) => !isStopped))
    Object.assign(one.allowed, { restart: 'must', files: filesAfterStart(one), rollsBack: true, moves: true })
  let isSaved = false
  return {
    text: `checkpoint, change the files of ${machine.name}, and rollback`,
    run: async () => {
      if (!isSaved) await world.violin('checkpoint', violin, 'last', '--replace')
      isSaved = true
      await world.violin('wait', violin, '--for', 'running')
      await world.exec(machine.name, `rm -rf /root/deep; echo later >/root/a; ${syncOf(machine)}`)
      await world.violin('rollback', violin)
    }
  }
}

/** One owner adds a vNIC while the other rolls back. Either can lose, and an `apply` ends the doubt. */
async function conflict(context: Context): Promise<Action> {
  const { model, world, machine, at } = context
  const reapply = await apply(context, `after a rollback at ${at} during a new vNIC of ${machine.name}`)
  for (const one of model.machines) {
    allowMove(one)
    one.allowed.rollsBack = true
    if (one.entry.keep !== true && one.allowed.files === 'stay') one.allowed.files = 'may-go'
  }
  const both = (): Promise<unknown> =>
    Promise.allSettled([
      world.run(at, ['rollback', violin, 'last']),
      world.run(at === owner ? secondOwner : owner, ['nic', 'add', pathOf(machine), '--lan', 'lan2'])
    ])
  const run = async (): Promise<void> => {
    await world.run(at, ['checkpoint', violin, 'last', '--replace']).then(both, () => undefined)
    await reapply.run()
  }
  return { text: reapply.text, hosts: [secondOwner], run }
}

/** Changes the note of a machine. Repeats earlier changes, which a restart may have undone. */
function save({ random, model, world, machine }: Context): Action {
  machine.entry.files[notePath] =
    `note ${random.below(1_000)} ${'x'.repeat(random.pick([1, 6_000, 45_000]))}\n`
  const changed = model.machines.filter(
    ({ isStopped, entry }) => !isStopped && entry.files[notePath] !== firstNote
  )
  return {
    text: `change the note of ${machine.name} and save`,
    run: async () => {
      for (const one of changed)
        await edit(world, one, [notePath], `printf '${one.entry.files[notePath]}' > ${notePath}`)
      const saved = JSON.parse(await world.violin('save', violin, world.file, '--json')) as {
        skipped: string[]
      }
      const skipped = saved.skipped.filter(
        (reason) => !reason.includes(appPath) && changed.some(({ name }) => reason.includes(name))
      )
      if (skipped.length > 0) throw new CommandFailed(`violin save: ${skipped.join('; ')}`)
    }
  }
}

function settings(context: Context): Action {
  const { random, world } = context
  const host = restrictable(context)
  const vms = random.below(2)
  const relay = random.chance(0.5)
  host.settings = host.settings.vms === undefined ? { vms, relay } : { relay }
  for (const machine of machinesOn(context, host.name)) if (host.settings.vms !== undefined) allowEnd(machine)
  world.writeSettings(host)
  return {
    text: `restart the daemon of ${host.name} with the settings ${JSON.stringify(host.settings)}`,
    hosts: [host.name],
    // A running daemon reads its settings only once a minute.
    run: () =>
      world.lab
        .host(host.name)
        .stopDaemon()
        .then(() => world.startDaemon(host.name))
  }
}

/** Returns the host that may decline machines. There is only one at a time, so that every machine has a place. */
function restrictable({ random, model }: Context): Host {
  // A jetway cannot move.
  const hosts = members(model).filter(({ name }) => model.jetway === null || name !== owner)
  return hosts.find(isRestricted) ?? random.pick(hosts)
}

export function machinesOn({ model, show }: Pick<Context, 'model' | 'show'>, host: string): Machine[] {
  return model.machines.filter(({ name }) => entityIn(show, name)?.host === host)
}

function command(world: World, at: string, ...args: readonly string[]): Action {
  return { text: `${args.join(' ')} at ${at}`, hosts: [at], run: () => world.run(at, args) }
}

/** Makes a command repeatable that fails, or acts twice, if an earlier attempt had its effect. */
function unlessDone(run: Action['run'], isDone: () => Promise<boolean>): Action['run'] {
  let attempts = 0
  return async () => (attempts++ > 0 && (await isDone()) ? undefined : run())
}
