/** Hosts of a lab, and its complete removal however it ends. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, chown, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { issueFoundingChain, membershipLifetimeMs } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, WallTime } from '#core/base/ids.ts'
import { hostGroupName } from '#core/run/control-groups.ts'
import { crypto, freshSeed, signerOf } from '#daemon/local/crypto.ts'
import { type Outcome, outcomeOf, violinProgram } from '#test-mesh/host.ts'
import { Lab, leftoversOf, removeLabs } from '#test-mesh/lab.ts'
import { type LabPlan, readStates } from '#test-mesh/plan.ts'
import { findProcess, isAlive, kill, waitForExit } from '#process/process-id.ts'
import { longestGap } from '#test-mesh/gap.ts'
import { unanswered } from '../../support/failures.ts'
import { recordTime } from '../../support/time-limits.ts'
import { asOrdinaryUser, startViolin } from '../../support/limited-rights.ts'

const places = [
  { name: 'h1', delayMs: 5 },
  { name: 'h2', delayMs: 2 }
]

test('hosts of a lab reach each other with the delays of both links, which `lab link` changes', async () => {
  await using lab = await Lab.create(places)
  const [h1, h2] = lab.hosts as [Lab['hosts'][number], Lab['hosts'][number]]
  /** Returns the shortest round trip in ms. */
  const fastest = async (): Promise<number> => {
    const { stdout, status } = await h1.run(['ping', '-c', '5', '-i', '0.1', h2.address])
    assert.equal(status, 0, stdout)
    return Number(/= ([\d.]+)\//.exec(stdout)?.[1])
  }
  const first = await fastest()
  assert.ok(first >= 14 && first < 90, `${first}`)
  recordTime('round trip of 14 ms in a lab', first, 30)
  const change = ['link', '--lab', lab.plan.name, '--set', '{"delayUs":40000}']
  assert.deepEqual(await runLab([...change, 'h2']), { status: 0, stderr: '' })
  const second = await fastest()
  assert.ok(second >= 90, `${second}`)
  recordTime('round trip of 90 ms in a lab', second, 120)
  assert.match((await runLab([...change, 'h3'])).stderr, /has no host h3; choose one of h1, h2/)
})

test('a host with a cut link is unreachable until the link is restored', async () => {
  await using lab = await Lab.create(places)
  const [h1, h2] = lab.hosts as [Lab['hosts'][number], Lab['hosts'][number]]
  const ping = (): Promise<Outcome> => h1.run(['ping', '-c', '2', '-i', '0.2', '-W', '1', h2.address])
  h2.disconnect()
  unanswered(await ping())
  h2.reconnect()
  assert.equal((await ping()).status, 0)
})

test('killAll ends all processes of one host only', async () => {
  await using lab = await Lab.create(places)
  const [h1, h2] = lab.hosts as [Lab['hosts'][number], Lab['hosts'][number]]
  const dies = h1.spawn(['sleep', '1000'])
  const lives = h2.spawn(['sleep', '1000'])
  await Promise.all([once(dies, 'spawn'), once(lives, 'spawn')])
  const died = once(dies, 'exit')
  while (h1.processes().length === 0 || h2.processes().length === 0) await setImmediate()
  await h1.killAll()
  assert.equal((await died)[1], 'SIGKILL')
  assert.deepEqual(h1.processes(), [])
  assert.equal(h2.processes().length, 1)
  lives.kill()
  await once(lives, 'exit')
})

test('disposing a lab removes its processes, namespaces and files', async () => {
  const lab = await Lab.create(places)
  lab.hosts[0]?.spawn(['sleep', '1000']).on('error', () => undefined)
  assert.ok(lab.leftovers().length > 0)
  await lab[Symbol.asyncDispose]()
  assert.deepEqual(lab.leftovers(), [])
})

