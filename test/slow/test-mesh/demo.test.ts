/** The interruption of the demo, its errors, and its JSON output. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { LabHost, outcomeOf } from '#test-mesh/host.ts'
import { leftoversOf } from '#test-mesh/lab.ts'
import { planLab, readState, sites } from '#test-mesh/plan.ts'
import { systemFolder } from '#process/guest-system.ts'
import { isAlive, waitForExit } from '#process/process-id.ts'
import { until } from '../../support/until.ts'
import {
  afterMounts,
  asOrdinaryUser,
  asRoot,
  ordinaryUser,
  startViolin
} from '../../support/limited-rights.ts'

interface DemoResult {
  readonly ok: boolean
  readonly steps: readonly { readonly name: string; readonly ok: boolean; readonly ms: number }[]
  readonly skipped: readonly unknown[]
  readonly hops: readonly string[]
  readonly failoverMs: number | null
}

/** Starts the demo; returns its output lines, and the name of its lab once known. */
function start(
  rights: readonly string[],
  ...args: readonly string[]
): {
  child: ChildProcess
  lines: string[]
  lab: Promise<string>
} {
  const child = startViolin(rights, ['demo', ...args])
  const lines: string[] = []
  const named = Promise.withResolvers<string>()
  const steps = args.includes('--json') ? child.stderr : child.stdout
  createInterface({ input: steps }).on('line', (line) => {
    lines.push(line)
    const name = /^ *test mesh ([0-9a-f]+):/.exec(line)?.[1]
    if (name !== undefined) named.resolve(name)
  })
  child.once('exit', () => named.reject(new Error(lines.join('\n'))))
  return { child, lines, lab: named.promise }
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  test(`${signal} ends the demo and removes all that it created`, async () => {
    const { child, lab } = start(asRoot)
    const plan = planLab(await lab, sites)
    // The demo is still founding its mesh or joining hosts.
    const ended = once(child, 'exit')
    child.kill(signal)
    const [status] = (await ended) as [number]
    assert.equal(status, 130)
    assert.deepEqual(leftoversOf(plan), [])
  })
}

test('--json prints one document in which every step succeeded', async () => {
  const { child, lines, lab } = start(asRoot, '--json')
  const output: Buffer[] = []
  child.stdout?.on('data', (chunk: Buffer) => output.push(chunk))
  const [status] = (await once(child, 'close')) as [number]
  const result = JSON.parse(Buffer.concat(output).toString()) as DemoResult
  assert.equal(status, 0, lines.join('\n'))
  assert.equal(result.ok, true)
  assert.ok(result.steps.length >= 10 && result.steps.every(({ ok, ms }) => ok && ms >= 0))
  const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8')
  const names = result.steps.map(({ name }) => name)
  const shown = Array.from(readme.matchAll(/^✔ (.*) \([\d.]+ s\)$/gm), ([, name = '']) => name)
  assert.ok(shown.length > 0)
  assert.deepEqual(
    names.filter((name) => shown.includes(name)),
    shown,
    'the steps in the README'
  )
  assert.deepEqual(result.skipped, [])
  assert.deepEqual(result.hops, ['192.168.1.1', '192.168.2.3'])
  assert.ok((result.failoverMs as number) > 0)
  assert.deepEqual(leftoversOf(planLab(await lab, sites)), [])
})

for (const signal of ['SIGINT', 'SIGKILL'] as const)
  test(`${signal} leaves nothing of a demo on loopback ports whose machines run`, async (t) => {
    const { child, lines, lab } = start(asOrdinaryUser)
    t.after(() => child.kill())
    const state = readState(await lab, ordinaryUser) ?? assert.fail('no lab')
    const output = (): Promise<string> => Promise.resolve(lines.join('\n'))
    await until('machines', output, (text) => text.includes('✔ start figure2'), 180_000)
    const processes = state.hosts.flatMap((host) => new LabHost(state, host).processes())
    child.kill(signal)
    assert.ok(await waitForExit([state.keeper], 60_000))
    assert.deepEqual([...leftoversOf(state), ...processes.filter(isAlive)], [])
  })

for (const [what, mounts, cause] of [
  ['`ip`', 'mount --bind /dev/null "$(command -v ip)"', /namespaces: ip is not installed\)$/m],
  ['tun', 'mount -t tmpfs none /dev/net', /namespaces: open \/dev\/net\/tun/]
] as const)
  test(`root without ${what} gets a lab on loopback ports, and the reason`, async (t) => {
    const violin = (...args: string[]) => outcomeOf(startViolin(afterMounts(mounts), args), '')
    const { stdout, stderr } = await violin('lab', 'up', '--hosts', '1', '--json')
    const { name, hosts } = JSON.parse(stdout) as { name: string; hosts: { namespace: string | null }[] }
    t.after(() => violin('lab', 'down', name))
    assert.match(stderr, cause)
    assert.equal(hosts[0]?.namespace, null)
    const link = await violin('lab', 'link', 'princeton', '--delay', '1ms', '--lab', name)
    assert.match(link.stderr, /use loopback ports, and have no links/)
  })

test('a demo that cannot create its lab prints one cause and a remedy', async () => {
  const { status, stdout } = await outcomeOf(
    startViolin([...asOrdinaryUser, 'env', 'TMPDIR=/usr'], ['demo']),
    ''
  )
  assert.equal(status, 1)
  assert.match(stdout, /^✖ .*\n +cannot create \/usr\/\S+: EACCES; set TMPDIR to .*\n\n0 of 1 steps/)
})

test('without a guest system, the demo offers the simulator in one line', async () => {
  const hide = `for folder in '${systemFolder}' /usr/lib/uml; do [ ! -e "$folder" ] || mount -t tmpfs none "$folder"; done`
  const { status, stdout, stderr } = await outcomeOf(startViolin(afterMounts(hide), ['demo']), '')
  assert.notEqual(status, 0)
  assert.match(stdout + stderr, /^violin: the demo lacks the kernel .*npm run sim.*\n$/)
})
