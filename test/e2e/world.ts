/** Shared parts of the end-to-end tests: hosts in a mesh, controlled by the bundled command line. */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { Show } from '#api/results.ts'
import type { LabHost, Outcome } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { argumentsOf } from '#lab/processes.ts'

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

/** Applies a topology, and waits until it runs. */
export async function apply(host: LabHost, topology: string): Promise<void> {
  succeeded(await host.runViolin(['apply', '-'], { input: topology }))
}

export function remove(host: LabHost, name: string): Promise<string> {
  return host.violin('delete', name, '--yes')
}

/** Runs a command inside an entity. */
export function exec(host: LabHost, target: string, ...argv: readonly string[]): Promise<Outcome> {
  return host.runViolin(['exec', target, '--', ...argv])
}

/** Runs a command inside an entity, which must succeed; returns its standard output without the last newline. */
export async function inside(host: LabHost, target: string, ...argv: readonly string[]): Promise<string> {
  return succeeded(await exec(host, target, ...argv)).stdout.trimEnd()
}

export async function show(host: LabHost, name: string): Promise<Show> {
  return (await host.json('show', name)) as Show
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
    const [program] = argumentsOf(pid)
    return program !== undefined && /(^|\/)(bwrap|node)$/.test(program)
  })
}

/** Kills the slices of a host with their machines. Its daemon keeps running. */
export function killSlices(host: LabHost): void {
  const slices = workload(host).filter((pid) => argumentsOf(pid).at(-1)?.endsWith('/slice.js') === true)
  assert.ok(slices.length > 0)
  for (const pid of slices.filter((one) => argumentsOf(one)[0]?.endsWith('node') === true))
    process.kill(pid, 'SIGKILL')
}

/** Longest pause between two questions of {@link until}. Each one starts a program, which slows down the lab. */
const maxPauseMs = 1_000

/** Polls, ever less often, until the answer matches. Throws after `timeoutMs` with the last answer. */
export async function until<T>(
  what: string,
  ask: () => Promise<T>,
  good: (answer: T) => boolean,
  timeoutMs = 60_000
): Promise<T> {
  const began = performance.now()
  for (;;) {
    const answer = await ask()
    if (good(answer)) return answer
    const waitedMs = performance.now() - began
    if (waitedMs > timeoutMs) assert.fail(`${what} did not come: ${JSON.stringify(answer)}`)
    await pause(Math.min(maxPauseMs, waitedMs / 3))
  }
}
