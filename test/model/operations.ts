/**
 * What users do. An operation draws its arguments, records its effect in the model, and returns the commands. A command
 * that fails during a fault is run again after it, so `run` must be repeatable.
 */
import { createHash, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { Plan, Show } from '#api/results.ts'
import type { Random } from '../../sim/random.ts'
import {
  allowEnd,
  allowMove,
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

/** Names that break careless scripts, and those that the product uses for its own temporary files. */
const paths = ['a', 'a.new', 'a.part', 'ends with a space ', '-rf', 'größe', 'deep/er/b', '.hidden', '$(x)*']
const sizes = [0, 1, 5_000, 300_000, 3_000_000]
const maxWritesDuringMove = 30
const machineCount = { least: 2, most: 5 }

export const operations: Readonly<Record<string, Operation>> = {
  write: { weight: 5, draw: write },
  erase: {
    weight: 1,
    draw: ({ random, world, machine }) => {
      const path = random.pick(paths)
      machine.files.delete(path)
      return {
        text: `erase '${path}' in ${machine.name}`,
        run: () => world.exec(machine.name, `rm -f '/root/${path}'; ${syncOf(machine)}`)
      }
    }
  },
  apply: { weight: 5, draw: (context) => apply(context, context.random.pick(edits)(context)) },
  // A machine with `snapshot:` cannot have `on:`.
  pin: { weight: 2, draw: (context) => ('snapshot' in context.machine.entry ? null : pin(context)) },
  migrate: { weight: 6, draw: migrate },
  restart: {
    weight: 2,
    draw: ({ world, machine }) => {
      Object.assign(machine.allowed, { restart: 'must', files: filesAfterStart(machine), moves: true })
      return command(world, 'restart', pathOf(machine))
    }
  },
  reset: {
    weight: 1,
    draw: ({ world, machine }) => {
      Object.assign(machine.allowed, { restart: 'must', files: 'go', moves: true })
      return command(world, 'reset', pathOf(machine), '--yes')
    }
  },
  rollback: { weight: 2, draw: rollback },
  stop: {
    weight: 1,
    draw: ({ model, world, machine }) => {
      if (model.machines.filter(({ isStopped }) => !isStopped).length <= machineCount.least) return null
      machine.isStopped = true
      return command(world, 'stop', pathOf(machine))
    }
  },
  start: {
    weight: 3,
    draw: ({ model, world }) => {
      const machine = model.machines.find(({ isStopped }) => isStopped)
      if (machine === undefined) return null
      machine.isStopped = false
      Object.assign(machine.allowed, { files: filesAfterStart(machine), moves: true })
      return command(world, 'start', pathOf(machine))
    }
  },
  link: {
    weight: 2,
    draw: ({ world, machine }) => {
      machine.isLinkDown = !machine.isLinkDown
      return command(world, 'link', machine.isLinkDown ? 'down' : 'up', `${pathOf(machine)}:eth0`)
    }
  },
  nic: {
    weight: 2,
    draw: ({ world, machine }) => {
      const adds = (machine.hasSecondNic = !machine.hasSecondNic)
      const args = adds ? ['add', pathOf(machine), '--lan', 'lan2'] : ['remove', pathOf(machine), 'eth1']
      const { text, run } = command(world, 'nic', ...args)
      const isDone = async (): Promise<boolean> =>
        entityIn((await world.violin('show', violin, '--json').then(JSON.parse)) as Show, machine.name)?.nics
          .length === (adds ? 2 : 1)
      return { text, run: unlessDone(run, isDone) }
    }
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
      for (const machine of machinesOn(context, host.name)) {
        allowEnd(machine)
        machine.allowed.loss = true
      }
      const { text, run } = command(world, 'revoke', world.nameOf(host.name), '--yes')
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
    machine.allowed.files = 'go'
    return toggle(machine, 'keep', true)
  },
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

function toggle<Word extends 'keep' | 'snapshot' | 'restart' | 'link'>(
  { name, entry }: Machine,
  word: Word,
  value: Machine['entry'][Word]
): string {
  // Copies are only for machines that fail over.
  if (word === 'snapshot' && ('keep' in entry || 'restart' in entry)) return 'nothing'
  if (word === 'keep' || word === 'restart') delete entry.snapshot
  if (word in entry) delete entry[word]
  else entry[word] = value
  return `${word in entry ? 'set' : 'unset'} ${word} of ${name}`
}

export function write({ random, world, machine }: Omit<Context, 'show'>): Action {
  const commands = random.sample(paths, 1 + random.below(4)).map((path) => {
    const [word, size] = [`w${random.bits()}`, random.pick(sizes)]
    machine.files.set(
      path,
      createHash('md5')
        .update(Buffer.alloc(size, `${word}\n`))
        .digest('hex')
    )
    return `yes ${word} | head -c ${size} | dd of='/root/${path}' bs=64k conv=fsync`
  })
  return {
    text: `write ${commands.length} files in ${machine.name}`,
    run: () => world.exec(machine.name, ['mkdir -p /root/deep/er', ...commands, syncOf(machine)].join('\n'))
  }
}

/** Returns the command that makes changes durable. A `netns` machine shares the cache of its host, which is not lost. */
function syncOf({ entry }: Machine): string {
  return entry.driver === 'uml' ? 'sync' : 'true'
}

async function apply({ model, world }: Context, edit: string): Promise<Action> {
  world.writeTopology(model)
  const follow = ({ steps }: Plan, restart: 'must' | 'may'): string[] =>
    model.machines.flatMap(({ name, entry, allowed }) => {
      if (steps.find((step) => step.what === 'entity' && step.name === name)?.kind !== 'restart') return []
      if (allowed.restart !== 'must') Object.assign(allowed, { restart, moves: true })
      if (entry.keep !== true && allowed.files === 'stay') allowed.files = 'may-go'
      allowed.loss ||= entry.snapshot !== undefined
      return [name]
    })
  const restarts = follow(JSON.parse(await world.violin('plan', world.file, '--json')) as Plan, 'must')
  for (const machine of model.machines) {
    if (machine.isStopped) machine.allowed.files = filesAfterStart(machine)
    Object.assign(machine, { isStopped: false, isLinkDown: false, hasSecondNic: false })
  }
  return {
    text: `apply (${edit}); the plan restarts ${restarts.join(', ') || 'nothing'}`,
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
  if (entry.keep !== true && allowed.files === 'stay') allowed.files = 'may-go'
  allowed.host = target
  const machines = model.machines.map((one) =>
    one === machine ? { ...one, entry: { ...entry, on: world.nameOf(target) } } : one
  )
  const file = world.disks.path('pinned.violin.yaml')
  writeFileSync(file, topologyText({ ...model, machines }))
  const run = async (): Promise<void> => {
    await world.violin('apply', file, '--yes', '--pull', 'never')
    await unpin.run()
  }
  return { text: unpin.text, hosts: [target], run }
}

function migrate({ random, model, world, show, machine }: Context): Action {
  const target = random.pick(members(model).filter((host) => !isRestricted(host))).name
  const churns = random.chance(0.3)
  if (entityIn(show, machine.name)?.host !== target) allowMove(machine)
  machine.allowed.host = target
  const { text, run } = command(world, 'migrate', pathOf(machine), '--to', world.nameOf(target))
  const churn = 'for i in $(seq 150); do : > /root/churn$i; usleep 10000; rm /root/churn$i; done'
  return {
    text: churns ? `${text}, while temporary files come and go` : text,
    hosts: [target, target],
    run: async () => {
      if (churns) await world.exec(machine.name, `setsid sh -c '${churn}' < /dev/null > /dev/null 2>&1 &`)
      await (churns || machine.entry.keep === true ? run() : writeDuring(run, world, machine))
    }
  }
}

/** Creates files during a move. Throws if an acknowledged one is missing afterwards, and `show` has no warning. */
async function writeDuring(move: () => Promise<unknown>, world: World, machine: Machine): Promise<void> {
  const exec = (...argv: string[]) =>
    world.lab.host(owner).runViolin(['exec', '-n', pathOf(machine), '--', ...argv])
  const state = { isMoving: true }
  const written: string[] = []
  const writing = (async () => {
    for (let count = 0; state.isMoving && count < maxWritesDuringMove; count++) {
      const name = `during-${randomUUID()}`
      if ((await exec('touch', `/tmp/${name}`)).status === 0) written.push(name)
    }
  })()
  await move().finally(() => {
    state.isMoving = false
    return writing
  })
  const { status, stdout } = await exec('ls', '/tmp')
  const missing = written.filter((name) => !stdout.includes(name))
  if (status !== 0 || missing.length === 0) return
  const shown = entityIn(JSON.parse(await world.violin('show', violin, '--json')) as Show, machine.name)
  if (shown?.state === 'running' && shown.warnings?.length === 0)
    throw new Error(
      `${machine.name} lacks ${missing.length} of ${written.length} files that it got during its move`
    )
}

/** Saves a checkpoint, changes the files of a machine, and returns to the checkpoint. */
function rollback({ model, world, machine }: Context): Action | null {
  const keeping = model.machines.filter(({ entry }) => entry.keep === true)
  // The files of a stopped machine can be on a host that is revoked or drains.
  if (keeping.length === 0 || keeping.some(({ isStopped }) => isStopped)) return null
  for (const one of model.machines.filter(({ isStopped }) => !isStopped))
    Object.assign(one.allowed, { restart: 'must', files: filesAfterStart(one), moves: true })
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
      for (const { name, entry } of changed)
        await world.exec(name, `printf '${entry.files[notePath]}' > ${notePath}`)
      const saved = JSON.parse(await world.violin('save', violin, world.file, '--json')) as {
        skipped: string[]
      }
      const skipped = saved.skipped.filter((reason) => changed.some(({ name }) => reason.includes(name)))
      if (skipped.length > 0) throw new CommandFailed(`violin save: ${skipped.join('; ')}`)
    }
  }
}

function settings(context: Context): Action {
  const { random, world } = context
  const host = restrictable(context)
  const [vms, relay] = [random.below(2), random.chance(0.5)]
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

function command(world: World, ...args: readonly string[]): Action {
  return { text: args.join(' '), run: () => world.violin(...args) }
}

/** Makes a command repeatable that fails, or acts twice, if an earlier attempt had its effect. */
function unlessDone(run: Action['run'], isDone: () => Promise<boolean>): Action['run'] {
  let attempts = 0
  return async () => (attempts++ > 0 && (await isDone()) ? undefined : run())
}

function pathOf({ name }: Machine): string {
  return `${violin}/${name}`
}
