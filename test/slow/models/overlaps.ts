/**
 * Types commands without waiting for the moves that they start, while commands and a client on the vLAN write files
 * in the machines. No file of a command may be lost, and none of the client without an event. Needs root:
 *
 *     npm run test:tool -- overlaps [SEED] [ROUNDS] [DRIVER]
 */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { cpSync, readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import type { LabHost } from '#test-mesh/host.ts'
import { Random } from '../../../sim/random.ts'
import { apply, exec, meshOf, until } from '../../support/world.ts'

const [seed = randomInt(2 ** 31), rounds = 5] = process.argv.slice(2, 4).map(Number)
const driver = process.argv[4] ?? 'netns'
const commandsPerRound = 8
const logsFolder = '.scratch/overlaps'
const topology = `
name: net
driver: ${driver}
defaults:
  run: |
    sleep 2
    nc -ll -p 7 -e sh -c 'read name && echo data >/root/$name && echo $name' &
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  client: { lan: l, on: h1, driver: netns }
  plain: { lan: l }
  kept: { lan: l, keep: true }
  copied: { lan: l, snapshot: 10s }
`
const written = new Map(['plain', 'kept', 'copied'].map((name) => [name, [] as string[]]))
const random = new Random(seed, 'overlaps')

await using lab = await meshOf('h1', 'h2', 'h3', 'h4')
const [owner, ...others] = lab.hosts as [LabHost, ...LabHost[]]

function log(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 23)} ${line}`)
}

async function type(host: LabHost, ...args: string[]): Promise<void> {
  log(`${host.name}: ${args.join(' ')}`)
  await host.runViolin(args)
}

/** Most commands of a round concern one machine, so that they meet its moves. */
async function disturb(machine: string): Promise<void> {
  const host = random.pick(others)
  const kind = random.below(8)
  if (kind < 5)
    return type(owner, 'migrate', `net/${machine}`, '--to', random.pick(lab.hosts).name, '--timeout', '200ms')
  if (kind === 5) {
    await type(host, 'drain', '--timeout', '200ms')
    return type(host, 'drain', '--off')
  }
  if (kind === 6) {
    log('apply')
    {
      await owner.runViolin(['apply', '-', '--no-wait'], { input: topology })
      return
    }
  }
  log(`${host.name}: restart of the daemon`)
  await host.killDaemon()
  await host.startDaemon()
}

async function write(machine: string, round: number, signal: AbortSignal): Promise<void> {
  for (let count = 0; !signal.aborted; count++) {
    const name = `${round}-${count}`
    if ((await exec(owner, `net/${machine}`, 'touch', `/root/${name}`)).status !== 0) continue
    written.get(machine)?.push(name)
    log(`  ${machine} has ${name}`)
    await pause(500)
  }
}

/** Unlike a command, a client does not wait for a move. */
async function upload(machine: string, round: number, signal: AbortSignal): Promise<void> {
  for (let count = 0; !signal.aborted; count++) {
    const send = `echo upload-${round}-${count}-$i | timeout 1 nc ${machine} 7`
    const { stdout } = await exec(
      owner,
      'net/client',
      'sh',
      '-c',
      `for i in $(seq 10); do ${send}; sleep 0.2; done`
    )
    const names = stdout.split('\n').filter(Boolean)
    written.get(machine)?.push(...names)
    log(`  ${machine} has ${names.join(' ')}`)
  }
}

function reportsLoss(machine: string, since: string): boolean {
  return lab.hosts
    .flatMap((host) => readFileSync(host.log, 'utf8').split('\n'))
    .some((line) => line > since && line.includes(`[files-lost] net: ${machine} `) && line.includes('if any'))
}

async function check(since: string): Promise<void> {
  for (const [machine, names] of written) {
    const list = () =>
      exec(owner, `net/${machine}`, 'sh', '-c', "ls /root; find /var -name 'upload-*' | sed 's,.*/,,'")
    const found = (await until(machine, list, ({ status }) => status === 0, 180_000)).stdout.split('\n')
    const lost = names.filter((name) => !found.includes(name))
    const reported = reportsLoss(machine, since) ? lost.filter((name) => name.startsWith('upload')) : []
    assert.deepEqual(lost, reported, `${machine} has lost files`)
    if (lost.length > 0) log(`an event reports the loss of ${lost.length} uploads`)
    written.set(
      machine,
      names.filter((name) => found.includes(name))
    )
  }
}

log(`seed ${seed}; the logs of a failure go to ${logsFolder}`)
try {
  await apply(owner, topology)
  for (let round = 0; round < rounds; round++) {
    const machine = random.pick([...written.keys()])
    const since = new Date().toISOString()
    const ended = new AbortController()
    const writing = Promise.all([write, upload].map((writer) => writer(machine, round, ended.signal)))
    for (let count = 0; count < commandsPerRound; count++) {
      await pause(random.below(3_000))
      await disturb(machine)
    }
    ended.abort()
    await writing
    await check(since)
  }
  log(`✔ ${[...written.values()].flat().length} acknowledged files exist`)
} catch (error: unknown) {
  for (const host of lab.hosts) cpSync(host.log, `${logsFolder}/${host.name}.log`)
  throw error
}
