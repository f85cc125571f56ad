/** The systems that are booted, and their disks. Disks are built from Debian's archive and cached for a week. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { cp, mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { execute } from './execute.ts'

export interface System {
  readonly suite: string
  /** QEMU boots the suite's own kernel with AppArmor. UML is five times faster, but runs no virtual machines. */
  readonly emulator: 'qemu' | 'uml'
  /** Under QEMU, an instruction takes a nanosecond of the system's time, so time limits hold however slow the emulation is. */
  readonly countsInstructions?: boolean
  /** Packages besides those on which the Debian package depends. */
  readonly packages?: readonly string[]
}

const cacheFolder = process.env['VIOLIN_TEST_CACHE'] ?? '/var/cache/violin-machines'
const maxCacheAgeMs = 7 * 24 * 3600_000
const archive = 'http://deb.debian.org/debian'
const mirrorSettings = ['Acquire::http', 'Acquire::Check-Valid-Until', 'Acquire::Check-Date']
/** Its UML runs programs with seccomp(2), which is faster than the ptrace(2) of Debian 12 and 13. */
const umlSuite = 'forky'
const basePackages = [
  'systemd-sysv',
  'udev',
  'dbus',
  'kmod',
  'mount',
  'procps',
  'login',
  'passwd',
  'iputils-ping'
]
const qemuPackages = ['apparmor', 'initramfs-tools', 'zstd', 'linux-image-amd64']
/** Leaves the package with the profile of bubblewrap in /root. Installed, its other profiles would slow each boot. */
const downloadProfiles = '--customize-hook=chroot "$1" sh -c "cd /root && apt-get download apparmor-profiles"'
/** Units that only cost time here. */
const maskedUnits = ['getty.target', 'timers.target', 'e2scrub_reap.service']
const agentUnit = `[Unit]
RequiresMountsFor=/share
[Service]
ExecStart=/bin/bash /share/agent.sh
OOMPolicy=continue
`

const building = new Map<string, Promise<string>>()

/** Returns the folder with `disk.img`, and with `vmlinuz` and `initrd.img` for QEMU. */
export function systemFolder(system: System): Promise<string> {
  const packages = [
    ...basePackages,
    ...dependencies(),
    ...(system.emulator === 'qemu' ? qemuPackages : []),
    ...(system.packages ?? [])
  ]
  const hooks = system.emulator === 'qemu' ? [downloadProfiles] : []
  const files = filesOf(system)
  return cached(
    `${system.suite}-${system.emulator}`,
    [packages, hooks, files, maskedUnits],
    async (folder) => {
      const root = join(folder, 'root')
      const [kernel] = await Promise.all([
        system.emulator === 'uml' ? umlFolder() : null,
        bootstrap('apt', system.suite, packages, root, hooks)
      ])
      await configure(root, files)
      if (kernel !== null)
        await cp(join(kernel, 'usr/lib/uml/modules'), join(root, 'usr/lib/modules'), recursive)
      else
        for (const name of ['vmlinuz', 'initrd.img'])
          await cp(join(root, name), join(folder, name), recursive)
      await execute('mke2fs', ['-q', '-t', 'ext4', '-d', root, join(folder, 'disk.img'), '5G'])
      await execute('rm', ['-r', '--one-file-system', root])
    }
  )
}

/** Returns a tree with UML, its modules and its libraries. */
export async function umlFolder(): Promise<string> {
  const build = (folder: string) => bootstrap('extract', umlSuite, ['user-mode-linux'], join(folder, 'root'))
  return join(await cached('uml', umlSuite, build), 'root')
}

const recursive = { recursive: true, dereference: true } as const

/** Returns the packages on which the Debian package depends: the systems have no network. */
export function dependencies(): string[] {
  const control = readFileSync(join(import.meta.dirname, '../../../config/debian/control'), 'utf8')
  const list = /^Depends: (.*)$/m.exec(control)?.[1] ?? ''
  return list.split(', ').map((entry) => entry.replace(/ .*/, ''))
}

function filesOf({ emulator }: System): Readonly<Record<string, string>> {
  const share =
    emulator === 'qemu' ? 'share /share 9p trans=virtio,msize=512000' : 'none /share hostfs defaults'
  return {
    'etc/hostname': 'vm\n',
    'etc/hosts': '127.0.0.1 localhost\n',
    'etc/resolv.conf': '',
    'etc/fstab': `${share} 0 0\n`,
    'etc/systemd/system/agent.service': agentUnit,
    // UML's modules come without the list of devices that load them.
    ...(emulator === 'uml' ? { 'etc/modules-load.d/tun.conf': 'tun\n' } : {})
  }
}

async function configure(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  const units = join(root, 'etc/systemd/system')
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true })
    await rm(join(root, path), { force: true })
    await writeFile(join(root, path), text)
  }
  await mkdir(join(root, 'share'))
  await symlink('../agent.service', join(units, 'multi-user.target.wants/agent.service'))
  for (const unit of maskedUnits) await symlink('/dev/null', join(units, unit))
}

export async function bootstrap(
  variant: string,
  suite: string,
  packages: readonly string[],
  root: string,
  hooks: readonly string[] = []
): Promise<void> {
  const options = [`--variant=${variant}`, '--dpkgopt=force-unsafe-io', `--include=${packages.join(',')}`]
  // mmdebstrap does not read how this machine's apt reaches its mirror.
  const settings = await execute('apt-config', ['dump', '--no-empty', ...mirrorSettings])
  for (const line of settings.split('\n')) if (line !== '') options.push(`--aptopt=${line}`)
  // The namespace takes mmdebstrap's mounts with it if the run is interrupted.
  await execute('unshare', ['--mount', 'mmdebstrap', ...options, ...hooks, suite, root, archive])
}

/** Returns a folder of the cache, which `build` fills unless it was recently built from the same recipe. */
export function cached(
  name: string,
  recipe: unknown,
  build: (folder: string) => Promise<void>
): Promise<string> {
  const hash = createHash('sha256').update(JSON.stringify(recipe)).digest('hex').slice(0, 8)
  const folder = join(cacheFolder, `${name}.${hash}`)
  const fill = async (): Promise<string> => {
    await mkdir(cacheFolder, { recursive: true })
    await removeOldFolders()
    if (existsSync(folder)) return folder
    const partial = `${folder}.${process.pid}`
    await mkdir(partial)
    await build(partial)
    await rename(partial, folder).catch(() => rm(partial, { recursive: true }))
    return folder
  }
  if (!building.has(folder)) building.set(folder, fill())
  return building.get(folder) as Promise<string>
}

async function removeOldFolders(): Promise<void> {
  for (const name of await readdir(cacheFolder)) {
    const path = join(cacheFolder, name)
    const builtAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
    if (Date.now() - builtAt > maxCacheAgeMs) await execute('rm', ['-rf', '--one-file-system', path])
  }
}
