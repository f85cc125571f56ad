/** Finds the drivers whose machines cannot keep files on this host. */
import { statfs } from 'node:fs/promises'
import { release } from 'node:os'
import type { MachineDriver } from '#core/spec/drivers.ts'
import { findProgram } from '#process/programs.ts'
import { compareVersions } from '#core/spec/releases.ts'

/** The file systems that cannot hold the upper layer of an overlay, as statfs(2) names them. */
const unfitSystems = {
  overlay: 0x794c7630,
  nfs: 0x6969,
  cifs: 0xff534d42,
  smb2: 0xfe534d42,
  v9fs: 0x01021997,
  fuse: 0x65735546
}

export async function driversWithoutKeep(dir: string): Promise<MachineDriver[]> {
  const { type } = await statfs(dir)
  const hasOverlays = compareVersions(release(), '5.11.0') >= 0 && !Object.values(unfitSystems).includes(type)
  return [
    ...(hasOverlays ? [] : (['netns'] as const)),
    ...(findProgram('mke2fs') === null ? (['uml', 'qemu'] as const) : [])
  ]
}
