/** Demonstrates the paper's Figure 2 on this machine: checks each step, and removes everything afterwards. */
import { readFileSync } from 'node:fs'
import { dirname, join as joinPath } from 'node:path'
import { readdir } from 'node:fs/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { quote } from '#core/base/shell.ts'
import { findGuestSystem, systemRemedy } from '#images/system.ts'
import { findJailProblem } from '#process/confinement/jail-gap.ts'
import { isAlive } from '#process/process-id.ts'
import { pingByBroadcast, RunningPing } from './gap.ts'
import { violinCommand } from '#process/violin-command.ts'
import type { LabHost } from './host.ts'
import { type CreatedLab, joinMesh, Lab } from './lab.ts'
import { isOnLoopback, sites } from './plan.ts'
import { StepFailedError, Steps } from './steps.ts'

/** Number of replies after which the host of the vSwitch is killed. */
const pingsBefore = 50
/** The member that creates the VIOLIN. */
const owner = 'chicago'
/** The host whose vSwitch fails. */
const victim = 'seattle'
/** The hops from vHost1 to vHost3: the router's address on the vLAN of vHost1, and vHost3. */
const expectedHops = ['192.168.1.1', '192.168.2.3']

/** The lab ends a command when nothing makes progress; the command's own limit would end it on a slow machine. */
const patience = ['--timeout', '1h']

export interface DemoOptions {
  readonly keep: boolean
  readonly json: boolean
}

/** The fields of `violin show --json` that the demo uses. */
interface ShowOutput {
  readonly state: string
  readonly lans: readonly {
    readonly name: string
    readonly vswitch: { readonly active: string | null; readonly term: number | null }
  }[]
  readonly entities: readonly {
    readonly name: string
    readonly state: string
    readonly host: string
    readonly bootMs: number | null
  }[]
}

interface Results {
  hops: readonly string[]
  failoverMs: number | null
}

/** Runs the demo and returns the exit status: 0 if every step succeeded, 130 after an interruption. Throws ViolinError. */
export async function demo({ keep, json }: DemoOptions): Promise<number> {
  if (findGuestSystem().kernel === null)
    throw new ViolinError(
      'tool-missing',
      'the demo lacks the kernel of User-Mode Linux',
      `${systemRemedy}, or npm run sim for a simulated failover`
    )
  const steps = new Steps(json ? process.stderr : process.stdout)
  const findings: Results = { hops: [], failoverMs: null }
  const { promise: interrupted, resolve: interrupt } = Promise.withResolvers<'interrupted'>()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => interrupt('interrupted'))
  const creating = Lab.createAnywhere(sites)
  try {
    const ended = await Promise.race([runDemo(creating, steps, findings, keep), interrupted])
    if (ended === 'interrupted') {
      steps.abort('interrupted: removing the test mesh')
      return 130
    }
  } finally {
    const created = await creating.catch(() => null)
    await created?.lab[Symbol.asyncDispose]()
  }
  printSummary(steps, findings, json)
  return steps.ok ? 0 : 1
}

/** Runs the steps up to the first that fails. */
async function runDemo(
  creating: Promise<CreatedLab>,
  steps: Steps,
  findings: Results,
  keep: boolean
): Promise<void> {
  try {
    await steps.step(`${sites.length} hosts on this computer`, () => creating.then(describeLab, withRemedy))
    const { lab, whyLoopback } = await creating
    await runSteps(lab, whyLoopback, steps, findings)
    if (keep) keepLab(lab, steps)
    else await cleanUp(lab, steps)
  } catch (error: unknown) {
    if (!(error instanceof StepFailedError)) throw error
  }
}

