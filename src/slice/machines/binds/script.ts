/** The scripts (`sh -e`, with busybox) with which a machine fills and mounts the folders of its bind store, for all drivers. */
import { createHash } from 'node:crypto'
import { basename, dirname } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { firstVersionsPath, type KeptBind, keptBindsOf } from '#core/files/kept-binds.ts'
import { isInBind } from '#core/files/lab-binds.ts'
import { emptyFolderFile, ownPrefix, placeholderFile } from '#core/files/lab-paths.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import type { ImageProgram } from '#images/container/program.ts'
import type { MachineSetup } from '../contract.ts'
import { bindStoreMount as store, commands, copyCommands, storedFilesScript } from '../stored-files.ts'

interface Setup extends Pick<MachineSetup, 'entity' | 'copy' | 'bindStore'> {
  readonly program: Pick<ImageProgram, 'user'> | null
}

/** A folder gets its name when it is complete. */
const filling = `${store}/.new`
const device = '/run/violin/bind-store'
/** Above this number of files, one sync of the file system is faster than one for each. */
const maxSingleSyncs = 32

/** The disk has the place of that of `keep:` (src/guest/root). The image `tiny` has no modules for it in User-Mode Linux. */
const findDisk = {
  qemu: `modprobe ext4
mknod ${device} b $(awk '$4 == "vda" { print $1, $2 }' /proc/partitions)`,
  uml: `[ ! -e /proc/modules ] || unshare -m sh -ec 'mount -t hostfs -o ro,/modules none /lib/modules; modprobe loop'
grep -q ext4 /proc/filesystems || { echo 'binds need a kernel with disks; run violin kernel build again'; exit 1; }
mount -t hostfs -o /kept none ${store}
mknod ${device} b 7 0
losetup ${device} ${store}/disk
umount -l ${store}`
}

/** With `noinit_itable`, the kernel writes nothing while the machine is frozen. Changes reach the disk within three seconds. */
const mountDisk = `mount -t ext4 -o commit=1,errors=remount-ro,noinit_itable ${device} ${store}
echo 100 >/proc/sys/vm/dirty_expire_centisecs
echo 100 >/proc/sys/vm/dirty_writeback_centisecs
[ ! -d ${store}/lost+found ] || rmdir ${store}/lost+found || :`

/** Returns {@link storedFilesScript} with the commands for the machine's binds. Their stored files take none of its memory. */
export function filesAndBindsScript(setup: Setup): string {
  return installScript(setup) + placeholderScript(setup.entity)
}

/** Deletes the files that stand for empty folders. */
function placeholderScript({ files, shared = [] }: SpecEntity): string {
  const inShared = shared.flatMap((folder) => folder.files.map(({ path }) => folder.path + path))
  const paths = [...files.map(({ path }) => path), ...inShared]
  const placeholders = paths.filter((path) => [placeholderFile, emptyFolderFile].includes(basename(path)))
  return commands('rm -f', placeholders)
    .map((command) => `${command} || :\n`)
    .join('')
}

function installScript(setup: Setup): string {
  const { entity, copy, bindStore } = setup
  const { files } = copy ?? entity
  const user = entity.container?.user ?? setup.program?.user ?? ''
  if (bindStore === undefined) return storedFilesScript(entity, files, user)
  const binds = keptBindsOf(entity)
  const { driver } = entity
  const inMemory = files.filter(({ path }) => !binds.some((bind) => isInBind(bind, path)))
  return storedFilesScript(entity, inMemory, user, [
    `mkdir -p ${dirname(device)} ${store} ${binds.map(({ path }) => quote(path)).join(' ')}`,
    ...(driver === 'uml' || driver === 'qemu' ? [findDisk[driver], mountDisk] : []),
    // If the lab binds such a folder again, it must not begin with outdated files.
    `for folder in ${store}/*; do`,
    `  case $folder in ${binds.map(folderOf).join('|')}|*.former-*|*/\\*) ;; *) mv "$folder" "$folder.former-$(date +%s)" ;; esac`,
    'done',
    ...binds.flatMap((bind) => prepareCommands(setup, bind, binds)),
    ...binds.map(
      (bind) => `mkdir -p ${quote(bind.path)}; mount -o bind ${folderOf(bind)} ${quote(bind.path)}`
    ),
    `umount ${store}`,
    `rm -f ${device}`
  ])
}

