/** Processor architectures of hosts and images, by their names in container images. */
import type { ImageEntry } from '#core/spec/image.ts'
import { ownFolder } from './layout.ts'
import { readExtents } from './tree.ts'

/** The architecture of this host, such as `amd64` or `arm64`. */
export const hostArchitecture: string = process.arch === 'x64' ? 'amd64' : process.arch

/** Busybox in container images, and in built ones. */
const busyboxPaths = [`${ownFolder}/busybox`, 'usr/bin/busybox']
/** Architectures by `e_machine` of elf(5), which ends at this offset. */
const elfMachines: Readonly<Record<number, string>> = { 62: 'amd64', 183: 'arm64' }
const elfStartBytes = 20

/** Returns the architecture of an image without layers: that of its busybox. Null: unknown. */
export async function imageArchitecture(
  root: string,
  entries: readonly ImageEntry[]
): Promise<string | null> {
  const path = busyboxPaths.find((wanted) =>
    entries.some((entry) => entry.path === wanted && entry.kind === 'file' && entry.bytes >= elfStartBytes)
  )
  if (path === undefined) return null
  const start = await readExtents(root, [{ path, at: 0, bytes: elfStartBytes }])
  return start.toString('latin1', 0, 4) === '\x7fELF'
    ? (elfMachines[start.readUInt16LE(elfStartBytes - 2)] ?? null)
    : null
}
