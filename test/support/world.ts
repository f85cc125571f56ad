/**
 * Shared parts of the end-to-end tests: hosts in a mesh. The functions here call the library, which spares the start of
 * a program. A test of the command line calls `runViolin` of a host.
 */
import assert from 'node:assert/strict'
import type { Show } from '#api/results.ts'
import { serviceOf } from '#client/base/host.ts'
import { resolvePart } from '#client/input/names.ts'
import { Client } from '#library/client.ts'
import { unreachableStatus } from '#client/streams/session.ts'
import { ViolinError } from '#core/base/errors.ts'
import { LabHost, type Outcome, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { readState } from '#test-mesh/plan.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { giveRouterImage, routerImage } from '../images/router-image.ts'

export { until } from './until.ts'

/** One-way delay at each host's port, which makes a round trip of 1 ms between any two. */
export const nearMs = 0.25

/** Creates hosts in one mesh with short delays. Needs root. */
export async function meshOf(...names: readonly string[]): Promise<Lab> {
  const lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
  try {
    await lab.foundMesh()
    return lab
  } catch (error: unknown) {
    await lab[Symbol.asyncDispose]()
    throw error
  }
}

/** The hosts of a lab, without the means to end it. */
export type SharedMesh = Pick<Lab, 'plan' | 'hosts' | 'host'>

/** Creates the hosts p1 and p2 in one mesh, both with the image `router`. */
export async function createSharedMesh(): Promise<Lab> {
  // The hosts start after the build of the image, which can take minutes.
  await routerImage()
  const lab = await meshOf('p1', 'p2')
  for (const { folder } of lab.hosts) await giveRouterImage(folder)
  return lab
}

/**
 * Returns a mesh of {@link createSharedMesh} without VIOLINs, which other files use before and after this one. The
 * caller changes nothing but its VIOLINs. Without the runner, the mesh is new, and ends with this process.
 */
export async function sharedMesh(): Promise<SharedMesh> {
  const plan = readState(process.env['TEST_MESH'] ?? '')
  if (plan === null) return createSharedMesh()
  const hosts = plan.hosts.map((host) => new LabHost(plan, host))
  const host = (name: string): LabHost =>
    hosts.find((one) => one.name === name) ?? assert.fail(`no host ${name}`)
  return { plan, hosts, host }
}

/** Returns a client of a host's daemon. */
export function clientOf(host: LabHost): Client {
  return new Client(serviceOf(host.folder), host.folder)
}

/** A host of an earlier release is used through its own command line. */
function isEarlierRelease(host: LabHost): boolean {
  return host.program !== violinProgram()
}

/** Applies a topology, and waits until it runs. */
export async function apply(host: LabHost, topology: string): Promise<void> {
  if (isEarlierRelease(host)) succeeded(await host.runViolin(['apply', '-'], { input: topology }))
  else await clientOf(host).apply({ yaml: topology }, { folder: '/' })
}

export async function remove(host: LabHost, name: string): Promise<void> {
  if (isEarlierRelease(host)) await host.violin('delete', name, '--yes')
  else await clientOf(host).violin(name).delete()
}

/** Runs a command inside an entity. The status is 125 if the entity is not reached, as that of `violin exec`. */
export async function exec(host: LabHost, target: string, ...argv: readonly string[]): Promise<Outcome> {
  if (isEarlierRelease(host)) return host.runViolin(['exec', target, '--', ...argv])
  const client = clientOf(host)
  try {
    const { violin, entity } = await resolvePart(client.api, target)
    return await client.violin(violin).exec(entity, argv, { check: false })
  } catch (error: unknown) {
    if (!(error instanceof ViolinError)) throw error
    return { status: unreachableStatus, stdout: '', stderr: `violin: ${error.message}; ${error.remedy}\n` }
  }
}

/** Runs a command inside an entity, which must succeed; returns its standard output without the last newline. */
export async function inside(host: LabHost, target: string, ...argv: readonly string[]): Promise<string> {
  return succeeded(await exec(host, target, ...argv)).stdout.trimEnd()
}

export async function show(host: LabHost, name: string): Promise<Show> {
  return isEarlierRelease(host)
    ? ((await host.json('show', name)) as Show)
    : clientOf(host).violin(name).show()
}

export function succeeded(outcome: Outcome): Outcome {
  assert.equal(outcome.status, 0, `status ${outcome.status}: ${outcome.stderr}${outcome.stdout}`)
  return outcome
}

/** Checks for status 1 and one line with problem and remedy. */
export function refused(outcome: Outcome, what: RegExp): void {
  assert.equal(outcome.status, 1, `status ${outcome.status}: ${outcome.stderr}${outcome.stdout}`)
  const lines = outcome.stderr.trimEnd().split('\n')
  assert.match(lines.at(-1) as string, what)
  assert.match(lines.at(-1) as string, /^violin: .+; .+$/)
}

/** Returns the processes of a host except its daemon: slices and machines. */
export function workload(host: LabHost): number[] {
  const daemon = new Set(host.daemonProcesses().map(({ pid }) => pid))
  return host.processes().flatMap(({ pid }) => (daemon.has(pid) ? [] : [pid]))
}

/** Returns the slices and jails of a host, without the processes of guests, which change. */
export function jails(host: LabHost): number[] {
  return workload(host).filter((pid) => {
    const [program, ...others] = argumentsOf(pid)
    const isMirror = others.some((one) => one.endsWith('/lab-folder.js'))
    return program !== undefined && !isMirror && /(^|\/)(bwrap|node)$/.test(program)
  })
}

/** Kills the slices of a host with their machines. Its daemon keeps running. */
export function killSlices(host: LabHost): void {
  signalSlices(host, 'SIGKILL')
}

export function signalSlices(host: LabHost, signal: NodeJS.Signals): void {
  const slices = workload(host).filter((pid) => argumentsOf(pid).at(-1)?.endsWith('/slice.js') === true)
  assert.ok(slices.length > 0)
  for (const pid of slices.filter((one) => argumentsOf(one)[0]?.endsWith('node') === true))
    process.kill(pid, signal)
}
