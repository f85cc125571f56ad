/** Moves between hosts of release 0.3.0 and this one, and the copies and checkpoints that it has stored. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { startedPath } from '#core/routing/config-paths.ts'
import { violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, exec, inside, nearMs, show, succeeded, until } from '../e2e/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.3.0')
const lab = await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]().finally(() => release[Symbol.dispose]()))
const [home, old] = [lab.host('new'), lab.host('old')]
old.program = release.program
await lab.foundMesh()

const topology = `
name: net
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  plain: { lan: l, run: '[ ! -e /root/slow ] || sleep 2' }
  vm: { lan: l, driver: uml }
  folder: { lan: l, keep: true }
  disk: { lan: l, keep: true, driver: uml }
  copied: { lan: l, snapshot: 10s }
`
const names = ['plain', 'vm', 'folder', 'disk', 'copied']
const notes = 'old\nnew\nold'

test('machines move to and from a host of release 0.3.0 with their files', async () => {
  await apply(home, topology)
  for (const name of names) {
    for (const to of notes.split('\n')) {
      await inside(home, `net/${name}`, 'sh', '-c', `echo ${to} >>/root/notes`)
      await home.violin('migrate', `net/${name}`, '--to', to)
    }
    assert.equal(await inside(home, `net/${name}`, 'cat', '/root/notes'), notes)
  }
})

test('files that have arrived as a whole tree move on to a host of release 0.3.0', async () => {
  await using three = await Lab.create(['p1', 'p2', 'old'].map((name) => ({ name, delayMs: nearMs })))
  three.host('old').program = release.program
  await three.foundMesh()
  for (const { folder } of three.hosts) await giveRouterImage(folder)
  const owner = three.host('p1')
  const machines = ['netns', 'uml'].flatMap((driver) =>
    ['tiny', 'router'].map((image) => ({ name: `${driver}-${image}`, driver, image }))
  )
  const entries = machines.map(
    ({ name, driver, image }) =>
      `${name}: { lan: l, driver: ${driver}, image: ${image}, memory: 256M, on: p1 }`
  )
  const text = `{ name: net, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { ${entries.join()} } }`
  await apply(owner, text)
  await apply(owner, text.replaceAll(', on: p1', ''))
  for (const { name } of machines) {
    await inside(owner, `net/${name}`, 'sh', '-c', 'echo kept >/root/note')
    await owner.violin('migrate', `net/${name}`, '--to', 'p2')
    // The start is marked in a later second than the files were unpacked.
    await inside(owner, `net/${name}`, 'sh', '-c', `sleep 1; touch ${startedPath}`)
    await owner.violin('migrate', `net/${name}`, '--to', 'old')
    assert.equal(await inside(owner, `net/${name}`, 'cat', '/root/note'), 'kept')
  }
})

test('files that a program writes during such a move are set aside', async () => {
  const loop = 'while sleep 0.2; do echo data >/tmp/$(date +%s); done'
  for (const to of ['new', 'old']) {
    await inside(
      home,
      'net/plain',
      'sh',
      '-c',
      `touch /root/slow; setsid sh -c '${loop}' >/dev/null 2>&1 & sleep 0.5`
    )
    const { stderr } = succeeded(await home.runViolin(['migrate', 'net/plain', '--to', to]))
    const [, file, folder] = /during its move: (\/tmp\/\d+) .* in (\S+)/.exec(stderr) ?? assert.fail(stderr)
    assert.equal(await inside(home, 'net/plain', 'cat', `${folder}${file}`), 'data')
  }
})

test('its copies and checkpoints open after an upgrade', async () => {
  await home.violin('checkpoint', 'net')
  const copies = () =>
    setTimeout(
      100,
      lab.hosts.flatMap(({ folder }) => globSync(join(folder, 'snapshots/*/copied.tiny')))
    )
  await until(
    'the copies',
    copies,
    (all) => all.filter((path) => gunzipSync(readFileSync(path)).includes(notes)).length === 2
  )
  await old.killAll()
  old.program = violinProgram()
  await old.startDaemon()
  for (const name of ['copied', 'folder', 'disk']) {
    const take = () => exec(home, `net/${name}`, 'sh', '-c', 'cat /root/notes && rm /root/notes')
    assert.equal((await until(name, take, ({ status }) => status === 0)).stdout.trim(), notes)
  }
  await until(
    'all machines',
    () => show(home, 'net'),
    ({ state }) => state === 'running'
  )
  await home.violin('rollback', 'net')
  for (const name of ['folder', 'disk'])
    assert.equal(await inside(home, `net/${name}`, 'cat', '/root/notes'), notes)
})
