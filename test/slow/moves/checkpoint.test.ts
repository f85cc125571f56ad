/** Checkpoints of machines on two hosts: a rollback returns to their files, and no fault damages one or leaves a machine paused. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import type { CheckpointRow } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import { type LabHost, type Outcome, outcomeOf } from '#test-mesh/host.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { readProc } from '#process/process-id.ts'
import { heldNotice } from '#core/status/reasons.ts'
import { failed } from '../../support/failures.ts'
import {
  apply,
  exec,
  inside,
  killSlices,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until,
  workload
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
const home = lab.host('p1')
const other = lab.host('p2')
const smallDisk = join(other.folder, 'checkpoints')
mkdirSync(smallDisk)
execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m', 'tmpfs', smallDisk])
after(async () => {
  execFileSync('umount', ['--lazy', smallDisk])
  await lab[Symbol.asyncDispose]()
})

const topology = (words = 'on: p2'): string => `
name: net
lans: { a: { subnet: 10.0.0.0/24 } }
hosts:
  u: { lan: a, driver: uml, keep: true, on: p1 }
  n: { lan: a, driver: netns, keep: true, users: true, run: "nsenter -S 7 -G 7 sleep 12345 &", ${words} }
  plain: { lan: a, driver: netns, on: p2 }
`

function inBoth(script: string): Promise<string[]> {
  return Promise.all(['u', 'n'].map((name) => inside(home, `net/${name}`, 'sh', '-ec', script)))
}

async function names(): Promise<string[]> {
  return ((await home.json('checkpoint', 'net', '--list')) as CheckpointRow[]).map(({ name }) => name)
}

function partsOn({ folder }: LabHost): string[] {
  return globSync(join(folder, 'checkpoints', '*', '*'))
}

function stagedOn({ folder }: LabHost): string[] {
  return globSync([join(folder, 'kept', '*', 'files', '.*'), join(folder, 'kept', '*', '.*')])
}

function isPaused(): boolean {
  const sleeper = workload(other).find((pid) => argumentsOf(pid).join(' ') === 'sleep 12345')
  return sleeper !== undefined && /^State:\s+T/m.test(readProc(sleeper, 'status') ?? '')
}

async function untilWorking(): Promise<void> {
  const ping = (): Promise<Outcome> => exec(home, 'net/u', 'ping', '-c', '1', '-W', '1', 'n')
  await until('a ping', ping, ({ status }) => status === 0, 120_000)
  await until(
    'the end of the pause',
    () => Promise.resolve(isPaused()),
    (paused) => !paused
  )
}

/** Runs a fault when a command has reached a state, in which it waits for the stopped kernel of `u`. Returns its outcome. */
async function interrupt(
  args: readonly string[],
  isReached: () => Promise<boolean>,
  fault: (endCommand: () => void) => Promise<void> | void
): Promise<Outcome> {
  const programOf = (pid: number): string => basename(argumentsOf(pid)[0] ?? '')
  const parentOf = (pid: number): number => Number(/^PPid:\s+(\d+)/m.exec(readProc(pid, 'status') ?? '')?.[1])
  const kernel = workload(home).find(
    (pid) => programOf(pid).startsWith('linux') && programOf(parentOf(pid)) === 'bwrap'
  )
  assert.ok(kernel !== undefined)
  process.kill(kernel, 'SIGSTOP')
  const command = home.spawn(home.violinArgv(...args))
  const outcome = outcomeOf(command, '')
  try {
    await until('the state for the fault', isReached, Boolean)
    await fault(() => command.kill('SIGKILL'))
  } finally {
    // On a busy computer, its slice may have killed it meanwhile.
    if (programOf(kernel) !== '') process.kill(kernel, 'SIGCONT')
  }
  return outcome
}

async function duringPause(fault: Parameters<typeof interrupt>[2]): Promise<number | null> {
  const args = ['checkpoint', 'net', 'first', '--replace']
  return (await interrupt(args, () => Promise.resolve(isPaused()), fault)).status
}

const describeFiles = 'cd /data; cat text; stat -c "%a %h %u" text; readlink link; ls'
let saved: string[] = []

