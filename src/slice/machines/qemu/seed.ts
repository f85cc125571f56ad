/**
 * The NoCloud seed of a machine with a disk image: a folder that QEMU presents as a disk. It makes cloud-init run the
 * script src/guest/seed, which configures the machine from the same archive as in the other virtual machines.
 */
import { randomBytes } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readGuestFile } from '#images/tiny-archive.ts'
import { busyboxPath } from '#process/guest-system.ts'
import type { MachineSetup } from '../contract.ts'
import { guestPath } from '../guest-setup.ts'
import { contentsMount, type HostFolder, hostFolders } from '../stored-files.ts'
import { entityArchive } from '../virtual/archive.ts'
import type { LiveState } from './guest.ts'

export interface Seed {
  /** The files of the seed in the jail. */
  readonly mounts: readonly HostFolder[]
  /** Path in the guest of an archive that replaces that of the seed when the guest reboots. */
  readonly laterArchive: string
  archiveOf(state: LiveState): Uint8Array
}

export const seedInJail = '/seed'
export const seedLabel = 'CIDATA'
const seedInGuest = '/run/violin/seed'
const lateScript = '/var/lib/cloud/scripts/per-boot/violin'

/** cloud-init keeps the user data of a known instance, so this is the same for all machines and boots. */
const userData = {
  bootcmd: [
    `mkdir -p ${seedInGuest} && mount -r -t vfat -L ${seedLabel} ${seedInGuest} && sh ${seedInGuest}/seed early`
  ],
  write_files: [
    { path: lateScript, permissions: '0755', content: `#!/bin/sh\nexec sh ${seedInGuest}/seed late\n` }
  ],
  manage_etc_hosts: false,
  preserve_hostname: true
}

export async function writeSeed(setup: MachineSetup): Promise<Seed> {
  const folder = join(setup.folder, 'seed')
  const folders = hostFolders(setup)
  const id = randomBytes(8).toString('hex')
  const mountScript = `mkdir -p ${contentsMount}\nmount -o bind ${seedInGuest}/contents ${contentsMount}\n`
  const archiveOf = ({ entity, ...state }: LiveState): Uint8Array => {
    const env = { PATH: `/usr/local/sbin:/usr/local/bin:${guestPath}`, ...entity.env }
    const input = { ...setup, ...state, entity: { ...entity, env }, folders, mountScript }
    return entityArchive({ ...input, program: null, moved: null })
  }
  const files = {
    // JSON is YAML.
    'meta-data': JSON.stringify({
      'instance-id': `violin-${setup.violin.slice(0, 16)}-${setup.entity.name}`
    }),
    'user-data': `#cloud-config\n${JSON.stringify(userData)}\n`,
    'network-config': JSON.stringify({ config: 'disabled' }),
    seed: await readGuestFile('seed'),
    first: await readGuestFile('first'),
    archive: archiveOf(setup),
    busybox: '',
    id
  }
  await mkdir(join(folder, 'contents'), { recursive: true })
  for (const [name, data] of Object.entries(files)) await writeFile(join(folder, name), data)
  return {
    mounts: [
      { source: folder, target: seedInJail, isWritable: false },
      { source: busyboxPath, target: `${seedInJail}/busybox`, isWritable: false },
      ...folders.map((one) => ({ ...one, target: `${seedInJail}/contents` }))
    ],
    laterArchive: `/var/lib/violin/archive.${id}`,
    archiveOf
  }
}
