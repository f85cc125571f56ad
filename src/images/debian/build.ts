/**
 * Builds images from Debian packages. Packages are unpacked, not installed: none of their scripts runs.
 */
import { existsSync, lstatSync } from 'node:fs'
import { copyFile, mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { busyboxPath } from '#process/guest-system.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { programPath } from '#process/programs.ts'
import { spawn, systemEnvironment } from '#process/spawn.ts'
import { busyboxCommands } from '../busybox.ts'
import { aptProxyVariables } from '../download/proxy.ts'
import { addIptables } from './iptables.ts'
import { toolsFolder } from '../layout.ts'
import { prepareServices } from './services.ts'
import type { ImageStore } from '../store.ts'

/** Hook that makes /bin, /lib and /sbin links into /usr, as in current Debian releases. */
const mergeHook = '/usr/share/mmdebstrap/hooks/merged-usr/setup00.sh'
/** Verifies the packages. Ubuntu does not have it by default. */
const debianKeyring = '/usr/share/keyrings/debian-archive-keyring.gpg'

/** The packages and further files of an image. */
export interface DebianImage {
  readonly name: string
  readonly packages: readonly string[]
  /** Adds files to the unpacked packages. */
  readonly addFiles?: (root: string) => Promise<void>
}

/** Documentation, and files that only installation scripts need, such as perl. */
const excludedPaths: readonly string[] = [
  ...['doc', 'man', 'locale', 'info', 'lintian', 'bash-completion', 'perl', 'perl5', 'gcc', 'bug'].map(
    (name) => `usr/share/${name}`
  ),
  ...['dev', 'boot', 'proc', 'sys', 'run', 'tmp', 'media', 'mnt', 'home', 'srv', 'root'],
  ...[
    'etc/hostname',
    'etc/resolv.conf',
    'etc/machine-id',
    'etc/fstab',
    'etc/motd',
    'etc/apt',
    'etc/.pwd.lock'
  ],
  ...['var/cache', 'var/log', 'var/tmp', 'var/run', 'var/lock', 'var/lib/apt', 'var/lib/dpkg'],
  // Character sets other than UTF-8.
  ...['x86_64', 'aarch64'].map((machine) => `usr/lib/${machine}-linux-gnu/gconv`),
  // These need the boot time, which User-Mode Linux does not provide; busybox has its own versions.
  'usr/bin/ps',
  'usr/bin/top'
]

/** Folders that are empty in the image. */
const emptyFolders: readonly string[] = [
  ...['dev', 'proc', 'sys', 'run', 'tmp', 'mnt', 'home', 'srv', 'root', 'usr/lib/modules'],
  ...['var/cache', 'var/log', 'var/tmp', 'var/mail', 'var/spool', 'etc/frr', 'etc/ssl/certs', 'var/log/frr']
]

/** Usual names of programs; in Debian, installation scripts create these links. */
const commandAliases: Readonly<Record<string, string>> = { nc: 'nc.openbsd', dig: 'kdig', host: 'khost' }

/** Starts bash for `sh -l` at a terminal, because dash has no line editing. */
const profile = `case $- in *i*) [ -n "$BASH" ] || exec bash -l ;; esac
PS1='\\u@\\h:\\w\\$ '
`

const pam = ['auth', 'account', 'session'].map((what) => `${what} sufficient pam_permit.so\n`).join('')

/** Builds an image, names it, and returns its hash. Throws ViolinError `tool-missing`, `boot-failed`. */
export async function buildDebian(
  { name, packages, addFiles: add }: DebianImage,
  store: ImageStore,
  report: (text: string) => void
): Promise<ImageHash> {
  const staging = await store.staging()
  try {
    const root = join(staging, 'root')
    await unpack(root, packages, report)
    report('creating the image')
    await configure(root)
    await add?.(root)
    const image = await store.seal(staging)
    await store.name(name, image)
    return image
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

async function unpack(
  root: string,
  packages: readonly string[],
  report: (text: string) => void
): Promise<void> {
  const mmdebstrap = programPath('mmdebstrap')
  const { suite, sources } = debianArchive(await readFile('/etc/os-release', 'utf8').catch(() => ''))
  if (sources.length > 0 && !existsSync(debianKeyring))
    throw new ViolinError(
      'tool-missing',
      `${debianKeyring} is missing`,
      'install the package debian-archive-keyring'
    )
  report(`unpacking ${packages.length} packages of Debian ${suite} and their dependencies`)
  const isRoot = process.getuid?.() === 0
  const argv = [
    // Unpacking runs no program of a package, so an ordinary user needs no chroot.
    ...(isRoot ? [] : ['--mode=chrootless']),
    ...['--verbose', '--variant=extract', '--format=directory', `--include=${packages.join(',')}`],
    ...['doc', 'man', 'locale', 'info'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
    // Without a network, the pauses between apt's retries would delay each start of a lab by 7 s.
    '--aptopt=Acquire::Retries::Delay "false"',
    ...(existsSync(mergeHook) ? [`--setup-hook=${mergeHook} "$1"`] : []),
    ...[suite, root, ...sources]
  ]
  const child = spawn(mmdebstrap, argv, {
    stdio: ['ignore', 'ignore', 'pipe'],
    // The hook installs an empty package into the new folder.
    env: { ...downloadEnvironment(), ...(isRoot ? {} : { DPKG_FORCE: 'not-root' }) }
  })
  const output: string[] = []
  let [step, count] = ['', '']
  for await (const line of createInterface({ input: child.stderr })) {
    output.push(line)
    step = /^I: (.*)\.\.\.$/.exec(line)?.[1] ?? step
    count = /(\d+) newly installed/.exec(line)?.[1] ?? count
    const fetched = count === '' ? undefined : /^Get:(\d+) /.exec(line)?.[1]
    if (fetched !== undefined) report(`${step}: ${fetched} of ${count}`)
    else if (line.startsWith('I: ') && step !== '') report(step)
  }
  const status = await new Promise<number | null>((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) resolve(child.exitCode)
    child.once('error', () => resolve(null))
    child.once('close', resolve)
  })
  if (status === 0) return
  throw mmdebstrapError(status, output)
}

/** Returns the environment of tools that download packages, with the user's proxy and temporary folder. */
export function downloadEnvironment(): Record<string, string | undefined> {
  return { TMPDIR: process.env['TMPDIR'], ...aptProxyVariables(process.env), ...systemEnvironment }
}

/** Returns the error for a failure of mmdebstrap, by its output. */
export function mmdebstrapError(status: number | null, output: readonly string[]): ViolinError {
  const missing = output.flatMap((line) => /Unable to locate package (\S+)/.exec(line)?.[1] ?? [])
  if (missing.length > 0)
    return new ViolinError(
      'refused',
      `Debian has no package ${missing.join(', ')}`,
      'find its name: apt-cache search WORD'
    )
  const [cause] = output.flatMap((line) => /^E: Failed to fetch \S+ +(.+)/.exec(line)?.[1] ?? [])
  const last = output.filter((line) => !line.startsWith('I: ')).slice(-3)
  return new ViolinError(
    'boot-failed',
    cause === undefined
      ? `mmdebstrap ended with status ${status}: ${last.join(' | ')}`
      : `cannot download the Debian packages of the image: ${cause}`,
    'check that this host reaches http://deb.debian.org, and try again'
  )
}

/**
 * Returns the release to unpack, by the host's /etc/os-release. On Debian it is the host's own, and mmdebstrap chooses the
 * sources. The apt of other systems does not trust Debian's keys, and mmdebstrap finds them only if gpg is installed.
 */
export function debianArchive(osRelease: string): { suite: string; sources: readonly string[] } {
  if (/^ID=debian$/m.test(osRelease))
    return { suite: /^VERSION_CODENAME=([a-z]+)$/m.exec(osRelease)?.[1] ?? 'stable', sources: [] }
  const sources = ['debian stable', 'debian stable-updates', 'debian-security stable-security'].map(
    (path) => `deb [signed-by=${debianKeyring}] http://deb.debian.org/${path} main`
  )
  return { suite: 'stable', sources }
}

/** Applies the configuration that the packages' installation scripts would make, as far as machines need it. */
async function configure(root: string): Promise<void> {
  const logs = await readdir(join(root, 'var/log'), { withFileTypes: true })
  for (const path of excludedPaths) await rm(join(root, path), { recursive: true, force: true })
  const logFolders = logs.filter((entry) => entry.isDirectory()).map(({ name }) => `var/log/${name}`)
  for (const path of [...emptyFolders, ...logFolders]) await mkdir(join(root, path), { recursive: true })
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
    'root/.bashrc': ''
  }
  for (const [path, text] of Object.entries(texts)) await writeFile(join(root, path), text)
  // As in Debian, `useradd` creates a group for each user. The package login has this file.
  if (!existsSync(join(root, 'etc/login.defs')))
    await writeFile(join(root, 'etc/login.defs'), 'USERGROUPS_ENAB yes\n')
  for (const [name, target] of Object.entries(commandAliases)) {
    const path = join(root, 'usr/bin', name)
    // A package that the user added, such as bind9-dnsutils, can contain the program itself.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) await symlink(target, path)
  }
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
