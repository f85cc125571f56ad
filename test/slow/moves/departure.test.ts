/** A host is revoked, drains or leaves: the files of its machines are saved, or their loss is reported. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { ShowEntity } from '#api/results.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { apply, exec, inside, meshOf, show, succeeded, until, workload } from '../../support/world.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-departure-'))
const shared = join(folder, 'shared')
const lab = await meshOf('p1', 'p2', 'p3')
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true, force: true })
})
const home = lab.host('p1')
for (const host of lab.hosts) await giveRouterImage(host.folder)
mkdirSync(shared)
writeFileSync(join(folder, 'lab.conf'), 'a[0]=A\n')

/** Ends the process that copies /shared, so that only the next command can save the new file. */
async function writeUnsaved(name: string): Promise<void> {
  const copiers = (): number[] => workload(home).filter((pid) => argumentsOf(pid).at(-3) === folder)
  for (const pid of copiers()) process.kill(pid, 'SIGKILL')
  await inside(home, 'last/a', 'touch', `/shared/${name}`)
  assert.deepEqual([copiers(), readdirSync(shared).includes(name)], [[], false])
}

test('a machine with `keep:` reports the loss of its files when its first host is revoked', async () => {
  const hosts = 'hosts: { m: { lan: l, keep: true, count: 3 } }'
  await apply(home, `{ name: kept, driver: netns, lans: { l: { subnet: 10.0.0.0/24 } }, ${hosts} }`)
  const { name } = (await show(home, 'kept')).entities.find(({ host }) => host === 'p3') as ShowEntity
  await home.violin('revoke', 'p3', '--yes')
  const machine = async () =>
    (await show(home, 'kept')).entities.find((one) => one.name === name) as ShowEntity
  await until('the new start', machine, ({ host, state }) => host !== 'p3' && state === 'running')
  assert.deepEqual((await machine()).warnings, ['it started without the files that it had on p3'])
  await home.violin('delete', 'kept', '--yes')
})

test('`drain` saves /shared, and the new host gets its files', async () => {
  await home.violin('apply', folder, '--name', 'last', '--driver', 'netns', '--pull', 'never')
  if ((await show(home, 'last')).entities[0]?.host !== 'p1')
    await home.violin('migrate', 'last/a', '--to', 'p1')
  await writeUnsaved('drained')
  await home.violin('drain')
  assert.ok(readdirSync(shared).includes('drained'))
  const list = () => exec(home, 'last/a', 'ls', '/shared/drained')
  await until('the file on the new host', list, ({ status }) => status === 0)
})

test('a host that drains can join a private network', async () => {
  await lab.host('p2').violin('network', 'create', 'home')
  assert.match(await home.violin('hosts'), /p1 .*draining/)
  await home.violin('network', 'join', 'home')
  assert.match(succeeded(await home.run(['ip', '-brief', 'address'])).stdout, /violin0 .* 10\./)
})

test('`leave` saves /shared before it deletes the lab, also that of other hosts', async () => {
  await writeUnsaved('left')
  await home.violin('leave', '--yes')
  assert.ok(readdirSync(shared).includes('left'))
})
