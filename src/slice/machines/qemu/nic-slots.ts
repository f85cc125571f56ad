/** The vNICs of one QEMU machine: their slots, their sockets, and their carriers. */
import { ViolinError } from '#core/base/errors.ts'
import type { Mac } from '#core/base/ids.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import type { SpecNic } from '#core/spec/spec.ts'
import { lanMtu } from '#core/spec/words.ts'
import type { MachineSetup } from '../contract.ts'
import { replaceSocket } from '../virtual/sockets.ts'
import { slots } from './command-line.ts'
import type { Commands } from './commands.ts'
import {
  carrierCommand,
  nicArguments,
  nicSource,
  plugCommands,
  type QemuNic,
  type QmpCommand,
  unplugCommands
} from './nics.ts'

/** Folder of the sockets in the jail. */
export const jailSockets = '/s'
const lastSlot = 31
/** In Mb/s, as a veth reports. It limits nothing, but LACP aggregates no ports without a speed. */
const speed = 10_000
/** Time for a guest to release a device. */
const unplugTimeoutMs = 30_000

export class NicSlots {
  readonly #setup: MachineSetup
  readonly #acceleration: Acceleration
  readonly #nics = new Map<string, QemuNic>()
  /** Includes the slots of devices that the guest has not released. */
  readonly #usedSlots = new Set<number>()
  readonly #withoutCarrier = new Set<string>()
  #sockets = ''
  #monitor: Commands | null = null

  constructor(setup: MachineSetup, acceleration: Acceleration, saved?: Readonly<Record<string, QemuNic>>) {
    this.#setup = setup
    this.#acceleration = acceleration
    if (saved === undefined)
      for (const nic of setup.entity.nics) this.#place(nic, setup.macs.get(nic.name) as Mac)
    else for (const [name, nic] of Object.entries(saved)) this.#add(name, nic)
  }

  /** Returns the vNICs for a later machine. Throws ViolinError if that could not have the same devices. */
  saved(): Record<string, QemuNic> {
    if (this.#usedSlots.size === this.#nics.size) return Object.fromEntries(this.#nics)
    const { name } = this.#setup.entity
    throw new ViolinError('refused', `${name} has not released a vNIC that was removed`, 'restart it')
  }

  bootArguments(): string[] {
    return [...this.#nics.values()].flatMap((nic) => nicArguments(nic, this.#acceleration))
  }

  /** Passes the vNICs of the boot to the forwarder, with sockets in this folder. */
  listen(sockets: string): void {
    this.#sockets = sockets
    for (const [name, nic] of this.#nics) this.#attach(name, nic)
  }

  connect(monitor: Commands): void {
    this.#monitor = monitor
    for (const name of this.#withoutCarrier) this.setCarrier(name, false)
  }

  /** Replaces the carriers that came with a saved state by the present ones. */
  repeatCarriers(): void {
    for (const name of this.#nics.keys()) this.setCarrier(name, !this.#withoutCarrier.has(name))
  }

  setCarrier(name: string, up: boolean): void {
    if (up) this.#withoutCarrier.delete(name)
    else this.#withoutCarrier.add(name)
    const nic = this.#nics.get(name)
    // The device may not exist yet. `add` then repeats this.
    if (nic !== undefined) this.#run(carrierCommand(nic, up)).catch(() => null)
  }

  /** Throws ViolinError. */
  async add(spec: SpecNic, mac: Mac): Promise<void> {
    const nic = this.#place(spec, mac)
    this.#attach(spec.name, nic)
    for (const command of plugCommands(nic, this.#acceleration)) await this.#run(command)
    if (this.#withoutCarrier.has(spec.name)) this.setCarrier(spec.name, false)
  }

  /** Disconnects a vNIC. Throws ViolinError if the guest does not release its device. */
  async remove(name: string): Promise<void> {
    const nic = this.#nics.get(name) as QemuNic
    const { request, device, release } = unplugCommands(nic)
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const timer = setTimeout(() => resolve(false), unplugTimeoutMs).unref()
    const stopListening = this.#monitor?.onEvent((event, data) => {
      if (event === 'DEVICE_DELETED' && data['device'] === device) resolve(true)
    })
    this.#nics.delete(name)
    try {
      await this.#run(carrierCommand(nic, false))
      await this.#run(request)
      if (!(await promise))
        throw new ViolinError('timeout', `the guest did not release ${name}`, 'restart it')
      await this.#run(release)
      this.#usedSlots.delete(nic.slot)
    } finally {
      clearTimeout(timer)
      stopListening?.()
      this.#withoutCarrier.delete(name)
      this.#setup.detach(name)
    }
  }

  #place({ name, mtu = lanMtu }: SpecNic, mac: Mac): QemuNic {
    let slot: number = slots.firstNic
    while (this.#usedSlots.has(slot)) slot++
    if (slot > lastSlot)
      throw new ViolinError('refused', 'the machine has no free slot for another vNIC', 'restart it')
    const model = this.#setup.entity.nicModel ?? 'virtio'
    return this.#add(name, { slot, model, mac, mtu, speed, socket: `${jailSockets}/nic${slot}` })
  }

  #add(name: string, nic: QemuNic): QemuNic {
    this.#usedSlots.add(nic.slot)
    this.#nics.set(name, nic)
    return nic
  }

  #attach(name: string, nic: QemuNic): void {
    this.#setup.attach(name, nicSource(nic, replaceSocket(this.#sockets, `nic${nic.slot}`)))
  }

  async #run(command: QmpCommand): Promise<void> {
    await this.#monitor?.run(command.execute, command.arguments)
  }
}
