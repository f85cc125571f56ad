/** Makes the parts of a guest system (src/process/guest-system.ts) from packages of Debian. */
import {
  chmodSync,
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import { systemFiles, type SystemVersions, versionsName } from '#process/guest-system.ts'
import type { Suite } from '#images/debian/archive/suites.ts'
import { type DebianPackage, fetchPackages } from './fetch-packages.ts'
import { addPcKernel, pcKernelPackage } from './pc-kernel.ts'
import { stripModule } from './strip.ts'

/** The guest systems by Node's names of processors, and the kernel for QEMU, which belongs to that of `x64`. */
export const parts = ['x64', 'arm64', 'qemu'] as const
export type Part = (typeof parts)[number]

/** The series of the default kernel, and the options of its firewall. A download that differs replaces nothing. */
const kernelSeries = '6.12'
const firewallOptions = ['IP_NF_FILTER', 'IP_NF_NAT', 'IP6_NF_FILTER', 'IP6_NF_NAT']
const kernelConfig = 'config.gz'

/** Names in a part, by packages and their paths. */
const busybox = { 'busybox-static': { 'usr/bin/busybox': systemFiles.busybox } }
const contents: Readonly<Record<Part, Readonly<Record<string, Readonly<Record<string, string>>>>>> = {
  x64: {
    ...busybox,
    'user-mode-linux': {
      'usr/bin/linux.uml': systemFiles.kernel,
      'usr/lib/uml/modules': systemFiles.modules,
      'usr/share/doc/user-mode-linux/config.gz': kernelConfig
    },
    libc6: {
      'usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2': systemFiles.loader,
      'usr/lib/x86_64-linux-gnu/libc.so.6': systemFiles.libc
    }
  },
  arm64: busybox,
  qemu: { [pcKernelPackage]: {} }
}

/** Downloads the packages to the empty folder `work`, and returns the folder of the part in it. Throws ViolinError. */
export async function assemblePart(suite: Suite, part: Part, work: string): Promise<string> {
  const architecture = part === 'arm64' ? part : 'amd64'
  const names = Object.keys(contents[part])
  // base-files has the texts of the licences.
  const [licences, ...packages] = await fetchPackages(suite, architecture, ['base-files', ...names], work)
  const system = join(work, 'system')
  mkdirSync(join(system, 'licences'), { recursive: true })
  for (const { name, folder } of packages) {
    for (const [path, target] of Object.entries(contents[part][name] ?? {}))
      renameSync(join(folder, path), join(system, target))
    if (name === pcKernelPackage) await addPcKernel(folder, system)
    const [copyright = ''] = globSync(`usr/share/doc/${name === pcKernelPackage ? '*' : name}/copyright`, {
      cwd: folder
    })
    copyFileSync(join(folder, copyright), join(system, 'licences', name))
  }
  if (part === 'x64') checkKernel(system)
  for (const name of ['GPL-2', 'LGPL-2.1'])
    cpSync(
      join((licences as DebianPackage).folder, 'usr/share/common-licenses', name),
      join(system, 'licences', name)
    )
  writeFileSync(join(system, 'NOTICE'), notice(suite, packages))
  writeFileSync(join(system, versionsName), `${JSON.stringify(versionsOf(packages), null, 2)}\n`)
  for (const path of ['.', ...globSync('**', { cwd: system })].map((one) => join(system, one))) {
    // The modules for PCs are signed, and have no such data.
    if (part === 'x64' && path.endsWith('.ko')) writeFileSync(path, stripModule(readFileSync(path)))
    // The users of slices must read the files, whatever the umask.
    chmodSync(path, (statSync(path).mode & 0o100) === 0 ? 0o644 : 0o755)
  }
  return system
}

function checkKernel(system: string): void {
  const [release = ''] = readdirSync(join(system, systemFiles.modules))
  const config = gunzipSync(readFileSync(join(system, kernelConfig))).toString()
  const lacking = firewallOptions.filter((option) => !new RegExp(`^CONFIG_${option}=[my]$`, 'm').test(config))
  const isOfSeries = release.startsWith(`${kernelSeries}.`)
  if (isOfSeries && lacking.length === 0) return
  const fault = isOfSeries
    ? `lacks the firewall (${lacking.join(', ')})`
    : `is not of the series ${kernelSeries}`
  throw new ViolinError(
    'refused',
    `Debian's User-Mode Linux ${release} ${fault}`,
    'name an earlier state of snapshot.debian.org in VIOLIN_DEBIAN_MIRROR, or update VIOLIN'
  )
}

function versionsOf(packages: readonly DebianPackage[]): SystemVersions {
  return {
    fetched: new Date().toISOString().slice(0, 10),
    packages: packages.map(({ name, version, sources }) => ({ name, version, sources }))
  }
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
