/** The operations on one VIOLIN. */
import type { Service, TraceRequest } from '#api/contract.ts'
import type { ChangeEvent, CheckpointRow, EventRow, LogLine, Show, Stats } from '#api/results.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData } from '#core/base/errors.ts'
import { type ActiveFault, listFaults } from '#core/faults/active.ts'
import {
  type FaultKind,
  type FaultOptions,
  type Group,
  type OptionsOf,
  parseFault
} from '#core/faults/kinds.ts'
import type { DiskMode } from '#core/faults/machine-faults.ts'
import type { CheckReport } from '#core/spec/check.ts'
import type { Trace } from '#core/trace/result.ts'
import { resolveNic } from '#client/input/names.ts'
import { copyIn, type CopyOptions, copyOut } from '#client/streams/copy.ts'
import { reportLine } from '#terminal/print.ts'
import { checkMethods } from './arguments.ts'
import { type Capture, type CaptureOptions, type CaptureOutput, startCapture } from './capture.ts'
import type { CheckOptions, ChecksSource } from './checks.ts'
import { type Command, type Completed, execIn, type ExecOptions } from './exec.ts'
import { linkChangeOf, type LinkWords } from './link.ts'
import { type DelayOptions, InjectedFault, optionTypesOf, type PartitionOptions } from './fault.ts'
import { findPort } from './ports.ts'
import { type EntityProcess, spawnIn } from './process.ts'
import { Resources, type Subscription } from './resources.ts'
import { reportEnds } from '#client/lifecycle/report-ends.ts'
import { injectFault } from '#client/lifecycle/inject-fault.ts'
import { type Failure, failuresIn } from '#core/status/failures.ts'

export interface TimeoutOptions {
  /** Longest time to wait (default: 120 s). */
  readonly timeoutMs?: number
}

/** All settings of a link after a change, as in a topology file. */
export type LinkState = Readonly<Record<string, string>>

/** A change of a VIOLIN, with its time in ISO 8601. */
export type ViolinChange = ChangeEvent & { readonly at: string }

type LinkRequest = Omit<Parameters<Service['link']>[0], 'violin' | 'entity' | 'nic' | 'timeoutMs'>

const defaultTimeoutMs = 120_000
const checkpointTimeoutMs = 600_000

/**
 * A VIOLIN. Disposal ends the programs, captures and subscriptions of this object. If its client created the VIOLIN, disposal
 * also deletes it, with the files of its entities. A vNIC is written `MACHINE:NIC`, or `MACHINE` if that has only one.
 * Methods throw ViolinError.
 */
export class Violin implements AsyncDisposable {
  readonly name: string
  /** What requests name: its id if that is known, because a name can pass to another VIOLIN. */
  readonly #id: string
  readonly #service: Service
  readonly #lifecycle: Lifecycle
  readonly #resources: Resources
  /** Ids of the VIOLINs that its client created. */
  readonly #created: ReadonlySet<string>
  #isDeleted = false

  constructor(
    service: Service,
    name: string,
    owner?: Resources,
    id: string = name,
    dir?: string,
    created: ReadonlySet<string> = new Set()
  ) {
    this.name = name
    this.#id = id
    this.#service = service
    this.#lifecycle = new Lifecycle({ service, dir, notify: reportLine })
    this.#resources = new Resources(owner)
    this.#created = created
  }

  /** Returns its state, as `violin show --json`. */
  show(): Promise<Show> {
    return this.#service.show({ name: this.#id })
  }

  /** Returns the counters of its vNICs, vLANs and trunks. */
  stats(): Promise<Stats> {
    return this.#service.stats({ name: this.#id })
  }

  /** Returns the published port of the host that leads to a port of a machine. */
  async port(entity: string, port: number, protocol: 'tcp' | 'udp' = 'tcp'): Promise<number> {
    return findPort(await this.show(), { entity, target: port, protocol })
  }

  /** Waits until all entities run. */
  async wait({ timeoutMs = defaultTimeoutMs }: TimeoutOptions = {}): Promise<void> {
    await this.#service.wait({ name: this.#id, for: 'running', timeoutMs })
  }