test('a checkpoint is one cut through machines that write and talk meanwhile', async () => {
  await apply(home, topology())
  await inBoth(
    'mkdir /data; cd /data; hostname >text; chown 7 text; chmod 4710 text; ln text hard; ln -s /etc/passwd link'
  )
  saved = await inBoth(describeFiles)
  // Each side notes a number before it sends it.
  const echo = 'while read -r i; do echo $i >>/root/count; echo $i; done'
  const count = 'i=0; while echo $((i += 1)) >>/root/count && echo $i && read -r _; do :; done'
  await inside(
    home,
    'net/n',
    'sh',
    '-c',
    `setsid nc -ll -p 7 -e sh -c '${echo}' </dev/null >/dev/null 2>&1 &`
  )
  const talk = `until nc n 7 -e sh -c '${count}'; do sleep 0.1; done`
  await inside(
    home,
    'net/u',
    'sh',
    '-c',
    `echo "$0" >/run/talk; setsid sh /run/talk </dev/null >/dev/null 2>&1 &`,
    talk
  )
  const last = async (): Promise<number[]> => (await inBoth('tail -n 1 /root/count || :')).map(Number)
  await until('the talk', last, ([, answered = 0]) => answered > 0)
  const sessions = ['u', 'n'].map((name) =>
    home.spawn(home.violinArgv('exec', `net/${name}`, '--', 'sh', '-c', 'echo; cat'))
  )
  await Promise.all(sessions.map(({ stdout }) => once(stdout as Readable, 'data')))
  const { stderr } = succeeded(await home.runViolin(['checkpoint', 'net', 'first']))
  for (const session of sessions)
    assert.equal(succeeded(await outcomeOf(session, 'still open')).stdout, 'still open')
  assert.match(stderr, /a rollback starts plain from its image/)
  assert.match(stderr, /✔ saved the checkpoint first of net: \d+ MiB on p1, p2/)
  const [soon = 0] = await last()
  await until('more talk', last, ([sent = 0]) => sent > soon)
  await inBoth('echo later >/data/text; rm /data/link; : >/data/new')
  await inside(home, 'net/plain', 'touch', '/root/new')
  succeeded(await home.runViolin(['rollback', 'net']))
  assert.deepEqual(await inBoth(describeFiles), saved)
  assert.equal(await inside(home, 'net/plain', 'ls', '/root'), '')
  const [sent = 0, answered = 0] = await last()
  assert.ok(answered > 0 && sent <= soon && [0, 1].includes(sent - answered), `${sent} ${answered} ${soon}`)
  assert.doesNotMatch(await home.violin('events', 'net'), /without the files/)
  assert.match(succeeded(await home.runViolin(['apply', '-'], { input: topology() })).stderr, /is unchanged/)
})

test('only the owner saves and rolls back, and only with a usable name', async () => {
  await inBoth('echo later >/data/text')
  for (const verb of ['checkpoint', 'rollback']) refused(await other.runViolin([verb, 'net']), /p1/)
  refused(await home.runViolin(['checkpoint', 'net', 'first']), /already has a checkpoint first; .*--replace/)
  refused(await home.runViolin(['rollback', 'net', 'second']), /no checkpoint second; choose one of first/)
  assert.equal((await home.runViolin(['checkpoint', 'net', '../up'])).status, 2)
})

test('a checkpoint that fails leaves the former one, and no machine paused', async () => {
  const parts = lab.hosts.map(partsOn)
  await duringPause(async (endCommand) => {
    endCommand()
    await until(
      'the release',
      () => Promise.resolve(isPaused()),
      (paused) => !paused
    )
  })
  await untilWorking()
  assert.equal(await duringPause(() => killSlices(other)), 1)
  await home.violin('wait', 'net', '--for', 'running')
  await untilWorking()
  execFileSync('mount', ['-o', 'remount,size=100m', smallDisk])
  refused(await home.runViolin(['checkpoint', 'net', 'first', '--replace']), /p2: its disk has \d+ MiB free/)
  execFileSync('mount', ['-o', 'remount,size=400m', smallDisk])
  await untilWorking()
  // Only the lease releases the other host.
  assert.equal(await duringPause(() => home.killDaemon()), 1)
  await home.startDaemon()
  await untilWorking()
  await until(
    'the removal of all new parts',
    () => Promise.resolve(lab.hosts.flatMap(partsOn)),
    (all) => all.length === 2
  )
  assert.deepEqual(lab.hosts.map(partsOn), parts)
})

