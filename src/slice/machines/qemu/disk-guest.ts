/**
 * The system of a disk image. It is unknown, and may lack cloud-init and the guest agent. A restart would discard its overlay,
 * so whatever cannot be applied to the running machine becomes a warning.
 */
import type { Duplex } from 'node:stream'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'
import type { SessionCommand } from '#core/base/session.ts'
import { quote } from '#core/base/shell.ts'
import { maxWarnings } from '#core/spec/limits.ts'
import { toolsFolder } from '#images/layout.ts'
import { stallTimer } from '#process/stall.ts'
import type { Layer, MachineSetup } from '../contract.ts'
import { guestPath } from '../guest-setup.ts'
import type { AgentEvents } from '../virtual/agent.ts'
import type { Lifecycle } from '../virtual/lifecycle.ts'
import { Sessions } from '../virtual/sessions.ts'
import { socketsFolder } from '../virtual/sockets.ts'
import { FaultyDisk } from './faulty-disk.ts'
import { GuestAgent, sessionScript } from './guest-agent.ts'
import type { Connections, Guest, LiveState } from './guest.ts'
import { overlayLayer } from './overlay-layer.ts'
import { PortAgent } from './port-agent.ts'
import type { GuestState } from './saving/saved-folder.ts'
import type { Seed } from './seed.ts'
import { SerialConsole } from './serial-console.ts'

/** Time after which an idle guest is taken to lack cloud-init. */
const seedTimeoutMs = 60_000
/** Time for a system with `keep:` to shut down. */
const shutdownMs = 45_000
/** Time after which an idle system is taken to ignore its power button. */
const ignoredButtonMs = 5_000
const noSeedWarning =
  'cloud-init has not answered, so addresses, files and `run:` are not applied; for an image without it, set `seed: none`'
const noServicesWarning = 'with `seed: none`, the services that the topology gives it are not started'

export interface DiskGuestParts {
  readonly setup: MachineSetup
  readonly overlay: string
  readonly seed: Seed | null
  readonly connections: Connections
  readonly lifecycle: Lifecycle
}

export class DiskGuest implements Guest {
  readonly #parts: DiskGuestParts
  /** The agent that the seed starts. While it does not run, requests go to QEMU's guest agent. */
  readonly #agent: PortAgent
  #hasAgent: boolean
  readonly #scripts = new SerialQueue()
  readonly #qemuAgent: GuestAgent
  readonly #console: SerialConsole
  readonly sessions: Sessions
  readonly layer: Layer
  readonly outsideDisk: FaultyDisk
  /** The process of each session of QEMU's guest agent, which leads its group. */
  readonly #processes = new Map<string, Promise<unknown>>()
  /** The ids of those that have started. */
  readonly #pids: Map<string, number>
  /** The guest reports once for each boot, so that it cannot flood the records of its host. */
  #hasReported = false

