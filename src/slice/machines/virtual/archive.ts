/**
 * Creates the archive that turns the image `tiny` into an entity. The guest's kernel unpacks the archive over the
 * image. It contains the network configuration, names, environment, files and scripts. For other images and with `keep:`, the
 * files are in a second archive inside the first one, and the guest unpacks them after it has mounted its root.
 */
import { ViolinError } from '#core/base/errors.ts'
import { quote, withVariables } from '#core/base/shell.ts'
import type { Mac } from '#core/base/ids.ts'
import { prepareKernel } from '#core/run/kernel-needs.ts'
import { hasOffloads } from '#core/run/offload.ts'
import { isBuiltInImage } from '#core/spec/image.ts'
import { isShellVariable } from '#core/spec/programs.ts'
import { stopGraceMs } from '#core/spec/service-words.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { beforeServicePath, tinyFolders, tinyLinks, toolsOf } from '#images/layout.ts'
import { machineSettings } from '#core/run/kernel-settings/table.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import { type ArchiveEntry, newcArchive } from '#images/newc.ts'
import { readShellFile } from '#process/shell-file.ts'
import type { SliceEntity, SliceSpec } from '#slice/contract.ts'
import { hasOwnHostsFile } from '#core/routing/config-paths.ts'
import { environmentOf, networkScript, runScriptOf, settingsScript } from '../guest-setup.ts'
import { hostsFile } from '../hosts-file.ts'
import { keptSetup } from '../kept-setup.ts'
import type { HostFolder } from '../stored-files.ts'
import { threadHolderFile } from '../hold-threads.ts'
import { launcherFile } from '../launch.ts'
import { programScript } from '../program-script.ts'
import { serviceAccountsScript } from '../service-accounts.ts'
import { startFolder, watchedProgram } from '../watched-program.ts'
import { leastFree, needsDiskWatch } from '../full-disk.ts'
import { installScript } from '../install-script.ts'
import type { IncomingCopy, MachineSetup } from '../contract.ts'
import { receiveScript, seedScript } from './layer.ts'
import { diskMapperFile } from './disk-fault.ts'
import { bootScript, initStopMs } from './boot-script.ts'
import { startupWait } from './startup-wait.ts'
import { filesAndBindsScript } from '../binds/script.ts'
import { isService } from '#core/spec/service-words.ts'
import { nameServerFile } from '../name-server.ts'
import { mirroredVolumesOf } from '#core/files/mirrored-volumes.ts'
import { bindStoreName } from '../../shared-name.ts'

/** The inputs of the archive. */
export interface ArchiveInput {
  readonly entity: SpecEntity & Pick<SliceEntity, 'start' | 'generated'>
  readonly macs: ReadonlyMap<string, Mac>
  readonly names: SliceSpec['names']
  /** The program of its image; null: none. */
  readonly program: ImageProgram | null
  readonly copy?: IncomingCopy | undefined
  /** As in `MachineSetup`. */
  readonly contents?: string
  readonly bindStore?: string | undefined
  readonly beforePrograms?: MachineSetup['beforePrograms']
  readonly folders?: readonly HostFolder[]
  /** The script that mounts these folders; absent: that for User-Mode Linux. */
  readonly mountScript?: string
  /** The script that connects the vNICs which the kernel has not found by itself. */
  readonly plugScript?: string
  /** It boots a disk image, whose kernel settings stay. */
  readonly hasOwnSystem?: boolean
}

/** Mount points in the guest, which would hide files there. */
const mountPoints = ['proc', 'sys', 'dev']
const diskCheckSeconds = 10

/** Accounts of the daemons that VIOLIN itself starts. In a virtual machine, it runs them as root. */
const routerAccounts = ['frr', 'frrvty', 'dnsmasq', 'radvd']
/** Images without that script have no folders for other users, so their services keep the id of root. */
const accountsScript = `[ -e ${beforeServicePath} ] || exit 0\n${serviceAccountsScript(routerAccounts)}\n`

