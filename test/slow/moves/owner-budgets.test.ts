/** A member that takes too much of a host loses its own machines and trash, and the host keeps its reserve. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Disks } from '../models/disks.ts'
import { apply, clientOf, inside, nearMs, show, succeeded, until } from '../../support/world.ts'

const disks = new Disks()
const lab = await Lab.create(['laptop', 'member'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  disks[Symbol.dispose]()
})
disks.attach(lab)
await lab.foundMesh()
const laptop = lab.host('laptop')
const member = lab.host('member')

const topology = (name: string, count: number): string =>
  `name: ${name}\ndriver: netns\nlans: { l: {} }\nhosts: { m: { lan: l, on: laptop, keep: true, count: ${count} } }\n`

function leaveFree(freeMiB: number): void {
  const { blocks, bavail, bsize } = statfsSync(disks.path('laptop'))
  const size = (blocks - bavail) * bsize + freeMiB * 2 ** 20
  execFileSync('mount', ['-o', `remount,size=${size}`, disks.path('laptop')])
}

async function write(owner: LabHost, machine: string, mib: number): Promise<void> {
  await inside(owner, machine, 'fallocate', '-l', String(mib * 2 ** 20), '/root/large')
}

async function trashed(): Promise<string[]> {
  return (await clientOf(laptop).api.trash({})).items.map(({ violin }) => violin)
}

async function untilStopped(violin: string, why: RegExp): Promise<void> {
  await until(
    `a machine of ${violin} stops`,
    () => show(member, violin),
    ({ entities }) => entities.some(({ reason }) => why.test(reason))
  )
}

test('on a short disk, the trash and the machines of the owner who takes most go first', async () => {
  leaveFree(1_000)
  for (const [owner, name] of [
    [laptop, 'mine'],
    [member, 'big']
  ] as const) {
    await apply(owner, topology(name, 2))
    await write(owner, `${name}/m1`, 70)
    await owner.violin('reset', `${name}/m1`, '--yes')
  }
  await write(laptop, 'mine/m1', 60)
  assert.deepEqual(await trashed(), ['mine', 'big'])
  await write(member, 'big/m1', 160)
  leaveFree(100)
  await untilStopped('big', /the disk of its host has only/)
  await until('only the trash of the host is left', trashed, (names) => !names.includes('big'))
  await write(laptop, 'mine/m2', 20)
  const { stdout, stderr } = succeeded(await laptop.runViolin(['reset', 'mine/m2', '--yes']))
  assert.doesNotMatch(stdout + stderr, /for\s+good/)
  assert.deepEqual(await trashed(), ['mine', 'mine'])
  assert.deepEqual(
    (await show(laptop, 'mine')).entities.map(({ state }) => state),
    ['running', 'running']
  )
  await member.violin('down', 'big', '--yes', '--no-trash')
})

test('`ownerDiskMiB` limits the sum of all VIOLINs of an owner', async () => {
  leaveFree(2_000)
  for (const name of ['one', 'two']) {
    await apply(member, topology(name, 2))
    await write(member, `${name}/m1`, 150)
  }
  await laptop.violin('settings', 'set', 'ownerDiskMiB', '250')
  await untilStopped('two', /the files of its owner exceed 250 MiB/)
  const { stdout, stderr } = succeeded(await member.runViolin(['reset', 'two/m1', '--yes']))
  assert.match(
    (stdout + stderr).replaceAll(/\s+/g, ' '),
    /will be deleted for good: .*ownerDiskMiB.*deleted the kept files of two\/m1/
  )
  assert.deepEqual(await trashed(), ['mine', 'mine'])
  await inside(laptop, 'mine/m1', 'ls', '/root/large')
  for (const name of ['one', 'two']) await member.violin('down', name, '--yes')
})

test('a host that a member has filled still starts a machine of its own', async () => {
  await laptop.violin('down', 'mine', '--yes')
  await laptop.violin('settings', 'set', 'vms', '2')
  await apply(member, topology('full', 2))
  await apply(laptop, topology('late', 1))
  await untilStopped('full', /3 machines exceed the limit of 2/)
})
