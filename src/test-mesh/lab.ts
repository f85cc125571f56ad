/**
 * Creates labs: hosts on one machine, either in network namespaces with delays between them, or on loopback ports. A lab
 * is removed completely when it is disposed, or when the process that created it ends.
 */
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { doctorRemedy, type ErrorData, errorData, errorFrom, ViolinError } from '#core/base/errors.ts'
import { spawn } from '#process/spawn.ts'
import { stallTimer } from '#process/stall.ts'
import { controlGroupsOf } from './control-groups.ts'
import { commandIn, LabHost, violinProgram } from './host.ts'
import { onLoopbackPorts } from './loopback-ports.ts'
import {
  hasNamespace,
  isOnLoopback,
  type LabPlan,
  type LabState,
  type HostSite,
  planLab,
  readStates,
  processScopeOf
} from './plan.ts'
import { argumentsOf, processesIn } from './processes.ts'
import { removeLab } from './removal.ts'
import { findProcess, isAlive, kill, type ProcessId, waitForExit } from '#process/process-id.ts'

/** Time for a keeper to remove its lab. */
const shutdownTimeoutMs = 60_000
/** Time until all hosts know each other: records usually spread in less than a second. */
const convergenceTimeoutMs = 30_000

export interface CreatedLab {
  readonly lab: Lab
  /** The reason why the hosts use loopback ports; null: they have network namespaces. */
  readonly whyLoopback: string | null
}

export class Lab implements AsyncDisposable {
  readonly plan: LabPlan
  readonly hosts: readonly LabHost[]
  readonly #keeper: ChildProcess
  readonly #keeperId: ProcessId
  #lingers = false

  private constructor(plan: LabPlan, keeper: ChildProcess, keeperId: ProcessId) {
    this.plan = plan
    this.hosts = plan.hosts.map((host) => new LabHost(plan, host))
    this.#keeper = keeper
    this.#keeperId = keeperId
  }

  /** Creates a lab with namespaces if that succeeds, and else on loopback ports. Throws ViolinError. */
  static async createAnywhere(sites: readonly HostSite[]): Promise<CreatedLab> {
    try {
      return { lab: await Lab.create(sites), whyLoopback: null }
    } catch (error: unknown) {
      const lab = await Lab.create(await onLoopbackPorts(sites))
      const cause = lab.plan.user === 0 ? errorData(error).message : 'they need root'
      return { lab, whyLoopback: `cannot set up network namespaces: ${cause}` }
    }
  }

  /** Creates a lab, on loopback ports if the sites have ports. Throws ViolinError. */
  static async create(sites: readonly HostSite[], options: Pick<LabPlan, 'isTemporary'> = {}): Promise<Lab> {
    const plan = { ...planLab(randomBytes(3).toString('hex'), sites), ...options }
    const keeper = spawn(...commandIn(plan, [process.execPath, labProgram(), 'keep', plan.name]), {
      detached: true,
      cwd: '/',
      // Standard error is not inherited, because the keeper may outlive this process and would keep it open.
      stdio: ['pipe', 'pipe', 'ignore'],
      // The loaders of a user's tests, such as `--import tsx`, are not found from the root folder.
      env: { ...process.env, NODE_OPTIONS: '' }
    })
    const input = keeper.stdin
    input.on('error', () => undefined)
    input.write(`${JSON.stringify(plan)}\n`)
    await waitUntilReady(keeper)
    const id = findProcess(keeper.pid as number)
    if (id === null) throw keeperExited()
    // Neither the keeper nor the pipe to it may keep this process alive. When this process ends, the pipe closes, and
    // the keeper removes the lab.
    keeper.unref()
    ;(input as unknown as { unref(): void }).unref()
    const lab = new Lab(plan, keeper, id)
    if (isOnLoopback(plan)) for (const host of lab.hosts) host.presetSettings({ mdns: false })
    return lab
  }

  /** Returns the host with a name. */
  host(name: string): LabHost {
    const found = this.hosts.find((host) => host.name === name)
    if (found === undefined) throw new RangeError(`no host ${name}`)
    return found
  }

  /** Lets all hosts run the machines of one host without a jail. Call it before that host joins the mesh. */
  async permitWithoutJail(owner: LabHost): Promise<void> {
    const { id } = (await owner.json('join', '--id')) as { id: string }
    for (const host of this.hosts) host.presetSettings({ withoutJail: true, allow: [id] })
  }

  /** Creates a mesh on the first host, and joins all others. Their daemons run afterwards. */
  async foundMesh(progress: (text: string) => void = () => undefined): Promise<void> {
    const [first, ...others] = this.hosts as [LabHost, ...LabHost[]]
    progress(`creating a mesh on ${first.name}`)
    await first.violin('init', ...first.identityFlags)
    await first.startDaemon()
    const token = await this.invite(others.length)
    let members = 1
    const added = (): void => progress(`${members++} of ${this.hosts.length} hosts joined the mesh`)
    added()
    await Promise.all(others.map((host) => joinMesh(host, token).then(added)))
    progress(`waiting until all ${this.hosts.length} hosts know each other`)
    await this.waitUntilConverged()
  }