/** Returns whether the machine has an image that the user has built. The services of built-in images all run as root. */
function hasAddedServices({ entity, program, hasOwnSystem }: ArchiveInput): boolean {
  return program === null && hasOwnSystem !== true && !isBuiltInImage(entity.image.name)
}

/** Returns the archive, uncompressed. Throws ViolinError `refused` for a file at an impossible path. */
export function entityArchive(input: ArchiveInput): Uint8Array<ArrayBuffer> {
  const { entity, copy } = input
  const program = watchedProgram(entity, input.program)
  const { hostname = entity.name } = entity.container ?? {}
  const scripts = [
    text('violin/hostname', `${hostname}\n`),
    text(
      'violin/network',
      (input.plugScript ?? '') +
        namingScript(input) +
        prepareKernel(entity) +
        (input.hasOwnSystem === true ? '' : settingsScript(machineSettings(entity))) +
        networkScript(entity) +
        negotiationScript(entity) +
        cableScript(entity) +
        (needsDiskWatch(entity, program) ? diskScript() : '')
    ),
    text('violin/env', environmentScript(entity, input.program)),
    imageEntry(launcherFile(entity))
  ]
  if (isService(entity)) scripts.push(imageEntry(nameServerFile(entity)))
  if (input.program !== null) scripts.push(text('violin/container', ''))
  if (hasAddedServices(input)) scripts.push(text('violin/accounts', accountsScript))
  if (entity.start !== undefined) scripts.push(text('violin/start', entity.start))
  if (program !== null) scripts.push(programEntry(entity, program), imageEntry(threadHolderFile(entity)))
  const wait = startupWait(entity, program)
  if (wait !== '') scripts.push(text('violin/command', wait))
  if (entity.run !== '')
    scripts.push(text('violin/run', runScriptOf(entity, startFolder(entity, input.program))))
  const texts = [
    ...(hasOwnHostsFile(entity) ? [] : [text('etc/hosts', hostsFile(entity.name, input.names))]),
    ...(copy?.hasSameBase === true
      ? []
      : [text('etc/hostname', `${hostname}\n`), text('etc/motd', motd(entity))])
  ]
  const kept = entity.keptSince === undefined ? null : keptSetup(entity, input.contents, copy)
  const { folders = [] } = input
  if (folders.length > 0) scripts.push(text('violin/mount', input.mountScript ?? mountScript(folders)))
  const stored = filesAndBindsScript(input)
  if (stored !== '') scripts.push(text('violin/stored', stored))
  if (input.beforePrograms !== undefined) scripts.push(text('violin/wait', ''))
  const loaded = (kept ?? copy ?? entity).files.filter(({ stored }) => stored === undefined)
  if (copy !== undefined && kept === null)
    return newcArchive([...scripts, ...copyEntries(entity, copy, [...texts, ...loaded.map(imageEntry)])])
  if (copy !== undefined)
    scripts.push(
      text('violin/seed', seedScript(entity.image)),
      text('violin/seed-id', copy.id),
      text('violin/install', installScript(copy))
    )
  if (kept !== null) scripts.push(text('violin/keep', kept.script))
  if (kept !== null && bindStoreName(entity) === null) scripts.push(imageEntry(diskMapperFile()))
  if (hasLinuxWriteback(entity)) scripts.push(text('violin/linux-writeback', ''))
  if (entity.image.hash === null && kept !== null) scripts.push(text('violin/tiny', ''))
  if (entity.image.hash === null && kept === null)
    return newcArchive([...scripts, ...texts, ...loaded.flatMap(tinyEntries)])
  const files = newcArchive([...texts, ...loaded.map(imageEntry)])
  return newcArchive([...scripts, { kind: 'file', path: 'violin/files', mode: 0o644, data: files }])
}

/** Returns the scripts that receive a copy, and then add files to it. */
function copyEntries(
  { image }: SpecEntity,
  copy: IncomingCopy,
  files: readonly ArchiveEntry[]
): ArchiveEntry[] {
  const [name, script] = receiveScript(image, copy)
  const archive = (path: string, entries: readonly ArchiveEntry[]): ArchiveEntry => {
    return { kind: 'file', path, mode: 0o644, data: newcArchive(entries) }
  }
  return [
    text(`violin/${name}`, script),
    text('violin/install', `${installScript(copy)}cd /\ncpio -idu </violin/added\n`),
    archive('violin/added', files),
    // By this file the guest knows that it must mount an image.
    ...(image.hash === null ? [] : [archive('violin/files', [])])
  ]
}

