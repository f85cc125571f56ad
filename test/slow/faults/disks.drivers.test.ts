/** The faults of the root and of a volume of a virtual machine on another host than the command. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { vmDriver } from '../../support/drivers.ts'
import { idle, importApp, Project } from '../compose/volume-project.ts'
import { writeFiles } from '../../daemon/up.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { apply, clientOf, exec, inside, meshOf, refused, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
const net = clientOf(home).violin('net')
await importApp(home, '1')
await new Project(home, 'net', vmDriver).up(`services:
  a: { ${idle}, volumes: ['rows:/data'], x-violin: { on: h2 } }
  b: { ${idle}, x-violin: { driver: netns } }
volumes: { rows: {} }`)
const sh = async (script: string) => (await inside(home, 'net/a', 'sh', '-ec', script)).trim()
const folders = ['/code', '/data']
const write = (folder: string) => `dd if=/dev/zero of=${folder}/file bs=64k count=4 conv=fsync`
const errorsOfWrites = () =>
  Array.fromAsync(folders, async (folder) => {
    const { status, stderr } = await exec(home, 'net/a', 'sh', '-c', `rm -f ${folder}/file; ${write(folder)}`)
    return status === 0 ? '' : stderr
  })

test('a slow disk delays each sync', async () => {
  {
    await using _slow = await net.disk('a', 'slow', { by: '1s' })
    for (const folder of folders) {
      const startMs = performance.now()
      await sh(write(folder))
      assert.ok(performance.now() - startMs >= 1_000, folder)
    }
    assert.deepEqual(await net.faults(), [{ id: 'disk-a', description: 'the disk of a is slow by 1s' }])
  }
  assert.deepEqual(await net.faults(), [])
})

test('a stalled disk holds writes back until its time is up, and loses none', async () => {
  const startMs = performance.now()
  await home.violin('fault', 'disk', 'net/a', 'stalled', '--for', '4s')
  await assert.rejects(net.checkpoint('now'), /the disk of a is stalled/)
  const times = folders.map((folder) => sh(write(folder)).then(() => performance.now() - startMs))
  for (const ms of await Promise.all(times)) assert.ok(ms >= 4_000)
  await until(
    'the end of the fault',
    () => net.faults(),
    (faults) => faults.length === 0
  )
})

test('a full disk has room again when it is healed', async () => {
  await sh('rm /code/file /data/file; sync')
  const full = await net.disk('a', 'full')
  for (const error of await errorsOfWrites()) assert.match(error, /No space left/)
  await full.heal()
  assert.deepEqual(await errorsOfWrites(), ['', ''])
})

test('a failing disk works again when it is healed, and has its synced files', async () => {
  await sh('echo one >/code/synced; echo two >/data/synced; sync')
  await net.disk('a', 'failing')
  for (const error of await errorsOfWrites()) assert.match(error, /Input\/output error|Read-only/)
  await net.heal()
  assert.deepEqual(await errorsOfWrites(), ['', ''])
  assert.equal(await sh('cat /code/synced /data/synced'), 'one\ntwo')
  assert.deepEqual(await net.failures(), [])
})

test('a stop writes the files that a stalled disk has held back', async () => {
  await sh('echo one >/code/unsynced; echo two >/data/unsynced')
  await net.disk('a', 'stalled')
  await net.stop('a')
  await net.start('a')
  assert.equal(await sh('cat /code/unsynced /data/unsynced'), 'one\ntwo')
  refused(await home.runViolin(['fault', 'disk', 'net/b', 'full']), /b shares the disk of its host/)
})

test('a clock steps by milliseconds, and returns by itself', async () => {
  await net.clock('a', '+90500ms', { for: '3s' })
  assert.equal((await net.faults())[0]?.description, 'the clock of a is 90500ms ahead')
  const aheadS = async () => Number(await sh('date +%s')) - Date.now() / 1_000
  assert.ok((await aheadS()) > 85)
  await until('the right time', aheadS, (seconds) => seconds < 5)
})

test('a machine of a lab takes other faults while its disk is stalled, and `cp` reports a failing one', async (t) => {
  const machine = `{ lan: l, driver: ${vmDriver}, keep: true, command: httpd -f }`
  await apply(home, `{ name: lab, lans: { l: { subnet: 10.1.0.0/24 } }, hosts: { a: ${machine} } }`)
  const tiny = clientOf(home).violin('lab')
  await tiny.disk('a', 'slow')
  await tiny.disk('a', 'stalled')
  await tiny.pause('a')
  await tiny.disk('a', 'failing')
  const folder = writeFiles(scratchFolder(t), { file: 'copied' })
  await assert.rejects(tiny.copyTo('a', `${folder}/file`, '/root/file'))
  await assert.rejects(tiny.copyTo('a', folder, '/root/folder'))
})
