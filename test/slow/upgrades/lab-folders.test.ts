/** A lab that release 0.3.0 applied keeps its folders in sync, and a co-owner cannot add one. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { inside, nearMs, until } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

const release = unpackRelease('0.3.0')
const lab = await Lab.create(['home', 'other'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const home = lab.host('home')
const other = lab.host('other')
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()

const folderOf = (host: LabHost, path = ''): string => join(host.folder, '..', `lab-of-${host.name}`, path)

async function apply(host: LabHost, ...binds: string[]): Promise<void> {
  for (const name of ['work', 'grades']) mkdirSync(folderOf(host, name), { recursive: true })
  const node = `{ kind: linux, binds: [${binds.map((name) => `${name}:/${name}`).join()}] }`
  writeFileSync(
    folderOf(host, 'shop.clab.yml'),
    `name: shop\ntopology: { defaults: ${node}, nodes: { a: {}, b: {} } }\n`
  )
  await host.violin('apply', folderOf(host), '--driver', 'netns', '--pull', 'never', '--yes')
}

function arrival(path: string): Promise<unknown> {
  return until(path, () => Promise.resolve(existsSync(folderOf(home, path))), Boolean)
}

test('a lab keeps its bound folders after the upgrade', async () => {
  await apply(home, 'work')
  await home.violin('share', 'shop', '--with', 'other', '--role', 'owner')
  await rebootUpgraded(lab.hosts)
  await lab.waitUntilConverged()
  await home.violin('wait', 'shop')
  await inside(home, 'shop/a', 'touch', '/work/upgraded')
  // The reboot has ended the process that syncs the folder.
  await home.violin('save', 'shop', folderOf(home))
  await arrival('work/upgraded')
})

test("a co-owner's bind neither reads nor writes a folder of this host", async () => {
  writeFileSync(folderOf(home, 'grades/secret'), 'A\n')
  await other.violin('share', 'shop@home', '--accept')
  await apply(other, 'work', 'grades')
  await inside(home, 'shop/a', 'touch', '/work/saved', '/grades/forged')
  await home.violin('save', 'shop', folderOf(home))
  await inside(home, 'shop/a', 'touch', '/work/later')
  await arrival('work/later')
  assert.deepEqual(readdirSync(folderOf(home, 'grades')), ['secret'])
  assert.equal(await inside(home, 'shop/a', 'ls', '/grades'), 'forged')
})

test('a bind that this host applies is synced', async () => {
  await apply(home, 'work', 'grades')
  await inside(home, 'shop/a', 'touch', '/grades/own')
  await arrival('grades/own')
})
