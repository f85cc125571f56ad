/** Controls one host of a lab: runs commands on it, starts and kills its daemon. */
import type { ChildProcess } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { errorData, ignoring } from '#core/base/errors.ts'
import { openImageStore } from '#images/open-store.ts'
import { programPath } from '#process/programs.ts'
import { runSync, spawn, systemEnvironment } from '#process/spawn.ts'
import { stallTimer } from '#process/stall.ts'
import { violinCommand } from '#process/violin-command.ts'
import { removeControlGroup } from '#process/confinement/host-groups.ts'
import { controlGroupsOf } from './control-groups.ts'
import { readJson } from './files.ts'
import type { HostPlan, LabPlan } from './plan.ts'
import { processScopeOf } from './plan.ts'
import { argumentsOf, killAllIn, processesIn } from './processes.ts'
import { findProcess, kill, type ProcessId, waitForExit } from '#process/process-id.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'

/** Time after which a command is killed, unless the lab is busy. */
const commandTimeoutMs = 120_000
/** Time for a daemon to start. It needs about a second. */
const daemonTimeoutMs = 60_000
/** Maximum output of a command, for stdout and stderr each. */
const maxOutputBytes = 8 * 2 ** 20

/** Programs of a lab share these variables with their caller. */
const inherited = new Set(['NODE_COMPILE_CACHE', 'VIOLIN_ACCEL', 'VIOLIN_FLOW_CACHE'])
const environment = {
  ...systemEnvironment,
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => inherited.has(name)))
}

export interface Outcome {
  /** Exit status; 128 plus the signal's number if it was killed. */
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

export interface CommandOptions {
  readonly input?: string | Uint8Array
  readonly timeoutMs?: number
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
}

export class LabHost {
  readonly name: string
  /** Address on the underlay. */
  readonly address: string
  /** The host's folder (VIOLIN_DIR). */
  readonly folder: string
  /** The program of the `violin` command; tests of upgrades use an earlier release. */
  program: string = violinProgram()
  readonly #lab: LabPlan
  readonly #plan: HostPlan

  constructor(lab: LabPlan, plan: HostPlan) {
    this.name = plan.name
    this.address = plan.address
    this.folder = plan.folder
    this.#lab = lab
    this.#plan = plan
  }

  /** Name of the network namespace. Throws for a host on a loopback port. */
  get namespace(): string {
    if (this.#plan.namespace === null) throw new RangeError(`${this.name} has no network namespace`)
    return this.#plan.namespace
  }

  /** The flags of `init` and `join` for this host. */
  get identityFlags(): string[] {
    const { port } = this.#plan
    return [
      '--name',
      this.name,
      ...(port === undefined ? [] : ['--listen', `/ip4/${this.address}/tcp/${port}`])
    ]
  }

  /** Path of the API's socket. */
  get api(): string {
    return join(this.folder, 'api.sock')
  }

  /** Path of the daemon's log, its standard error. */
  get log(): string {
    return join(this.folder, '..', `${this.name}.log`)
  }

  /** Starts a program on the host, in its own process group. The caller must end it. */
  spawn(argv: readonly string[], options: CommandOptions = {}): ChildProcess {
    return spawn(...this.#command(argv), {
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe'],
      cwd: options.cwd ?? '/',
      env: {
        ...environment,
        HOME: this.folder,
        VIOLIN_DIR: this.folder,
        ...options.env
      }
    })
  }