async function runSteps(
  lab: Lab,
  whyLoopback: string | null,
  steps: Steps,
  findings: Results
): Promise<void> {
  const [first, ...others] = lab.hosts as [LabHost, ...LabHost[]]
  const user = lab.host(owner)
  const jail = findJailProblem()
  if (jail !== null)
    steps.warn(
      `machines run without a jail, because ${jail.detail}. The demo sets \`withoutJail\` and \`allow\` on its own hosts. ` +
        `Machines can reach the files and network of ${lab.plan.user === 0 ? 'an unprivileged user' : 'your user'}. For jails: ${jail.remedy}`
    )
  await steps.step(`create a mesh on ${first.name}`, async () => {
    if (jail !== null) await lab.permitWithoutJail(user)
    await first.violin('init', ...first.identityFlags)
    await first.startDaemon()
  })
  await steps.step(`${others.map(({ name }) => name).join(', ')} join with its invite`, async () => {
    const token = await lab.invite(others.length)
    await Promise.all(others.map((host) => joinMesh(host, token)))
    await lab.waitUntilConverged([user])
  })
  await steps.stepUnless(whyLoopback, 'the links between hosts have delays', () => measureDelay(user))
  await steps.step(`start figure2.yaml on ${user.name}, which runs no machine`, async () => {
    const { status, stderr } = await user.runViolin(['apply', '-', ...patience], { input: figure2() })
    if (status !== 0) throw new Error(stderr.trim())
  })
  await steps.step('five User-Mode Linux machines are running', () => describeMachines(user))
  await steps.step('vhost1 reaches vhost2, and vhost3 through vrouter1', () =>
    user.violin('check', 'figure2')
  )
  await steps.step('traceroute from vhost1 to vhost3 takes two hops', async () => {
    const output = await user.violin('exec', 'figure2/vhost1', '--', 'traceroute', '-n', 'vhost3')
    findings.hops = output.split('\n').flatMap((line) => /^ *\d+ +([\d.]+)/.exec(line)?.[1] ?? [])
    if (findings.hops.join() !== expectedHops.join()) throw new Error(output)
    return output
  })
  await steps.stepUnless(
    whyLoopback === null ? null : 'hosts on loopback ports have no address that a machine could try',
    'virtual hosts reach no underlay address',
    () => checkIsolation(lab, user)
  )
  await steps.step('vLAN 1 survives a kill -9 of everything on its vSwitch’s host', () =>
    failover(lab, user, findings)
  )
  await steps.step('add a vHost while the VIOLIN runs', () => addVhost(user))
  await steps.step(`switch ${victim} on again: it returns to the mesh`, async () => {
    await lab.host(victim).startDaemon()
    await lab.waitUntilConverged([user, lab.host(victim)])
  })
}

function describeLab({ lab: { plan } }: CreatedLab): string {
  const { name, hosts } = plan
  const where = isOnLoopback(plan)
    ? `loopback ports ${hosts.map(({ port }) => port).join(', ')}`
    : `network namespaces, ${hosts[0]?.address} to ${hosts.at(-1)?.address}`
  return `test mesh ${name}: ${where}\n${hosts.map((host) => host.name).join(', ')}`
}

function withRemedy(error: unknown): never {
  const { message, remedy } = errorData(error)
  throw new Error(`${message}; ${remedy}`)
}

async function measureDelay(user: LabHost): Promise<string> {
  const ends = sites.filter(({ name }) => name === user.name || name === victim)
  const oneWayMs = ends.reduce((sum, { delayMs }) => sum + delayMs, 0)
  const { rttMs } = (await user.json('ping', victim)) as { rttMs: number | null }
  if (rttMs === null) throw new Error(`${victim} does not answer`)
  const measured = `round trip from ${user.name} to ${victim}: ${Math.round(rttMs)} ms`
  if (rttMs < oneWayMs) throw new Error(measured)
  return measured
}

function figure2(): string {
  return readFileSync(new URL('../examples/figure2.yaml', programFolder()), 'utf8')
}

/** Returns the folder of the bundle, or that of the sources. */
function programFolder(): URL {
  return new URL(import.meta.url.endsWith('.ts') ? '../' : './', import.meta.url)
}

async function describeMachines(user: LabHost): Promise<string> {
  // On a slow machine, a vLAN may elect its vSwitch again.
  await user.violin('wait', 'figure2', '--for', 'running', ...patience)
  const show = (await user.json('show', 'figure2')) as ShowOutput
  const running = show.entities.filter(({ state }) => state === 'running')
  if (running.length !== 5) throw new Error(JSON.stringify(show.entities))
  return running
    .map(({ name, host, bootMs }) => `${name} on ${host}${bootMs === null ? '' : `, up in ${bootMs} ms`}`)
    .join('\n')
}

async function checkIsolation(lab: Lab, user: LabHost): Promise<string> {
  const addresses = lab.hosts.map(({ address }) => address)
  const script = 'for a; do ping -c 1 -W 1 $a > /dev/null 2>&1 && echo $a & done; wait'
  const reached = await user.violin('exec', 'figure2/vhost1', '--', 'sh', '-c', script, 'sh', ...addresses)
  if (reached.trim() !== '') throw new Error(`reached ${reached.trim().split('\n').join(', ')}`)
  return `${addresses.join(', ')}: no answer to vhost1`
}

