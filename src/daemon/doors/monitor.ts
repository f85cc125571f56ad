/** Watches the network settings of the kernel for changes. */
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'

/** Objects that `ip monitor` can watch. */
const monitors = {
  routes: ['-4', 'monitor', 'route', 'address'],
  addresses: ['-4', 'monitor', 'address', 'link'],
  interfaces: ['monitor', 'address', 'link', 'route'],
  routing: ['-4', 'monitor', 'route', 'rule'],
  links: ['monitor', 'link']
} as const

/** Calls `onChange` at every change on this host, and `onFailure` when the monitor fails. */
export function monitorNetwork(
  what: keyof typeof monitors,
  onChange: () => void,
  onFailure: () => void
): { close(): void } {
  const monitor = spawn(programPath('ip'), monitors[what], {
    stdio: ['ignore', 'pipe', 'ignore'],
    cwd: '/'
  })
  let isClosed = false
  const end = (): void => {
    if (!isClosed) onFailure()
  }
  monitor.stdout.on('data', onChange)
  monitor.once('error', end)
  monitor.once('exit', end)
  return {
    close() {
      isClosed = true
      monitor.kill('SIGKILL')
    }
  }
}
