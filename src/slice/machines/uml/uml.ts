/**
 * The `uml` driver runs an entity as a virtual machine: a User-Mode Linux kernel as one jailed process. The forwarding
 * worker serves its vNICs. A worker of this driver serves the ports of its console, for control and sessions.
 */
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Mac } from '#core/base/ids.ts'
import { findHostFault } from '#core/run/start-failure.ts'
import { type MachineKernel, machineKernel, mountsImages, standardKernel } from '#images/find-kernel.ts'
import type { SessionCommand } from '#core/base/session.ts'
import type { SpecEntity, SpecNic } from '#core/spec/spec.ts'
import { lanMtu } from '#core/spec/words.ts'
import type { SliceSpec } from '#slice/contract.ts'
import type { ConsoleDevice } from '../../vhost/consoles.ts'
import { nicChanges } from '#core/run/machine-change.ts'
import { BaseMachine } from '../base-machine.ts'
import {
  imageFolder,
  imageProgram,
  type Layer,
  type Machine,
  type MachineSetup,
  type SaveChanges,
  type StartMachine
} from '../contract.ts'
import { changeScript } from '../guest-setup.ts'
import { hostsChange } from '../hosts-file.ts'
import { Agent } from '../virtual/agent.ts'
import { cableScript, entityArchive, namingScript, stopMsOf } from '../virtual/archive.ts'
import { hostFolders } from '../stored-files.ts'
import { useConsoles, type ConsoleWorkerRef } from './consoles.ts'
import { nicDevices, nicSocket, ownInterrupts, plugCommands, unplugCommands } from './devices.ts'
import { writeInitrd } from '../virtual/initrd.ts'
import { type ImageMetadata, imageMetadata, writeMetadata } from './image-metadata.ts'
import { startJail } from './jail.ts'
import type { ImageFolders, KernelProcess, StartKernel } from './kernel.ts'
import { startWithoutJail } from './without-jail.ts'
import { pauseScript, resumeScript } from '../virtual/pause.ts'
import { PausedProcesses } from '../paused-processes.ts'
import { guestChanges, guestLayer } from '../virtual/layer.ts'
import { Lifecycle } from '../virtual/lifecycle.ts'
import { consolePorts, Sessions } from '../virtual/sessions.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { listenAll, replaceSocket } from '../virtual/sockets.ts'
import { volumeDisks } from '../mounts.ts'

/** Minimum memory for Debian's kernel with vNICs and sessions. */
export const minMemoryMiB = 64
/** Time for a boot. It usually takes 1.5 s. */
const bootTimeoutMs = 90_000
/** Time for a guest to halt before it is killed. */
const haltTimeoutMs = 3_000
/** Further time for a guest to write its disk. */
const diskSyncMs = 20_000
const oldKernelWarning =
  "it runs Debian's slower kernel, because this host's own kernel lacks EROFS; run `violin kernel build` again"

/** Starts an entity of driver `uml`. The machine dies with the calling thread, which must be the main one. */
export const startUml: StartMachine = (setup) => new UmlMachine(setup, startJail)
export const startUmlWithoutJail: StartMachine = (setup) => new UmlMachine(setup, startWithoutJail)

class UmlMachine extends BaseMachine implements Machine {
  layer: Layer | undefined
  readonly #setup: MachineSetup
  readonly #startKernel: StartKernel
  readonly #started: Promise<void>
  readonly #lifecycle: Lifecycle
  #process: KernelProcess | null = null
  #consoles: ConsoleWorkerRef | null = null
  #device: ConsoleDevice | null = null
  #agent: Agent | null = null
  #sessions: Sessions | null = null
  #names: SliceSpec['names']
  /** The current state: vNICs and routes may have changed since the start. */
  #entity: SpecEntity
  /** The device number of each vNIC. */
  readonly #devices = new Map<string, number>()
  #sockets = ''
  /** This reference keeps the metadata cached for other machines with the same image. */
  #metadata: ImageMetadata | null = null
  #paused: PausedProcesses | null = null
  /** The agent handles one upload at a time. */
  readonly #requests = new SerialQueue()
  /** Longer with an image whose program must end first. */
  readonly #consoleLoss = Promise.withResolvers<void>()
  #haltTimeoutMs = haltTimeoutMs

