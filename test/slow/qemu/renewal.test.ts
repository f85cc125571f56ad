/** `up --update` replaces a slice of the previous release that has `qemu` machines. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { bootsOf, importCounter } from '../../support/boot-sectors.ts'
import { inside, nearMs, show, succeeded } from '../../support/world.ts'
import { unpackRelease, upgrade } from '../upgrades/release.ts'

/** An emulated boot can take minutes on a busy computer. */
const timeoutMs = 600_000
const topology = `name: net
driver: qemu
lans: { l: {} }
hosts:
  plain: { lan: l, shared: { /data: data } }
  kept: { lan: l, keep: true }
  vm: { lan: l, image: counter, seed: none, memory: 32M }
`

test('qemu machines keep their files, their shared folder and their disks', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await importCounter(home, 'counter')
  const project = writeFiles(join(lab.plan.folder, 'net'), { 'net.violin.yaml': topology, 'data/given': '' })
  const up = async (...options: readonly string[]): Promise<void> => {
    const argv = ['up', project, '--timeout', `${timeoutMs / 1_000}s`, ...options]
    succeeded(await home.runViolin(argv, { timeoutMs }))
  }
  await up()
  for (const name of ['plain', 'kept']) await inside(home, `net/${name}`, 'sh', '-c', 'echo mine >/root/note')
  await inside(home, 'net/plain', 'sh', '-c', 'echo shared >/data/note')
  assert.equal(await bootsOf(home, 'net'), 1)
  await upgrade(home)
  assert.notEqual((await show(home, 'net')).olderSlices, undefined)

  await up('--update')

  assert.equal((await show(home, 'net')).olderSlices, undefined)
  assert.equal(await inside(home, 'net/plain', 'cat', '/root/note', '/data/note'), 'mine\nshared')
  assert.equal(await inside(home, 'net/kept', 'cat', '/root/note'), 'mine')
  assert.equal(await bootsOf(home, 'net'), 2)
})