test('a rollback that cannot be whole changes nothing', async () => {
  const archive = join(partsOn(other)[0] as string, 'n.files')
  const bytes = readFileSync(archive)
  writeFileSync(archive, bytes.with(-1, 1))
  refused(await home.runViolin(['rollback', 'net']), /p2: the saved state of n is damaged/)
  writeFileSync(archive, bytes)
  await other.killDaemon()
  refused(await home.runViolin(['rollback', 'net']), /p2/)
  await other.startDaemon()
  await apply(home, topology('on: p2, env: { A: b }'))
  refused(
    await home.runViolin(['rollback', 'net']),
    /machines of net have changed since the checkpoint first/
  )
  await apply(home, topology('on: p1'))
  refused(
    await home.runViolin(['rollback', 'net']),
    /n moved since the checkpoint first, whose part is on p2/
  )
  await apply(home, topology())
  assert.deepEqual(await inBoth('cat /data/text'), ['later', 'later'])
  assert.deepEqual(lab.hosts.flatMap(stagedOn), [])
})

test('a committed rollback outlasts the reboot of a host, and a stopped machine returns as stopped', async () => {
  await home.violin('stop', 'net/n')
  await home.violin('checkpoint', 'net', 'second')
  assert.deepEqual(await names(), ['first', 'second'])
  const isHeld = async (): Promise<boolean> =>
    (await show(home, 'net')).entities.some(({ reason }) => reason === heldNotice)
  const reboot = (): Promise<void> => other.killAll().then(() => other.startDaemon())
  refused(await interrupt(['rollback', 'net', 'first'], isHeld, reboot), /committed, but not confirmed: p2: /)
  await home.violin('wait', 'net', '--for', 'running')
  await untilWorking()
  assert.deepEqual(await inBoth(describeFiles), saved)
  const python = `from violin import connect
net = connect().violin("net")
net.checkpoint("third")
net.delete_checkpoint("third")
assert [row["name"] for row in net.checkpoints()] == ["first", "second"]
net.rollback()`
  const env = {
    PATH: process.env['PATH'] ?? '',
    PYTHONPATH: resolve(import.meta.dirname, '../../../python'),
    PYTHONDONTWRITEBYTECODE: '1',
    VIOLIN: home.violinArgv().join(' ')
  }
  succeeded(await home.run(['python3', '-c', python], { env }))
  failed(await exec(home, 'net/n', 'true'), /n is stopped/)
  await home.violin('start', 'net/n')
  assert.deepEqual(await inBoth('cat /data/text'), ['later', 'later'])
})

test('a second owner rolls back, although the first signs copies of its versions meanwhile', async () => {
  await home.violin('share', 'net', '--with', 'p2', '--role', 'owner')
  await other.violin('share', 'net', '--accept')
  await other.violin('rollback', 'net', 'first')
  assert.deepEqual(await inBoth(describeFiles), saved)
})

test('deleting a checkpoint or its VIOLIN frees the space', async () => {
  refused(await other.runViolin(['leave']), /its part of the checkpoints first of net, second of net;/)
  await home.violin('checkpoint', 'net', 'first', '--delete')
  assert.deepEqual(await names(), ['second'])
  await until(
    'the removal',
    () => Promise.resolve(lab.hosts.flatMap(partsOn)),
    (all) => all.length === 2
  )
  // The trash of p2 is on another file system than its checkpoints.
  const { items } = (await home.json('trash')) as TrashList
  await home.violin('trash', 'restore', items.find(({ name }) => name === 'first')?.id ?? '')
  await home.violin('rollback', 'net', 'first')
  assert.deepEqual(await inBoth(describeFiles), saved)
  await remove(home, 'net')
  assert.deepEqual(
    lab.hosts.flatMap(({ folder }) => globSync(join(folder, '{checkpoints,kept}', '*'))),
    []
  )
})
