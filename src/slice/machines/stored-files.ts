/** Installs the files that a machine reads from the disk of its host, and makes its mounts, for all drivers. */
import { dirname } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { correctionCommands, isInstalled } from '#core/files/corrections.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { volumesOf } from '#core/spec/volumes.ts'
import type { MachineSetup } from './contract.ts'
import {
  bindMount,
  mountCommands,
  mountFunctions,
  protectCommands,
  sharedMount,
  startMounts as mounts,
  volumeMount
} from './mounts.ts'

/** The contents, named by their hashes. */
export const contentsMount: string = `${mounts}/contents`
export const bindStoreMount: string = `${mounts}/binds`
/** Paths in one command. Each command takes 10 ms in a virtual machine. */
const pathsPerCommand = 200

/**
 * Files count as changed from the second of the start mark on, which follows (`startedPath`). Times of files
 * can lag a tick behind the clock.
 */
const untilNextSecond = 'copied=$(date +%s); while [ $(date +%s) = $copied ]; do sleep 0.1; done; sleep 0.02'

/** A folder of the slice that a machine has at a path during its start. */
export interface HostFolder {
  readonly source: string
  readonly target: string
  readonly isWritable: boolean
}

export function hostFolders({
  entity,
  contents,
  shared = [],
  volumes = [],
  binds = [],
  bindStore
}: MachineSetup): HostFolder[] {
  const own = contents !== undefined && hasStoredFiles(entity) ? [contents] : []
  // A virtual machine has its bind store as a disk.
  const store = bindStore !== undefined && isNamespace(entity) ? [bindStore] : []
  return [
    ...store.map((source) => ({ source, target: bindStoreMount, isWritable: true })),
    // The daemon has made its own mount read-only, so that root of the machine cannot undo that.
    ...binds.map((source, index) => ({ source, target: bindMount(index), isWritable: true })),
    ...own.map((source) => ({ source, target: contentsMount, isWritable: false })),
    ...shared.map((source, index) => ({ source, target: sharedMount(index), isWritable: true })),
    ...volumes.flatMap((source, index) =>
      volumesOf(entity)[index]?.format === 'disk'
        ? []
        : { source, target: volumeMount(index), isWritable: true }
    )
  ]
}

function hasStoredFiles({ files }: Pick<SpecEntity, 'files'>): boolean {
  return files.some(({ stored }) => stored !== undefined)
}

/**
 * Returns the script (`sh -e`, with busybox) that runs after the other files are written; empty: there is nothing to do. With
 * `keep:`, kept-setup.ts has installed the files.
 */
export function storedFilesScript(
  entity: SpecEntity,
  written: SpecEntity['files'],
  user: string,
  bindCommands: readonly string[] = []
): string {
  const { volumes = [] } = entity.container ?? {}
  // The user of the program must be able to write a new folder.
  const creation = volumes
    .map((path) => `[ -e ${quote(path)} ] || (umask 022; mkdir -p -m 777 ${quote(path)})\n`)
    .join('')
  const mounting = mountCommands(entity, user)
  const protecting = protectCommands(entity)
  if (!hasStoredFiles(entity) && mounting.length + protecting.length + bindCommands.length === 0)
    return creation
  const files =
    entity.keptSince === undefined
      ? written.filter((file) => file.stored !== undefined && isInstalled(file))
      : []
  const lines = [
    'umask 022',
    mountFunctions(entity),
    ...copyCommands(files),
    ...bindCommands,
    ...mounting,
    ...correctionCommands(entity.files, 'all', contentsMount),
    ...(hasStoredFiles(entity) ? [`umount ${contentsMount}`] : []),
    `[ ! -d ${mounts} ] || find ${mounts} -maxdepth 1 -depth -type d -exec rmdir {} + -o -exec rm {} ';'`,
    ...protecting,
    ...(files.length > 0 ? [untilNextSecond] : [])
  ]
  return `${creation}${lines.join('\n')}\n`
}

/** Returns the commands that copy stored files to their paths. */
export function copyCommands(files: SpecEntity['files']): string[] {
  const paths = files.map(({ path }) => path)
  return [
    ...commands('mkdir -p', [...new Set(paths.map(dirname))]),
    // `cp` would write to the target of a link.
    ...commands('rm -f', paths),
    ...files.map(({ path, stored }) => `cp ${contentsMount}/${stored?.hash} ${quote(path)}`),
    ...[...Map.groupBy(files, ({ mode }) => mode)].flatMap(([mode, group]) =>
      commands(
        `chmod ${mode.toString(8)}`,
        group.map(({ path }) => path)
      )
    )
  ]
}

export function commands(command: string, paths: readonly string[]): string[] {
  return Array.from({ length: Math.ceil(paths.length / pathsPerCommand) }, (_, index) => {
    const some = paths.slice(index * pathsPerCommand, (index + 1) * pathsPerCommand)
    return `${command} ${some.map((path) => quote(path)).join(' ')}`
  })
}