  constructor(setup: MachineSetup, startKernel: StartKernel) {
    super()
    this.#startKernel = startKernel
    this.#setup = setup
    this.#entity = setup.entity
    this.#names = setup.names
    this.#lifecycle = new Lifecycle(setup, {
      pid: () => this.#process?.pid,
      kill: (reason) => {
        this.#process?.kill()
        this.#sessions?.end(reason)
      }
    })
    this.#started = this.#start().catch((error: unknown) => this.#lifecycle.fail(errorData(error).message))
  }

  session(request: SessionCommand, stream: Duplex): void {
    if (this.#lifecycle.servesSessions && this.#sessions !== null)
      return this.#sessions.serve(request, stream)
    failSession(stream, this.#lifecycle.notRunning())
  }

  updateNames(names: SliceSpec['names']): Promise<void> {
    return this.#requests.run(() => this.#changeHosts(names))
  }

  change(entity: SpecEntity, macs: ReadonlyMap<string, Mac>): Promise<void> {
    return this.#requests.run(() => this.#change(entity, macs))
  }

  checkRawReader(): void {
    this.#agent?.checkRawReader()
  }

  async pause(): Promise<void> {
    const paused = (this.#paused = new PausedProcesses())
    // During the boot, the agent takes no script.
    if (this.#lifecycle.isRunning) await this.#runScript(pauseScript)
    // The guest's first process ignores SIGSTOP, and could still write.
    await paused.pause(this.#process?.kernel() ?? [])
  }

  async resume(): Promise<void> {
    this.#paused?.resume()
    if (this.#lifecycle.isRunning) await this.#runScript(resumeScript)
    this.#paused = null
  }

  async stop(isFrozen = false, saveChanges?: SaveChanges): Promise<void> {
    const hasFiles = this.#lifecycle.isRunning && this.#paused === null
    const halting = this.#lifecycle.stop() && this.#paused === null && !isFrozen
    this.#sessions?.end(`${this.#setup.entity.name} is being stopped`)
    if (hasFiles && saveChanges !== undefined) await this.#saveChanges(saveChanges, isFrozen)
    if (halting) this.#agent?.halt()
    else this.#process?.kill()
    // The kernel halts even if the guest's agent does not respond.
    const kernelHalt = setTimeout(
      () => this.#process?.command('halt'),
      this.#haltTimeoutMs - haltTimeoutMs / 2
    )
    const timer = setTimeout(() => this.#process?.kill(), this.#haltTimeoutMs)
    // A kernel that has reset itself closes its devices, and then hangs.
    void this.#consoleLoss.promise.then(() => this.#process?.kill())
    await this.#started
    await this.#process?.ended
    clearTimeout(kernelHalt)
    clearTimeout(timer)
    this.#device?.close()
    await this.#consoles?.release()
  }

  async #saveChanges(save: SaveChanges, isFrozen: boolean): Promise<void> {
    const agent = this.#agent
    const sessions = this.#sessions
    const entity = this.#entity
    if (agent === null || sessions === null) return
    const layer = guestLayer(entity.image, sessions, (script) =>
      this.#requests.run(() => agent.change(script))
    )
    await save(guestChanges({ entity, layer, sessions, pid: this.#process?.pid, isFrozen }))
  }

  async #start(): Promise<void> {
    const { entity, folder, images, events } = this.#setup
    events.state('booting', '')
    if (entity.memoryMiB < minMemoryMiB)
      throw new ViolinError(
        'boot-failed',
        `${entity.memoryMiB} MiB of memory are not enough`,
        `set \`memory: ${minMemoryMiB}M\` or more`
      )
    const initrd = join(folder, 'initrd.img')
    const program = imageProgram(this.#setup)
    this.#haltTimeoutMs += stopMsOf(entity, program)
    const { kept, bindStore } = this.#setup
    if ((kept ?? bindStore) !== undefined) this.#haltTimeoutMs += diskSyncMs
    const plugScript = nicDevices.slice(ownInterrupts, entity.nics.length).map(plugCommands).join('')
    await writeInitrd(
      images,
      entityArchive({ ...this.#setup, program, plugScript, folders: hostFolders(this.#setup) }),
      initrd
    )
    const image = await this.#prepareImage()
    this.#consoles = useConsoles()
    if (!this.#lifecycle.isBooting) return
    const sockets = this.#createSockets(this.#consoles)
    this.#process = this.#boot(initrd, image, sockets)
  }

  async #prepareImage(): Promise<ImageFolders | null> {
    const stored = imageFolder(this.#setup)
    if (stored === null) return null
    const metadata = join(this.#setup.folder, 'metadata')
    this.#metadata = imageMetadata(stored)
    await writeMetadata(this.#metadata, metadata)
    return { stored, metadata }
  }

  #chooseKernel(hasImage: boolean): MachineKernel {
    const kernel = machineKernel(this.#setup.images)
    if (!hasImage || mountsImages(kernel)) return kernel
    this.#lifecycle.warnAtStart(oldKernelWarning)
    return standardKernel(this.#setup.images)
  }

  /** Creates the sockets of the machine's devices and passes them to the workers. Returns their folder. */
  #createSockets(consoles: ConsoleWorkerRef): string {
    const { entity, folder } = this.#setup
    const { folder: sockets, descriptors } = listenAll(folder, ['console'])
    this.#sockets = sockets
    const device = consoles.attach(descriptors[0] as number, { maxPorts: consolePorts })
    this.#device = device
    device.once('disconnected', (reason) => {
      this.#consoleLoss.resolve()
      this.#lifecycle.failSoon(`its console ended: ${reason}`)
    })
    const control = device.openPort(0)
    const agent = new Agent(control, {
      ...this.#lifecycle.agentEvents(),
      started: (session) => this.#sessions?.started(session),
      exit: (session, status) => this.#sessions?.exited(session, status)
    })
    this.#agent = agent
    this.#sessions = new Sessions(agent, (port) => device.openPort(port))
    this.layer = guestLayer(entity.image, this.#sessions, (script) => this.#runScript(script))
    if (this.#setup.copy !== undefined) this.#sessions.feed(this.#setup.copy.stream)
    for (const nic of entity.nics.slice(0, ownInterrupts)) this.#attach(nic)
    // The booting kernel must not find the other sockets: it would run out of interrupts.
    control.once('opened', () => {
      try {
        if (this.#lifecycle.isBooting) for (const nic of entity.nics.slice(ownInterrupts)) this.#attach(nic)
      } catch (error: unknown) {
        this.#lifecycle.fail(errorData(error).message)
      }
    })
    return sockets
  }

  /** Passes a vNIC to the forwarder, with a new socket for the first free device. Returns that device. */
  #attach({ name, mtu = lanMtu }: SpecNic): number {
    const used = new Set(this.#devices.values())
    const device = nicDevices.find((one) => !used.has(one)) as number
    this.#devices.set(name, device)
    const listenFd = replaceSocket(this.#sockets, nicSocket(device))
    this.#setup.attach(name, { kind: 'vhost-user', listenFd, mtu })
    return device
  }

  #boot(initrd: string, image: ImageFolders | null, sockets: string): KernelProcess {
    const { memoryMiB } = this.#setup.entity
    const kernel = this.#chooseKernel(image !== null)
    let killed = 0
    const onMemoryKill = (programs: number): void =>
      this.#setup.events.killed((killed += programs), memoryMiB)
    const started = this.#startKernel({
      kernel,
      initrd,
      image,
      sockets,
      disk: this.#setup.kept,
      bindStore: this.#setup.bindStore,
      volumes: volumeDisks(this.#setup),
      folders: hostFolders(this.#setup),
      memoryMiB,
      onMemoryKill
    })
    void started.ended.then((outcome) => {
      const lastLines = started.lastLines()
      // After the boot, programs of the guest can write any text to the console.
      const hostFault = this.#lifecycle.isBooting ? findHostFault(lastLines) : null
      this.#lifecycle.fail(hostFault ?? `${outcome}: ${lastLines || 'no console output'}`)
    })
    this.#lifecycle.failAfter(bootTimeoutMs, (ms) => `it did not boot in ${ms} ms: ${started.lastLines()}`)
    return started
  }

  async #changeHosts(names: SliceSpec['names']): Promise<void> {
    if (this.#agent === null || !this.#lifecycle.isUp || names === this.#names) return
    const script = hostsChange(this.#entity, this.#names, names)
    if (script !== null) await this.#agent.change(script)
    this.#names = names
  }

  /** Unbinds the devices of removed vNICs from the kernel's driver, and binds devices of added ones to new sockets. */
  async #change(entity: SpecEntity, macs: ReadonlyMap<string, Mac>): Promise<void> {
    if (this.#agent === null || !this.#lifecycle.isRunning) throw new Error('the machine is not running')
    const { removed, added } = nicChanges(this.#entity, entity)
    const unplugged = removed.map(({ name }) => unplugCommands(name, this.#devices.get(name) as number))
    if (unplugged.length > 0) await this.#agent.change(unplugged.join(''))
    for (const { name } of removed) {
      this.#setup.detach(name)
      this.#devices.delete(name)
    }
    const before = { ...this.#entity, nics: this.#entity.nics.filter((nic) => !removed.includes(nic)) }
    this.#entity = before
    const plugged = added.map((nic) => plugCommands(this.#attach(nic)))
    const naming = namingScript({ entity: { ...entity, nics: added }, macs })
    await this.#agent.change(plugged.join('') + naming + changeScript(before, entity) + cableScript(entity))
    this.#entity = entity
  }

  #runScript(script: string): Promise<void> {
    return this.#requests.run(async () => {
      if (this.#agent === null || !this.#lifecycle.isRunning) throw this.#lifecycle.notRunning()
      await this.#agent.change(script)
    })
  }
}
