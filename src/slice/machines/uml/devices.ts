/**
 * The virtio devices of a User-Mode Linux machine. Only the kernel's command line can create one, so it names a device for
 * each vNIC that the machine can ever have. A device whose socket is missing at the boot stays unbound. Pure.
 */
import { quote } from '#core/base/shell.ts'
import { maxNicsPerEntity } from '#core/spec/spec.ts'

/** Virtio device types (virtio 1.2, section 5). */
const netDevice = 1
const consoleDevice = 3

/** The numbers of the devices for vNICs. */
export const nicDevices: readonly number[] = Array.from({ length: maxNicsPerEntity }, (_, index) => index)

/**
 * Number of vNICs with an interrupt of their own, which the kernel can bind while it boots. It has 45 interrupts for virtio
 * devices and consoles (arch/um/include/asm/irq.h). All further vNICs share one.
 */
export const ownInterrupts = 40

const platformDriver = '/sys/bus/platform/drivers/virtio-uml'
const netDriver = '/sys/bus/virtio/drivers/virtio_net'

export function nicSocket(device: number): string {
  return `nic${device}`
}

/** Returns the kernel's arguments for the devices whose sockets are in a folder. */
export function deviceArguments(sockets: string): string[] {
  const nics = nicDevices.map((device) => `${nicSocket(device)}:${netDevice}`)
  return [`console:${consoleDevice}`, ...nics].map((device) => `virtio_uml.device=${sockets}/${device}`)
}

/** Returns commands that connect a device to its socket. Those for a shared interrupt wait up to 30 s for the socket. */
export function plugCommands(device: number): string {
  const name = platformName(device)
  const bind = `echo ${name} >${platformDriver}/bind`
  if (device < ownInterrupts) return `${bind}\n`
  // The kernel marks an interrupt as free when a device releases its queues (um_free_irq), but the device keeps the number.
  // So after the second bind of virtio_net, the next device gets the same interrupt. All handlers permit sharing.
  return `tries=0
until ${bind}; do [ $((tries += 1)) -lt 300 ]; sleep 0.1; done
for path in ${platformDriver}/${name}/virtio*; do
  echo \${path##*/} >${netDriver}/unbind
  echo \${path##*/} >${netDriver}/bind
done
`
}

export function unplugCommands(nic: string, device: number): string {
  return `ip link set ${quote(nic)} down\necho ${platformName(device)} >${platformDriver}/unbind\n`
}

/** The kernel numbers devices in the order of its command line, and the console is device 0. */
function platformName(device: number): string {
  return `virtio-uml.${1 + device}`
}
