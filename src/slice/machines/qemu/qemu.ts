/**
 * The `qemu` driver runs an entity as a virtual machine of QEMU, in one jailed process. The forwarding worker serves its
 * vNICs. Its system is one of VIOLIN's images (image-guest.ts), or a disk image (disk-guest.ts).
 */
import type { ChildProcess } from 'node:child_process'
import { closeSync, rmSync } from 'node:fs'
import type { Duplex, Readable } from 'node:stream'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Mac } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import type { SessionCommand } from '#core/base/session.ts'
import { nicChanges } from '#core/run/machine-change.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import { maxWarnings } from '#core/spec/limits.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { kvmDevice, qemuProgram } from '#process/qemu.ts'
import type { SliceSpec } from '#slice/contract.ts'
import { BaseMachine } from '../base-machine.ts'
import {
  imageDisk,
  type Layer,
  type Machine,
  type MachineEvents,
  maxWarningLength,
  type MachineSetup,
  type OutsideDisk,
  type SaveChanges,
  type StartMachine
} from '../contract.ts'
import { changeScript } from '../guest-setup.ts'
import { hostsChange } from '../hosts-file.ts'
import { cableScript, namingScript, negotiationScript } from '../virtual/archive.ts'
import { guestChanges } from '../virtual/layer.ts'
import { Lifecycle } from '../virtual/lifecycle.ts'
import { untilEnded, watchConsole } from '../virtual/process.ts'
import { listenAll, socketsFolder } from '../virtual/sockets.ts'
import {
  channels,
  commonArguments,
  firstChannelFd,
  imageFd,
  ramOf,
  savedStateFd,
  sessionPorts
} from './command-line.ts'
import { Commands, fieldsOf } from './commands.ts'
import { prepareDisk } from './disk.ts'
import type { Guest, LiveState, PreparedGuest } from './guest.ts'
import { prepareImage } from './image-guest.ts'
import { jailStarter, killJail, portQueueSize } from './jail.ts'
import { serveDisk } from './nbd.ts'
import { jailSockets, NicSlots } from './nic-slots.ts'
import { loadState, saveState } from './saving/migration.ts'
import { Pauses } from './saving/pauses.ts'
import { runningPlatform } from './saving/platform.ts'
import {
  readMemory,
  type SavedMachine,
  verifySaved,
  writeBindStore,
  writeDescription,
  writeMemory,
  writeOverlay
} from './saving/saved-folder.ts'
import { portName, SessionPorts } from './session-ports.ts'
import { catchUpScript } from '../clock.ts'

/** The factor for the time-outs of sessions and halts. */
const slowness: Readonly<Record<Acceleration, number>> = { kvm: 1, tcg: 3 }
/** Time for QEMU to write its disks and end, after which it is killed. */
const quitTimeoutMs = 5_000
const loadTimeoutMs = 90_000
/** Why KVM has stopped a machine, by the machine's folder. Its later starts in this slice are emulated. */
const kvmFaults = new Map<string, string>()

/** Starts an entity of driver `qemu`. The machine dies with the calling thread, which must be the main one. */
export const startQemu: StartMachine = (setup) => new QemuMachine(setup)

interface Running {
  readonly child: ChildProcess
  readonly ended: Promise<string>
  readonly monitor: Commands
  readonly ports: SessionPorts
  readonly pauses: Pauses
  readonly guest: Guest
  readonly nics: NicSlots
  readonly prepared: PreparedGuest
}

/** The time between `pause`, or a start from a saved state, and `resume`. */
interface Pause {
  /** Cancels a save. */
  readonly cancel: AbortController
  /** Resolves when the pause ends. */
  readonly end: PromiseWithResolvers<void>
  /** The end waits for these. */
  readonly steps: SerialQueue
}

class QemuMachine extends BaseMachine implements Machine {
  readonly #setup: MachineSetup
  #lifecycle: Lifecycle
  #started: Promise<void>
  /** Why it is emulated although its host has KVM. */
  #emulationReason: string | undefined
  /** Whether the guest has shown that it runs, so that KVM is not the cause of a failure. */
  #hasRun = false
  #ramMiB = 0
  #running: Running | null = null
  #nics: NicSlots | null = null
  #state: LiveState
  #pause: Pause | null = null
  /** The guest handles one change at a time. */
  readonly #requests = new SerialQueue()

