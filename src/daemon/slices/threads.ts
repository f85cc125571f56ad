/** Reads the state of a slice's threads from outside, so it needs no answer of the slice (proc_pid_status(5)). */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { ThreadSample, ThreadState } from '#core/run/slice-silence.ts'
import { childrenOf } from '#process/children.ts'
import { groupsRoot } from '#process/confinement/control-groups.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { nullIfEnded, readProc } from '#process/process-id.ts'
import { forwarderName } from '#slice/machines/thread-times.ts'

interface Thread {
  readonly id: number
  readonly name: string
  readonly state: ThreadState
  readonly turns: number
}

const states: Readonly<Record<string, ThreadState>> = { R: 'runnable', D: 'disk', T: 'stopped', t: 'stopped' }

/** Returns null if the jail with this first process has no slice with a forwarder. */
export function sampleThreads(jail: number): ThreadSample | null {
  // The slice is the first child of the processes that made its jail. Orphans of its machines come later.
  for (let pid: number | undefined = jail; pid !== undefined; pid = childrenOf(pid)[0]) {
    const threads = threadsOf(pid)
    const main = threads.find(({ id }) => id === pid)
    const forwarders = threads.filter(({ name }) => name === forwarderName)
    if (main === undefined || forwarders.length === 0) continue
    return {
      main: main.state,
      forwarders: forwarders.map(({ state }) => state),
      forwarderTurns: forwarders.reduce((sum, { turns }) => sum + turns, 0),
      isFrozen: isFrozen(pid)
    }
  }
  return null
}

function threadsOf(pid: number): Thread[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((id) => {
      const status = readProc(pid, `task/${id}/status`) ?? ''
      const field = (name: string): string => new RegExp(`^${name}:\\s*(\\S+)`, 'm').exec(status)?.[1] ?? ''
      const turns = Number(field('voluntary_ctxt_switches')) + Number(field('nonvoluntary_ctxt_switches'))
      return { id: Number(id), name: field('Name'), state: states[field('State')] ?? 'asleep', turns }
    })
  } catch (error: unknown) {
    return nullIfEnded(error) ?? []
  }
}

/** Both versions of control groups also report a group as frozen if one above it is. */
function isFrozen(pid: number): boolean {
  const groups = readProc(pid, 'cgroup') ?? ''
  const freezer = /^\d+:freezer:(.*)$/m.exec(groups)?.[1] ?? '/'
  if (/^(FROZEN|FREEZING)/.test(readOrEmpty(join(groupsRoot, 'freezer', freezer, 'freezer.state'))))
    return true
  const unified = /^0::(.*)$/m.exec(groups)?.[1] ?? '/'
  return [groupsRoot, join(groupsRoot, 'unified')].some((root) =>
    /^frozen 1$/m.test(readOrEmpty(join(root, unified, 'cgroup.events')))
  )
}
