/** The arguments of QEMU that all machines have. Pure. */
import type { Acceleration } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { consolePorts } from '../virtual/sessions.ts'
import { portName } from './session-ports.ts'

/** Slots on the PCI bus. The console is the first virtio device, so that its ports are /dev/vport0pN. */
export const slots = { display: 2, console: 3, disk: 4, image: 5, files: 6, volumes: 7, firstNic: 8 } as const

/** QEMU reserves the port 0, so the control port follows those of sessions. */
export const controlPort: number = consolePorts
export const sessionPorts: readonly number[] = Array.from(
  { length: consolePorts - 1 },
  (_, index) => index + 1
)

/** The character devices that QEMU inherits as connected sockets. The listening sockets of sessions follow them. */
export const channels = ['monitor', 'serial', 'control', 'agent'] as const
export const firstChannelFd = 3
/** The connected socket after those of sessions, on which QEMU reads the disk with one of VIOLIN's images. */
export const imageFd: number = firstChannelFd + channels.length + sessionPorts.length
/** The connected socket on which a saved machine arrives. */
export const savedStateFd: number = imageFd + 1

/** Size of the cache of translated code. QEMU's default would let it grow to 1 GiB. */
const translationCacheMiB = 96

function processorArguments(acceleration: Acceleration, cpus: number): string[] {
  if (acceleration === 'kvm') return ['-accel', 'kvm', '-cpu', 'host']
  // With a thread each, one processor can keep running code that another has replaced. Linux then panics.
  const threads = cpus > 1 ? ',thread=single' : ''
  // The oldest model that present distributions accept. Later vector instructions are slow to emulate.
  return ['-accel', `tcg,tb-size=${translationCacheMiB}${threads}`, '-cpu', 'Nehalem,+rdrand']
}

const usualQueueSize = 128
/** Linux fills each entry of a receive queue with a page, and describes both in further structures. */
const entryBytes = 4_400
/** From this size on, a machine can spare the buffers. */
const largeMemoryMiB = 4_096

/**
 * Returns the memory that QEMU gives a machine, MiB. QEMU 10.0.13 enlarges all queues to 1,024 entries, and has no setting
 * for that. The guest gets the memory for their buffers in addition, so that `memory:` leaves its programs the same room.
 */
export function ramOf({ memoryMiB, nics }: SpecEntity, queueSize: number | null): number {
  if (queueSize === null || queueSize <= usualQueueSize || memoryMiB >= largeMemoryMiB) return memoryMiB
  const queues = controlPort + 2 + nics.length
  return memoryMiB + Math.ceil((queues * (queueSize - usualQueueSize) * entryBytes) / 2 ** 20)
}

export function commonArguments(
  { cpus = 1 }: SpecEntity,
  ramMiB: number,
  acceleration: Acceleration
): string[] {
  const port = (number: number, device: string, name?: string): string[] => [
    '-device',
    `virtserialport,nr=${number},chardev=${device}${name === undefined ? '' : `,name=${name}`}`
  ]
  return [
    ['-nodefaults', '-no-user-config', '-display', 'none'],
    ['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
    // The PCI bus of this chipset accepts devices while the machine runs. The forwarder maps the memory.
    ['-machine', 'pc,memory-backend=ram', ...processorArguments(acceleration, cpus), '-smp', String(cpus)],
    ['-m', String(ramMiB), '-object', `memory-backend-memfd,id=ram,size=${ramMiB}M,share=on`],
    channels.flatMap((name, index) => ['-chardev', `socket,id=${name},fd=${firstChannelFd + index}`]),
    // A new id tells a saved guest that it continues, so that it does not repeat its random numbers.
    ['-device', 'vmgenid'],
    ['-mon', 'chardev=monitor,mode=control', '-serial', 'chardev:serial'],
    ['-device', `virtio-serial-pci,max_ports=${controlPort + 2},addr=${slots.console}`],
    sessionPorts.flatMap((number, index) => [
      '-chardev',
      `socket,id=${portName(number)},fd=${firstChannelFd + channels.length + index},server=on,wait=off`,
      ...port(number, portName(number))
    ]),
    // Last, because the announcements of all ports fill the guest's queue, and QEMU drops the names of the first ones.
    port(controlPort, 'control', 'org.violin.control'),
    port(controlPort + 1, 'agent', 'org.qemu.guest_agent.0')
  ].flat()
}
