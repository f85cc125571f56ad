import { readFileSync } from 'node:fs'

/** Returns the child processes of a process; none if it has ended. */
export function childrenOf(pid: number): number[] {
  return childrenOfThread(pid, pid)
}

export function childrenOfThread(pid: number, thread: number): number[] {
  try {
    const text = readFileSync(`/proc/${pid}/task/${thread}/children`, 'latin1')
    return text.split(' ').filter(Boolean).map(Number)
  } catch {
    return []
  }
}
