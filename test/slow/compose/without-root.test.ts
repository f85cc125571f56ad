/** The drivers of the services of an ordinary user with subordinate ids. */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Plan } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { nearMs, show } from '../../support/world.ts'
import { accountOn } from './account.ts'

await fileNeeds(...forBuilds)
const lab = await Lab.create(['friend', 'home'].map((name) => ({ name, delayMs: nearMs })))
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-compose-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
const home = lab.host('home')
const friend = lab.host('friend')
const { violin, sh, importImages } = await accountOn(home, 'games', work)
await friend.violin('init', '--name', 'friend')
await friend.startDaemon()
await violin(['join', await lab.invite(1), '--name', 'home'])
await violin(['daemon', '--detach'])
await lab.waitUntilConverged()
await importImages('python')

const service = '{ image: "python:test", command: sleep 9999, stop_signal: SIGKILL, mem_limit: 200m }'

function project(name: string, services: readonly string[]): string {
  const text = `services: { ${services.map((one) => `${one}: ${service}`).join(', ')} }`
  writeFiles(join(work, name), { 'compose.yaml': text })
  return join(work, name)
}

async function driversOf(name: string): Promise<string[]> {
  return (await show(home, name)).entities.map((entity) => `${entity.name} ${entity.driver}`).toSorted()
}

test('services run in namespaces, and `plan` and `up` warn of their `mem_limit`', async () => {
  const folder = project('fresh', ['a'])
  for (const verb of ['plan', 'up']) {
    const { stdout, stderr } = await violin([verb, folder])
    assert.match(stdout + stderr, /a: home cannot enforce `mem_limit`/)
    assert.doesNotMatch(stderr, /services are virtual machines/)
  }
  assert.deepEqual(await driversOf('fresh'), ['a netns'])
  await violin(['down', folder, '--yes'])
})

test('a running virtual machine stays one, and does not restart', async () => {
  await violin(['settings', 'set', 'netns', 'false'])
  const folder = project('older', ['a'])
  await violin(['up', folder])
  const bootId = () => sh('older/a', 'cat /proc/sys/kernel/random/boot_id')
  const first = await bootId()
  await violin(['settings', 'unset', 'netns'])
  const { steps } = JSON.parse((await violin(['plan', folder, '--json'])).stdout) as Plan
  assert.deepEqual(new Set(steps.map(({ kind }) => kind)), new Set(['keep']))
  assert.doesNotMatch((await violin(['up', folder])).stderr, /cannot enforce/)
  assert.deepEqual(await driversOf('older'), ['a uml'])
  assert.equal(await bootId(), first)
})

test('a new service of a project with a further owner is a virtual machine', async () => {
  await violin(['share', 'older', '--with', 'friend', '--role', 'owner'])
  await violin(['up', project('older', ['a', 'b']), '--yes'])
  assert.deepEqual(await driversOf('older'), ['a uml', 'b uml'])
})
