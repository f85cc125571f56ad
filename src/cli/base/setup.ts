/** Makes this machine a running host of a mesh, for commands that need one and are often the first that a user runs. */
import { join } from 'node:path'
import { isAbsence, isServing } from '#api/client.ts'
import type { About } from '#api/results.ts'
import type { Joined, JoinOptions, Rejoined } from '#api/tasks.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { isNumbered } from '#core/base/name.ts'
import { findProcess, kill, waitForExit } from '#process/process-id.ts'
import { listeningProcess } from '#process/socket-owner.ts'
import { reportLine } from '#terminal/print.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { isStoreLocked, startInBackground, waitUntilServing } from '#client/base/background.ts'
import { isStartedByContainer, startInContainer } from '#client/base/container.ts'
import type { Context } from './context.ts'
import { runDaemonTask, programCommand } from '#client/base/program.ts'
import { isMember, isStartedBySystemd, startService, stopService, sudoHint } from '#client/base/systemd.ts'

const stopTimeoutMs = 30_000

/** Options of a new host. */
export interface NewHost {
  readonly name?: string
  readonly announce?: readonly string[]
  readonly via?: readonly string[]
  /** Listens on another port if the default one is in use. */
  readonly anyPort?: boolean
}

/** Creates a mesh with this host unless it is a member of one, and starts the daemon. Throws ViolinError. */
export async function ensureHost(
  context: Context,
  options: NewHost,
  beforeStart?: () => Promise<void>
): Promise<void> {
  if (!isMember(context.dir)) {
    const created = await runDaemonTask('init', context.dir, options)
    reportLine(`created a mesh with its first host ${created.name}`)
    if (sudoHint(context.dir) !== null)
      reportLine('this computer also runs the host of root: sudo reaches that one')
  }
  await beforeStart?.()
  await ensureDaemon(context)
  await warnOfOtherName(context, options)
}

/** Warns if the options name a member differently. It keeps its name, so that a script can repeat its command. */
export async function warnOfOtherName({ service }: Context, { name }: NewHost): Promise<void> {
  if (name === undefined) return
  const { name: current } = await service.about({})
  if (current !== name && !isNumbered(current, name))
    reportLine(
      `warning: this host keeps its name ${current}, because --name names only a new host; to rename it: violin rename ${name}`
    )
}

/**
 * Joins the mesh of an invite unless this host is a member, and starts the daemon, which joins the private network.
 * `replaceMesh` joins instead if the host is in another mesh. Returns the network that the invite names, and whether the
 * host was a member before. Throws ViolinError.
 */
export async function joinMesh(
  context: Context,
  token: string,
  options: NewHost & Pick<JoinOptions, 'network'>,
  beforeStart: () => Promise<void>,
  replaceMesh: () => Promise<Joined>
): Promise<Pick<Joined, 'invitedTo' | 'repeated'>> {
  const joining = runDaemonTask('join', context.dir, { token, ...options })
  const joined = await withProgressLine('contacting members of the mesh', joining).catch((error: unknown) => {
    if (errorData(error).code !== 'already-initialised') throw error
    return replaceMesh()
  })
  if (joined.repeated !== true) reportLine(`${joined.name} joined the mesh`)
  reportOtherInvite(joined)
  await beforeStart()
  await ensureDaemon(context)
  if (joined.repeated === true) await finishJoin(context)
  await warnOfOtherName(context, options)
  return joined
}

/** Reports that an invite created no host, which the operator of a clone would expect. */
export function reportOtherInvite({ name, otherInvite }: Joined): void {
  if (otherInvite !== true) return
  reportLine(`${name} is already a member, and uses only the addresses of the invite`)
  reportLine('a clone or a revoked host needs `violin rejoin TOKEN --name NAME`')
}

/** Makes a member dial addresses, and starts its daemon for that. Throws ViolinError. */
export async function dialVia(context: Context, via: readonly string[]): Promise<void> {
  await assertRoot(context)
  await runDaemonTask('via', context.dir, { via })
  await ensureDaemon(context)
  await finishJoin(context)
}