  constructor(setup: MachineSetup) {
    super()
    this.#setup = setup
    this.#state = { entity: setup.entity, macs: setup.macs, names: setup.names }
    this.#emulationReason = kvmFaults.get(setup.folder)
    this.#lifecycle = this.#newLifecycle()
    this.#started = this.#start().catch((error: unknown) => this.#lifecycle.fail(errorData(error).message))
  }

  get #acceleration(): Acceleration {
    return this.#emulationReason === undefined ? (this.#setup.acceleration ?? 'tcg') : 'tcg'
  }

  get layer(): Layer | undefined {
    const layer = this.#running?.guest.layer
    if (layer === undefined) return undefined
    return {
      send: (roomMiB) => layer.send(roomMiB),
      freeze: () => this.#requests.run(() => layer.freeze()),
      run: (script) => this.#requests.run(async () => layer.run?.(script)),
      thaw: () => this.#requests.run(async () => layer.thaw())
    }
  }

  get outsideDisk(): OutsideDisk | undefined {
    return this.#running?.guest.outsideDisk
  }

  session(request: SessionCommand, stream: Duplex): void {
    if (this.#pause !== null) void this.#pause.end.promise.then(() => this.session(request, stream))
    else if (this.#lifecycle.servesSessions) this.#running?.guest.session(request, stream)
    else failSession(stream, this.#lifecycle.notRunning())
  }

  setCarrier(nic: string, up: boolean): void {
    this.#nics?.setCarrier(nic, up)
  }

  updateNames(names: SliceSpec['names']): Promise<void> {
    return this.#requests.run(async () => {
      if (!this.#lifecycle.isUp || names === this.#state.names) return
      const state = { ...this.#state, names }
      const script = hostsChange(state.entity, this.#state.names, names)
      if (script !== null) await this.#running?.guest.change(script, state)
      this.#state = state
    })
  }

  change(entity: SpecEntity, macs: ReadonlyMap<string, Mac>): Promise<void> {
    return this.#requests.run(() => this.#change({ ...this.#state, entity, macs }))
  }

  checkRawReader(): void {
    this.#running?.guest.checkRawReader()
  }

  async pause(): Promise<void> {
    const running = this.#assertRunning()
    if (this.#pause !== null) throw new Error('the machine is already paused')
    // A change must not be saved half applied.
    const paused = this.#requests.run(() => {
      running.guest.sessions.setPaused(true)
      return running.pauses.begin()
    })
    this.#holdRequests(paused)
    await paused
  }

  async save(folder: string): Promise<void> {
    const pause = this.#pause
    if (pause === null) throw new Error('the machine is not paused')
    // QEMU cannot save the state of 9P.
    const { shared = [], volumes = [] } = this.#state.entity
    if (shared.length > 0 || volumes.some(({ format }) => format !== 'disk'))
      throw new ViolinError(
        'refused',
        'QEMU cannot save a machine with `shared:`, or with a volume of several machines',
        'use `files:`, or another driver'
      )
    await pause.steps.run(() => this.#write(folder, pause.cancel.signal))
  }

  async resume(): Promise<void> {
    const pause = this.#pause
    const running = this.#running
    if (pause === null || running === null) return
    if (pause.cancel.signal.aborted) return pause.end.promise
    pause.cancel.abort(new ViolinError('refused', 'the save was cancelled', 'try again'))
    const { guest, pauses } = running
    try {
      await pause.steps.settled()
      guest.sessions.setPaused(false)
      await pauses.end()
      const offsetMs = (this.#setup.clockOffsetS?.() ?? 0) * 1_000
      // A disk image may have no agent.
      this.#requests.run(() => guest.run(catchUpScript(Date.now() + offsetMs))).catch(() => null)
    } catch (error: unknown) {
      this.#lifecycle.fail(`it did not continue after a pause: ${errorData(error).message}`)
      throw error
    } finally {
      this.#releaseRequests()
    }
  }

  async stop(isFrozen = false, saveChanges?: SaveChanges): Promise<void> {
    const hasFiles = this.#lifecycle.isRunning && this.#pause === null
    const canHalt = this.#lifecycle.stop() && this.#pause === null && !isFrozen
    await this.#started
    this.#pause?.cancel.abort(this.#lifecycle.notRunning())
    this.#releaseRequests()
    if (this.#running === null) return
    const { child, ended, monitor, ports, guest } = this.#running
    guest.end(`${this.#setup.entity.name} is being stopped`)
    const { layer } = this
    // The overlay of a disk image has blocks instead of files.
    if (hasFiles && layer !== undefined && guest.layer.run !== undefined) {
      const { entity } = this.#state
      await saveChanges?.(guestChanges({ entity, layer, sessions: guest.sessions, pid: child.pid, isFrozen }))
    }
    const haltMs = canHalt ? guest.halt() : 0
    const quit = setTimeout(() => void monitor.run('quit').catch(() => null), haltMs)
    const kill = setTimeout(() => killJail(child), haltMs + quitTimeoutMs)
    await ended
    clearTimeout(quit)
    clearTimeout(kill)
    ports.close()
  }

  #newLifecycle(): Lifecycle {
    const events: MachineEvents = {
      ...this.#setup.events,
      state: (...report) => this.#report(...report),
      scriptFailed: (reason) => {
        this.#hasRun = true
        this.#setup.events.scriptFailed(reason)
      }
    }
    const kill = (reason: string): void => {
      if (this.#running === null) return
      killJail(this.#running.child)
      this.#running.guest.end(reason)
    }
    return new Lifecycle({ ...this.#setup, events }, { pid: () => this.#running?.child.pid, kill })
  }

  /** Reports a state, except for a failed boot with KVM, which is repeated with emulation. */
  #report(...[state, reason, warnings = []]: Parameters<MachineEvents['state']>): void {
    const { events, saved, copy } = this.#setup
    const running = this.#running
    if (state === 'running') this.#hasRun = true
    // The guest can read the copy of its files only once.
    const hasReadCopy = running?.prepared.image !== undefined && copy?.stream.readableDidRead === true
    const canRepeat = running !== null && !this.#hasRun && saved === undefined && !hasReadCopy
    if (state === 'failed' && this.#acceleration === 'kvm' && canRepeat) {
      this.#emulationReason = `it did not start with KVM: ${reason}`
      this.#lifecycle = this.#newLifecycle()
      this.#started = this.#relaunch(running).catch((error: unknown) =>
        this.#lifecycle.fail(errorData(error).message)
      )
      return
    }
    const why = this.#emulationReason
    const own =
      why === undefined ? [] : [printable(`it is emulated and slow, because ${why}`, maxWarningLength)]
    events.state(state, reason, [...own, ...warnings].slice(0, maxWarnings))
  }

  async #relaunch({ ended, ports, prepared }: Running): Promise<void> {
    const { entity, folder, detach } = this.#setup
    this.#running = null
    await ended
    ports.close()
    for (const { name } of entity.nics) detach(name)
    rmSync(socketsFolder(folder), { recursive: true })
    await this.#launch(prepared, null)
  }

  async #start(): Promise<void> {
    const setup = this.#setup
    setup.events.state('booting', '')
    const saved = setup.saved === undefined ? null : await verifySaved(setup.saved, setup)
    const disk = imageDisk(setup)
    const layout = saved?.platform.layout ?? null
    const prepared = await (disk === null ? prepareImage(setup, layout) : prepareDisk(setup, disk))
    this.#ramMiB =
      saved === null ? ramOf(setup.entity, await portQueueSize()) : (saved.ramMiB ?? setup.entity.memoryMiB)
    if (saved !== null)
      this.#emulationReason =
        saved.platform.acceleration === (setup.acceleration ?? 'tcg') ? undefined : 'it was saved without KVM'
    await this.#launch(prepared, saved)
  }

  async #launch(prepared: PreparedGuest, saved: SavedMachine | null): Promise<void> {
    const setup = this.#setup
    const acceleration = this.#acceleration
    const nics = (this.#nics = new NicSlots(setup, acceleration, saved?.nics))
    const incoming = saved === null ? [] : ['-S', '-incoming', `fd:${savedStateFd}`]
    const spawn = await jailStarter({
      program: qemuProgram,
      argv: [
        ...commonArguments(setup.entity, this.#ramMiB, acceleration),
        ...prepared.argv,
        ...nics.bootArguments(),
        ...incoming
      ],
      mounts: [
        ...prepared.mounts,
        { source: socketsFolder(setup.folder), target: jailSockets, isWritable: false }
      ],
      options: [
        ...(prepared.jailOptions ?? []),
        ...(acceleration === 'kvm' ? ['--dev-bind', kvmDevice, kvmDevice] : [])
      ]
    })
    if (!this.#lifecycle.isBooting) return
    const { folder, descriptors } = listenAll(setup.folder, sessionPorts.map(portName))
    try {
      nics.listen(folder)
      const child = spawn([
        'ignore',
        'ignore',
        'pipe',
        ...channels.map(() => 'pipe' as const),
        ...descriptors,
        prepared.image === undefined ? 'ignore' : 'pipe',
        saved === null ? 'ignore' : 'pipe'
      ])
      if (prepared.image !== undefined) void serveDisk(child.stdio.at(imageFd) as Duplex, prepared.image)
      this.#running = { ...this.#connect(child, prepared, saved), nics, prepared }
      nics.connect(this.#running.monitor)
      if (saved !== null) this.#holdRequests(this.#load(this.#running, saved))
    } finally {
      for (const descriptor of descriptors) closeSync(descriptor)
    }
  }

  #connect(
    child: ChildProcess,
    prepared: PreparedGuest,
    saved: SavedMachine | null
  ): Omit<Running, 'nics' | 'prepared'> {
    const { entity, events, folder } = this.#setup
    const lifecycle = this.#lifecycle
    const acceleration = this.#acceleration
    const streams = (child.stdio as readonly unknown[]).slice(firstChannelFd) as [
      Duplex,
      Duplex,
      Duplex,
      Duplex
    ]
    const [qmp, serial, control, guestAgent] = streams
    serial.on('error', () => serial.destroy())
    control.once('data', () => (this.#hasRun = true))
    let killed = 0
    const lastLines = watchConsole([serial, child.stderr as Readable], (programs) =>
      events.killed((killed += programs), entity.memoryMiB)
    )
    const ended = untilEnded(child)
    void ended.then((outcome) => lifecycle.fail(`${outcome}: ${lastLines() || 'no console output'}`))
    const monitor = new Commands(qmp, 'QEMU')
    // If this fails, QEMU has ended, and its messages have the reason.
    monitor.run('qmp_capabilities').catch(() => null)
    monitor.onEvent((event, { reason, action }) => {
      // QEMU pauses a machine whose disk cannot be written.
      if (event === 'BLOCK_IO_ERROR' && action === 'stop')
        lifecycle.fail(`its disk failed: ${printable(String(reason), 100)}`)
    })
    if (acceleration === 'kvm')
      onKvmFault(monitor, () => {
        const reason = 'KVM stopped it with an internal error'
        kvmFaults.set(folder, reason)
        lifecycle.fail(reason)
      })
    const ports = new SessionPorts(monitor, socketsFolder(folder))
    const pauses = new Pauses(monitor, saved === null ? 0 : 1)
    const connections = {
      pid: child.pid,
      monitor,
      serial,
      control,
      guestAgent,
      ports,
      lastLines,
      pauses,
      saved,
      slowness: slowness[acceleration]
    }
    return { child, ended, monitor, ports, pauses, guest: prepared.connect(connections, lifecycle) }
  }

  async #load({ child, monitor, nics, guest, ports }: Running, saved: SavedMachine): Promise<void> {
    const lifecycle = this.#lifecycle
    this.#state = { ...this.#state, names: saved.names }
    lifecycle.failAfter(loadTimeoutMs, (ms) => `its memory was not loaded in ${ms} ms`)
    try {
      await loadState(
        monitor,
        readMemory(this.#setup.saved as string),
        child.stdio.at(savedStateFd) as Duplex
      )
      const endPrograms = await guest.sessions.adopt(saved.guest.sessions)
      void this.#pause?.end.promise.then(endPrograms).then((numbers) => ports.watcher(numbers)())
      nics.repeatCarriers()
      lifecycle.restored(saved.reports)
    } catch (error: unknown) {
      // If QEMU has rejected the state, its last lines have the reason.
      lifecycle.failSoon(`its memory was not loaded: ${errorData(error).message}`)
    }
  }

  async #write(folder: string, signal: AbortSignal): Promise<void> {
    const { monitor, guest, nics, prepared } = this.#assertRunning()
    const { entity, names } = this.#state
    const setup = { ...this.#setup, entity, acceleration: this.#acceleration }
    const devices = {
      nics: nics.saved(),
      platform: await runningPlatform(monitor, setup, prepared.image?.layout ?? null)
    }
    const memory = await saveState(monitor, socketsFolder(setup.folder), (state) =>
      writeMemory(folder, state, this.#ramMiB, signal)
    )
    const overlay =
      prepared.ownOverlay === undefined ? null : await writeOverlay(folder, prepared.ownOverlay, signal)
    await writeDescription(folder, {
      ...devices,
      memory,
      ramMiB: this.#ramMiB,
      overlay,
      ...(setup.bindStore !== undefined && { binds: await writeBindStore(folder, setup.bindStore, signal) }),
      names,
      reports: this.#lifecycle.reports,
      guest: guest.saved()
    })
  }

  /** Makes sessions and changes wait until the machine continues. */
  #holdRequests(step: Promise<void>): void {
    const end = Promise.withResolvers<void>()
    this.#pause = { cancel: new AbortController(), end, steps: new SerialQueue() }
    void this.#pause.steps.run(() => step)
    void this.#requests.run(() => end.promise)
  }

  #releaseRequests(): void {
    this.#pause?.end.resolve()
    this.#pause = null
  }

  #assertRunning(): Running {
    if (this.#running === null || !this.#lifecycle.isRunning) throw this.#lifecycle.notRunning()
    return this.#running
  }

  async #change(state: LiveState): Promise<void> {
    const { guest, nics } = this.#assertRunning()
    const { entity, macs } = state
    const former = this.#state.entity
    const { removed, added } = nicChanges(former, entity)
    for (const { name } of removed)
      await nics.remove(name).catch((error: unknown) => guest.handleNicFailure(error))
    for (const nic of added)
      await nics.add(nic, macs.get(nic.name) as Mac).catch((error: unknown) => guest.handleNicFailure(error))
    const before = { ...former, nics: former.nics.filter((nic) => !removed.includes(nic)) }
    const arrivals = added.map(({ name }) => arrivalScript(macs.get(name) as Mac)).join('')
    const naming = namingScript({ entity: { ...entity, nics: added }, macs })
    const settings = changeScript(before, entity) + negotiationScript({ ...entity, nics: added })
    await guest.change(arrivals + naming + settings + cableScript(entity), state)
    this.#state = state
  }
}

/** Calls back if KVM cannot run the guest, as in some nested machines. QEMU then only pauses, possibly before it sends events. */
function onKvmFault(monitor: Commands, handle: () => void): void {
  const check = async (): Promise<void> => {
    const { status } = fieldsOf(await monitor.run('query-status').catch(() => null))
    if (status === 'internal-error') handle()
  }
  void check()
  monitor.onEvent((event) => {
    if (event === 'STOP') void check()
  })
}

/** Returns a script that waits until the guest's kernel has found a new vNIC, and udev has named it. */
function arrivalScript(mac: Mac): string {
  return `for _ in $(seq 200); do grep -qsx ${mac} /sys/class/net/*/address && break; sleep 0.1; done
udevadm settle 2>/dev/null || :
`
}
