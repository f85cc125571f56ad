/** Tests closed networks of real daemons: a wrong, missing or unexpected network key is reported at once. */
import assert from 'node:assert/strict'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test, type TestContext } from 'node:test'
import type { HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { recordTime } from '../../support/time-limits.ts'
import { nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['closed', 'open', 'guest'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const closed = lab.host('closed')
const open = lab.host('open')
const guest = lab.host('guest')

const wrongKey = '00'.repeat(32)
const keyOf = (host: LabHost): string => join(host.folder, 'identity', 'network.key')

async function invite(host: LabHost, ...flags: readonly string[]): Promise<string> {
  return ((await host.json('invite', '--uses', '8', ...flags)) as { token: string }).token
}

async function joins(token: string, ...flags: readonly string[]): Promise<void> {
  await rm(guest.folder, { recursive: true, force: true })
  succeeded(await guest.runViolin(['join', '-', '--name', 'guest', ...flags], { input: token }))
}

/** Starts the guest's daemon, which must report the problem as `violin doctor` does. */
async function assertReports(t: TestContext, what: RegExp): Promise<void> {
  await guest.startDaemon()
  const began = performance.now()
  await until(
    `a word of ${what.source}`,
    () => guest.runViolin(['doctor']),
    ({ stdout }) => what.test(stdout)
  )
  t.diagnostic(`told ${Math.round(performance.now() - began)} ms after its daemon was up`)
  assert.match(await readFile(guest.log, 'utf8'), what)
  await guest.stopDaemon()
}

/** Waits until the guest's daemon is connected to the other one. */
async function meets(): Promise<void> {
  await guest.startDaemon()
  await until(
    'the other host',
    async () => (await guest.json('hosts')) as HostRow[],
    (rows) => rows.filter(({ state }) => state === 'alive').length === 2
  )
  await guest.stopDaemon()
}

before(async () => {
  await closed.violin('init', '--name', 'closed', '--network-key', 'new')
  await open.violin('init', '--name', 'open')
  for (const host of [closed, open]) await host.startDaemon()
})

test('join rejects a wrong, missing or unneeded network key before it creates files', async () => {
  const bare = await invite(closed, '--without-network-key')
  const file = join(guest.folder, '..', 'wrong.key')
  await writeFile(file, wrongKey)
  for (const [token, flags, why] of [
    [bare, [], /does not contain/],
    [bare, ['--network-key', file], /is not the one of the mesh/],
    [await invite(closed), ['--network-key', file], /is not the one of the mesh/],
    [await invite(open), ['--network-key', file], /has no network key/]
  ] as const)
    refused(await guest.runViolin(['join', '-', '--name', 'guest', ...flags], { input: token }), why)
})

test('a daemon reports a wrong or missing network key, and connects with the right one', async (t) => {
  await joins(await invite(closed, '--without-network-key'), '--network-key', keyOf(closed))
  await meets()
  const right = `${keyOf(guest)}.right`
  await rename(keyOf(guest), right)
  await assertReports(t, /the mesh has a network key, but this host has none/)
  await writeFile(keyOf(guest), wrongKey, { mode: 0o600 })
  await assertReports(t, /this host has the wrong network key \([0-9a-f]+\)/)
  await rename(right, keyOf(guest))
  await meets()
})

test('a daemon reports a network key that its mesh does not have', async (t) => {
  await joins(await invite(open))
  await writeFile(keyOf(guest), wrongKey, { mode: 0o600 })
  await assertReports(t, /the mesh has no network key, but this host has one/)
  await rm(keyOf(guest))
  await meets()
})

test('join reports a host whose network key differs from the invite', async () => {
  const token = await invite(open)
  await open.stopDaemon()
  await writeFile(keyOf(open), wrongKey, { mode: 0o600 })
  await open.startDaemon()
  await rm(guest.folder, { recursive: true, force: true })
  const began = performance.now()
  refused(
    await guest.runViolin(['join', '-', '--name', 'guest'], { input: token }),
    /a closed mesh, but this host has no network key/
  )
  // A member that does not answer is dropped after ten seconds.
  recordTime('report of a wrong network key', performance.now() - began, 10_000)
})
