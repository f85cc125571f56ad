/** Starts the process that enters a jail. It stays outside of the jail's PID namespace, as the parent of a program in it. */
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { memberList } from '#process/spawn.ts'
import {
  type Child,
  type ChildOptions,
  spawnLauncher,
  spawnWithoutFork
} from '#process/spawn-without-fork.ts'

export const enterProgram: string = fileURLToPath(new URL(`enter-jail-${process.arch}.so`, import.meta.url))

export interface JailEntrance {
  /** Process id of the jail's first process, as seen in this process's PID namespace. */
  readonly pid: number
  /** Path of nsenter, on processors for which enter-jail.c is not compiled; otherwise null. */
  readonly nsenter: string | null
  /** Control groups of the programs in the jail. */
  readonly groups: readonly string[]
  /** A further seccomp filter for these programs, in hexadecimal digits; empty: none. */
  readonly filter: string
}

/** Runs a command in a folder of the jail. Throws the error of the system. */
export function enterJail(
  { pid, nsenter, groups, filter }: JailEntrance,
  folder: string,
  argv: readonly string[],
  outputs: readonly number[],
  options: ChildOptions
): Child {
  if (nsenter === null) {
    const args = [String(pid), folder, filter, ...groups.map(memberList), '--', ...argv]
    return spawnLauncher(enterProgram, args, outputs, options)
  }
  const args = [
    ['--target', String(pid), '--user', '--mount', '--uts', '--ipc', '--net', '--pid', '--cgroup'],
    ['--preserve-credentials', `--wdns=${folder}`, '--', ...argv]
  ].flat()
  const child = spawnWithoutFork(groups, nsenter, args, outputs, options)
  preferForOomKill(child.pid)
  return child
}

/**
 * If memory runs out, the kernel kills this process before the slice and its virtual machines (proc(5), oom_score_adj).
 */
function preferForOomKill(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, '800')
  } catch {
    // The process has ended, or it already has a higher value.
  }
}
