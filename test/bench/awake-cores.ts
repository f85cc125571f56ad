/** Keeps idle cores from sleeping, as the kernel's option idle=poll does. A hypervisor wakes a sleeping core late. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'

/** Runs a loop for each core in a control group that gets only time that nobody else wants. Needs root and Linux 5.15. */
export async function keepCoresAwake(): Promise<AsyncDisposable> {
  await using cleanup = new AsyncDisposableStack()
  const root = existsSync('/sys/fs/cgroup/cpu') ? '/sys/fs/cgroup/cpu' : '/sys/fs/cgroup'
  const group = cleanup.adopt(mkdtempSync(join(root, 'violin-awake-')), (path) => rmdirSync(path))
  writeFileSync(join(group, 'cpu.idle'), '1')
  for (let core = 0; core < availableParallelism(); core++) {
    const loop = spawn('taskset', ['-c', `${core}`, 'sh', '-c', `while kill -0 ${process.pid}; do :; done`])
    const ended = once(loop, 'exit')
    cleanup.defer(async () => {
      loop.kill()
      await ended
    })
    writeFileSync(join(group, 'cgroup.procs'), `${loop.pid}`)
  }
  return cleanup.move()
}
