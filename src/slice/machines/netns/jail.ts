/** Starts the jail of a `netns` entity: bubblewrap with new namespaces. Its first process is a shell that reaps ended programs. */
import { closeSync, constants, openSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { doctorRemedy, errorData, ignoring, ViolinError } from '#core/base/errors.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'
import { type Child, spawnWithoutFork } from '#process/spawn-without-fork.ts'
import { stallTimer } from '#process/stall.ts'
import { nestedIdMap } from '#process/ids/subordinate-ids.ts'
import { inheritedUsers, inNewUsers, inUsers } from '#process/ids/user-namespace.ts'
import { openPipe } from '#syscalls/files/pipe.ts'
import { canEnter } from '#syscalls/jails/enter.ts'
import { limitMemory, removeMemoryGroup } from '../control-groups.ts'
import { enterProgram } from './enter-jail.ts'
import type { Jail } from './inside.ts'
import { jailArguments, type JailOptions, stagingMount, toolsIn } from './root.ts'

/** Time for a jail to start. */
const startTimeoutMs = 20_000
/** Maximum number of characters kept of bubblewrap's error output. */
const maxErrorLength = 2_000

/** The process of bubblewrap, with its standard output, its standard error and its report. */
interface Init extends Child {
  readonly outputs: readonly [Socket, Socket, Socket]
  /** Descriptor of the pipe to its standard input; null: it has none. */
  readonly input: number | null
}

/** Fills the upper layer of a jail that has not mounted its image yet. */
export type FillUpper = (jail: Pick<Jail, 'pid' | 'groups'>) => Promise<void>

/** Starts a jail and waits until its root file system is ready. Throws ViolinError `boot-failed`, `tool-missing`. */
export async function startJail(options: JailOptions, fillUpper?: FillUpper): Promise<Jail> {
  const nsenter = canEnter ? null : programPath('nsenter')
  const enter = options.users ? withUsers() : []
  const [program, ...args] = [...enter, programPath('bwrap'), ...jailArguments(options)]
  const groups = limitMemory(options.name, options.limitMiB)
  const init = spawnInit(groups, program as string, args, options)
  using descriptors = new DisposableStack()
  const openFolder = (pid: number, path: string): number =>
    descriptors.adopt(
      openSync(`/proc/${pid}/root${path}`, constants.O_RDONLY | constants.O_DIRECTORY),
      closeSync
    )
  try {
    const untilLines = watchFirstProcess(init)
    const pid = await untilLines(1)
    const terminals = openFolder(pid, '/dev/pts')
    const staging = (options.image?.layers.length ?? 0) === 0 ? null : openFolder(pid, stagingMount)
    const { input } = init
    if (input !== null) {
      await fillUpper?.({ pid, groups })
      // The wait reports why the process has ended.
      ignoring(['EPIPE'], () => writeSync(input, '\n'))
      await untilLines(2)
    }
    const whileRunning = descriptors.move()
    const closed = init.ended.then(async (status) => {
      whileRunning.dispose()
      await removeMemoryGroup(options.name)
      return status
    })
    const tools = toolsIn(options)
    const entered = new Set<Child>()
    let isKilled = false
    const kill = (): void => {
      isKilled = true
      if (init.isRunning()) killPid(pid)
      void continueUntil(init.ended, entered)
    }
    return {
      pid,
      terminals,
      tools,
      nsenter,
      entered,
      groups,
      filter: options.filter,
      staging,
      ended: closed,
      kill,
      isKilled: () => isKilled
    }
  } catch (error: unknown) {
    if (init.isRunning()) killPid(init.pid)
    await init.ended
    throw error
  } finally {
    // A slice has thousands of jails, and each start of a program copies its descriptors.
    for (const output of init.outputs) output.destroy()
    if (init.input !== null) closeSync(init.input)
  }
}

/** A killed jail ends only when the processes that have entered it reap their programs, so none of them may stay stopped. */
async function continueUntil(ended: Promise<unknown>, entered: ReadonlySet<Child>): Promise<void> {
  using _timer = setInterval(() => {
    for (const child of entered) if (child.isRunning()) process.kill(child.pid, 'SIGCONT')
  }, 250)
  await ended
}

function spawnInit(
  groups: readonly string[],
  program: string,
  args: readonly string[],
  { image, filter }: JailOptions
): Init {
  const pipes = [openPipe(), openPipe(), openPipe()]
  const input = image === null ? null : openPipe()
  const childEnds = pipes.map(({ write }) => write)
  if (filter !== '') childEnds.push(openSync(enterProgram, 'r'))
  try {
    const child = spawnWithoutFork(
      groups,
      program,
      args,
      childEnds,
      input === null ? {} : { input: input.read }
    )
    const outputs = pipes.map(({ read }) => new Socket({ fd: read, writable: false }))
    return { ...child, outputs: outputs as [Socket, Socket, Socket], input: input?.write ?? null }
  } catch (error: unknown) {
    closeAll(...pipes.map(({ read }) => read), input?.write)
    throw notCreated(`bwrap: ${errorData(error).message}`, error)
  } finally {
    closeAll(...childEnds, input?.read)
  }
}

function notCreated(reason: string, cause?: unknown): ViolinError {
  const message = `the machine's namespaces were not created: ${reason}`
  return new ViolinError('boot-failed', message, doctorRemedy, { cause })
}

/**
 * Returns the start of a command that runs in a new user namespace with all ids of the slice; bubblewrap would map only
 * one. In the slice's own namespace, a machine would have capabilities over the others.
 */
function withUsers(): string[] {
  const users = inheritedUsers()
  if (users === null)
    throw new ViolinError(
      'boot-failed',
      'its host lacked the ids for `users:` when the VIOLIN started there: restore them, and reboot that host',
      'run `violin doctor` there'
    )
  return [...inUsers(busyboxPath, users), ...inNewUsers(busyboxPath, nestedIdMap, null)]
}

/** Returns a function that waits until the first process has printed so many lines, and returns its id. */
function watchFirstProcess(init: Init): (count: number) => Promise<number> {
  let info = ''
  let lines = 0
  let errorOutput = ''
  let check = (): void => undefined
  const [stdout, stderr, infoPipe] = init.outputs
  // The process id and the output arrive on different pipes, in any order.
  infoPipe.on('data', (chunk: Buffer) => {
    info += chunk.toString()
    check()
  })
  stdout.on('data', (chunk: Buffer) => {
    lines += chunk.toString().split('\n').length - 1
    check()
  })
  stderr.on('data', (chunk: Buffer) => {
    if (errorOutput.length < maxErrorLength) errorOutput += chunk.toString()
  })
  const { promise: errorsEnded, resolve: endErrors } = Promise.withResolvers<void>()
  stderr.once('end', endErrors)
  const failure = errorsEnded
    .then(() => init.ended)
    .then(() => errorOutput.trim().split('\n')[0] || 'bubblewrap ended')
  return async (count) => {
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    const fail = (reason: string): void => reject(notCreated(reason))
    using _timer = stallTimer(
      startTimeoutMs,
      () => [init.pid],
      (ms) => fail(`bubblewrap did not answer in ${ms} ms`)
    )
    void failure.then(fail)
    check = () => {
      const pid = /"child-pid": (\d+)/.exec(info)?.[1]
      if (lines >= count && pid !== undefined) resolve(Number(pid))
    }
    check()
    return await promise
  }
}

function closeAll(...fds: (number | undefined)[]): void {
  for (const fd of fds) if (fd !== undefined) closeSync(fd)
}

function killPid(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGKILL')
  } catch (error: unknown) {
    // The process has ended, but its exit event has not arrived yet.
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
    throw error
  }
}
