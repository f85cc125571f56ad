/** The files of machines after failures: copies of `snapshot:`, and reports of losses. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { zstdDecompressSync } from 'node:zlib'
import type { ShowEntity } from '#api/results.ts'
import { type LabHost, outcomeOf } from '#test-mesh/host.ts'
import { failed } from '../../support/failures.ts'
import { flatten, nestTooDeep, tooDeep } from './deep-tree.ts'
import { vmDriver } from '../../support/drivers.ts'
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
  until
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  m: { lan: lan1, snapshot: 10s }
  plain: { lan: lan1, on: p1 }
`

/** Waits until an entity runs with a warning, and returns that. */
async function restarted(name: string): Promise<string> {
  const entity = await until(
    `a warning about ${name}`,
    async () => (await show(home, 'net')).entities.find((one) => one.name === name) as ShowEntity,
    ({ state, warnings = [] }) => state === 'running' && warnings.length > 0
  )
  return entity.warnings?.[0] as string
}

function copiesOn({ folder }: LabHost, pattern = 'm.tiny'): string[] {
  return globSync(join(folder, 'snapshots', '*', pattern))
}

async function untilCopied(host: LabHost, text: string, pattern?: string): Promise<void> {
  const hasText = (path: string): boolean => {
    const archive = readFileSync(path)
    return zstdDecompressSync(archive.subarray(archive.indexOf('\n') + 1)).includes(text)
  }
  const ask = async (): Promise<boolean> => setTimeout(100, copiesOn(host, pattern).some(hasText))
  await until(`a copy on ${host.name}`, ask, Boolean)
}

test('after a killed slice, a machine starts with its copy, and one without a copy reports the loss', async () => {
  await apply(home, topology)
  // The move then lies between two copies. One from its first moment would be newer than the moved files, and be set aside.
  for (const host of lab.hosts) await untilCopied(host, '')
  succeeded(await home.runViolin(['migrate', 'net/m', '--to', 'p1']))
  await inside(home, 'net/m', 'sh', '-c', 'echo precious >/root/file')
  for (const host of lab.hosts) await untilCopied(host, 'precious')
  assert.deepEqual(
    (await show(home, 'net')).entities.flatMap(({ warnings = [] }) => warnings),
    []
  )
  killSlices(home)
  assert.match(await restarted('m'), /^it started with the files that it had at 20/)
  assert.equal(await inside(home, 'net/m', 'cat', '/root/file'), 'precious')
  assert.match(await restarted('plain'), /^it started without the files that it had before/)
  assert.match(await home.violin('show', 'net'), /it started without the files that it had/)
  assert.match(await home.violin('events'), /plain starts without the files that it had/)
  // The owner has asked for this start from the image.
  succeeded(await home.runViolin(['restart', 'net/plain']))
  assert.doesNotMatch(await home.violin('show', 'net'), /without the files/)
})

test('after a power cut of all hosts, a machine starts with the copy of another host', async () => {
  await Promise.all(lab.hosts.map((host) => host.killAll()))
  for (const path of copiesOn(home)) rmSync(path)
  await Promise.all(lab.hosts.map((host) => host.startDaemon()))
  assert.match(await restarted('m'), /^it started with the files/)
  assert.equal(await inside(home, 'net/m', 'cat', '/root/file'), 'precious')
  assert.match(await restarted('plain'), /without the files/)
  assert.deepEqual(
    lab.hosts.flatMap((host) => copiesOn(host, '*aside*')),
    []
  )
})

test('a copy is set aside if the machine has started without it', async () => {
  const other = lab.host('p2')
  await other.killAll()
  await home.killAll()
  for (const path of copiesOn(home)) rmSync(path)
  await home.startDaemon()
  assert.match(await restarted('m'), /without the files/)
  failed(await exec(home, 'net/m', 'ls', '/root/file'), /No such file/)
  await other.startDaemon()
  await untilCopied(other, 'precious', 'm.tiny.aside-1')
  assert.match(await other.violin('events'), /m did not start from its copy of .*, which stays in .*aside-1/)
  await remove(home, 'net')
  assert.deepEqual(
    lab.hosts.flatMap(({ folder }) => globSync(join(folder, '{snapshots,runs}', '*'))),
    []
  )
})