test(
  'removing a lab removes the control groups of hosts whose processes have all ended',
  {
    skip: existsSync('/sys/fs/cgroup/cpu/cgroup.procs')
      ? false
      : 'this computer has only control groups of version 2'
  },
  async () => {
    const lab = await Lab.create(places)
    const [{ folder }] = lab.hosts as [Lab['hosts'][number]]
    const { id, membership } = foundingHost()
    await mkdir(join(folder, 'identity'))
    await writeFile(join(folder, 'identity/membership'), membership)
    const group = join('/sys/fs/cgroup/cpu', hostGroupName(id))
    await mkdir(join(group, 'a1a1a1a1a1a1a1a1'), { recursive: true })
    assert.ok(lab.leftovers().some((line) => line.includes(group)))
    await lab[Symbol.asyncDispose]()
    assert.ok(!existsSync(group))
  }
)

/** Returns the id and the membership of a host that founded a mesh. */
function foundingHost(): { readonly id: HostId; readonly membership: Uint8Array } {
  const root = signerOf(freshSeed())
  const host = signerOf(freshSeed())
  const endsAt = (Date.now() + membershipLifetimeMs) as WallTime
  const chain = issueFoundingChain(root, host.publicKey, endsAt, crypto)
  return { id: hostIdOf(host.publicKey), membership: chain.bytes }
}

test('a lab is removed when its owner is killed', async () => {
  const plan = await labInOtherProcess()
  const state = readStates().find(({ name }) => name === plan.name)
  assert.ok(state !== undefined)
  process.kill(plan.owner, 'SIGKILL')
  assert.ok(await waitForExit([state.keeper]))
  assert.deepEqual(leftoversOf(plan), [])
})

test('sweep removes a lab whose owner and keeper were killed', async () => {
  const plan = await labInOtherProcess()
  const state = readStates().find(({ name }) => name === plan.name)
  assert.ok(state !== undefined)
  const owner = findProcess(plan.owner)
  kill(state.keeper, 'SIGKILL')
  process.kill(plan.owner, 'SIGKILL')
  assert.ok(await waitForExit([state.keeper, ...(owner === null ? [] : [owner])]))
  assert.ok(!isAlive(state.keeper))
  assert.ok(existsSync(plan.folder))
  assert.ok((await removeLabs((one) => one.name === plan.name)).includes(plan.name))
  assert.deepEqual(leftoversOf(plan), [])
})

test('`lab down` needs a name if several labs run, and removes that lab only', async () => {
  const first = await Lab.create(places)
  const second = await Lab.create(places)
  first.keepAfterExit()
  second.keepAfterExit()
  const lingers = (lab: Lab): boolean =>
    readStates().some(({ name, lingers }) => lingers && name === lab.plan.name)
  while (!lingers(first) || !lingers(second)) await setImmediate()
  try {
    const unnamed = await down()
    assert.equal(unnamed.status, 2, unnamed.stderr)
    assert.match(unnamed.stderr, new RegExp(first.plan.name))
    assert.equal((await down('nobody')).status, 2)
    assert.deepEqual(await down(first.plan.name), { status: 0, stderr: '' })
    assert.deepEqual(first.leftovers(), [])
    assert.ok(lingers(second))
  } finally {
    await removeLabs(({ name }) => name === first.plan.name || name === second.plan.name)
  }
})

/** Runs `violin lab down`. */
function down(...names: readonly string[]): Promise<{ status: number; stderr: string }> {
  return runLab(['down', ...names])
}

/** Runs `violin lab ARGS`, with its labs in the folder `temporary`. */
async function runLab(
  args: readonly string[],
  temporary: string = tmpdir()
): Promise<{ status: number; stderr: string }> {
  const program = fileURLToPath(new URL('../../../src/test-mesh/main.ts', import.meta.url))
  const env = { ...process.env, TMPDIR: temporary }
  const child = spawn(process.execPath, [program, ...args], { stdio: ['ignore', 'ignore', 'pipe'], env })
  const [stderr, [status]] = await Promise.all([text(child.stderr), once(child, 'close')])
  return { status: status as number, stderr }
}