/** Returns the script that copies the binds of a frozen machine into its root, for a new host that does not take the store. */
export function copyToRootScript(entity: SpecEntity): string {
  // Any two folders serve as mount points in a private namespace. A plain bind mount shows no nested mounts.
  const root = '/dev/pts'
  const folder = '/dev/shm'
  const script = `mount -o bind / ${root}
empty() { rm -rf "$target"/* "$target"/.[!.]* "$target"/..?* 2>/dev/null || :; }
for path; do
  target=${root}$(realpath "$path")
  mount -o bind "$path" ${folder}
  empty
  cp -a ${folder}/. "$target" || { empty; echo "$path does not fit into its memory" >&2; exit 1; }
done`
  const paths = keptBindsOf(entity).map(({ path }) => quote(path))
  return `unshare -m sh -ec ${quote(script)} sh ${paths.join(' ')}\n`
}

/** A user sees this name after a restore from the trash. */
function folderOf({ path, source, others }: KeptBind): string {
  const digest = createHash('sha256').update(JSON.stringify([path, source, others.toSorted()]))
  return `${store}/${path.slice(1, 100).replaceAll(/\W/g, '_')}-${digest.digest('hex').slice(0, 8)}`
}

/** Fills a new folder with the files that the root has at its path. An existing one gets only nested files. */
function prepareCommands(setup: Setup, bind: KeptBind, all: readonly KeptBind[]): string[] {
  const { entity, copy } = setup
  const below = (files: readonly EntityFile[]): EntityFile[] =>
    files.flatMap((file) =>
      isInBind(bind, file.path) ? { ...file, path: file.path.slice(bind.path.length) } : []
    )
  const files = below(entity.files.slice(entity.generated?.length ?? 0))
  const stored = below((copy ?? entity).files).filter((file) => file.stored !== undefined)
  const first = filling + firstVersionsPath
  return [
    `if [ -d ${folderOf(bind)} ]; then :`,
    ...nestedCommands(setup, bind, all),
    'else',
    `rm -rf ${filling}`,
    `cp -a ${quote(`${bind.path}/.`)} ${filling}`,
    `[ -e ${first} ] || (cd ${filling}; find . -type f -exec stat -c 'image%Y %n' {} + | sed 's/ \\./ /'`,
    `  cat) >${first} <<'END'`,
    ...versionLines(files),
    'END',
    ...copyCommands(stored.map((file) => ({ ...file, path: filling + file.path }))),
    files.length > maxSingleSyncs
      ? `sync -f ${filling}`
      : `find ${filling} '(' -type f -o -type d ')' -exec sync {} +`,
    `mv ${filling} ${folderOf(bind)}`,
    `sync ${store}`,
    'fi'
  ]
}

/** The versions have the short form of core/files/file-versions.ts. */
function versionLines(files: readonly EntityFile[]): string[] {
  const folders = new Set(files.flatMap(({ path }) => parentFolders(path.slice(1))))
  const lines = files.map(({ path, mode, data, stored }) => {
    const hash = stored?.hash ?? createHash('sha256').update(data).digest('hex')
    return `${hash}${(mode & 0o100) === 0 ? '' : 'x'} ${path}`
  })
  return [...Array.from(folders, (folder) => `folder /${folder}`), ...lines].filter(
    (line) => !line.includes(`/${ownPrefix}`)
  )
}

/** Single files and read-only folders in a bind begin again at each start, as they do elsewhere. */
function nestedCommands({ entity, copy }: Setup, bind: KeptBind, all: readonly KeptBind[]): string[] {
  const isBelow = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`)
  return bind.others.flatMap((other) => {
    const source = bind.path + other
    const target = folderOf(bind) + other
    const isWritten = (copy ?? entity).files.some(({ path }) => isBelow(path, source))
    const holder = all.findLast(({ path }) => isBelow(source, path))
    if (!isWritten || holder !== bind) return []
    return [
      ...(copy === undefined ? [`rm -rf ${quote(target)}`] : []),
      `mkdir -p ${quote(dirname(target))}`,
      `cp -a ${quote(source)} ${quote(dirname(target))}`
    ]
  })
}
