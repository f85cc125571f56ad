/** Files of a topology that are too large for its record, and shared folders, on two hosts with both drivers. */
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import type { EntityConfig, ImageRow, Plan } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { vmDriver } from '../../support/drivers.ts'
import { inside, meshOf, refused, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
const folder = mkdtempSync(join(tmpdir(), 'violin-topology-files-'))
after(async () => {
  rmSync(folder, { recursive: true })
  await lab[Symbol.asyncDispose]()
})
const owner = lab.host('p1')
const other = lab.host('p2')
const file = join(folder, 'net.violin.yaml')

const large = randomBytes(12 * 2 ** 20 + 17)
const largeHash = createHash('sha256').update(large).digest('hex')

function write(path: string, data: string | Uint8Array, mode = 0o644): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true })
  writeFileSync(join(folder, path), data, { mode })
}

function writeTopology(hosts: string): void {
  const small = '  small: { lan: lan1, on: p2, files: { /etc/note: note }, run: "echo ran >>/ran\\n" }'
  write(
    'net.violin.yaml',
    `name: net\ndriver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts:\n${small}\n${hosts}`
  )
}

const machines = `
  ns: { lan: lan1, on: p2, files: { /data/large: large, /var/www: site }, shared: { /shared: common } }
  vm: { lan: lan1, on: p2, driver: ${vmDriver}, files: { /data/large: large, /var/www: site }, shared: { /mnt/c: common } }
  kept: { lan: lan1, on: p2, keep: true, files: { /data/large: large }, shared: { /shared: common } }
  far: { lan: lan1, on: p1, shared: { /shared: common } }
  roaming: { lan: lan1, files: { /data/large: large, /etc/dnsmasq.conf: note }, shared: { /out: "" }, services: none }
`

async function hashIn(host: LabHost, entity: string): Promise<string> {
  return (await inside(host, `net/${entity}`, 'sha256sum', '/data/large')).slice(0, 64)
}

async function restarts(): Promise<string[]> {
  const { steps } = (await owner.json('plan', file)) as Plan
  return steps.flatMap(({ kind, name, why }) => (kind === 'restart' ? [`${name} ${why}`] : []))
}

function fileSetsOn({ folder: own }: LabHost): string[] {
  return globSync(join(own, 'images/*/root/.topology'))
}

test('a large file and a folder arrive whole in both drivers, and other machines keep running', async () => {
  write('note', 'first\n')
  writeTopology('')
  await owner.violin('apply', file)
  await inside(owner, 'net/small', 'touch', '/mark')
  assert.deepEqual(fileSetsOn(owner), [])
  write('large', large)
  for (let page = 0; page < 70; page++) write(`site/part ${page % 3}/it's ${page}.html`, `page ${page}\n`)
  write('site/run.cgi', '#!/bin/sh\necho cgi\n', 0o755)
  write('site/empty', '')
  write('common/deep/start', 'from the topology\n')
  writeTopology(machines)
  assert.deepEqual(await restarts(), [])
  await owner.violin('apply', file)
  for (const entity of ['ns', 'vm', 'kept']) assert.equal(await hashIn(owner, entity), largeHash, entity)
  const check = `cd /var/www; find . -type f | wc -l; ./run.cgi; cat "part 0/it's 69.html"; stat -c %a empty`
  for (const entity of ['ns', 'vm'])
    assert.equal(await inside(owner, `net/${entity}`, 'sh', '-c', check), '72\ncgi\npage 69\n644', entity)
  assert.equal(await inside(owner, 'net/small', 'cat', '/mark', '/ran', '/etc/note'), 'ran\nfirst')
  const configs = (await owner.json('show', 'net/roaming', '--config')) as EntityConfig[]
  assert.deepEqual(configs[0]?.files, [{ path: '/etc/dnsmasq.conf', text: 'first\n' }])
  const rows = (await other.json('image', 'list')) as ImageRow[]
  const used = rows.find(({ usedBy }) => usedBy.includes('net')) as ImageRow
  refused(await other.runViolin(['image', 'remove', used.hash]), /is used by net/)
})

test("machines on one host see each other's changes in a shared folder, and those on another host do not", async () => {
  assert.equal(await inside(owner, 'net/vm', 'cat', '/mnt/c/deep/start'), 'from the topology')
  await inside(owner, 'net/ns', 'sh', '-c', 'echo and ns >>/shared/deep/start')
  // tcpdump ends if it cannot change the owner of its capture.
  await inside(owner, 'net/vm', 'sh', '-c', 'cd /mnt/c/deep; chown 0:0 start && echo and vm >>start')
  assert.equal(
    await inside(owner, 'net/kept', 'cat', '/shared/deep/start'),
    'from the topology\nand ns\nand vm'
  )
  assert.equal(await inside(owner, 'net/far', 'cat', '/shared/deep/start'), 'from the topology')
})

test('a vNIC that is added and removed leaves all machines their files', async () => {
  await inside(owner, 'net/ns', 'touch', '/work')
  await owner.violin('nic', 'add', 'net/far', '--lan', 'lan1')
  await owner.violin('nic', 'remove', 'net/far', 'eth1')
  await inside(owner, 'net/ns', 'ls', '/work', '/data/large', '/shared/deep/start')
  assert.deepEqual(await restarts(), [])
})

test('`save` reports a file that is new after the clock was set back', async () => {
  await owner.violin('fault', 'clock', 'net/vm', '-2h')
  await inside(owner, 'net/vm', 'touch', '/var/www/new')
  await owner.violin('fault', 'clock', 'net/vm', '0')
  const { skipped } = (await owner.json('save', 'net', file)) as { skipped: string[] }
  await inside(owner, 'net/vm', 'rm', '/var/www/new')
  assert.deepEqual(skipped, ['/var/www/new of vm: new; fetch new files with `violin cp`'])
})

