/** Keeps tests away from the real network. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

const raiseLoopback = [process.execPath, join(import.meta.dirname, '../scripts/raise-loopback.ts')]

/**
 * Returns the start of a command line that runs a program in a new network namespace with only the loopback interface.
 * The program has no capability that its caller lacks.
 *
 * `user`: options of `unshare` that create a user namespace; empty for root.
 */
export function offlineLauncher(user: readonly string[], ...namespaces: readonly string[]): string[] {
  const [keep, drop] =
    user.length > 0 ? [['--keep-caps'], 'setpriv --inh-caps=-all --ambient-caps=-all'] : [[], '']
  const script = `{ ip link set lo up 2>/dev/null || "$1" "$2"; } && shift 2 && exec ${drop} "$@"`
  return ['unshare', ...user, ...keep, '--net', ...namespaces, 'sh', '-c', script, 'sh', ...raiseLoopback]
}

/** Returns the launcher for this user; empty: it cannot create namespaces, and the tests that need them are skipped. */
export function findOfflineLauncher(): string[] {
  const launcher = offlineLauncher(process.getuid?.() === 0 ? [] : ['--map-current-user'])
  const [program, ...args] = [...launcher, 'true']
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0 ? launcher : []
}