  constructor(parts: DiskGuestParts) {
    const { connections, setup } = parts
    this.#parts = parts
    this.#qemuAgent = new GuestAgent(connections, setup.entity)
    this.layer = overlayLayer(parts.overlay, connections.pauses, () => this.#sync())
    this.outsideDisk = new FaultyDisk({
      monitor: connections.monitor,
      pauses: connections.pauses,
      sockets: socketsFolder(setup.folder),
      fail: (reason) => parts.lifecycle.fail(reason)
    })
    const saved = connections.saved?.guest
    this.#agent = new PortAgent(connections, this.#agentEvents())
    this.#hasAgent = saved?.hasAgent === true
    this.#console = new SerialConsole(connections.serial, Buffer.from(saved?.console ?? '', 'base64'))
    this.#pids = new Map(Object.entries(saved?.processes ?? {}))
    this.sessions = new Sessions(
      {
        exec: (id, ports) =>
          this.#hasAgent ? this.#agent.exec(id, ports) : void this.#runSession(id, ports),
        terminal: (id, port) => this.#agent.terminal(id, port),
        signal: (id, signal) => void this.#signal(id, signal).catch(() => undefined)
      },
      (number) => connections.ports.open(number),
      connections.slowness
    )
    connections.monitor.onEvent((event) => {
      if (event !== 'RESET') return
      const reason = `${setup.entity.name} has rebooted`
      this.sessions.end(reason)
      this.#agent.reset(reason)
      this.#qemuAgent.reset(reason)
      this.#hasAgent = false
      this.#pids.clear()
      this.#hasReported = false
    })
    if (saved === undefined) this.#awaitBoot()
  }

  session(request: SessionCommand, stream: Duplex): void {
    if (request.terminal !== undefined && request.argv.length === 0) return this.#console.serve(stream)
    this.sessions.serve(this.#hasAgent ? request : withoutTerminal(request), stream)
  }

  saved(): GuestState {
    const sessions = this.sessions.saved()
    const processes = Object.fromEntries([...this.#pids].filter(([id]) => sessions.running.includes(id)))
    return { sessions, hasAgent: this.#hasAgent, processes, console: this.#console.latest.toString('base64') }
  }

  run(script: string): Promise<void> {
    const runInput = `PATH=/${toolsFolder}:${guestPath}:$PATH; exec sh -ec 'eval "$(cat)"' >&2`
    return this.#scripts.run(() =>
      this.#hasAgent ? this.#agent.change(script) : this.#qemuAgent.run(['sh', '-c', runInput], script)
    )
  }

  async change(script: string, state: LiveState): Promise<void> {
    const { seed } = this.#parts
    if (seed === null) return
    try {
      await this.run(seed.storeScript(state) + script)
    } catch (error: unknown) {
      this.#warn(`a change of its addresses, routes or names is not applied: ${errorData(error).message}`)
    }
  }

  handleNicFailure(error: unknown): void {
    this.#warn(`a change of its vNICs is incomplete: ${errorData(error).message}`)
  }

  halt(): number {
    const { setup, connections } = this.#parts
    if (setup.kept === undefined) return 0
    const run = (command: string): void => void connections.monitor.run(command).catch(() => null)
    // A system that ignores the power button stays idle, and at least has its files on the disk.
    const idle = stallTimer(
      ignoredButtonMs,
      () => [connections.pid],
      () => run('quit')
    )
    connections.serial.once('close', () => idle.cancel())
    void this.#sync().then(() => run('system_powerdown'))
    return shutdownMs
  }

  end(reason: string): void {
    this.sessions.end(reason)
    this.#console.end(reason)
    this.outsideDisk.release()
    this.#qemuAgent.reset(reason)
  }

  #awaitBoot(): void {
    const { setup, lifecycle, connections, seed } = this.#parts
    if (seed !== null) return lifecycle.after(seedTimeoutMs, () => this.#report([noSeedWarning]))
    connections.monitor.run('query-status').then(
      () => this.#report(setup.entity.start === undefined ? [] : [noServicesWarning]),
      () => undefined
    )
  }

  #report(warnings: readonly string[]): void {
    const { lifecycle } = this.#parts
    lifecycle.up()
    if (lifecycle.isRunning) lifecycle.warn(warnings)
    else lifecycle.ready(warnings)
  }

  checkRawReader(): void {
    if (this.#hasAgent) this.#agent.checkRawReader()
  }

  #agentEvents(): AgentEvents {
    const { lifecycle } = this.#parts
    const once = (report: () => void): void => {
      if (!this.#hasReported) report()
      this.#hasReported = true
    }
    return {
      ...lifecycle.agentEvents(),
      up: () => {
        this.#hasAgent = true
        lifecycle.up()
      },
      ready: (warnings) => once(() => this.#report(warnings)),
      failed: (reason) =>
        once(() => (lifecycle.isRunning ? this.#warn(reason) : lifecycle.agentEvents().failed(reason))),
      started: (id) => this.sessions.started(id),
      exit: (id, status) => this.sessions.exited(id, status),
      disconnected: () => void (this.#hasAgent = false)
    }
  }

  #warn(text: string): void {
    const { lifecycle } = this.#parts
    lifecycle.warn(
      [...lifecycle.reports.warnings.filter((other) => other !== text), text].slice(-maxWarnings)
    )
  }

  async #runSession(id: string, ports: readonly number[]): Promise<void> {
    const watchEnd = this.#parts.connections.ports.watcher(ports)
    const argv = ['setsid', 'sh', '-c', sessionScript, 'sh', ...ports.map(String)]
    const started = this.#qemuAgent.start(argv)
    this.#processes.set(id, started)
    try {
      const pid = await started
      if (typeof pid === 'number') this.#pids.set(id, pid)
      this.sessions.started(id)
      this.sessions.exited(id, (await this.#qemuAgent.wait(pid)).status)
    } catch (error: unknown) {
      this.sessions.failed(id, error)
    } finally {
      this.#processes.delete(id)
      this.#pids.delete(id)
      watchEnd()
    }
  }

  async #signal(id: string, signal: 'HUP' | 'KILL'): Promise<void> {
    await this.#processes.get(id)
    const pid = this.#pids.get(id)
    if (pid !== undefined) await this.#qemuAgent.run(['sh', '-c', `kill -s ${signal} -- -${pid}`])
    else if (this.#hasAgent) this.#agent.signal(id, signal)
  }

  /** Makes the guest write its files, if it has an agent. */
  #sync(): Promise<void> {
    return this.run('sync\n').catch(() => undefined)
  }
}

/** QEMU's guest agent has no terminals, so `script` of util-linux creates one. Its size cannot change. */
function withoutTerminal({ terminal, ...request }: SessionCommand): SessionCommand {
  if (terminal === undefined) return request
  const command = `stty rows ${Number(terminal.rows)} cols ${Number(terminal.columns)}; exec ${request.argv.map((word) => quote(word)).join(' ')}`
  return { ...request, argv: ['script', '-qefc', command, '/dev/null'] }
}
