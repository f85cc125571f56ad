/** `up --update` replaces a slice of the previous release, and loses no file if the daemon is killed meanwhile. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { exec, inside, nearMs, refused, show, until } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())
const topology = `name: net
driver: netns
lans: { l: {} }
hosts: { a: { lan: l, shared: { /data: data } }, b: { lan: l, driver: uml } }
`
/** The files that exist at each step. */
const steps = { 'while it copies': 'renewed/*.new/a.*', 'after the copies': 'renewed/*[0-9a-f]/b.*' }

for (const [when, pattern] of Object.entries(steps))
  test(`a daemon that is killed ${when} loses no file`, async () => {
    await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
    const home = lab.host('home')
    home.program = release.program
    await lab.foundMesh()
    const project = writeFiles(join(lab.plan.folder, 'net'), {
      'net.violin.yaml': topology,
      'data/given': ''
    })
    await home.violin('up', project)
    for (const name of ['a', 'b']) await inside(home, `net/${name}`, 'sh', '-c', 'echo mine >/root/note')
    await inside(home, 'net/a', 'sh', '-c', 'echo shared >/data/note')
    await upgrade(home)

    const updating = home.runViolin(['up', project, '--update'])
    while (globSync(pattern, { cwd: home.folder }).length === 0) await setTimeout(2)
    await home.killDaemon()
    await updating
    await home.startDaemon()
    await home.violin('up', project, '--update')

    assert.equal((await show(home, 'net')).olderSlices, undefined)
    assert.equal(await inside(home, 'net/a', 'cat', '/root/note', '/data/note'), 'mine\nshared')
    assert.equal(await inside(home, 'net/b', 'cat', '/root/note'), 'mine')
  })

test('a full machine is refused and keeps running, and a failed machine delays no other', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  const project = writeFiles(join(lab.plan.folder, 'net'), {
    'net.violin.yaml':
      '{ name: net, driver: netns, lans: { l: {} }, hosts: { a: { lan: l }, f: { lan: l, after: a, run: exit 1 } } }'
  })
  refused(await home.runViolin(['up', project]), /f did not start/)
  await exec(home, 'net/a', 'sh', '-c', 'echo mine >/root/note; cat /dev/zero >/root/big')
  await upgrade(home)
  refused(await home.runViolin(['up', project, '--update']), /a has no free space/)
  await inside(home, 'net/a', 'rm', '/root/big')
  refused(await home.runViolin(['up', project, '--update']), /f did not start/)
  await until(
    'the start of a',
    () => exec(home, 'net/a', 'true'),
    ({ status }) => status === 0
  )
  assert.equal((await show(home, 'net')).olderSlices, undefined)
  assert.equal(await inside(home, 'net/a', 'cat', '/root/note'), 'mine')
})

test('machines whose input this release reads differently keep their files and their values', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  const project = writeFiles(join(lab.plan.folder, 'net'), {
    'net.clab.yml': '{ name: net, topology: { nodes: { a: { kind: linux, env-files: [a.env] } } } }',
    'a.env': 'FIRST=1\nSECOND=$FIRST\n'
  })
  const up = (...flags: string[]) =>
    home.violin('up', project, '--driver', 'uml', '--pull', 'never', '--yes', ...flags)
  await up()
  await inside(home, 'net/a', 'sh', '-c', 'echo mine >/root/note')
  await upgrade(home)
  await up('--update')
  assert.equal((await show(home, 'net')).olderSlices, undefined)
  assert.equal(await inside(home, 'net/a', 'sh', '-c', 'cat /root/note; echo $SECOND'), 'mine\n$FIRST')
  await up('--update')
  assert.equal(await inside(home, 'net/a', 'sh', '-c', 'echo $SECOND'), '1')
})
