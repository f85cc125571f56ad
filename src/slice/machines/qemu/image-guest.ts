/**
 * Boots one of VIOLIN's images in QEMU, with the kernel of the guest system and the same agent as in User-Mode Linux. The
 * guest mounts the image from a read-only disk, and folders of the host by 9P.
 */
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { errorData } from '#core/base/errors.ts'
import type { SessionCommand } from '#core/base/session.ts'
import { tinyNames } from '#images/layout.ts'
import { newcArchive } from '#images/newc.ts'
import { systemRemedy } from '#images/system.ts'
import { moduleEntries } from '#images/tiny-archive.ts'
import { pcFiles } from '#process/guest-system.ts'
import { imageProgram, type Layer, type MachineSetup } from '../contract.ts'
import { volumeDisks } from '../mounts.ts'
import { type HostFolder, hostFolders } from '../stored-files.ts'
import { entityArchive, stopMsOf } from '../virtual/archive.ts'
import { writeInitrd } from '../virtual/initrd.ts'
import type { Lifecycle } from '../virtual/lifecycle.ts'
import { guestLayer } from '../virtual/layer.ts'
import { feedPort, Sessions } from '../virtual/sessions.ts'
import { controlPort, imageFd, slots } from './command-line.ts'
import { type Connections, type Guest, type PreparedGuest, refuse } from './guest.ts'
import { imageAsDisk } from './image-as-disk.ts'
import { PortAgent } from './port-agent.ts'
import type { GuestState } from './saving/saved-folder.ts'

/** Minimum memory for Debian's kernel for PCs, which unpacks itself. */
const minImageMemoryMiB = 160
const bootTimeoutMs = 90_000
/** Time for a guest to halt before it is killed, and further time to write its disk. */
const haltTimeoutMs = 3_000
const diskSyncMs = 20_000
/** The modules with which the guest mounts all others. */
const bootModules: ReadonlySet<string> = new Set(['erofs.ko', 'virtio_blk.ko', 'crc32c_generic.ko'])
/** Root of the 9P export in the jail. */
const foldersExport = '/export/folders'

/** Writes the initrd of a machine. `savedLayout`: as for {@link imageAsDisk}. Throws ViolinError. */
export async function prepareImage(setup: MachineSetup, savedLayout: string | null): Promise<PreparedGuest> {
  const { folder, images } = setup
  const disk = setup.kept ?? setup.bindStore
  const system = join(images, 'tiny', tinyNames.current)
  check(setup, system)
  const program = imageProgram(setup)
  const folders = hostFolders(setup)
  const modules = join(system, pcFiles.modules)
  const [version = ''] = await readdir(modules)
  if (!existsSync(join(modules, version, 'kernel/fs/erofs')))
    refuse('the kernel for QEMU on this host is that of another release', systemRemedy)
  const archives = [
    newcArchive(await moduleEntries(modules, version, bootModules)),
    entityArchive({
      ...setup,
      program,
      folders,
      mountScript: mountScript(folders)
    })
  ]
  await writeInitrd(images, Buffer.concat(archives), join(folder, 'initrd.img'))
  const readOnly = (source: string, target: string): HostFolder => ({ source, target, isWritable: false })
  const haltMs = haltTimeoutMs + stopMsOf(setup.entity, program) + (disk === undefined ? 0 : diskSyncMs)
  return {
    mounts: [
      readOnly(join(system, pcFiles.kernel), '/kernel'),
      readOnly(join(folder, 'initrd.img'), '/initrd'),
      ...folders.map((one) => ({ ...one, target: foldersExport + one.target })),
      ...(disk === undefined ? [] : [{ source: disk, target: '/kept', isWritable: true }]),
      ...volumeDisks(setup).map((source, number) => ({
        source,
        target: `/volumes/${number}`,
        isWritable: true
      }))
    ],
    // QEMU changes the modes of files through /proc/self/fd.
    jailOptions: folders.some(({ isWritable }) => isWritable)
      ? ['--proc', '/proc', '--remount-ro', '/proc']
      : [],
    argv: [...hardware(setup, folders.length > 0), ...volumeDevices(volumeDisks(setup).length)],
    image: imageAsDisk(setup, savedLayout),
    connect: (connections, lifecycle) => new ImageGuest(setup, connections, lifecycle, haltMs)
  }
}

function check({ entity }: MachineSetup, system: string): void {
  if (!existsSync(join(system, pcFiles.kernel))) refuse('this host lacks the kernel for QEMU', systemRemedy)
  const word = (['firmware', 'disk', 'seed'] as const).find((one) => entity[one] !== undefined)
  if (word !== undefined) refuse(`${entity.image.name} is not a disk image`, `omit \`${word}:\``)
  if (entity.memoryMiB < minImageMemoryMiB)
    refuse(
      `${entity.memoryMiB} MiB of memory are not enough`,
      `set \`memory: ${minImageMemoryMiB}M\` or more`
    )
}