function programEntry(entity: SpecEntity, program: ImageProgram): ArchiveEntry {
  const [name, script] =
    entity.container?.boot === 'init'
      ? ['boot', bootScript(program)]
      : ['program', programScript(entity, program)]
  return { kind: 'file', path: `violin/${name}`, mode: 0o755, data: Buffer.from(script) }
}

/** Returns the time for the program or the init of a machine to end. */
export function stopMsOf(entity: SpecEntity, ofImage: ImageProgram | null): number {
  if (watchedProgram(entity, ofImage) === null) return 0
  return entity.container?.boot === 'init' ? initStopMs : stopGraceMs(entity)
}

/** Returns a script that mounts folders of the jail at the same paths. The slash lets hostfs follow a link. */
function mountScript(folders: readonly HostFolder[]): string {
  const lines = folders.map(
    ({ target, isWritable }) =>
      `mkdir -p ${target}\nmount -t hostfs -o ${isWritable ? '' : 'ro,'}${target}/ none ${target}\n`
  )
  return lines.join('')
}

/** Returns a script that finds each vNIC by its MAC address, and sets its name and options. The kernel numbers them as it detects them. */
export function namingScript({ entity, macs }: Pick<ArchiveInput, 'entity' | 'macs'>): string {
  const lines = [readShellFile('name-nic.sh', import.meta.url)]
  for (const [index, { name }] of entity.nics.entries())
    lines.push(`name_nic ${quote(macs.get(name) ?? '')} ${quote(name)} aside${index}`)
  // An emulated card cannot announce its MTU.
  for (const { name, mtu } of entity.nicModel === undefined ? [] : entity.nics)
    if (mtu !== undefined) lines.push(`ip link set ${quote(name)} mtu ${mtu}`)
  for (const nic of entity.nics) if (!hasOffloads(entity, nic)) lines.push(endOffloadsCommand(nic.name))
  return `${lines.join('\n')}\n`
}

/** The folders of our programs in a machine. A disk image gets them from its seed. */
const guestProgramPath = '/lib/violin:/violin/agent'

/**
 * Keeps the guest's kernel from merging the frames that it receives. Only a machine that release 0.3.0 has saved lacks the
 * program.
 */
function endOffloadsCommand(nic: string): string {
  const end = `end-offloads ${quote(nic)} || { echo ${quote(`the offloads of ${nic} cannot be turned off`)}; exit 1; }`
  return `(PATH=${guestProgramPath}; ! command -v end-offloads >/dev/null || ${end})`
}

/** Returns a script after which the cards of a QEMU machine have the state UP. */
export function negotiationScript(entity: Pick<SpecEntity, 'driver' | 'nics' | 'nicModel'>): string {
  const connected = entity.nics.filter(({ link }) => link?.carrier !== false)
  if (entity.driver !== 'qemu' || connected.length === 0) return ''
  const files = (file: string): string =>
    connected.map(({ name }) => quote(`/sys/class/net/${name}/${file}`)).join(' ')
  // Linux updates the state of a virtio card up to a second after its carrier, or when the carrier is read.
  if (entity.nicModel === undefined) return `cat ${files('carrier')} >/dev/null 2>&1 || :\n`
  // Emulated cards drop frames while they negotiate.
  return `for _ in $(seq 25); do grep -qsvx up ${files('operstate')} || break; sleep 0.2; done\n`
}

/**
 * Returns a script that replaces the processes which report the interfaces that are down: a virtio device cannot see that.
 * A machine without cables has none.
 */
