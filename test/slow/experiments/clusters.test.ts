/** The examples that crash and partition NATS, keepalived and etcd from Debian. */
import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { meshOf } from '../../support/world.ts'

const lab = await meshOf('home')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
await giveRouterImage(home.folder, ['nats-server', 'keepalived', 'etcd-server', 'etcd-client', 'python3'])

/** Runs the scenario of an example without repetitions, and returns the names of its failed steps and machines. */
async function failuresOf(
  t: TestContext,
  scenario: string,
  flags: readonly string[] = [],
  edit = (text: string) => text
): Promise<string[]> {
  const folder = scratchFolder(t)
  const path = join(folder, scenario)
  cpSync(join(import.meta.dirname, '../../../examples', scenario, '..'), join(path, '..'), {
    recursive: true
  })
  writeFileSync(path, edit(readFileSync(path, 'utf8').replace(/^repeat: .*\n/m, '')))
  const args = ['run', path, '--set', 'IMAGE=router', '--json', ...flags]
  const { stdout, stderr } = await home.runViolin(args, { cwd: folder, timeoutMs: 400_000 })
  assert.notEqual(stdout, '', stderr)
  const { failed, failures } = JSON.parse(stdout)
  return [
    ...failed.map(({ run = 1, step }: any) => `${step} of run ${run}`),
    ...failures.map(({ machine }: any) => machine)
  ]
}

test('JetStream loses acknowledged messages in a crash, unless it always syncs', async (t) => {
  assert.deepEqual(await failuresOf(t, 'nats/crash.yaml'), ['verify of run 2'])
})

test('keepalived has two holders of its address in a partition, and each side reaches its own', async (t) => {
  assert.deepEqual(await failuresOf(t, 'keepalived/partition.yaml'), [])
})

test('etcd survives a schedule with crashes only if it syncs', async (t) => {
  assert.deepEqual(await failuresOf(t, 'etcd/search.yaml'), [])
  // On a slow host, a single random schedule can crash the members before they have acknowledged a write.
  const withOneCrash = (text: string) =>
    text.replace(/random: .*?for: 12s/s, 'wait: 5s\n    crash: [e1, e2, e3]\n    for: 2s')
  const failures = await failuresOf(t, 'etcd/search.yaml', ['--set', 'UNSAFE=true'], withOneCrash)
  // The members may also refuse to start with their damaged files.
  assert.ok(failures.includes('verify of run 1'), failures.join())
})