function hardware({ entity, kept, bindStore }: MachineSetup, hasFolders: boolean): string[] {
  const hasDisk = (kept ?? bindStore) !== undefined
  const image = {
    'node-name': 'image',
    driver: 'nbd',
    server: { type: 'fd', str: String(imageFd) },
    'read-only': true
  }
  const kernelArguments = [
    'console=ttyS0',
    'quiet',
    'panic=-1',
    'rdinit=/lib/violin/root',
    // The kernel passes these to the guest's scripts as variables.
    `control=${controlPort}`,
    `nic_driver=${entity.nicModel ?? 'virtio_net'}`,
    // The check of the timer fails at random on a busy host, and the tests of ciphers take seconds.
    'no_timer_check',
    'cryptomgr.notests'
  ]
  return [
    ['-no-reboot', '-kernel', '/kernel', '-initrd', '/initrd', '-append', kernelArguments.join(' ')],
    ['-blockdev', JSON.stringify(image), '-device', `virtio-blk-pci,drive=image,addr=${slots.image}`],
    hasFolders
      ? ['-fsdev', `local,id=folders,path=${foldersExport},security_model=none,multidevs=remap`]
      : [],
    hasFolders ? ['-device', `virtio-9p-pci,fsdev=folders,mount_tag=folders,addr=${slots.files}`] : [],
    hasDisk ? ['-drive', 'if=none,id=disk,format=raw,file=/kept,file.locking=off'] : [],
    hasDisk ? ['-device', `virtio-blk-pci,drive=disk,addr=${slots.disk}`] : []
  ].flat()
}

/** The disks of volumes are behind a bridge, so they take no slots from vNICs. A slot has eight functions. */
function volumeDevices(count: number): string[] {
  const disks = Array.from({ length: count }, (_, number) => [
    ['-drive', `if=none,id=volume${number},format=raw,file=/volumes/${number},file.locking=off`],
    [
      '-device',
      `virtio-blk-pci,drive=volume${number},bus=volumes,multifunction=on,addr=${1 + (number >> 3)}.${number & 7}`
    ]
  ])
  return count === 0
    ? []
    : ['-device', `pci-bridge,id=volumes,chassis_nr=1,addr=${slots.volumes}`, ...disks.flat(2)]
}

/** Returns a script that mounts folders of the jail at their paths. An export can be mounted only once. */
function mountScript(folders: readonly HostFolder[]): string {
  const all = '/run/violin/folders'
  // Without `directio`, a write to a full disk succeeds, and the kernel drops its data when the file is closed.
  const cache = folders.some(({ isWritable }) => isWritable) ? 'cache=mmap,directio' : 'cache=mmap'
  const lines = [
    'modprobe -a 9pnet_virtio 9p',
    `mkdir -p ${all}`,
    `mount -t 9p -o trans=virtio,msize=512000,${cache},noxattr,access=any folders ${all}`,
    ...folders.map(({ target }) => `mkdir -p ${target}\nmount -o bind ${all}${target} ${target}`),
    `umount ${all}`
  ]
  return `${lines.join('\n')}\n`
}

class ImageGuest implements Guest {
  readonly #agent: PortAgent
  readonly sessions: Sessions
  readonly layer: Layer
  readonly #haltMs: number

  constructor(
    { entity, copy }: MachineSetup,
    connections: Connections,
    lifecycle: Lifecycle,
    haltMs: number
  ) {
    const { ports, slowness, lastLines, saved } = connections
    this.#haltMs = haltMs * slowness
    const agent = new PortAgent(connections, {
      ...lifecycle.agentEvents(),
      up: () => {
        if (lifecycle.isBooting) ports.watcher([feedPort])()
        lifecycle.up()
      },
      started: (id) => this.sessions.started(id),
      exit: (id, status) => this.sessions.exited(id, status)
    })
    this.#agent = agent
    this.sessions = new Sessions(agent, (number) => ports.open(number), slowness)
    this.layer = guestLayer(entity.image, this.sessions, (script) => agent.change(script))
    if (copy !== undefined && saved === null)
      ports
        .untilOpenInGuest(feedPort)
        .then(() => this.sessions.feed(copy.stream))
        .catch((error: unknown) => lifecycle.failSoon(errorData(error).message))
    lifecycle.failAfter(bootTimeoutMs, (ms) => `it did not boot in ${ms} ms: ${lastLines()}`)
  }

  session(request: SessionCommand, stream: Duplex): void {
    this.sessions.serve(request, stream)
  }

  saved(): GuestState {
    return { sessions: this.sessions.saved() }
  }

  run(script: string): Promise<void> {
    return this.#agent.change(script)
  }

  checkRawReader(): void {
    this.#agent.checkRawReader()
  }

  change(script: string): Promise<void> {
    return this.#agent.change(script)
  }

  handleNicFailure(error: unknown): void {
    throw error
  }

  halt(): number {
    this.#agent.halt()
    return this.#haltMs
  }

  end(reason: string): void {
    this.sessions.end(reason)
  }
}