  /** Resolves when the given hosts know all hosts. Throws after a time-out. */
  async waitUntilConverged(hosts: readonly LabHost[] = this.hosts): Promise<void> {
    let hasStalled = false
    const daemons = (): number[] => this.hosts.flatMap((host) => host.daemonProcesses().map(({ pid }) => pid))
    using _timer = stallTimer(convergenceTimeoutMs, daemons, () => (hasStalled = true))
    const waiting = new Set(hosts)
    while (waiting.size > 0) {
      for (const host of waiting) {
        const rows = (await host.json('hosts')) as { readonly state: string }[]
        const alive = rows.filter(({ state }) => state === 'alive').length
        if (alive >= this.hosts.length) waiting.delete(host)
        else if (hasStalled)
          throw new Error(`${host.name} reaches only ${alive} of ${this.hosts.length} hosts`)
      }
    }
  }

  /** Returns an invite of the first host for `uses` hosts. */
  async invite(uses: number): Promise<string> {
    const [first] = this.hosts as [LabHost]
    const { token } = (await first.json('invite', '--uses', String(Math.max(1, uses)))) as { token: string }
    return token
  }

  /** Keeps the lab after the end of this process, until `violin lab down`. */
  keepAfterExit(): void {
    this.#lingers = true
    ;(this.#keeper.stdin as Writable).end('linger\n')
  }

  /** Lists the remaining processes, control groups, namespaces and files of this lab. Empty after its removal. */
  leftovers(): string[] {
    return leftoversOf(this.plan)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#lingers) return
    await shutDown({ ...this.plan, keeper: this.#keeperId })
  }
}

/** Joins a host to the mesh of an invite, and starts its daemon. */
export async function joinMesh(host: LabHost, token: string): Promise<void> {
  const { status, stderr } = await host.runViolin(['join', '-', ...host.identityFlags], { input: token })
  if (status !== 0) throw new Error(`${host.name} did not join: ${stderr.trim()}`)
  await host.startDaemon()
}

/** Returns whether no running process needs the lab: it was created to stay, or its keeper has ended. */
export function isDetached(state: LabState): boolean {
  return state.lingers || !isAlive(state.keeper)
}

/** Removes this user's labs that match the filter, and returns their names. */
export async function removeLabs(matches: (state: LabState) => boolean): Promise<string[]> {
  const states = readStates().filter(matches)
  for (const state of states) await shutDown(state)
  return states.map(({ name }) => name)
}

/** Lists the processes, control groups, namespaces and files of a lab. */
export function leftoversOf(plan: LabPlan): string[] {
  const leftovers = plan.hosts.flatMap((host) => [
    ...processesIn(processScopeOf(plan, host)).map(({ pid }) => `process ${pid} of ${host.name}`),
    ...controlGroupsOf(host).map((group) => `control group ${group}`),
    ...(hasNamespace(host) ? [`namespace ${host.namespace}`] : [])
  ])
  return existsSync(plan.folder) ? [...leftovers, `folder ${plan.folder}`] : leftovers
}

/** Removes a lab by its keeper, or directly if the keeper has ended. */
async function shutDown(state: LabPlan & { readonly keeper: ProcessId }): Promise<void> {
  if (isKeeper(state)) {
    kill(state.keeper, 'SIGTERM')
    if (!(await waitForExit([state.keeper], shutdownTimeoutMs))) kill(state.keeper, 'SIGKILL')
  }
  if (leftoversOf(state).length > 0) await removeLab(state)
}

/** Throws ViolinError `refused` if a lab has lost its underlay. */
export function assertUnderlay(lab: LabState): void {
  if (isOnLoopback(lab) || isKeeper(lab)) return
  throw new ViolinError(
    'refused',
    `the underlay of the test mesh ${lab.name} has ended`,
    'type: violin lab down'
  )
}

/** Returns whether the process in a lab's file is its keeper. */
function isKeeper({ name, keeper }: LabPlan & { readonly keeper: ProcessId }): boolean {
  const [, program = '', command, lab] = argumentsOf(keeper.pid)
  return /\/lab(\.js|\/main\.ts)$/.test(program) && command === 'keep' && lab === name
}

async function waitUntilReady(keeper: ChildProcess): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  let failure = keeperExited()
  const lines = createInterface({ input: keeper.stdout as Readable })
  lines.once('line', (line) => {
    if (line === 'ready') resolve()
    else failure = errorFrom(JSON.parse(line) as ErrorData)
  })
  keeper.once('error', reject)
  // After a failure, the keeper first removes what it has created.
  keeper.once('close', () => reject(failure))
  try {
    await promise
  } finally {
    lines.close()
    ;(keeper.stdout as Readable).destroy()
  }
}

function keeperExited(): ViolinError {
  return new ViolinError('boot-failed', 'the process that creates the test mesh exited', doctorRemedy)
}

/** The keeper is part of the same bundle as the hosts' `violin`. */
function labProgram(): string {
  return join(dirname(violinProgram()), 'lab.js')
}
