/** Commands name the machines of other owners that a host stops for its own. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import type { Plan } from '#api/results.ts'
import { quote } from '#core/base/shell.ts'
import { apply, inside, meshOf, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('office', 'guest')
after(() => lab[Symbol.asyncDispose]())
const office = lab.host('office')
const guest = lab.host('guest')
const warning = 'to make room, office stops theirs@guest/m4; it loses its files'

function topology(name: string, machines: string): string {
  return `{ name: ${name}, driver: netns, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { ${machines} } }`
}

const file = join(office.folder, 'own.yaml')
writeFileSync(file, topology('own', 'a: { lan: l }'))

async function untilRunning(expected: string): Promise<void> {
  const running = async (): Promise<string> =>
    (await show(guest, 'theirs')).entities
      .flatMap(({ name, state }) => (state === 'running' ? name : []))
      .join(' ')
  await until(`only ${expected}`, running, (names) => names === expected)
}

/** Fills the host `office` with four machines of the other owner. */
async function fill(t: TestContext, setting: string, value: string): Promise<void> {
  await office.violin('settings', 'set', setting, value)
  await apply(guest, topology('theirs', 'm: { lan: l, on: office, count: 4 }'))
  t.after(async () => {
    await remove(office, 'own')
    await remove(guest, 'theirs')
    await office.violin('settings', 'unset', setting)
  })
}

const plan = async () => (await office.json('plan', file, '--local')) as Plan

function upAtTerminal(answer: string, ...flags: string[]) {
  const command = office
    .violinArgv('up', file, '--local', ...flags)
    .map(quote)
    .join(' ')
  return office.run(['env', 'CI=false', 'script', '-qefc', command, '/dev/null'], { input: `${answer}\n` })
}

test('`plan` names the machine that `vms` displaces, and `up` asks at a terminal', async (t) => {
  await fill(t, 'vms', '4')
  await inside(guest, 'theirs/m4', 'touch', '/root/work')
  const declined = await upAtTerminal('n')
  assert.equal(declined.status, 1)
  assert.ok(declined.stdout.includes(warning), declined.stdout)
  await inside(guest, 'theirs/m4', 'ls', '/root/work')
  assert.deepEqual((await plan()).displaced, [warning])
  assert.ok((await office.violin('plan', file, '--local')).includes(warning))
  succeeded(await upAtTerminal('n', '--yes'))
  await untilRunning('m1 m2 m3')
  assert.equal((await plan()).displaced, undefined)
})

test('`up`, `start` and `migrate` warn a script, and continue', async (t) => {
  await fill(t, 'vms', '4')
  const assertWarns = async (...args: string[]): Promise<void> => {
    await untilRunning('m1 m2 m3 m4')
    const { stderr } = succeeded(await office.runViolin(args))
    assert.ok(stderr.includes(warning), stderr)
    await untilRunning('m1 m2 m3')
  }
  await assertWarns('up', file, '--local')
  await office.violin('stop', 'own/a')
  await assertWarns('start', 'own/a')
  await remove(office, 'own')
  await apply(office, topology('own', 'a: { lan: l }'))
  await office.violin('migrate', 'own/a', '--to', 'guest')
  await assertWarns('migrate', 'own/a', '--to', 'office')
})