function single(name: string, words: string, machine = 'm'): string {
  return `{ name: ${name}, driver: netns, lans: { l: { subnet: 10.0.0.0/24, vswitch: [p1] } }, hosts: { ${machine}: { lan: l, ${words} } } }`
}

test('a machine starts, and starts again, after it has left a host that has no other part of its VIOLIN', async () => {
  await apply(home, single('pin', 'on: p2'))
  await apply(home, single('pin', 'on: p1'))
  await home.violin('restart', 'pin/m')
  const [{ state, host, warnings = [] }] = (await show(home, 'pin')).entities as [ShowEntity]
  assert.deepEqual([state, host, warnings], ['running', 'p1', []])
  await remove(home, 'pin')
})

test('a machine keeps its files when it returns to a host that an earlier version has dropped', async () => {
  await apply(home, single('back', 'on: p2'))
  await apply(home, single('back', 'on: p1'))
  // A host that drains does not become a spare, and so keeps its last claim.
  await lab.host('p2').violin('drain')
  await apply(home, single('back', ''))
  await lab.host('p2').violin('drain', '--off')
  await inside(home, 'back/m', 'touch', '/root/work')
  await home.violin('migrate', 'back/m', '--to', 'p2')
  await inside(home, 'back/m', 'ls', '/root/work')
  await remove(home, 'back')
})

test('a machine with the name of a removed one does not miss the files of that one', async () => {
  await apply(home, single('anew', 'on: p2, keep: true'))
  await apply(home, single('anew', 'on: p1', 'other'))
  await apply(home, single('anew', 'on: p1, keep: true'))
  assert.deepEqual((await show(home, 'anew')).entities[0]?.warnings ?? [], [])
  await remove(home, 'anew')
})

test('apply leaves a machine on a host whose daemon is away', async () => {
  await apply(home, single('away', ''))
  await home.violin('migrate', 'away/m', '--to', 'p2')
  await inside(home, 'away/m', 'touch', '/root/work')
  await lab.host('p2').stopDaemon()
  await apply(home, single('away', ''))
  await lab.host('p2').startDaemon()
  await lab.waitUntilConverged()
  await inside(home, 'away/m', 'ls', '/root/work')
  await remove(home, 'away')
})

async function otherHostOf(name: string): Promise<string> {
  return (await show(home, name)).entities[0]?.host === 'p1' ? 'p2' : 'p1'
}

test('a move after a failed one has the files that were written in between', async () => {
  await apply(home, single('retry', `run: '[ ! -e /root/broken ]'`))
  const migrate = ['migrate', 'retry/m', '--to', await otherHostOf('retry')]
  await inside(home, 'retry/m', 'touch', '/root/broken')
  refused(await home.runViolin(migrate), /: run ended with status 1; it stays on its former host/)
  await inside(home, 'retry/m', 'mv', '/root/broken', '/root/work')
  await home.violin(...migrate)
  assert.equal(await inside(home, 'retry/m', 'ls', '/root'), 'work')
  await remove(home, 'retry')
})

test('`migrate` says at once why files cannot move, and a command can mend that', async () => {
  await apply(home, single('stuck', ''))
  await inside(home, 'stuck/m', 'sh', '-ec', nestTooDeep)
  const migrate = home.spawn(home.violinArgv('migrate', 'stuck/m', '--to', await otherHostOf('stuck')))
  let output = ''
  migrate.stderr?.on('data', (chunk) => (output += chunk))
  const ended = outcomeOf(migrate, '')
  await until(
    'the reason',
    () => setTimeout(100, output),
    (text) => text.includes(tooDeep)
  )
  // Its status is 125 if the next attempt begins before it ends.
  await exec(home, 'stuck/m', 'sh', '-c', `touch /root/work; ${flatten}`)
  succeeded(await ended)
  assert.equal(await inside(home, 'stuck/m', 'ls', '/root'), 'work')
  await remove(home, 'stuck')
})