export function cableScript({ nics }: Pick<SpecEntity, 'nics'>): string {
  const names = nics.flatMap(({ name, cable }) => (cable === true ? [name] : []))
  const stop = `
if [ -e /run/violin/cables.pid ]; then kill $(cat /run/violin/cables.pid) || :; rm /run/violin/cables.pid; fi
`
  if (names.length === 0) return stop
  const watch = withVariables(readShellFile('watch-cables.sh', import.meta.url), {
    cable_names: names.join(' '),
    program_path: guestProgramPath
  })
  return `${stop}${watch}\n`
}

function diskScript(): string {
  const script = withVariables(readShellFile('watch-disk.sh', import.meta.url), {
    least_bytes: leastFree.bytes,
    least_percent: leastFree.percent,
    interval_seconds: diskCheckSeconds
  })
  return `${script}\n`
}

function environmentScript(entity: SpecEntity, program: ImageProgram | null): string {
  const variables = Object.entries(environmentOf(entity, program)).filter(([name]) => isShellVariable(name))
  const rows = variables.map(([name, value]) => `export ${name}=${quote(value)}\n`)
  const folder = startFolder(entity, program)
  if (folder === null) return rows.join('')
  const enter = `cd ${quote(folder)}`
  return `${rows.join('')}{ ${enter} || { ${toolsOf(entity)}/mkdir -p ${quote(folder)} && ${enter}; } || :; } 2>/dev/null\n`
}

/** Throws ViolinError `refused` for a file at a path that is impossible in a virtual machine with this image. */
export function checkFile(file: EntityFile, image: SpecEntity['image']): void {
  if (image.hash === null) tinyPath(file)
  else plainPath(file)
}

/** Returns the message of the day, shown when a console opens. */
function motd(entity: SpecEntity): string {
  const nics = entity.nics.map(({ name, lan, ips }) => `  ${name}  ${ips.join(' ') || '-'}  (${lan})\n`)
  return `\n${entity.name}, ${entity.kind === 'router' ? 'vRouter' : 'vHost'}\n${nics.join('')}\n`
}

function tinyEntries(file: EntityFile): ArchiveEntry[] {
  const path = tinyPath(file)
  // Folders of the image keep their modes.
  const parents = parentFolders(path).filter((folder) => !tinyFolders.has(folder))
  return [
    ...parents.map((folder): ArchiveEntry => ({ kind: 'folder', path: folder, mode: 0o755 })),
    { kind: 'file', path, mode: file.mode, data: file.data }
  ]
}

/** Returns the entry for a file in a mounted image. The guest's kernel resolves the image's links. */
function imageEntry(file: EntityFile): ArchiveEntry {
  return { kind: 'file', path: plainPath(file), mode: file.mode, data: file.data }
}

/** Returns the path in the archive of `tiny`, with the image's links resolved. */
function tinyPath(file: EntityFile): string {
  const path = plainPath(file)
  const link = parentFolders(path).find((folder) => tinyLinks.has(folder))
  const target = link === undefined ? path : `${tinyLinks.get(link)}${path.slice(link.length)}`
  if (tinyFolders.has(target) || tinyLinks.has(target)) throw refusedFile(file, 'it is a folder of the image')
  return target
}

function plainPath(file: EntityFile): string {
  const names = file.path.split('/').filter((name) => name !== '' && name !== '.')
  if (!file.path.startsWith('/') || names.length === 0 || names.includes('..') || file.path.includes('\0'))
    throw refusedFile(file, 'the path must be absolute, without `..`')
  if (mountPoints.includes(names[0] ?? ''))
    throw refusedFile(file, 'the guest mounts a kernel file system there')
  return names.join('/')
}

function refusedFile({ path }: EntityFile, why: string): ViolinError {
  return new ViolinError('refused', `the file ${path} cannot be created: ${why}`, 'choose another path')
}

function text(path: string, content: string): ArchiveEntry {
  return { kind: 'file', path, mode: 0o644, data: Buffer.from(content) }
}

/** A mirror would take the files that a crash has lost for deleted ones, and delete those of the user. */
function hasLinuxWriteback(entity: SpecEntity): boolean {
  const hasMirror = mirroredVolumesOf(entity).length > 0 || bindStoreName(entity) !== null
  return (isService(entity) || entity.writeback === 'linux') && !hasMirror
}