/** Waits until the daemon has contacted the mesh, and warns of addresses that do not answer. Throws ViolinError. */
export async function finishJoin({ service }: Context): ReturnType<Context['service']['finishJoin']> {
  const finished = await withProgressLine('fetching the records of the mesh', service.finishJoin({}))
  const addresses = finished.unanswered?.map((address) => address.replace(/\/p2p\/.*/, ''))
  if (addresses !== undefined)
    reportLine(
      `warning: no member answers at ${addresses.join(', ')}; the daemon retries for an hour, and --via names another address`
    )
  return finished
}

/** Stops the daemon, and joins as a new host. After a failure the former host runs as before. Throws ViolinError. */
export async function replaceHost(context: Context, replace: () => Promise<Rejoined>): Promise<Rejoined> {
  const wasRunning = await stopDaemon(context)
  try {
    return await withProgressLine('contacting members of the mesh', replace())
  } catch (error: unknown) {
    if (wasRunning) await startDaemon(context.dir)
    throw error
  }
}

/** Starts the service of a host that `init` or `join` has created, if it has one. Throws ViolinError `not-running`. */
export async function startNewHost(dir: string): Promise<void> {
  if (isStartedBySystemd(dir)) return startService(dir)
  if (isStartedByContainer(dir)) return startInContainer(dir)
  const hint = sudoHint(dir)
  if (hint !== null) reportLine(`violin: this second host needs a port of its own (--listen); ${hint}`)
}

/** Starts the daemon unless it runs. Throws ViolinError `not-running`, `needs-root`. */
export async function ensureDaemon(context: Context): Promise<void> {
  if ((await findDaemon(context)) !== null) return
  const { dir } = context
  // The daemon of a command that was killed may still be starting.
  if (!(await waitUntilServing(dir, () => !isStoreLocked(dir)))) await startDaemon(dir)
}

/** Returns the daemon of the folder; null: none runs. Throws ViolinError if it does not answer, or is another user's. */
export async function findDaemon({ service }: Context): Promise<About | null> {
  try {
    return await service.about({})
  } catch (error: unknown) {
    if (error instanceof ViolinError && isAbsence(error.cause)) return null
    throw error
  }
}

/** Stops the daemon; returns whether it ran. Throws ViolinError `timeout`. */
export async function stopDaemon({ dir }: Context): Promise<boolean> {
  // The socket also names a daemon that no longer answers.
  const pid = listeningProcess(join(dir, 'api.sock'))
  // The id is 0 if the daemon runs in another PID namespace.
  const daemon = pid === undefined || pid === 0 ? null : findProcess(pid)
  if (isStartedBySystemd(dir)) await stopService()
  if (daemon === null) return false
  kill(daemon, 'SIGTERM')
  if (await waitForExit([daemon], stopTimeoutMs)) return true
  throw new ViolinError('timeout', 'the daemon does not stop', `end process ${daemon.pid}, and try again`)
}

/** Starts the service of a host, or else its daemon in the background. Throws ViolinError `not-running`. */
export async function startDaemon(dir: string): Promise<void> {
  if (isStartedBySystemd(dir)) return startService(dir)
  if (isStartedByContainer(dir)) return startInContainer(dir)
  await withProgressLine(
    'starting the daemon',
    startInBackground(dir, programCommand('daemon', ['run', '--dir', dir]))
  )
  reportLine('the daemon runs until the next reboot; for a service: docs/install.md')
}

/**
 * Throws ViolinError `needs-root` before an ordinary user starts a daemon that cannot create network devices.
 * `restartsDaemon`: the command replaces a running daemon.
 */
export async function assertRoot({ dir }: Context, restartsDaemon: boolean = false): Promise<void> {
  if (process.getuid?.() === 0 || (!restartsDaemon && (await isServing(dir)))) return
  throw new ViolinError('needs-root', 'only root can create network devices', 'run the command with sudo')
}