test('a command during a slow move fails, or its files arrive', async () => {
  await apply(home, single('slow', `run: '[ ! -e /root/first ] || sleep 4'`))
  await inside(home, 'slow/m', 'touch', '/root/first')
  const written = ['first']
  const move = { hasEnded: false }
  // This command begins before the move, and would write after its copy.
  const late = 'echo; read _; touch /root/late'
  const session = home.spawn(home.violinArgv('exec', '-i', 'slow/m', '--', 'sh', '-c', late))
  await once(session.stdout as Readable, 'data')
  const to = await otherHostOf('slow')
  const boots = until(
    'the boot',
    () => lab.host(to).violin('events'),
    (text) => /slow.* m is booting/.test(text)
  )
  const ended = boots.then(() => outcomeOf(session, '\n'))
  const moved = home.violin('migrate', 'slow/m', '--to', to)
  void moved.catch(() => null).then(() => (move.hasEnded = true))
  for (let turn = 0; !move.hasEnded; turn++) {
    const { status } = await exec(lab.hosts[turn % 2] as LabHost, 'slow/m', 'touch', `/root/${turn}`)
    if (status === 0) written.push(String(turn))
  }
  await moved
  const { status, stderr } = await ended
  assert.equal(status, 125)
  assert.match(stderr, /has moved to another host/)
  assert.deepEqual((await inside(home, 'slow/m', 'ls', '/root')).split('\n').toSorted(), written.toSorted())
  await remove(home, 'slow')
})

test('a copy replaces no new file of the topology, and fits another driver', async () => {
  await apply(home, single('driver', `driver: ${vmDriver}, snapshot: 10s, files: { /app/conf: "1\\n" }`))
  await inside(
    home,
    'driver/m',
    'sh',
    '-c',
    `touch /etc/for-netns /etc/for-${vmDriver}; mv /app /app.d; ln -s app.d /app; echo from-the-vm >/root/file`
  )
  for (const host of lab.hosts) await untilCopied(host, 'from-the-vm')
  for (const driver of [vmDriver, 'netns']) {
    await apply(
      home,
      single(
        'driver',
        `driver: ${driver}, snapshot: 10s, files: { /app/conf: "1\\n", /etc/for-${driver}: "final\\n" }`
      )
    )
    assert.equal(
      await inside(home, 'driver/m', 'cat', '/root/file', `/etc/for-${driver}`),
      'from-the-vm\nfinal'
    )
  }
})

test('`show` warns as long as the copies of a machine fail', async () => {
  const warnings = async (): Promise<string> => String((await show(home, 'driver')).entities[0]?.warnings)
  await inside(home, 'driver/m', 'sh', '-ec', nestTooDeep)
  await until('the warning', warnings, (text) =>
    text.includes(`its files are not copied: folders are ${tooDeep}`)
  )
  await home.violin('restart', 'driver/m')
  assert.equal(await warnings(), '')
  await remove(home, 'driver')
})

for (const driver of ['netns', vmDriver])
  test(`edits, programs, times and replaced folders move there and back: ${driver}`, async () => {
    const words = (text: string): string =>
      `driver: ${driver}, files: { /etc/own: "${text}\\n", /etc/motd: "hello\\n", /etc/flat: "1\\n", /www/html/index: "1\\n" }`
    await apply(home, single('kinds', words('first')))
    const shell = (script: string): Promise<string> => inside(home, 'kinds/m', 'sh', '-ec', script)
    const files =
      '/etc/own /etc/motd /etc/resolv.conf /usr/bin/tool /lib/tool.so /etc/flat/x /www/html/y "/root/a\nb"'
    await shell(`rm -r /etc/flat /www/html; ln -s /root /www/html; rm /sbin; mkdir -p /lib /etc/flat /sbin "/it's"
      for file in ${files}; do echo '# mine' >>"$file"; touch -d '2001-02-03 04:05' "$file"; done`)
    const describe = `cat ${files}; stat -c '%n %Y' ${files}; readlink /www/html; stat -c %F /sbin /it*`
    const before = await shell(describe)
    for (const _ of ['there', 'back']) {
      await home.violin('migrate', 'kinds/m', '--to', await otherHostOf('kinds'))
      assert.equal(await shell(describe), before)
    }
    await apply(home, single('kinds', `${words('second')}, on: ${await otherHostOf('kinds')}`))
    assert.equal(await shell('cat /etc/own'), 'second')
    await remove(home, 'kinds')
  })
