/**
 * The keeper process of a lab creates the namespaces and the underlay. It removes them on SIGTERM, or when the process
 * that created the lab ends (end of standard input). So nothing remains after a crash of that process, unless it has
 * sent `linger`. On SIGHUP it applies the links in the lab's state again.
 *
 *     standard input:  the plan as one line of JSON; then optionally `linger`
 *     standard output: `ready` or `failed REASON`
 */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { createInterface } from 'node:readline'
import { hostKeyOf, lanKeyOf } from '#core/base/derive.ts'
import type { HostId, Mac } from '#core/base/ids.ts'
import { programPath } from '#process/programs.ts'
import { runSync } from '#process/spawn.ts'
import { stallTimer } from '#process/stall.ts'
import type { Report } from '#slice/forwarder/base/contract.ts'
import { type Forwarder, startForwarder } from '#slice/forwarder-client/forwarder.ts'
import { toPortImpairment } from '#slice/port-impairment.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import {
  checkLabsFolder,
  type HostPlan,
  type LabPlan,
  type LabState,
  processScopeOf,
  readState,
  writeState
} from './plan.ts'
import { controlGroupsOf, removeControlGroup } from './control-groups.ts'
import { killAllIn } from './processes.ts'
import { findProcess, type ProcessId } from '#process/process-id.ts'
import { labsFolder } from '#process/labs-folder.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'

/** Time for the underlay to start: its only switch elects itself within a second. */
const readyTimeoutMs = 15_000
/** Maximum number of frames that the kernel queues for the underlay. */
const txQueueLength = 1_000

const hash = { sha256: (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest() }
const self = hostKeyOf(hash, 'underlay' as HostId)
const lan = lanKeyOf(hash, 'underlay')

/** Runs the keeper until it has removed its lab. */
export async function runKeeper(): Promise<void> {
  const lines = createInterface({ input: process.stdin })
  const ended = Promise.withResolvers<void>()
  const planReceived = Promise.withResolvers<LabPlan>()
  let lingers = false
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => ended.resolve())
  lines.on('line', (line) => {
    if (line === 'linger') lingers = true
    else planReceived.resolve(JSON.parse(line) as LabPlan)
  })
  lines.once('close', () => (lingers ? undefined : ended.resolve()))
  const plan = await Promise.race([planReceived.promise, ended.promise])
  if (plan === undefined) return
  const keeper = findProcess(process.pid) as ProcessId
  let underlay: Forwarder | null = null
  process.on('SIGHUP', () => {
    const state = readState(plan.name)
    if (underlay !== null && state !== null) setLinks(underlay, state)
  })
  try {
    mkdirSync(plan.folder, { recursive: true, mode: 0o755 })
    // Checked after mkdir, because no other process removes the folder while it contains this lab.
    checkLabsFolder()
    const links = plan.hosts.map(({ name, delayMs }) => [name, { delayUs: delayMs * 1_000 }] as const)
    writeState({ ...plan, keeper, lingers, links: Object.fromEntries(links) })
    for (const host of plan.hosts) createNamespace(host)
    underlay = await startUnderlay(plan, ended.resolve)
    lines.on('line', () => writeState({ ...(readState(plan.name) as LabState), lingers }))
    printLine('ready')
    await ended.promise
  } catch (error: unknown) {
    printLine(`failed ${error instanceof Error ? error.message.split('\n')[0] : String(error)}`)
  } finally {
    await removeLab(plan)
    await underlay?.stop()
  }
}

/** Kills all processes of a lab, and removes its control groups, namespaces and files, as far as they exist. */
export async function removeLab(plan: LabPlan): Promise<void> {
  const scopes = plan.hosts.map((host) => processScopeOf(plan, host))
  await Promise.all(scopes.map((scope) => killAllIn(scope)))
  await Promise.all(plan.hosts.flatMap(controlGroupsOf).map(removeControlGroup))
  for (const { namespace } of plan.hosts)
    if (existsSync(`/run/netns/${namespace}`)) ip('netns', 'del', namespace)
  await removeGuestFiles(plan.folder)
  removeIfEmpty(labsFolder)
}

function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder)
  } catch (error: unknown) {
    // The folder contains other labs, or another process has just removed it.
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'ENOTEMPTY' && code !== 'ENOENT' && code !== 'EEXIST') throw error
  }
}

function createNamespace({ namespace, folder }: HostPlan): void {
  mkdirSync(folder, { mode: 0o755 })
  ip('netns', 'add', namespace)
  ip('-n', namespace, 'link', 'set', 'lo', 'up')
}

/** Applies the links in the lab's state. */
function setLinks(underlay: Forwarder, { hosts, links = {} }: LabState): void {
  for (const [index, { name }] of hosts.entries())
    underlay.post({ kind: 'port-link', port: index + 1, link: toPortImpairment(links[name] ?? null, name) })
}

/** Starts this project's forwarder as the underlay, with the hosts' delays at its ports. */
async function startUnderlay(plan: LabPlan, onWorkerFailed: () => void): Promise<Forwarder> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const onReport = (report: Report): void => {
    if (report.kind === 'lan' && report.report.role === 'active') resolve()
    else if (report.kind === 'failed') reject(new Error(report.message))
  }
  const onFailed = (error: Error): void => {
    reject(error)
    onWorkerFailed()
  }
  raisePriority()
  const forwarder = startForwarder({ self, udpFd: -1, onReport, onFailed })
  using _timer = stallTimer(
    readyTimeoutMs,
    () => [process.pid],
    () => reject(new Error('the underlay did not come up'))
  )
  try {
    forwarder.post({ kind: 'lan', lan, candidates: [self], members: [self] })
    for (const [index, host] of plan.hosts.entries()) connect(forwarder, index + 1, host)
    await promise
    return forwarder
  } catch (error: unknown) {
    await forwarder.stop()
    throw error
  }
}

/**
 * Lets threads that start from now on run before the hosts. One thread carries all their packets. With the share of an
 * ordinary one, it would delay them by seconds while the hosts are busy, which no real network does.
 */
function raisePriority(): void {
  try {
    setPriority(constants.priority.PRIORITY_HIGH)
    // Most kernels first share the time among sessions (sched(7)). The keeper has one of its own.
    writeFileSync('/proc/self/autogroup', String(constants.priority.PRIORITY_HIGH))
  } catch {
    // A container can lack the right, and a kernel the file. The lab then works unless it is overloaded.
  }
}

/** Creates the host's eth0, and connects it to the underlay. */
function connect(forwarder: Forwarder, port: number, host: HostPlan): void {
  const mac = `02:77:00:00:00:${port.toString(16).padStart(2, '0')}` as Mac
  const fd = inNetworkNamespace(`/run/netns/${host.namespace}`, () => {
    const tap = openTap('eth0')
    configureInterface('eth0', { mac, mtu: 1500, txQueueLength, up: true })
    return tap
  })
  ip('-n', host.namespace, 'addr', 'add', `${host.address}/24`, 'broadcast', '+', 'dev', 'eth0')
  ip('-n', host.namespace, 'route', 'add', '224.0.0.0/4', 'dev', 'eth0')
  const link = host.delayMs > 0 ? { delayMs: host.delayMs } : null
  forwarder.post({ kind: 'port', port, lan, mac, source: { kind: 'tap', fd }, link })
}

function ip(...args: string[]): void {
  runSync(programPath('ip'), args)
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}
