/**
 * Folders and links of the image `tiny`. An entity's archive is unpacked over the image, and must not replace its links
 * or change the modes of its folders.
 */

/** Names in the host's folder of the image `tiny`, beside the files of the guest system (tiny.ts). */
export const tinyNames = {
  /** Folder with all files. */
  current: 'current',
  initrd: 'initrd.img',
  preload: 'uml-preload-x64.so',
  unjailedPreload: 'uml-without-jail-x64.so',
  version: 'version'
} as const

/** Folder of the kernel's modules beside the images of a slice without a jail. */
export const unjailedModules = 'modules'

/** Link beside the `images` of a temporary host. It leads to the cache in which some of these images are. */
export const imageCacheName = 'image-cache'

/** Folder of VIOLIN's own files, in images other than `tiny`. */
export const ownFolder = 'usr/lib/violin'
/** Folder with all commands of busybox for the machine's scripts. */
export const toolsFolder = 'usr/lib/violin/bin'

/** Script of a built image that prepares the folders of services. unit.sh and init-hook.sh have the same path. */
export const beforeServicePath = '/usr/lib/violin/before-service'

/** Folders, outermost first, with their modes. */
export const tinyFolders: ReadonlyMap<string, number> = new Map([
  ...[
    'bin',
    'dev',
    'etc',
    'home',
    'lib',
    'lib/modules',
    'lib/violin',
    'mnt',
    'proc',
    'run',
    'srv',
    'sys',
    'usr'
  ]
    .concat('usr/share', 'var', 'var/lib', 'var/log', 'violin')
    .map((path): [string, number] => [path, 0o755]),
  ['root', 0o700],
  ['tmp', 0o1777],
  ['var/tmp', 0o1777]
])

/** Links to folders, with their targets. */
export const tinyLinks: ReadonlyMap<string, string> = new Map([
  ['sbin', 'bin'],
  ['usr/bin', 'bin'],
  ['usr/sbin', 'bin'],
  ['var/run', 'run']
])

/** Returns the folder with the commands of busybox, which every machine has. The image `tiny` has no hash. */
export function toolsOf({
  image,
  usr
}: {
  readonly image: { readonly hash: string | null }
  readonly usr?: 'host' | undefined
}): string {
  if (image.hash !== null) return `/${toolsFolder}`
  return usr === 'host' ? hostUsrTools : '/bin'
}

/** That folder in a machine whose /bin and /usr are those of its host. */
export const hostUsrTools = '/.tools'