  /** Runs a program on the host, and kills it after a time-out. */
  async run(argv: readonly string[], options: CommandOptions = {}): Promise<Outcome> {
    const child = this.spawn(argv, options)
    // A command mostly waits for the daemons, slices and machines of the lab. A caller's own limit is not extended.
    const workers = options.timeoutMs === undefined ? () => workersOf(this.#lab) : () => []
    using _timer = stallTimer(options.timeoutMs ?? commandTimeoutMs, workers, () => killGroup(child))
    return await outcomeOf(child, options.input ?? '')
  }

  /** Returns the arguments that run a `violin` command. */
  violinArgv(...args: readonly string[]): string[] {
    return [process.execPath, '--', this.program, ...args]
  }

  /** Runs `violin ARGS` and returns the outcome, also of a failure. */
  runViolin(args: readonly string[], options: CommandOptions = {}): Promise<Outcome> {
    return this.run(this.violinArgv(...args), options)
  }

  /** Runs `violin ARGS` and returns its standard output. Throws with its error message if it fails. */
  async violin(...args: readonly string[]): Promise<string> {
    const { status, stdout, stderr } = await this.runViolin(args)
    if (status !== 0)
      throw new Error(
        `violin ${args.join(' ')} at ${this.name}: status ${status}: ${(stderr || stdout).trim()}`
      )
    return stdout
  }

  /** Runs `violin ARGS --json` and returns the parsed output. */
  async json(...args: readonly string[]): Promise<unknown> {
    return JSON.parse(await this.violin(...args, '--json'))
  }

  /** Adds settings before the first start of the daemon. */
  presetSettings(settings: Readonly<Record<string, unknown>>): void {
    const path = join(this.folder, 'settings.json')
    writeFileSync(path, JSON.stringify({ ...(readJson(path) as object | null), ...settings }), {
      mode: 0o600
    })
  }

  /** Builds the image `tiny`, as the first start of the daemon would. */
  async prepareImages(): Promise<void> {
    await openImageStore(join(this.folder, 'images'))
  }

  /**
   * Starts `violin daemon`, which outlives this process, and waits until it serves. Throws an error with the last line
   * of its log.
   */
  async startDaemon(
    env: CommandOptions['env'] = {},
    argv: readonly string[] = this.violinArgv('daemon', '--dir', this.folder)
  ): Promise<void> {
    const log = openSync(this.log, 'a', 0o600)
    const child = spawn(...this.#command(argv), {
      detached: true,
      stdio: ['ignore', 'pipe', log],
      cwd: '/',
      env: { ...environment, HOME: this.folder, ...env }
    })
    closeSync(log)
    await waitUntilServing(child, `daemon of ${this.name}`).catch((error: unknown) => {
      // The error quotes the log, because the log is deleted with the lab.
      const last = readFileSync(this.log, 'utf8').trim().split('\n').at(-1) ?? ''
      throw new Error(`${errorData(error).message}${last === '' ? '' : `; its log ends with: ${last}`}`)
    })
  }

  /** Returns the daemon's processes, without slices and machines. */
  daemonProcesses(): ProcessId[] {
    return this.processes().filter(({ pid }) => {
      const [program, ...args] = argumentsOf(pid)
      return program === process.execPath && args.includes(this.folder)
    })
  }