  /** Runs a program in an entity until it ends. */
  exec(entity: string, command: Command, options: ExecOptions = {}): Promise<Completed> {
    return execIn({ service: this.#service, violin: this.#id, entity }, command, options)
  }

  /** Starts a program in an entity. It ends at the latest with the caller's process. */
  async spawn(entity: string, command: Command): Promise<EntityProcess> {
    const child = await spawnIn({ service: this.#service, violin: this.#id, entity }, command)
    this.#resources.add(child, child.wait())
    return child
  }

  /** Copies a local file or folder into an entity, as `violin cp`. */
  copyTo(entity: string, local: string, path: string, options: CopyOptions = {}): Promise<void> {
    return copyIn(this.#service, local, { ...options, violin: this.#id, entity, path })
  }

  /** Copies a file or folder out of an entity, as `violin cp`. */
  copyFrom(entity: string, path: string, local: string, options: CopyOptions = {}): Promise<void> {
    return copyOut(this.#service, { ...options, violin: this.#id, entity, path }, local)
  }

  /** Starts to capture a vNIC or a vLAN as pcapng. No frame after its return is missed. */
  async capture(target: string, output: CaptureOutput, options: CaptureOptions = {}): Promise<Capture> {
    const capture = await startCapture(this.#service, this.#id, target, output, options)
    // A capture that has failed stays, so that its error is thrown at the latest when its owner ends.
    const reported = Promise.withResolvers<void>()
    const report = <T>(result: Promise<T>): Promise<T> => result.finally(reported.resolve)
    const watched: Capture = {
      wait: () => report(capture.wait()),
      stop: () => report(capture.stop()),
      [Symbol.asyncDispose]: async () => {
        await watched.stop()
      }
    }
    this.#resources.add(watched, reported.promise)
    return checkMethods(watched, { wait: [], stop: [] })
  }

  /** Drops the packets between two groups of machines. */
  partition(from: Group, to: Group, options: PartitionOptions & TimeoutOptions = {}): Promise<InjectedFault> {
    return this.#inject('partition', [from, to], options)
  }

  /** Adds a delay such as `40ms` in each direction between two groups of machines. */
  delay(
    from: Group,
    to: Group,
    by: string,
    options: DelayOptions & TimeoutOptions = {}
  ): Promise<InjectedFault> {
    return this.#inject('delay', [from, to], { ...options, by })
  }

  /** Pauses the program of a machine and its descendants. */
  pause(entity: Group, options: OptionsOf<'pause'> = {}): Promise<InjectedFault> {
    return this.#inject('pause', [entity], options)
  }

  /** Kills the program of a machine and its descendants, and keeps it down. */
  kill(entity: Group, options: OptionsOf<'kill'> = {}): Promise<InjectedFault> {
    return this.#inject('kill', [entity], options)
  }

  /** Cuts the power of a virtual machine with `keep:`. It loses the writes that it has not synced. */
  crash(entity: Group, options: OptionsOf<'crash'> = {}): Promise<InjectedFault> {
    return this.#inject('crash', [entity], options)
  }

  /** Continues a paused program, starts a killed one, or boots a crashed machine. */
  async resume(entity: Group): Promise<void> {
    await this.#inject('resume', [entity], {})
  }

  /** Makes the disks of a virtual machine with `keep:` slow, stalled, failing or full. */
  disk(entity: Group, mode: DiskMode, options: OptionsOf<'disk'> = {}): Promise<InjectedFault> {
    return this.#inject('disk', [entity], { ...options, mode })
  }

  /** Sets the clock of a machine to its host's time plus an offset such as `+5s` or `-250ms`. `0` resets the clock. */
  clock(entity: Group, offset: string, options: OptionsOf<'clock'> = {}): Promise<InjectedFault> {
    return this.#inject('clock', [entity], { ...options, by: offset })
  }

  /** Returns its active faults, as `violin fault list`. */
  async faults(): Promise<ActiveFault[]> {
    return listFaults(await this.show())
  }

  /** Ends the faults with these `ids`, or all. */
  async heal({
    ids,
    timeoutMs = defaultTimeoutMs
  }: TimeoutOptions & { readonly ids?: readonly string[] } = {}): Promise<void> {
    await this.#service.heal({ violin: this.#id, ...(ids && { ids }), timeoutMs })
  }

  async #inject(
    kind: FaultKind,
    groups: readonly Group[],
    options: FaultOptions & TimeoutOptions
  ): Promise<InjectedFault> {
    const { timeoutMs = defaultTimeoutMs } = options
    const { ids } = await injectFault(this.#service, this.#id, parseFault(kind, groups, options), timeoutMs)
    return new InjectedFault(ids, async () => (this.#isDeleted ? undefined : this.heal({ ids, timeoutMs })))
  }

  /** Changes the conditions of a link. Omitted settings stay. */
  async setLink(nic: string, settings: LinkWords, options: TimeoutOptions = {}): Promise<LinkState> {
    return this.#link(nic, { set: linkChangeOf(settings) }, options)
  }

  /** Removes all settings of a link. */
  resetLink(nic: string, options: TimeoutOptions = {}): Promise<LinkState> {
    return this.#link(nic, { reset: true }, options)
  }

  /** Cuts a link. With `carrier: false`, the machine's interface also loses its carrier. */
  linkDown(nic: string, options: TimeoutOptions & { readonly carrier?: boolean } = {}): Promise<LinkState> {
    return this.#link(nic, { down: true, ...(options.carrier === false ? { carrier: false } : {}) }, options)
  }

  /** Restores a link that was cut. */
  linkUp(nic: string, options: TimeoutOptions = {}): Promise<LinkState> {
    return this.#link(nic, { down: false }, options)
  }

  /** Stops an entity. Without `keep:` its changed files go to the trash. */
  async stop(entity: string, { timeoutMs = defaultTimeoutMs }: TimeoutOptions = {}): Promise<void> {
    await this.#lifecycle.stop({ violin: this.#id, entity, timeoutMs })
  }

  /** Starts a stopped entity. */
  async start(entity: string, { timeoutMs = defaultTimeoutMs }: TimeoutOptions = {}): Promise<void> {
    await this.#lifecycle.start({ violin: this.#id, entity, timeoutMs })
  }

  /** Saves a checkpoint, as `violin checkpoint`. The default time limit is 10 minutes. */
  async checkpoint(
    name: string,
    { replace = false, timeoutMs = checkpointTimeoutMs }: TimeoutOptions & { readonly replace?: boolean } = {}
  ): Promise<void> {
    await Array.fromAsync(this.#service.checkpoint({ violin: this.#id, name, replace, timeoutMs }))
  }

  /** Returns its checkpoints, oldest first. */
  checkpoints(): Promise<readonly CheckpointRow[]> {
    return this.#service.checkpoints({ violin: this.#id })
  }

  /** Deletes a checkpoint from all hosts. */
  async deleteCheckpoint(name: string): Promise<void> {
    await Array.fromAsync(this.#service.deleteCheckpoint({ violin: this.#id, name }))
  }

  /** Returns to a checkpoint, by default the last one, as `violin rollback`. The default time limit is 10 minutes. */
  async rollback(name?: string, { timeoutMs = checkpointTimeoutMs }: TimeoutOptions = {}): Promise<void> {
    await Array.fromAsync(
      await this.#lifecycle.rollback({ violin: this.#id, ...(name === undefined ? {} : { name }), timeoutMs })
    )
  }

  /**
   * Runs checks: those of its topology, those of a file, or an object as under `checks:`. A failed check is in the report.
   */
  async check(
    checks?: ChecksSource,
    { variables, signal, ...options }: CheckOptions = {}
  ): Promise<CheckReport> {
    // Loading the parser would delay every `violin exec`.
    const own =
      checks === undefined ? {} : { checks: await (await import('./checks.ts')).checksOf(checks, variables) }
    return this.#service.check({ ...options, ...own, violin: this.#id }, signal)
  }

  /** Follows one probe from a machine to a machine, `MACHINE:NIC` or an address, as `violin trace`. */
  trace(
    from: string,
    to: string,
    options: Omit<TraceRequest, 'violin' | 'from' | 'to'> = {}
  ): Promise<Trace> {
    return this.#service.trace({ ...options, violin: this.#id, from, to })
  }

  /** Returns its stored events from all hosts, sorted by time. */
  events(): Promise<EventRow[]> {
    return Array.fromAsync(this.#service.events({ follow: false, violin: this.#id }))
  }

  /** Returns the failed programs and machines among its events. A kill, a crash or a stop by the caller is none. */
  async failures(): Promise<Failure[]> {
    if (!this.#isDeleted) await reportEnds(this.#service, this.#id)
    return failuresIn(await this.events())
  }

  /** Returns the stored output of a machine, or of all machines, sorted by time. `tail`: lines from the end of each log. */
  async logs(machine: string | null = null, { tail }: { readonly tail?: number } = {}): Promise<LogLine[]> {
    const query = {
      violin: this.#id,
      ...(machine !== null && { machine }),
      ...(tail !== undefined && { tail })
    }
    return (await Array.fromAsync(this.#service.logs(query))).flatMap(({ lines }) => lines)
  }

  /** Subscribes to the changes after its return, until the VIOLIN is deleted. */
  async watch(): Promise<Subscription<ViolinChange>> {
    const rows = this.#service.watch({ name: this.#id })[Symbol.asyncIterator]()
    // The first row is the present state.
    await rows.next()
    return this.#resources.subscribe(rows, ({ at, events }) => events.map((event) => ({ at, ...event })))
  }

  /** Ends its processes, captures and subscriptions, and deletes it from all hosts. Its named volumes stay without `volumes`. */
  async delete({
    timeoutMs = defaultTimeoutMs,
    volumes = false
  }: TimeoutOptions & { readonly volumes?: boolean } = {}): Promise<void> {
    try {
      await this.#resources.close()
    } finally {
      await this.#delete({ name: this.#id, timeoutMs, ...(volumes && { volumes: 'all' }) })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // After a deletion, the name may belong to another VIOLIN.
    if (this.#isDeleted) return
    try {
      await this.#resources.close()
    } finally {
      await this.#deleteIfCreated().catch((error: unknown) => {
        if (errorData(error).code !== 'unknown-violin') throw error
      })
    }
  }

  async #deleteIfCreated(): Promise<void> {
    if (this.#created.size === 0) return
    const { id } = await this.#service.show({ name: this.#id, here: true })
    if (this.#created.has(id))
      await this.#delete({ name: id, timeoutMs: defaultTimeoutMs, volumes: 'created' })
  }

  async #delete(request: Parameters<Lifecycle['delete']>[0]): Promise<void> {
    await Array.fromAsync(await this.#lifecycle.delete(request))
    this.#isDeleted = true
  }

  async #link(
    nic: string,
    change: LinkRequest,
    { timeoutMs = defaultTimeoutMs }: TimeoutOptions
  ): Promise<LinkState> {
    const target = await resolveNic(this.#service, `${this.#id}/${nic}`)
    return (await this.#service.link({ ...target, ...change, timeoutMs })).link
  }
}

const timeout = { timeoutMs: 'number' } as const
const copyOptions = { onTransfer: 'function', onWarning: 'function', errors: 'object' } as const

checkMethods(Violin.prototype, {
  show: [],
  stats: [],
  port: ['entity', 'port', 'protocol'],
  wait: [timeout],
  exec: [
    'entity',
    'command',
    {
      input: 'any',
      stdout: 'object',
      stderr: 'object',
      user: 'string',
      check: 'boolean',
      signal: 'object',
      ...timeout
    }
  ],
  spawn: ['entity', 'command'],
  copyTo: ['entity', 'local', 'path', copyOptions],
  copyFrom: ['entity', 'path', 'local', copyOptions],
  capture: ['target', 'output', { onWarning: 'function', finish: 'object', signal: 'object' }],
  partition: ['from', 'to', { ...optionTypesOf('partition'), ...timeout }],
  delay: ['from', 'to', 'by', { ...optionTypesOf('delay'), ...timeout }],
  pause: ['entity', optionTypesOf('pause')],
  kill: ['entity', optionTypesOf('kill')],
  crash: ['entity', optionTypesOf('crash')],
  resume: ['entity'],
  disk: ['entity', 'mode', optionTypesOf('disk')],
  clock: ['entity', 'offset', optionTypesOf('clock')],
  faults: [],
  heal: [{ ids: 'object', ...timeout }],
  setLink: ['nic', 'settings', timeout],
  resetLink: ['nic', timeout],
  linkDown: ['nic', { carrier: 'boolean', ...timeout }],
  linkUp: ['nic', timeout],
  stop: ['entity', timeout],
  start: ['entity', timeout],
  checkpoint: ['name', { replace: 'boolean', ...timeout }],
  checkpoints: [],
  deleteCheckpoint: ['name'],
  rollback: ['name', timeout],
  check: ['checks', { maxDeadlineMs: 'number', variables: 'object', signal: 'object' }],
  trace: ['from', 'to', { ipv6: 'boolean', tcp: 'number', bytes: 'number', ...timeout }],
  events: [],
  failures: [],
  logs: ['machine', { tail: 'number' }],
  watch: [],
  delete: [{ volumes: 'boolean', ...timeout }]
})
