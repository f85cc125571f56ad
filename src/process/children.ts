import type { ChildProcess } from 'node:child_process'
import { readOrEmpty } from './files/read.ts'

/** Returns the child processes of a process; none if it has ended. */
export function childrenOf(pid: number): number[] {
  return childrenOfThread(pid, pid)
}

export function childrenOfThread(pid: number, thread: number): number[] {
  return readOrEmpty(`/proc/${pid}/task/${thread}/children`).split(' ').filter(Boolean).map(Number)
}

/** Resolves when a child has ended, or could not start. With `close`, its output has been read by then. */
export function whenEnded(child: ChildProcess, event: 'exit' | 'close' = 'exit'): Promise<void> {
  return new Promise((resolve) => {
    child.once('error', () => resolve())
    child.once(event, () => resolve())
  })
}
