/**
 * The arguments and QMP commands that give a QEMU machine its vNICs. QEMU connects to a socket of the forwarder for
 * each one: with vhost-user for virtio, and with a stream of frames for an emulated card.
 *
 * vhost-user needs the machine's memory in a shared file: `memory-backend-memfd,share=on`.
 */
import type { Mac } from '#core/base/ids.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import type { NicModel } from '#core/spec/words.ts'
import type { PortSource } from '#slice/forwarder/base/contract.ts'

export interface QemuNic {
  /** Its slot on the PCI bus of the machine `pc`, up to 31. The guest finds vNICs in this order. */
  readonly slot: number
  readonly model: NicModel
  readonly mac: Mac
  /** An emulated card cannot announce it, so the guest has to set it. */
  readonly mtu: number
  /** The speed that a virtio card reports, Mb/s. Absent: none, as in a machine that release 0.3.0 has saved. */
  readonly speed?: number
  /** Path of the listening socket, as QEMU sees it; without commas. */
  readonly socket: string
}

export interface QmpCommand {
  readonly execute: string
  readonly arguments: Readonly<Record<string, unknown>>
}

type Properties = Readonly<Record<string, string | number | boolean>>

/** Returns the forwarder's end of a vNIC. */
export function nicSource({ model, mtu }: QemuNic, listenFd: number): PortSource {
  if (model === 'virtio') return { kind: 'vhost-user', frontEnd: 'qemu', listenFd, mtu }
  return { kind: 'stream', listenFd, mtu }
}

/** Returns the arguments for a vNIC that exists at the boot. QEMU does not start before the forwarder has answered. */
export function nicArguments(nic: QemuNic, acceleration: Acceleration): string[] {
  const socket = nic.model === 'virtio' ? ['-chardev', `socket,id=${socketId(nic)},path=${nic.socket}`] : []
  return [
    socket,
    ['-netdev', JSON.stringify(netdev(nic))],
    ['-device', JSON.stringify(device(nic, acceleration))]
  ].flat()
}

/** Returns the commands that add a vNIC to a running machine. */
export function plugCommands(nic: QemuNic, acceleration: Acceleration): QmpCommand[] {
  const addr = { type: 'unix', data: { path: nic.socket } }
  const backend = { type: 'socket', data: { addr, server: false } }
  return [
    ...(nic.model === 'virtio'
      ? [{ execute: 'chardev-add', arguments: { id: socketId(nic), backend } }]
      : []),
    { execute: 'netdev_add', arguments: netdev(nic) },
    { execute: 'device_add', arguments: device(nic, acceleration) }
  ]
}

/**
 * Returns the commands that remove a vNIC. `request` asks the guest to release it. When the guest has done so, QEMU
 * sends the event DEVICE_DELETED for `device`, and `release` closes the socket.
 */
export function unplugCommands(nic: QemuNic): {
  readonly request: QmpCommand
  readonly device: string
  readonly release: QmpCommand
} {
  return {
    request: { execute: 'device_del', arguments: { id: deviceId(nic) } },
    device: deviceId(nic),
    release: { execute: 'netdev_del', arguments: { id: netdevId(nic) } }
  }
}

/** Returns the command that shows the guest a carrier. It lasts through a reboot of the guest. */
export function carrierCommand(nic: QemuNic, up: boolean): QmpCommand {
  return { execute: 'set_link', arguments: { name: deviceId(nic), up } }
}

function netdev(nic: QemuNic): Readonly<Record<string, unknown>> {
  const id = netdevId(nic)
  if (nic.model === 'virtio') return { type: 'vhost-user', id, chardev: socketId(nic) }
  return { type: 'stream', id, server: false, addr: { type: 'unix', path: nic.socket } }
}

function device(nic: QemuNic, acceleration: Acceleration): Properties {
  const { model, mac, mtu, slot, speed } = nic
  // Without a ROM, the firmware does not try to boot from the network.
  const common = { id: deviceId(nic), netdev: netdevId(nic), mac, addr: slot.toString(16), romfile: '' }
  if (model !== 'virtio') return { driver: model, ...common }
  return {
    driver: 'virtio-net-pci',
    ...common,
    host_mtu: mtu,
    ...(speed === undefined ? {} : { speed, duplex: 'full' }),
    // QEMU would not pass a later change of offloads to the back end.
    ctrl_guest_offloads: false,
    // Without KVM, QEMU 7.2 crashes when a vhost-user device uses MSI-X.
    ...(acceleration === 'tcg' ? { vectors: 0 } : {})
  }
}

const deviceId = ({ slot }: QemuNic): string => `nic${slot}`
const netdevId = ({ slot }: QemuNic): string => `net${slot}`
const socketId = ({ slot }: QemuNic): string => `net${slot}-socket`
