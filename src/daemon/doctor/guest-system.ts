/** Reports the versions of the installed guest system. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Check } from '#api/results.ts'
import { canFetchQemuKernel, qemuKernelCommand } from '#images/qemu-kernel.ts'
import { systemRemedy } from '#images/system.ts'
import { pcFiles, systemFolder, type SystemVersions, versionsName } from '#process/guest-system.ts'
import { limited, passed } from './check.ts'

/** Never fails: the trial shows whether machines boot. */
export function checkGuestSystem(folder: string = systemFolder): Check[] {
  const system = describeVersions(folder)
  const qemu = describeVersions(join(folder, pcFiles.folder))
  if (system === null) {
    const detail = existsSync(folder)
      ? 'its versions are not recorded'
      : "missing; machines need this host's packages"
    return [limited('guest system', detail, systemRemedy)]
  }
  const absent = canFetchQemuKernel()
    ? passed('qemu kernel', `comes at its first use, or by \`${qemuKernelCommand}\``)
    : limited('qemu kernel', 'missing; QEMU boots only disk images', systemRemedy)
  const ofQemu = qemu === null ? absent : passed('qemu kernel', qemu)
  return [passed('guest system', system), ...(process.arch === 'x64' ? [ofQemu] : [])]
}

/** Returns null if the folder has no readable record. */
function describeVersions(folder: string): string | null {
  try {
    const { fetched, packages } = JSON.parse(
      readFileSync(join(folder, versionsName), 'utf8')
    ) as SystemVersions
    const versions = packages.map(({ name, version, sources }) => {
      // The version of the package user-mode-linux names only the series of its kernel.
      const linux = sources.find((source) => source.startsWith('linux ') && source !== `linux ${version}`)
      return `${name} ${version}${linux === undefined ? '' : ` (${linux})`}`
    })
    return `${versions.join(', ')}; fetched ${fetched}`
  } catch {
    return null
  }
}