  /** Returns all processes of this host. */
  processes(): ProcessId[] {
    return processesIn(processScopeOf(this.#lab, this.#plan))
  }

  /** Stops the daemon by SIGTERM; its slices keep running. */
  stopDaemon(): Promise<void> {
    return this.#signalDaemon('SIGTERM')
  }

  /** Kills the daemon by SIGKILL; its slices keep running. */
  killDaemon(): Promise<void> {
    return this.#signalDaemon('SIGKILL')
  }

  /** Kills all processes of this host by SIGKILL: daemon, slices and machines. */
  killAll(): Promise<void> {
    return killAllIn(processScopeOf(this.#lab, this.#plan))
  }

  /** Kills all processes of this host, and empties its folder. Its control groups go first, because its identity names them. */
  async wipe(): Promise<void> {
    await this.killAll()
    await Promise.all(controlGroupsOf(this.#plan).map(removeControlGroup))
    mkdirSync(this.folder, { recursive: true, mode: 0o700 })
    for (const name of readdirSync(this.folder)) await removeGuestFiles(join(this.folder, name))
  }

  /** Disconnects the host from the underlay. */
  disconnect(): void {
    this.#link('down')
  }

  /** Reconnects the host to the underlay. */
  reconnect(): void {
    this.#link('up')
    this.#ip('route', 'replace', '224.0.0.0/4', 'dev', 'eth0')
  }

  /** Returns the command that runs a program in the network of this host. Both forms search PATH for the program. */
  #command(argv: readonly string[]): [string, string[]] {
    if (this.#plan.namespace === null) return commandIn(this.#lab, argv)
    return [programPath('nsenter'), [`--net=/run/netns/${this.namespace}`, '--', ...argv]]
  }

  async #signalDaemon(signal: NodeJS.Signals): Promise<void> {
    const processes = this.daemonProcesses()
    for (const id of processes) kill(id, signal)
    if (!(await waitForExit(processes, daemonTimeoutMs)))
      throw new Error(`the daemon of ${this.name} did not end`)
  }

  #link(state: 'up' | 'down'): void {
    this.#ip('link', 'set', 'eth0', state)
  }

  #ip(...args: string[]): void {
    runSync(programPath('ip'), ['-n', this.namespace, ...args])
  }
}

/**
 * Returns the command that runs a program of a lab in the network of this computer. A test does not start by bin/violin,
 * so the programs of a temporary host enter the AppArmor profile here.
 */
export function commandIn({ isTemporary }: LabPlan, argv: readonly string[]): [string, string[]] {
  if (isTemporary !== true) return [programPath('sh'), ['-c', 'exec "$@"', 'sh', ...argv]]
  const functions = join(violinCommand(), '../../scripts/apparmor.sh')
  return [programPath('sh'), ['-c', '. "$0" && exec_with_userns "$@"', functions, ...argv]]
}

/** Returns the ids of the processes of all hosts of a lab. */
function workersOf(lab: LabPlan): number[] {
  return lab.hosts.flatMap((host) => processesIn(processScopeOf(lab, host)).map(({ pid }) => pid))
}

/** Returns the path of the `violin` program: in the folder of this bundle, or in dist/ if this runs from the source. */
export function violinProgram(): string {
  const source = import.meta.url.endsWith('.ts')
  return fileURLToPath(new URL(source ? '../../dist/violin.js' : './violin.js', import.meta.url))
}

/** Kills a child and its own children, which may keep its output open. */
function killGroup(child: ChildProcess): void {
  const { pid } = child
  if (pid === undefined || child.exitCode !== null) return
  ignoring(['ESRCH'], () => process.kill(-pid, 'SIGKILL'))
}

/** Waits for the end of a child, and returns its status and output. */
export async function outcomeOf(child: ChildProcess, input: string | Uint8Array): Promise<Outcome> {
  const stdout = collect(child.stdout as Readable)
  const stderr = collect(child.stderr as Readable)
  child.stdin?.on('error', () => undefined)
  child.stdin?.end(input)
  const { promise, resolve, reject } = Promise.withResolvers<number>()
  child.once('error', reject)
  child.once('close', (code, signal) => resolve(code ?? (signal === 'SIGKILL' ? 137 : 143)))
  const status = await promise
  return { status, stdout: stdout(), stderr: stderr() }
}

function collect(stream: Readable): () => string {
  const chunks: Buffer[] = []
  let size = 0
  stream.on('data', (chunk: Buffer) => {
    size += chunk.length
    if (size <= maxOutputBytes) chunks.push(chunk)
  })
  return () => Buffer.concat(chunks).toString()
}

/** Resolves when the child has printed its first line, and lets it outlive this process. */
async function waitUntilServing(child: ChildProcess, name: string): Promise<void> {
  const stdout = child.stdout as Readable
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  using _timer = stallTimer(
    daemonTimeoutMs,
    () => [child.pid],
    (ms) => reject(new Error(`the ${name} did not start in ${ms} ms`))
  )
  const lines = createInterface({ input: stdout })
  lines.once('line', () => resolve())
  child.once('error', reject)
  child.once('exit', (code, signal) => reject(new Error(`the ${name} exited: ${signal ?? `status ${code}`}`)))
  try {
    await promise
  } catch (error: unknown) {
    const id = child.pid === undefined ? null : findProcess(child.pid)
    if (id !== null) kill(id, 'SIGKILL')
    throw error
  } finally {
    lines.close()
    stdout.destroy()
    child.removeAllListeners('exit')
    child.unref()
  }
}
