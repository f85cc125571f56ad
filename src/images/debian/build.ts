/**
 * Builds images from Debian packages. Packages are unpacked, not installed: none of their scripts runs.
 */
import { existsSync, lstatSync } from 'node:fs'
import { copyFile, mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { busyboxPath } from '#process/guest-system.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { writeAccounts } from './accounts.ts'
import { busyboxCommands } from '../busybox.ts'
import type { Reporter } from './archive/archive.ts'
import { imageSuites } from './archive/suites.ts'
import { prepareInitScripts } from './init-scripts.ts'
import { addIptables } from './iptables.ts'
import { ownFolder, toolsFolder } from '../layout.ts'
import { unpackPackages } from './packages.ts'
import { prepareServices } from './services.ts'
import type { ImageStore } from '../store.ts'

/** The packages and further files of an image. */
export interface DebianImage {
  readonly name: string
  readonly packages: readonly string[]
  /** Those of the packages that the user has added; absent: none. */
  readonly requested?: readonly string[]
  /** Adds files to the unpacked packages. */
  readonly addFiles?: (root: string) => Promise<void>
}

/** Files that the built-in images do not need. A requested package may need any of them. */
const unusedPaths: readonly string[] = [
  ...['lintian', 'bash-completion', 'perl', 'perl5', 'gcc', 'bug'].map((name) => `usr/share/${name}`),
  'boot',
  'etc/apt',
  'var/lib/apt',
  'var/lib/dpkg',
  // Character sets other than UTF-8.
  ...['x86_64', 'aarch64'].map((machine) => `usr/lib/${machine}-linux-gnu/gconv`)
]

/** Files that a machine gets in another way. */
const replacedPaths: readonly string[] = [
  'dev',
  'proc',
  'sys',
  'run',
  'tmp',
  'etc/hostname',
  'etc/resolv.conf',
  'etc/machine-id',
  'etc/fstab',
  'etc/motd',
  'var/run',
  'var/lock',
  // Busybox has its own versions. `top` needs the boot time, which User-Mode Linux does not provide, and `su` a configured PAM.
  'usr/bin/top',
  'usr/bin/su'
]

/** Every Debian has these, so added packages do not list them as dependencies. Their scripts use options that busybox lacks. */
const essentialTools: readonly string[] = ['coreutils', 'findutils', 'grep', 'sed', 'util-linux']

/** Folders that every image has. */
const usualFolders: readonly string[] = [
  'dev',
  'proc',
  'sys',
  'run',
  'tmp',
  'mnt',
  'home',
  'srv',
  'root',
  'usr/lib/modules',
  'var/cache',
  'var/log',
  'var/tmp',
  'var/mail',
  'var/spool',
  'etc/frr',
  'etc/ssl/certs',
  'var/log/frr',
  // Labs name their routing tables below /etc/iproute2.
  'etc/iproute2/rt_tables.d'
]

/** Usual names for which Debian has no alternatives. */
const commandAliases: Readonly<Record<string, string>> = {
  dig: 'kdig',
  host: 'khost'
}

/** Starts bash for `sh -l` at a terminal, because dash has no line editing. */
const profile = `case $- in *i*) [ -n "$BASH" ] || exec bash -l ;; esac
PS1='\\u@\\h:\\w\\$ '
`

const pam = ['auth', 'account', 'session'].map((what) => `${what} sufficient pam_permit.so\n`).join('')

/** Builds an image, names it, and returns its hash. Throws ViolinError `refused`, `boot-failed`. */
export async function buildDebian(
  { name, packages, requested = [], addFiles: add }: DebianImage,
  store: ImageStore,
  reporter: Reporter
): Promise<ImageHash> {
  const staging = await store.staging()
  try {
    const root = join(staging, 'root')
    const all = requested.length === 0 ? packages : [...packages, ...essentialTools]
    const needs = await unpackPackages(imageSuites(), all, root, reporter, requested)
    reporter.report('creating the image')
    await configure(root, requested.length === 0 ? [...replacedPaths, ...unusedPaths] : replacedPaths)
    await writeAccounts(root, needs)
    await prepareInitScripts(root, needs)
    await add?.(root)
    const image = await store.seal(staging)
    await store.name(name, image)
    return image
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

/** Applies the configuration that the packages' installation scripts would make, as far as machines need it. */
async function configure(root: string, removedPaths: readonly string[]): Promise<void> {
  for (const path of removedPaths) await rm(join(root, path), { recursive: true, force: true })
  for (const path of usualFolders) await mkdir(join(root, path), { recursive: true })
  const links = {
    'var/run': '/run',
    'var/lock': '/run/lock',
    'var/spool/mail': '../mail',
    'etc/mtab': '/proc/mounts'
  }
  for (const [path, target] of Object.entries(links)) {
    await rm(join(root, path), { force: true })
    await symlink(target, join(root, path))
  }
  const texts = {
    'etc/shells': '/bin/sh\n',
    'etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\nservices: files\nprotocols: files\n',
    // vtysh uses PAM, whose default configuration an installation script would create.
    'etc/pam.d/frr': pam,
    'etc/pam.d/other': pam,
    'etc/pam.d/common-password': 'password required pam_unix.so yescrypt\n',
    'etc/profile': profile,
    // `sysctl -p` fails without it.
    'etc/sysctl.conf': '',
    'root/.bashrc': ''
  }
  for (const [path, text] of Object.entries(texts)) await writeFile(join(root, path), text)
  for (const [name, target] of Object.entries(commandAliases)) {
    if (!existsSync(join(root, 'usr/bin', target))) continue
    const path = join(root, 'usr/bin', name)
    // A package that the user added, such as bind9-dnsutils, can contain the program itself.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) await symlink(target, path)
  }
  // Most formats of this `ps` need the boot time, too. Only init scripts get it, for options that busybox lacks (init-hook.sh).
  await mkdir(join(root, ownFolder), { recursive: true })
  await rename(join(root, 'usr/bin/ps'), join(root, ownFolder, 'ps'))
  await prepareServices(root)
  await addIptables(root)
  await addBusybox(root)
}

/**
 * Adds busybox: all its commands in a folder for the machine's scripts, and in /usr/bin those that no package provides.
 */
async function addBusybox(root: string): Promise<void> {
  const present = new Set<string>()
  for (const folder of ['usr/bin', 'usr/sbin'])
    for (const name of await readdir(join(root, folder))) present.add(name)
  // In the image, Debian's package is unpacked to /usr/bin.
  const imageBusybox = join(root, 'usr/bin/busybox')
  if (!existsSync(imageBusybox)) await copyFile(busyboxPath, imageBusybox)
  const commands = await busyboxCommands(imageBusybox)
  const tools = join(root, toolsFolder)
  await mkdir(tools, { recursive: true })
  for (const name of commands) {
    await symlink('/usr/bin/busybox', join(tools, name))
    if (!present.has(name)) await symlink('busybox', join(root, 'usr/bin', name))
  }
}
