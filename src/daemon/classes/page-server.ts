/** Runs the program that serves classes on one address (web/class/service.ts). */
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { readError, ViolinError } from '#core/base/errors.ts'
import type { PageSettings } from '#core/class/pages.ts'
import { spawn } from '#process/spawn.ts'

const program = fileURLToPath(
  new URL(
    import.meta.url.endsWith('.ts') ? '../../web/class/service.ts' : './class-service.js',
    import.meta.url
  )
)
const startTimeoutMs = 60_000
/** The program first stores the hand-ins that wait. systemd gives the daemon 30 s. */
const stopTimeoutMs = 25_000

export interface PageServer {
  readonly port: number
  /** Resolves with the reason when the program has exited. */
  readonly exited: Promise<ViolinError>
  stop(): Promise<void>
}

/** Resolves when the page answers. `signal` cancels only the start. Throws ViolinError. */
export async function startPageServer(
  dir: string,
  settings: PageSettings,
  signal: AbortSignal
): Promise<PageServer> {
  signal.throwIfAborted()
  // The program ends with its standard input, so also if the daemon is killed.
  const child = spawn(process.execPath, [program, dir, JSON.stringify(settings)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: process.env,
    detached: true
  })
  const failure = (text: string): ViolinError =>
    new ViolinError('boot-failed', `the server of the pages ${text}`, 'see `violin logs`')
  let reason: ViolinError | null = null
  child.on('error', ({ message }) => (reason = failure(`did not start: ${message}`)))
  const exited = new Promise<ViolinError>((resolve) =>
    child.once('close', (status, killer) =>
      resolve(reason ?? failure(`has exited with ${killer ?? `status ${status}`}`))
    )
  )
  const ready = new Promise<number>((resolve) =>
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (/^\d+$/.test(line)) resolve(Number(line))
      else reason ??= readError(line)
    })
  )
  const stop = async (): Promise<void> => {
    child.stdin.destroy()
    const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs)
    await exited
    clearTimeout(timer)
  }
  const cancel = (): void => {
    reason ??= failure('did not start in time')
    child.kill('SIGKILL')
  }
  const timer = setTimeout(cancel, startTimeoutMs)
  signal.addEventListener('abort', cancel)
  const port = await Promise.race([ready, exited])
  clearTimeout(timer)
  signal.removeEventListener('abort', cancel)
  if (port instanceof ViolinError) throw port
  return { port, exited, stop }
}
