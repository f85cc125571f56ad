/** The initial root file system of virtual machines: busybox, the kernel's virtio modules and the scripts of src/guest. */
import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { copyTreePath } from '#process/copy/program.ts'
import { busyboxCommands } from './busybox.ts'
import { tinyFolders, tinyLinks } from './layout.ts'
import { type ArchiveEntry, newcArchive } from './newc.ts'

/** Modules in the archive, besides those that they need. ipv6 is left out, because it needs 3 MB of a guest's memory. */
const wantedModules: ReadonlySet<string> = new Set(['virtio_console.ko', 'virtio_net.ko'])
/** Files of src/guest (`guest/` beside the bundle), with their paths and modes in the image. */
const guestFiles = [
  ...['agent', 'first', 'load-module', 'login', 'requests', 'root', 'session', 'system', 'terminal'].map(
    (name) => {
      return { name, path: `lib/violin/${name}`, mode: 0o755 }
    }
  ),
  ...['fstab', 'inittab'].map((name) => ({ name, path: `etc/${name}`, mode: 0o644 }))
]

/**
 * Returns the archive, which is reproducible. `modules` has a folder for each version of the kernel. Throws ViolinError
 * `tool-missing`.
 */
export async function tinyArchive(busybox: string, modules: string): Promise<Uint8Array> {
  const commands = await busyboxCommands(busybox)
  const versions = (await readdir(modules)).filter((name) => existsSync(join(modules, name, 'modules.dep')))
  return newcArchive([
    ...Array.from(tinyFolders, ([path, mode]): ArchiveEntry => ({ kind: 'folder', path, mode })),
    ...Array.from(tinyLinks, ([path, target]): ArchiveEntry => link(path, `/${target}`)),
    { kind: 'character', path: 'dev/console', mode: 0o600, major: 5, minor: 1 },
    { kind: 'character', path: 'dev/null', mode: 0o666, major: 1, minor: 3 },
    { kind: 'file', path: 'bin/busybox', mode: 0o755, data: await readFile(busybox) },
    { kind: 'file', path: 'lib/violin/copy-tree', mode: 0o755, data: await readFile(copyTreePath) },
    ...(await readGuestPrograms()).map(([name, data]): ArchiveEntry => ({
      kind: 'file',
      path: `lib/violin/${name}`,
      mode: 0o755,
      data
    })),
    ...commands.map((name) => link(`bin/${name}`, 'busybox')),
    link('init', 'bin/busybox'),
    link('etc/mtab', '/proc/mounts'),
    ...textEntries(),
    ...(
      await Promise.all(versions.toSorted().map((version) => moduleEntries(modules, version, wantedModules)))
    ).flat(),
    ...(await guestEntries())
  ])
}

function link(path: string, target: string): ArchiveEntry {
  return { kind: 'link', path, target }
}

/** Returns the programs of this folder that run in every virtual machine, with their names. */
export function readGuestPrograms(): Promise<(readonly [string, Uint8Array])[]> {
  return Promise.all(
    ['end-offloads', 'link-events', 'port-relay', 'session-server'].map(
      async (name) => [name, await readFile(new URL(`${name}-x64.so`, import.meta.url))] as const
    )
  )
}

/** Returns a file of src/guest. */
export function readGuestFile(name: string): Promise<Uint8Array> {
  const folder = import.meta.url.endsWith('.ts') ? '../guest' : './guest'
  return readFile(new URL(`${folder}/${name}`, import.meta.url))
}

async function guestEntries(): Promise<ArchiveEntry[]> {
  return Promise.all(
    guestFiles.map(async ({ name, path, mode }): Promise<ArchiveEntry> => {
      return { kind: 'file', path, mode, data: await readGuestFile(name) }
    })
  )
}

function textEntries(): ArchiveEntry[] {
  const texts = {
    'etc/passwd': 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/nonexistent:/bin/false\n',
    'etc/group': 'root:x:0:\ntty:x:5:\nnogroup:x:65534:\n',
    'etc/shells': '/bin/sh\n',
    'etc/services': 'ssh\t22/tcp\ndomain\t53/udp\nhttp\t80/tcp\n',
    'etc/nsswitch.conf': 'hosts: files dns\n',
    'etc/profile': "PS1='\\u@\\h:\\w\\$ '\n"
  }
  return Object.entries(texts).map(([path, text]) => {
    return { kind: 'file', path, mode: 0o644, data: Buffer.from(text) }
  })
}

/** Returns the entries of some modules of a kernel, and of those that they need. */
export async function moduleEntries(
  modules: string,
  version: string,
  wanted: ReadonlySet<string>
): Promise<ArchiveEntry[]> {
  // Each row has a module and all that it needs, also indirectly (modules.dep(5)).
  const table = await readFile(join(modules, version, 'modules.dep'), 'utf8')
  const rows = table
    .split('\n')
    .map((row) => row.split(/:? /).map((path) => path.replace(/:$/, '')) as [string, ...string[]])
  const paths = new Set(rows.filter(([path]) => wanted.has(basename(path))).flat())
  const root = `lib/modules/${version}`
  const files = await Promise.all(
    Array.from(paths, async (path): Promise<ArchiveEntry> => {
      const data = await readFile(join(modules, version, path))
      return { kind: 'file', path: `${root}/${basename(path)}`, mode: 0o644, data }
    })
  )
  const dependencies = rows
    .filter(([path]) => paths.has(path))
    .map(([path, ...needs]) => `${basename(path)}: ${needs.map((need) => basename(need)).join(' ')}\n`)
  return [
    { kind: 'folder', path: root, mode: 0o755 },
    ...files,
    { kind: 'file', path: `${root}/modules.dep`, mode: 0o644, data: Buffer.from(dependencies.join('')) }
  ]
}
