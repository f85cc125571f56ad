/** What `up` restarts, and with which files, beside hosts and slices of release 0.5.0. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Plan } from '#api/results.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { inside, jails, nearMs, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { frrLabs } from '../../importer/frr-samples.ts'
import { unpackRelease } from './release.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const release = stack.use(unpackRelease('0.5.0'))

async function upgrade(host: LabHost): Promise<void> {
  await host.stopDaemon()
  host.program = violinProgram()
  await host.startDaemon()
}

test('`plan` names the loss on a host of release 0.5.0, and its slice loses nothing after the upgrade', async () => {
  await using lab = await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs })))
  const home = lab.host('new')
  const old = lab.host('old')
  old.program = release.program
  await lab.foundMesh()
  const folder = writeFiles(join(home.folder, '..', 'net'), {
    'net.violin.yaml': `name: net
driver: netns
vars: { mode: one }
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  m: { lan: l, snapshot: 10m, env: { MODE: '\${mode}' } }
`
  })
  const fate = async (): Promise<string> => {
    const { steps } = (await home.json('plan', folder, '--set', 'mode=two')) as Plan
    return steps.find(({ name }) => name === 'm')?.why ?? ''
  }
  await home.violin('apply', folder)
  await home.violin('migrate', 'net/m', '--to', 'old')
  assert.match(await fate(), /loses the changes since its last copy, because its host has an older release$/)
  await upgrade(old)
  await until('the new plan', fate, (why) => why.endsWith('keeps its files'))
  await inside(home, 'net/m', 'touch', '/root/late')
  await home.violin('apply', folder, '--set', 'mode=two')
  assert.equal(await inside(home, 'net/m', 'sh', '-c', 'echo $MODE /root/l*'), 'two /root/late')
})

test('labs of release 0.5.0 get their files in /etc/frr only with `--update`', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await giveRouterImage(home.folder)
  const up = (name: string, ...flags: string[]): Promise<string> => {
    const folder = join(home.folder, '..', name)
    return home.violin('apply', folder, '--name', name, '--driver', 'netns', '--pull', 'never', ...flags)
  }
  for (const [name, files] of Object.entries(frrLabs)) {
    writeFiles(join(home.folder, '..', name), files)
    await up(name)
  }
  const machines = jails(home)
  await upgrade(home)
  for (const _ of ['first', 'second']) for (const name of Object.keys(frrLabs)) await up(name)
  assert.deepEqual(jails(home), machines)
  await up('files', '--update')
  await inside(home, 'files/r1', 'ip', 'link', 'show', 'br7')
})
