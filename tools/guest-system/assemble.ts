/** Makes the folder of a guest system (src/process/guest-system.ts) from packages of Debian. */
import {
  chmodSync,
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { systemFiles } from '#process/guest-system.ts'
import { type DebianPackage, fetchPackages, type Suite } from './archive.ts'
import { addPcKernel, pcKernelPackage } from './pc-kernel.ts'
import { stripModule } from './strip.ts'

/** Node's names of processors. */
export type Processor = 'x64' | 'arm64'

/**
 * A stable release, which keeps its series of the kernel and gets its corrections. The User-Mode Linux 7.2 of Debian 14
 * cannot replace it: that has neither the tables of iptables nor the IP families of nftables, so routers could not
 * filter packets or translate addresses.
 */
export const debian: Suite = {
  // Releases move to the second one when their support ends.
  mirrors: ['http://deb.debian.org/debian', 'http://archive.debian.org/debian'],
  codename: 'trixie',
  signers: [
    // The signing subkey of "Debian Archive Automatic Signing Key (13/trixie)".
    'B8E5F13176D2A7A75220028078DBA3BC47EF2265',
    // "Debian Stable Release Key (13/trixie)".
    '41587F7DB8C774BCCF131416762F67A0B2C39DE4'
  ]
}

/** Names in the guest system, by packages and their paths. */
const busybox = { 'busybox-static': { 'usr/bin/busybox': systemFiles.busybox } }
const contents: Readonly<Record<Processor, Readonly<Record<string, Readonly<Record<string, string>>>>>> = {
  x64: {
    ...busybox,
    'user-mode-linux': {
      'usr/bin/linux.uml': systemFiles.kernel,
      'usr/lib/uml/modules': systemFiles.modules,
      'usr/share/doc/user-mode-linux/config.gz': 'config.gz'
    },
    libc6: {
      'usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2': systemFiles.loader,
      'usr/lib/x86_64-linux-gnu/libc.so.6': systemFiles.libc
    },
    [pcKernelPackage]: {}
  },
  arm64: busybox
}

/** Downloads the packages to the empty folder `work`, and returns the folder of the guest system in it. */
export async function assembleSystem(suite: Suite, processor: Processor, work: string): Promise<string> {
  const architecture = processor === 'x64' ? 'amd64' : processor
  const names = Object.keys(contents[processor])
  // base-files has the texts of the licences.
  const [licences, ...packages] = await fetchPackages(suite, architecture, ['base-files', ...names], work)
  const system = join(work, 'system')
  mkdirSync(join(system, 'licences'), { recursive: true })
  for (const { name, folder } of packages) {
    for (const [path, target] of Object.entries(contents[processor][name] ?? {}))
      renameSync(join(folder, path), join(system, target))
    if (name === pcKernelPackage) addPcKernel(folder, system)
    const [copyright = ''] = globSync(`usr/share/doc/${name === pcKernelPackage ? '*' : name}/copyright`, {
      cwd: folder
    })
    copyFileSync(join(folder, copyright), join(system, 'licences', name))
  }
  for (const name of ['GPL-2', 'LGPL-2.1'])
    cpSync(
      join((licences as DebianPackage).folder, 'usr/share/common-licenses', name),
      join(system, 'licences', name)
    )
  writeFileSync(join(system, 'NOTICE'), notice(suite, packages))
  for (const path of ['.', ...globSync('**', { cwd: system })].map((one) => join(system, one))) {
    // The modules for PCs are signed, and have no such data.
    if (path.startsWith(join(system, systemFiles.modules)) && path.endsWith('.ko'))
      writeFileSync(path, stripModule(readFileSync(path)))
    // The users of slices must read the files, whatever the umask.
    chmodSync(path, (statSync(path).mode & 0o100) === 0 ? 0o644 : 0o755)
  }
  return system
}

/** Returns the versions of the packages, and where their source is. */
function notice({ codename }: Suite, packages: readonly DebianPackage[]): string {
  const sections = packages.map(({ name, version, sources }) => {
    const addresses = sources.map((source) => source.split(' ').map(encodeURIComponent).join('/'))
    return [
      `${name} ${version}`,
      ...addresses.map((one) => `  https://snapshot.debian.org/package/${one}/`)
    ].join('\n')
  })
  return `The files of this folder are from these packages of Debian "${codename}". They are unchanged, except that kernel
modules lack their debugging data. Linux and BusyBox are under the GNU General Public License, version 2; the GNU C
Library is under the GNU Lesser General Public License, version 2.1 or later. The folder "licences" has the texts and the
copyright notices. The addresses have the complete source of each package.

${sections.join('\n')}
`
}
