/** Finds out whether this host can create jails, by trying it: root of a container has the user id, but not the rights. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import { containerRemedy } from '#core/base/host-remedies.ts'
import { jailRemedy } from '#core/run/start-failure.ts'
import { describeGap, type JailGap } from '#core/spec/driver-gaps.ts'
import { readOrEmpty } from '../files/read.ts'
import { libraryArguments } from '../node-runtime.ts'
import { findProgram, installRemedy } from '../programs.ts'
import { runSync } from '../spawn.ts'
import { allowCommand, restrictsUserNamespaces } from './apparmor.ts'

const trialTimeoutMs = 10_000
/** Time until a failed trial is repeated, so that a remedy needs no restart of the daemon. */
const retryAfterMs = 5_000
const nobody = '65534'

export interface JailProblem extends Diagnosis {
  readonly gap: JailGap
  /** Root creates the jail of a slice without a user namespace. So private networks can work where machines cannot. */
  readonly canJailSlices: boolean
}

let last: { readonly problem: JailProblem | null; readonly at: number } | undefined

/**
 * Returns why machines cannot have a jail; null: they can. A success holds for the life of this process, because an upgrade
 * of packages removes programs for a moment.
 */
export function findJailProblem(): JailProblem | null {
  if (last === undefined || (last.problem !== null && performance.now() - last.at >= retryAfterMs))
    last = { problem: tryJails(), at: performance.now() }
  return last.problem
}

export function findJailGap(): JailGap | null {
  return findJailProblem()?.gap ?? null
}

/** Throws ViolinError `tool-missing` or `refused` if this host cannot create the jail that `subject` needs. */
export function assertCanJail(subject: string): void {
  const problem = findJailProblem()
  if (problem === null || problem.canJailSlices) return
  const code = problem.gap === 'bwrap' ? 'tool-missing' : 'refused'
  throw new ViolinError(code, `${subject} needs a jail, but ${problem.detail}`, problem.remedy)
}

/** Returns this host's remedy for an error of bubblewrap; null: the message has another cause. */
export function localJailRemedy(message: string): string | null {
  const policy = {
    hasAppArmorRule: restrictsUserNamespaces(),
    hasZeroLimit: readOrEmpty('/proc/sys/user/max_user_namespaces').trim() === '0',
    needsPrivilege: readOrEmpty('/proc/sys/kernel/unprivileged_userns_clone').trim() === '0'
  }
  return jailRemedy(message, policy, allowCommand())
}

/** Only a refusal counts. Another failure, such as a lack of memory, must not take the jails from machines. */
function tryJails(): JailProblem | null {
  const bwrap = findProgram('bwrap')
  if (bwrap === null) return problemWithoutBubblewrap()
  const cause = errorOf(bwrap, [...sliceJail(bwrap), ...machineJail(), '/bwrap', '--version'])
  const remedy = localJailRemedy(cause)
  if (remedy === null) return null
  const canJailSlices = errorOf(bwrap, [...sliceJail(bwrap), '/bwrap', '--version']) === ''
  return { gap: 'namespaces', detail: `bubblewrap fails (${cause})`, remedy, canJailSlices }
}

/** Advises to install bubblewrap only where it would work. */
function problemWithoutBubblewrap(): JailProblem {
  const unshare = findProgram('unshare')
  const namespaces = isRoot() ? ['--net'] : ['--user']
  const isRefused =
    unshare !== null && errorOf(unshare, [...namespaces, unshare, '--version']).includes('unshare failed')
  const gap = isRefused ? 'namespaces' : 'bwrap'
  const remedy = isRefused ? containerRemedy : installRemedy('bwrap')
  return { gap, detail: describeGap(gap).cause, remedy, canJailSlices: false }
}

/** Returns the arguments of a jail with the namespaces and the rights of a slice (daemon/slices/jail.ts). */
function sliceJail(bwrap: string): string[] {
  const jail = [
    ['--unshare-net', '--unshare-pid', '--unshare-ipc', '--unshare-uts', '--die-with-parent'],
    ['--dir', '/usr', ...libraryArguments(), '--ro-bind', bwrap, '/bwrap'],
    ['--dir', '/tmp', '--proc', '/proc']
  ].flat()
  if (!isRoot()) return ['--unshare-user', '--cap-drop', 'ALL', ...jail]
  const setpriv = findProgram('setpriv')
  if (setpriv === null) return jail
  const become = ['/setpriv', '--reuid', nobody, '--regid', nobody, '--clear-groups', '--inh-caps=-all']
  return [...jail, '--ro-bind', setpriv, '/setpriv', ...become]
}

/** Returns the command of a machine's jail inside that of its slice. */
function machineJail(): string[] {
  return ['/bwrap', '--unshare-all', '--ro-bind', '/', '/', '--size', '4096', '--tmpfs', '/tmp']
}

/** Runs a program, and returns the first sentence of its error; empty: it has reported none. */
function errorOf(program: string, args: readonly string[]): string {
  try {
    runSync(program, args, trialTimeoutMs)
    return ''
  } catch (error: unknown) {
    const { stderr } = error as { readonly stderr?: string | null }
    return (stderr ?? '').split(/\n|\. |, likely/)[0] ?? ''
  }
}

function isRoot(): boolean {
  return process.getuid?.() === 0
}