async function failover(lab: Lab, user: LabHost, findings: Results): Promise<string> {
  const switchOf = async (): Promise<{ active: string | null; term: number | null }> => {
    const show = (await user.json('show', 'figure2')) as ShowOutput
    const lan = show.lans.find(({ name }) => name === 'lan1')
    if (lan === undefined) throw new Error('lan1 is not shown')
    return lan.vswitch
  }
  // Any candidate may be active, but the host to kill must have no machines.
  if ((await switchOf()).active !== victim)
    await user.violin('migrate', 'figure2/lan1', '--to', victim, ...patience)
  const before = await switchOf()
  if (before.active !== victim)
    throw new Error(`the vSwitch of lan1 is on ${before.active}, not on ${victim}`)
  const broadcast = await pingByBroadcast(user, 'figure2/vhost2', 'figure2/vhost1', '192.168.1.255')
  const flow = new RunningPing(user, 'figure2/vhost1', '192.168.1.3')
  await Promise.all([broadcast, flow].map((pinging) => pinging.waitForReplies(pingsBefore)))
  await lab.host(victim).killAll()
  const { gapMs } = await broadcast.finish()
  const { lost, sent } = await flow.finish()
  const after = await switchOf()
  if (after.active === victim || after.active === null) throw new Error(`${victim} is still the vSwitch`)
  findings.failoverMs = gapMs
  return (
    `${victim} (term ${before.term}) was killed, ${after.active} took over (term ${after.term});\n` +
    `vhost1 to vhost2 lost ${lost} of ${sent} pings; broadcast was silent for ${gapMs} ms`
  )
}

async function addVhost(user: LabHost): Promise<string> {
  const extended = figure2().replace(
    /^ {2}vhost4:.*$/m,
    (line) => `${line}\n  vhost5: { lan: lan2, on: princeton }`
  )
  const { status, stderr } = await user.runViolin(['apply', '-', ...patience], { input: extended })
  if (status !== 0) throw new Error(stderr.trim())
  const output = await user.violin('exec', 'figure2/vhost5', '--', 'ping', '-c', '3', '-W', '2', 'vhost1')
  return output.split('\n').find((line) => line.includes('received')) ?? ''
}

async function cleanUp(lab: Lab, steps: Steps): Promise<void> {
  // A lab on loopback ports would not find a machine that has outlived its slice.
  const started = lab.hosts.flatMap((host) => host.processes())
  await steps.step('delete figure2: no machine and no slice remains on any host', async () => {
    await lab.host(owner).violin('delete', 'figure2', '--yes', ...patience)
    for (const host of lab.hosts) await assertIdle(host)
  })
  await steps.step('clean up: no process, namespace, device, socket or file remains', async () => {
    await lab[Symbol.asyncDispose]()
    const remaining = [...lab.leftovers(), ...started.filter(isAlive).map(({ pid }) => `process ${pid}`)]
    if (remaining.length > 0) throw new Error(remaining.join(', '))
  })
}

/** Throws if a host has slices or machines. */
async function assertIdle(host: LabHost): Promise<void> {
  const daemon = new Set(host.daemonProcesses().map(({ pid }) => pid))
  const others = host.processes().filter(({ pid }) => !daemon.has(pid))
  if (others.length > 0) throw new Error(`${host.name} still runs ${others.map(({ pid }) => pid).join(', ')}`)
  if (daemon.size === 0) return
  const slices = await readdir(joinPath(host.folder, 'slices')).catch(() => [])
  if (slices.length > 0) throw new Error(`${host.name} still has ${slices.join(', ')}`)
}

function keepLab(lab: Lab, steps: Steps): void {
  lab.keepAfterExit()
  const asRoot = lab.plan.user === 0 ? ' (as root)' : ''
  steps.print(`\nThe VIOLIN keeps running. Commands to explore it${asRoot}:`)
  // The commands stay outside of the host's network namespace, where no browser would reach the dashboard.
  steps.show(
    [
      `export PATH=${quote(dirname(violinCommand()))}:"$PATH"`,
      `export VIOLIN_DIR=${quote(lab.host(owner).folder)}`,
      'violin ui &                     # prints the address of the dashboard',
      'violin show figure2',
      'violin console figure2/vhost1   # Ctrl-] leaves',
      'violin lab off purdue           # `violin lab on purdue` undoes it',
      `violin lab down ${lab.plan.name}          # removes the test mesh`
    ].join('\n')
  )
}

function printSummary(steps: Steps, { hops, failoverMs }: Results, json: boolean): void {
  const succeeded = steps.done.filter(({ ok }) => ok).length
  const skipped = steps.skipped.length === 0 ? '' : `, ${steps.skipped.length} skipped`
  const failover = failoverMs === null ? '' : `, vSwitch replaced in ${failoverMs} ms`
  steps.print(
    `\n${succeeded} of ${steps.done.length} steps succeeded${skipped}${failover}, in ${(steps.elapsedMs / 1000).toFixed(1)} s`
  )
  if (json)
    process.stdout.write(
      `${JSON.stringify({ ok: steps.ok, steps: steps.done, skipped: steps.skipped, hops, failoverMs })}\n`
    )
}
