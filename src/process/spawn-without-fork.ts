/**
 * Starts programs by posix_spawn(3), for a process that starts thousands. Node forks, which copies the page tables of the
 * whole process, and then costs it a page fault for each page that it writes.
 */
import { getSystemErrorName } from 'node:util'
import { loadLibc } from './libc.ts'
import { launchCommand, systemEnvironment } from './spawn.ts'

const POSIX_SPAWN_SETSIGDEF_SETSIGMASK = 4 | 8
const WNOHANG = 1
const O_RDONLY = 0
/** More than posix_spawnattr_t, posix_spawn_file_actions_t and sigset_t have in any C library. */
const structBytes = 512

const libc = loadLibc()
const spawnCall = libc.func(
  'int posix_spawn(void *pid, const char *path, void *actions, void *attributes, const char **argv, const char **env)'
)
const initActions = libc.func('int posix_spawn_file_actions_init(void *actions)')
const destroyActions = libc.func('int posix_spawn_file_actions_destroy(void *actions)')
const addOpen = libc.func(
  'int posix_spawn_file_actions_addopen(void *actions, int fd, const char *path, int flags, int mode)'
)
const addCopy = libc.func('int posix_spawn_file_actions_adddup2(void *actions, int from, int to)')
const waitCall = libc.func('int waitpid(int pid, void *status, int options)')

const attributes = defaultSignals()
const environment = [...Object.entries(systemEnvironment).map((pair) => pair.join('=')), null]
/** The function that reports the end of each running child. */
const running = new Map<number, (status: number) => void>()
/** A signal handler does not keep a process alive. */
let keepAlive: NodeJS.Timeout | undefined

export interface Child {
  readonly pid: number
  /** Resolves with its exit status, which is 0 after a signal. */
  readonly ended: Promise<number>
  /** Whether its id is still its own. */
  isRunning(): boolean
}

/**
 * As `spawnInGroups`. The child has no input, and gets `outputs` as its descriptors from 1 on. Throws the error of the
 * system.
 */
export function spawnWithoutFork(
  groups: readonly string[],
  program: string,
  args: readonly string[],
  outputs: readonly number[]
): Child {
  const [path, launchArgs] = launchCommand(program, args, 1 + outputs.length, groups)
  const argv = [path, ...launchArgs]
  if (argv.some((one) => one.includes('\0'))) throw new TypeError(`an argument of ${program} has a null byte`)
  const actions = Buffer.alloc(structBytes)
  const id = Int32Array.of(0)
  initActions(actions)
  addOpen(actions, 0, '/dev/null', O_RDONLY, 0)
  for (const [index, fd] of outputs.entries()) addCopy(actions, fd, 1 + index)
  const error = spawnCall(id, path, actions, attributes, [...argv, null], environment) as number
  destroyActions(actions)
  if (error !== 0) throw new Error(`spawn ${path} ${getSystemErrorName(-error)}`)
  const pid = id[0] as number
  const { promise: ended, resolve } = Promise.withResolvers<number>()
  running.set(pid, resolve)
  if (running.size === 1) {
    keepAlive = setInterval(reap, 2 ** 31 - 1)
    process.on('SIGCHLD', reap)
    // The child may have ended before the handler was set.
    reap()
  }
  return { pid, ended, isRunning: () => running.get(pid) === resolve }
}

/** Waits only for the children of this file, because Node waits for its own. */
function reap(): void {
  const state = Int32Array.of(0)
  for (const [pid, end] of running) {
    if (waitCall(pid, state, WNOHANG) === 0) continue
    running.delete(pid)
    end((state[0] as number) >> 8)
  }
  if (running.size > 0) return
  clearInterval(keepAlive)
  process.off('SIGCHLD', reap)
}

/** Returns attributes with which a child blocks no signal and ignores none, as this process does with SIGPIPE. */
function defaultSignals(): Buffer {
  const made = Buffer.alloc(structBytes)
  libc.func('int posix_spawnattr_init(void *attributes)')(made)
  libc.func('int posix_spawnattr_setsigdefault(void *attributes, void *set)')(
    made,
    Buffer.alloc(structBytes, 0xff)
  )
  libc.func('int posix_spawnattr_setsigmask(void *attributes, void *set)')(made, Buffer.alloc(structBytes))
  libc.func('int posix_spawnattr_setflags(void *attributes, short flags)')(
    made,
    POSIX_SPAWN_SETSIGDEF_SETSIGMASK
  )
  return made
}
