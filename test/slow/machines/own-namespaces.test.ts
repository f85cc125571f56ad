/** The host of an ordinary user with subordinate ids, whose settings do not state `netns`. */
import assert from 'node:assert/strict'
import { chownSync, mkdirSync } from 'node:fs'
import { after, test } from 'node:test'
import type { Check, HostRow } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { asUserOfHost, ordinaryUser } from '../../support/limited-rights.ts'
import { apply, nearMs, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['home', 'guest'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const guest = lab.host('guest')
mkdirSync(guest.folder, { recursive: true, mode: 0o700 })
chownSync(guest.folder, ordinaryUser, ordinaryUser)

const attempt = (args: readonly string[], input = '') =>
  guest.run([...asUserOfHost, ...guest.violinArgv(...args)], { input })
const asUser = async (...args: readonly string[]) => succeeded(await attempt(args)).stdout
const topology = (name: string, words: string): string =>
  `name: ${name}\nlans: { a: { subnet: 10.0.0.0/24 } }\nhosts: { m: { lan: a, ${words} } }\n`
const onGuest = 'driver: netns, on: guest'
const othersNeedSetting = /guest, which has no netns driver, because VIOLINs with another owner need its/

function untilRefused(violin: string, reason: RegExp): Promise<unknown> {
  return until(
    'the refusal',
    async () => (await show(guest, violin)).entities[0]?.reason ?? '',
    (found) => reason.test(found)
  )
}

function untilAnnounced(isGood: (row: HostRow) => boolean): Promise<unknown> {
  const rows = async (): Promise<HostRow[]> => (await home.json('hosts')) as HostRow[]
  return until('the record', rows, (all) => all.some((row) => row.name === 'guest' && isGood(row)))
}

await home.violin('init', '--name', 'home')
await home.startDaemon()
await asUser('join', await lab.invite(1), '--name', 'guest')
await asUser('daemon', '--detach')
await lab.waitUntilConverged()

test('it runs its own `netns` machines, with users', async () => {
  succeeded(await attempt(['apply', '-'], topology('own', `${onGuest}, users: true`)))
  assert.equal(await asUser('exec', 'own/m', '--', 'sh', '-c', 'touch /f; chown 7 /f; stat -c %u /f'), '7\n')
})

test('`settings`, `hosts` and `doctor` say whose machines it runs', async () => {
  assert.match(await asUser('settings'), /^netns +null \(only your own VIOLINs\) +default$/m)
  assert.match(await asUser('hosts', '--wide'), /^guest .* own VIOLINs$/m)
  await untilAnnounced((row) => row.hasOnlyOwnNetns === true && !row.hasUsers)
  const { checks } = JSON.parse((await attempt(['doctor', '--json'])).stdout) as { checks: Check[] }
  assert.match(checks.find(({ name }) => name === 'netns driver')?.detail ?? '', /booted.*other owners need/)
})

test('`plan` and `apply` warn of a memory limit only on the host that cannot enforce it', async () => {
  const warning = /m: guest cannot enforce `mem_limit` or `memory:`.* does not run as root/
  const output = async (verb: string, words: string): Promise<string> => {
    const { stdout, stderr } = succeeded(await attempt([verb, '-'], topology('sized', words)))
    return stdout + stderr
  }
  assert.doesNotMatch(await output('plan', onGuest), /cannot enforce/)
  assert.doesNotMatch(await output('plan', 'on: guest, memory: 128M'), /cannot enforce/)
  assert.doesNotMatch(await output('plan', 'driver: netns, on: home, memory: 128M'), /as root/)
  for (const verb of ['plan', 'apply']) assert.match(await output(verb, `${onGuest}, memory: 128M`), warning)
  await asUser('delete', 'sized', '--yes')
})

test('another host places no `netns` machine there', async () => {
  refused(await home.runViolin(['apply', '-'], { input: topology('other', onGuest) }), othersNeedSetting)
  await apply(home, topology('other', 'driver: netns'))
  refused(await home.runViolin(['migrate', 'other/m', '--to', 'guest']), othersNeedSetting)
  await remove(home, 'other')
})

test('a VIOLIN with a further owner gets no `netns` machine there', async () => {
  refused(await attempt(['share', 'own', '--with', 'home', '--role', 'owner']), /machines of other owners/)
  succeeded(await attempt(['apply', '-'], topology('both', 'driver: netns, on: home')))
  await asUser('share', 'both', '--with', 'home', '--role', 'owner')
  refused(await attempt(['plan', '-'], topology('both', onGuest)), othersNeedSetting)
  await asUser('delete', 'both', '--yes')
})

test('it refuses the machine of another owner that a record places there', async () => {
  await asUser('settings', 'set', 'netns', 'true')
  await untilAnnounced(({ hasUsers }) => hasUsers)
  await apply(home, topology('lent', onGuest))
  const { stops } = JSON.parse(await asUser('settings', 'unset', 'netns', '--yes', '--json'))
  assert.match(stops.join(), /^lent[^,]*$/)
  await untilRefused('lent', /allows no `netns` machines of other owners/)
  await asUser('exec', 'own/m', '--', 'true')
})

test('`netns: false` refuses its own machines, too', async () => {
  await asUser('settings', 'set', 'netns', 'false', '--yes')
  await untilRefused('own', /allows no `netns` machines$/)
  refused(await attempt(['plan', '-'], topology('next', onGuest)), /its setting `netns` is false/)
})
