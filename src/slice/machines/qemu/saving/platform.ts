/** All that must be the same when a saved machine continues: the QEMU of its host, and its virtual hardware. */
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { qemuProgram } from '#process/qemu.ts'
import { imageDisk, type MachineSetup } from '../../contract.ts'
import { type Commands, fieldsOf } from '../commands.ts'
import { imageAsDisk } from '../image-as-disk.ts'
import { runInJail } from '../jail.ts'

export type PlatformSetup = Pick<MachineSetup, 'entity' | 'images' | 'acceleration'>

export interface Platform {
  /** Without the number of fixes, which leave the format of a state unchanged. */
  readonly version: string
  readonly machineType: string
  readonly acceleration: string
  /** The layout of the disk with one of VIOLIN's images and the kernel's modules; null: it has a disk image. */
  readonly layout: string | null
  /** By the words of a topology. */
  readonly hardware: Readonly<Record<string, unknown>>
}

const maxValueLength = 60

/** Returns the platform of a running machine. Throws ViolinError. */
export async function runningPlatform(
  monitor: Commands,
  setup: PlatformSetup,
  layout: string | null
): Promise<Platform> {
  const { major, minor } = fieldsOf(fieldsOf(await monitor.run('query-version'))['qemu'])
  const type = await monitor.run('qom-get', { path: '/machine', property: 'type' })
  const machineType = String(type).replace(/-machine$/, '')
  return { version: `${Number(major)}.${Number(minor)}`, machineType, layout, ...ownPart(setup) }
}

/** Returns the platform that a saved machine would get now. Throws ViolinError. */
export async function presentPlatform(setup: PlatformSetup, saved: Platform): Promise<Platform> {
  const ask = (...argv: string[]): Promise<string> => runInJail({ program: qemuProgram, argv, mounts: [] })
  const [about, machines] = await Promise.all([ask('-version'), ask('-machine', 'help')])
  return {
    version: /version (\d+\.\d+)/.exec(about)?.[1] ?? 'unknown',
    machineType: /^pc .*\(alias of (\S+)\)/m.exec(machines)?.[1] ?? 'unknown',
    layout: imageDisk(setup) === null ? imageAsDisk(setup, saved.layout).layout : null,
    ...ownPart(setup)
  }
}

function ownPart({
  entity,
  acceleration = 'tcg'
}: PlatformSetup): Pick<Platform, 'acceleration' | 'hardware'> {
  const hardware = {
    image: entity.image.hash,
    memory: entity.memoryMiB,
    cpus: entity.cpus ?? 1,
    nic: entity.nicModel ?? 'virtio',
    nics: entity.nics.map(({ name }) => name).toSorted(),
    firmware: entity.firmware ?? 'bios',
    disk: entity.disk ?? 'virtio',
    seed: entity.seed ?? 'cloud-init',
    keep: entity.keptSince !== undefined,
    // They come by a device of their own.
    files: entity.files.some(({ stored }) => stored !== undefined),
    shared: (entity.shared ?? []).length
  }
  return { acceleration, hardware }
}

/** Throws ViolinError `refused` unless the host that saved a machine still has the same QEMU and kernel. */
export function assertSameHost(name: string, saved: Platform, present: Platform): void {
  const refuse = (problem: string, remedy: string): never => {
    throw new ViolinError('refused', `the memory of ${name} was saved ${problem}`, remedy)
  }
  const compare = (field: 'version' | 'machineType' | 'acceleration', what: string, remedy: string): void => {
    const [was, is] = [saved[field], present[field]].map((value) => printable(value, maxValueLength))
    if (was !== is) refuse(`with ${what} ${was}, but this host has ${is}`, remedy)
  }
  compare('version', 'QEMU', 'install that version again, or take a new checkpoint')
  compare('machineType', 'the machine type', 'install that QEMU again, or take a new checkpoint')
  // Every host can emulate.
  if (saved.acceleration !== 'tcg')
    compare('acceleration', 'the accelerator', 'restore the access to /dev/kvm and VIOLIN_ACCEL as they were')
  if (saved.layout !== present.layout)
    refuse(
      'with the kernel of another release of VIOLIN',
      'install that release again, or take a new checkpoint'
    )
}

/** Throws ViolinError `refused` unless a machine gets the hardware with which it was saved. */
export function assertSameHardware(setup: PlatformSetup, saved: Platform): void {
  for (const [word, value] of Object.entries(ownPart(setup).hardware))
    if (!isDeepEqual(saved.hardware[word], value))
      throw new ViolinError(
        'refused',
        `the memory of ${setup.entity.name} was saved with another \`${word}:\``,
        'run `violin up FILE` with the topology of the checkpoint first'
      )
}
