/** Makes this machine a running host of a mesh, for commands that need one and are often the first that a user runs. */
import { isServing } from '#api/client.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findProcess, kill, waitForExit } from '#process/process-id.ts'
import { reportLine } from '#terminal/print.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { startInBackground } from './background.ts'
import type { Context } from './context.ts'
import { runDaemonTask, programCommand } from './program.ts'
import { isMember, isStartedBySystemd, startService, stopService, sudoHint } from './systemd.ts'

const stopTimeoutMs = 30_000

/** Options of a new host. */
export interface NewHost {
  readonly name?: string
  readonly announce?: readonly string[]
  readonly via?: readonly string[]
}

/** Creates a mesh with this host unless it is a member of one, and starts the daemon. Throws ViolinError. */
export async function ensureHost(context: Context, options: NewHost): Promise<void> {
  if (!isMember(context.dir)) {
    assertRoot()
    const created = await runDaemonTask('init', context.dir, options)
    reportLine(`created a mesh with its first host ${created.name}`)
  }
  await ensureDaemon(context)
  await assertNamed(context, options)
}

/** Throws ViolinError `refused` if the options would give a member another name. */
export async function assertNamed({ service }: Context, { name }: NewHost): Promise<void> {
  const current = name === undefined ? name : (await service.about({})).name
  if (current !== name)
    throw new ViolinError(
      'refused',
      `this host is named ${current}, and --name names only a new host`,
      `omit --name, or rename it: violin rename ${name}`
    )
}

/** Joins the mesh of an invite, and starts the daemon. Throws ViolinError. */
export async function joinMesh(context: Context, token: string, options: NewHost): Promise<void> {
  if (isMember(context.dir))
    throw new ViolinError(
      'already-initialised',
      'this host is already a member of a mesh',
      'join by the name of the private network: violin network join NAME; a clone first needs `violin rejoin TOKEN --name NAME`'
    )
  assertRoot()
  const joining = runDaemonTask('join', context.dir, { token, ...options })
  const { name } = await withProgressLine('contacting members of the mesh', joining)
  reportLine(`${name} joined the mesh`)
  await ensureDaemon(context)
}

/** Starts the service of a host that `init` or `join` has created, if it has one. Throws ViolinError `not-running`. */
export async function startNewHost(dir: string): Promise<void> {
  if (isStartedBySystemd(dir)) return startService(dir)
  const hint = sudoHint(dir)
  if (hint !== null) reportLine(`violin: this second host needs a port of its own (--listen); ${hint}`)
}

/** Starts the daemon unless it runs. Throws ViolinError `not-running`, `needs-root`. */
async function ensureDaemon({ dir }: Context): Promise<void> {
  if (await isServing(dir)) return
  assertRoot()
  await startDaemon(dir)
}

/** Stops the daemon; returns whether it ran. Throws ViolinError `timeout`. */
export async function stopDaemon({ dir, service }: Context): Promise<boolean> {
  const daemon = (await isServing(dir)) ? findProcess((await service.about({})).pid) : null
  if (isStartedBySystemd(dir)) await stopService()
  if (daemon === null) return false
  kill(daemon, 'SIGTERM')
  if (await waitForExit([daemon], stopTimeoutMs)) return true
  throw new ViolinError('timeout', 'the daemon does not stop', `end process ${daemon.pid}, and try again`)
}

/** Starts the service of a host, or else its daemon in the background. Throws ViolinError `not-running`. */
export async function startDaemon(dir: string): Promise<void> {
  if (isStartedBySystemd(dir)) return startService(dir)
  await withProgressLine(
    'starting the daemon',
    startInBackground(dir, programCommand('daemon', ['run', '--dir', dir]))
  )
  reportLine('the daemon runs until the next reboot; for a service: docs/install.md')
}

function assertRoot(): void {
  if (process.getuid?.() === 0) return
  throw new ViolinError('needs-root', 'only root can create network devices', 'run the command with sudo')
}