test('`save` reports new files in a folder, and `plan` the loss of a shared one', async () => {
  await inside(owner, 'net/ns', 'sh', '-c', 'sleep 1; touch /var/www/new')
  const { skipped } = (await owner.json('save', 'net', file)) as { skipped: string[] }
  assert.deepEqual(skipped, ['/var/www/new of ns: new; fetch new files with `violin cp`'])
  write('common/added', '')
  assert.match((await restarts()).join('\n'), /^kept .*keeps its files, except those in \/shared$/m)
  rmSync(join(folder, 'common/added'))
})

test('a changed file restarts only its machines, and replaces only the small file set', async () => {
  const before = fileSetsOn(other)
  await inside(owner, 'net/small', 'sh', '-c', 'echo second >/etc/note')
  write('site/empty', 'filled\n')
  assert.deepEqual(await restarts(), [
    'ns changed: files; its changed files go to the trash if that has room',
    'vm changed: files; its changed files go to the trash if that has room'
  ])
  await owner.violin('apply', file)
  assert.equal(
    await inside(owner, 'net/ns', 'sh', '-c', 'cat /var/www/empty; tail -n 1 /shared/deep/start'),
    'filled\nand vm'
  )
  assert.equal(await inside(owner, 'net/small', 'cat', '/mark', '/etc/note'), 'second')
  const now = await until(
    'the removal of the former set',
    () => Promise.resolve(fileSetsOn(other)),
    ({ length }) => length === 2
  )
  assert.equal(now.filter((set) => before.includes(set)).length, 1)
})

test('a changed source folder is a loss only for the machines whose copy was written', async () => {
  write('common/added', '')
  assert.match((await restarts()).join('\n'), /^vm .*loses the files written to \/mnt\/c$/m)
  await owner.violin('apply', file)
  const warned = (await show(owner, 'net')).entities.filter(({ warnings = [] }) =>
    warnings.some((text) => text.includes('before that folder began again'))
  )
  assert.deepEqual(warned.map(({ name }) => name).toSorted(), ['kept', 'ns', 'vm'])
  assert.match(await other.violin('events'), /vm starts without the files written to \/mnt\/c/)
})

async function restartWith(host: LabHost, settings: object): Promise<void> {
  await host.stopDaemon()
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify(settings))
  await host.startDaemon()
}

test('a host without room for new files keeps its machines, also across a restart of its daemon', async () => {
  await restartWith(other, { imagesMiB: 1 })
  write('note', 'third\n')
  await owner.violin('apply', file, '--no-wait')
  const shown = (): Promise<string> => owner.violin('show', 'net')
  await until('the reason', shown, (text) => /it runs as before: .* more than the limit of 1/.test(text))
  await restartWith(other, { imagesMiB: 2 })
  await until('the reason', shown, (text) => /it runs as before: .* more than the limit of 2/.test(text))
  assert.equal(await inside(owner, 'net/small', 'cat', '/mark', '/etc/note'), 'second')
  await restartWith(other, {})
  await owner.violin('apply', file)
  assert.equal(await inside(owner, 'net/small', 'cat', '/etc/note'), 'third')
})

test('a large file that was damaged on a host is fetched again before a machine starts', async () => {
  await owner.violin('stop', 'net/ns')
  const [stored] = globSync(join(other.folder, 'images/*/root/.topology', largeHash)) as [string]
  rmSync(stored)
  writeFileSync(stored, Buffer.alloc(large.length))
  await restartWith(other, {})
  await owner.violin('start', 'net/ns')
  assert.equal(await hashIn(owner, 'ns'), largeHash)
  assert.match(await other.violin('events'), /damaged\s+files\s+of\s+net/)
  assert.ok(readFileSync(stored).equals(large))
})

test('a standby host starts a machine with its files while the owner is off, and `delete` removes them', async () => {
  const changed = `started=$(stat -c %Y /run/violin/started); [ $(stat -c %Z /data/large) -lt $started ]`
  // Otherwise a move or a snapshot would carry these files, and later replace newer ones of the topology.
  for (const entity of ['roaming', 'vm']) await inside(owner, `net/${entity}`, 'sh', '-c', changed)
  await owner.violin('migrate', 'net/roaming', '--to', 'p1')
  assert.equal(await hashIn(owner, 'roaming'), largeHash)
  await owner.killAll()
  const takenOver = await until(
    'the failover',
    async () => (await show(other, 'net')).entities.find(({ name }) => name === 'roaming'),
    (entity) => entity?.state === 'running' && entity.host === 'p2'
  )
  assert.match(takenOver?.warnings?.join() ?? '', /without the files written to \/out on p1/)
  await owner.startDaemon()
  assert.equal(await hashIn(owner, 'roaming'), largeHash)
  // The owner also has the files of plans that were never applied.
  const used = fileSetsOn(other).flatMap((set) => [set, set.replace(other.folder, owner.folder)])
  assert.equal(used.filter((set) => existsSync(set)).length, 4)
  await remove(owner, 'net')
  await until(
    'the removal of the files',
    () => Promise.resolve(used.filter((set) => existsSync(set))),
    ({ length }) => length === 0
  )
})

test('`plan` finds what a script needs of the kernel, also if the script is not in the record', async () => {
  const machine = `{ lan: lan1, files: { /large: large }, run: "ip link add red type vrf table 7\\n" }`
  write('needs.yaml', `name: needs\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { r: ${machine} }\n`)
  const { notes = [] } = (await owner.json('plan', join(folder, 'needs.yaml'))) as Plan
  assert.match(notes.join('\n'), /r \(run:1\): the image tiny has no kernel module for VRFs/)
})