/** Creates a folder of labs with one whose state file names a foreign folder and process. */
async function labWithForgedState(stack: AsyncDisposableStack): Promise<{
  readonly temporary: string
  readonly labs: string
  readonly lab: string
  readonly holds: () => void
}> {
  const temporary = await mkdtemp(join(tmpdir(), 'violin-lab-test-'))
  stack.defer(() => rm(temporary, { recursive: true, force: true }))
  const labs = join(temporary, 'violin-labs')
  const victim = join(temporary, 'victim')
  const lab = join(labs, 'abcdef')
  await mkdir(lab, { recursive: true })
  await mkdir(victim)
  const bystander = spawn('sleep', ['1000'])
  stack.defer(() => void bystander.kill())
  await once(bystander, 'spawn')
  const keeper = findProcess(bystander.pid as number)
  const state = { name: 'abcdef', folder: victim, hosts: [], keeper, lingers: true }
  await writeFile(join(lab, 'lab.json'), JSON.stringify(state))
  const holds = (): void => {
    assert.ok(existsSync(victim))
    assert.ok(keeper !== null && isAlive(keeper))
  }
  return { temporary, labs, lab, holds }
}

test('`lab down` removes only what belongs to the lab, even if its file names other things', async () => {
  await using stack = new AsyncDisposableStack()
  const { temporary, lab, holds } = await labWithForgedState(stack)
  assert.deepEqual(await runLab(['down', 'abcdef'], temporary), { status: 0, stderr: '' })
  holds()
  assert.ok(!existsSync(lab))
})

test('`lab up` and `lab down` reject a folder that other users can write', async () => {
  await using stack = new AsyncDisposableStack()
  const { temporary, labs, lab, holds } = await labWithForgedState(stack)
  const refused =
    /^violin: .*violin-labs is not a folder that only root can write; remove it: sudo rm -r \S+\n$/
  for (const [user, mode] of [
    [65_534, 0o755],
    [0, 0o777]
  ] as const) {
    await chown(labs, user, user)
    await chmod(labs, mode)
    const { status, stderr } = await runLab(['down', 'abcdef'], temporary)
    assert.notEqual(status, 0)
    assert.match(stderr, refused)
    assert.match((await runLab(['up', '--hosts', '1'], temporary)).stderr, /only root can write/)
  }
  holds()
  assert.ok(existsSync(lab))
})

test('`lab up` ends in a pipeline, while its hosts keep running', { timeout: 120_000 }, async () => {
  const script = '"$@" lab up --hosts 1 --json 2>&1 | cat'
  const argv = ['-c', script, 'sh', process.execPath, violinProgram()]
  const child = spawn('/bin/sh', argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  const { name } = JSON.parse(await text(child.stdout)) as { name: string }
  assert.deepEqual(await down(name), { status: 0, stderr: '' })
})

test('an unprivileged user is told the sudo command for a lab of root, also beside a lab of their own', async (t) => {
  const asUser = (...words: string[]) => outcomeOf(startViolin(asOrdinaryUser, ['lab', ...words]), '')
  const own = JSON.parse((await asUser('up', '--hosts', '1', '--json')).stdout) as { name: string }
  t.after(() => asUser('down', own.name))
  await using lab = await Lab.create(places)
  const { name } = lab.plan
  for (const words of [
    ['down', name],
    ['off', 'h1', '--lab', name]
  ]) {
    const { status, stderr } = await asUser(...words)
    assert.equal(status, 1)
    assert.match(
      stderr,
      /^violin: the test mesh \w+ belongs to root; type: sudo \/\S+\/bin\/violin lab (down|off h1)\n$/
    )
  }
})

test('measures an outage by its unanswered pings', () => {
  const replies = [0, 1, 2, 30, 31, 99].map((seq) => ({ seq, at: seq * 10 }))
  assert.deepEqual(longestGap(replies), { gapMs: 680, sent: 100, lost: 94 })
})

/** Creates a lab in a separate process, which a test can kill. */
async function labInOtherProcess(): Promise<LabPlan & { readonly owner: number }> {
  const program = `
    import { Lab } from '#test-mesh/lab.ts'
    const lab = await Lab.create(${JSON.stringify(places)})
    lab.hosts[0].spawn(['sleep', '1000'])
    process.stdout.write(JSON.stringify(lab.plan) + '\\n')
    setInterval(() => {}, 1000)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const lines = createInterface({ input: child.stdout })
  const [line] = (await once(lines, 'line')) as [string]
  return { ...(JSON.parse(line) as LabPlan), owner: child.pid as number }
}
