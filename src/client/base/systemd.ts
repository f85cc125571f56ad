/** The systemd service `violin`. While it is enabled, it runs the daemon of root's folder. */
import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type DaemonRemedies, ownDaemonRemedies } from '#api/client.ts'
import { noHostRemedy, ViolinError } from '#core/base/errors.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { stallTimer } from '#process/stall.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { waitUntilServing } from './background.ts'
import type { ProgramCommand } from './program.ts'

export const systemDir = '/var/lib/violin'
const unit = 'violin.service'
/** The daemon starts in a second, but may first ask other members to renew its membership. */
const startTimeoutMs = 60_000

const serviceRemedies: DaemonRemedies = {
  start: 'start it with `systemctl start violin`; its log: violin logs',
  restart: 'systemctl restart violin'
}

/** Returns the folder of this user's host. */
export function defaultDir(): string {
  return process.getuid?.() === 0 ? systemDir : join(homedir(), '.local/state/violin')
}

/** Returns whether the folder contains the identity of a host. */
export function isMember(dir: string): boolean {
  return existsSync(join(dir, 'identity', 'host.json'))
}

/** Returns whether systemd runs the daemon of a folder. */
export function isStartedBySystemd(dir: string): boolean {
  const signs = ['/run/systemd/system', `/etc/systemd/system/multi-user.target.wants/${unit}`]
  return dir === systemDir && signs.every((path) => existsSync(path))
}

/** Returns whether systemd started this process for the service. */
export function isTheService(): boolean {
  return readFileSync('/proc/self/cgroup', 'utf8').includes(`/${unit}\n`)
}

/** Returns a hint for an ordinary user who may mean root's host; null: root runs none, or the user named a folder. */
export function sudoHint(dir: string): string | null {
  const isBeside = dir !== systemDir && dir === defaultDir() && existsSync(join(systemDir, 'api.sock'))
  return isBeside ? `this computer runs a host in ${systemDir}: use sudo` : null
}

/** Returns how the user gets a running daemon for a folder. */
export function daemonRemedies(dir: string): DaemonRemedies {
  const remedies = isStartedBySystemd(dir) ? serviceRemedies : ownDaemonRemedies
  return isMember(dir) ? remedies : { ...remedies, start: sudoHint(dir) ?? noHostRemedy }
}

/** Returns whether the service runs, starts, or waits for its next start. */
export async function isServiceActive(): Promise<boolean> {
  return !['inactive', 'failed'].includes(await property('ActiveState'))
}

/** Starts the service unless it runs, and waits until its daemon answers. Throws ViolinError `not-running`. */
export function startService(dir: string): Promise<void> {
  return withProgressLine('starting the service', start(dir))
}

/** Stops the service. Slices keep running. */
export async function stopService(): Promise<void> {
  await run(programPath('systemctl'), ['stop', unit])
}

async function start(dir: string): Promise<void> {
  // A failure shows below, with its cause.
  await run(programPath('systemctl'), ['start', unit]).catch(() => undefined)
  const pid = Number(await property('MainPID'))
  let hasStalled = false
  using _timer = stallTimer(
    startTimeoutMs,
    () => [pid],
    () => (hasStalled = true)
  )
  if (await waitUntilServing(dir, () => hasStalled || !existsSync(`/proc/${pid}`))) return
  const problem = hasStalled ? 'does not answer' : `did not start${await lastError()}`
  throw new ViolinError('not-running', `the service ${problem}`, 'see `journalctl -u violin`')
}

/** Returns the command that prints the log of the service. */
export function journalCommand(...options: readonly string[]): ProgramCommand {
  return { program: programPath('journalctl'), args: ['--unit', unit, ...options] }
}

/** Returns the daemon's last error after a colon, or nothing. */
async function lastError(): Promise<string> {
  const { program, args } = journalCommand('--boot', '--lines', '20', '--output', 'cat')
  const journal = await run(program, args).catch(() => '')
  const line = journal.split('\n').findLast((text) => text.startsWith('violin: '))
  return line?.slice('violin'.length) ?? ''
}

async function property(name: string): Promise<string> {
  return (await run(programPath('systemctl'), ['show', '--value', '--property', name, unit])).trim()
}
