/** Finds and ends the processes of hosts by their network namespace or their mounts of the host's folder. */
import { readdirSync, statSync } from 'node:fs'
import {
  findProcess,
  kill,
  killTimeoutMs,
  nullIfEnded,
  type ProcessId,
  readProc,
  waitForExit
} from '#process/process-id.ts'

/** Returns the arguments of a process; none if it has ended. */
export function argumentsOf(pid: number): string[] {
  return (readProc(pid, 'cmdline') ?? '').split('\0').slice(0, -1)
}

/** Selects the processes that are in a network namespace or in a jail with a folder mounted. */
export interface ProcessScope {
  /** Path of their network namespace. */
  readonly namespacePath: string
  /** Part of the path of a mounted folder, with a slash at both ends. */
  readonly mounted: string
}

/** Returns all processes in a scope, except this one. */
export function processesIn({ namespacePath, mounted }: ProcessScope): ProcessId[] {
  const inode = statSync(namespacePath, { throwIfNoEntry: false })?.ino
  const matching: ProcessId[] = []
  for (const name of readdirSync('/proc')) {
    const pid = Number(name)
    if (!Number.isInteger(pid) || pid === process.pid) continue
    if (!(inode !== undefined && namespaceOf(pid) === inode) && !isJailOf(pid, mounted)) continue
    const id = findProcess(pid)
    if (id !== null) matching.push(id)
  }
  return matching
}

/** Kills all processes in a scope, also those that start meanwhile. Throws if some do not exit. */
export async function killAllIn(scope: ProcessScope): Promise<void> {
  const end = performance.now() + killTimeoutMs
  for (let remaining = processesIn(scope); remaining.length > 0; remaining = processesIn(scope)) {
    if (performance.now() > end)
      throw new Error(`processes ${remaining.map(({ pid }) => pid).join(', ')} do not exit`)
    for (const id of remaining) kill(id, 'SIGKILL')
    await waitForExit(remaining, end - performance.now())
  }
}

/**
 * Returns whether a process runs in a jail that has a part of a folder mounted. A mount that the user has made there is
 * visible to all processes of the computer, so a mount alone proves nothing.
 */
function isJailOf(pid: number, folder: string): boolean {
  // The fourth field is the source of a mount inside its file system (proc_pid_mountinfo(5)).
  const mounts = (readProc(pid, 'mountinfo') ?? '').split('\n')
  if (!mounts.some((line) => line.includes(folder) && line.split(' ')[3]?.includes(folder))) return false
  try {
    const [own, other] = [statSync('/'), statSync(`/proc/${pid}/root`)]
    return own.dev !== other.dev || own.ino !== other.ino
  } catch (error: unknown) {
    return nullIfEnded(error) ?? false
  }
}

function namespaceOf(pid: number): number | null {
  try {
    return statSync(`/proc/${pid}/ns/net`).ino
  } catch (error: unknown) {
    return nullIfEnded(error)
  }
}
