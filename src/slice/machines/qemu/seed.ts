/**
 * The NoCloud seed of a machine with a disk image: a folder that QEMU presents as a disk. It makes cloud-init run the
 * script src/guest/seed, which configures the machine from the same archive as in the other virtual machines, and
 * then serves the same requests.
 */
import { randomBytes } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { contains, parseNetwork } from '#core/ip/networks.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { readGuestPrograms, readGuestFile } from '#images/tiny-archive.ts'
import { busyboxPath } from '#process/guest-system.ts'
import type { MachineSetup } from '../contract.ts'
import { guestPath } from '../guest-setup.ts'
import { contentsMount, type HostFolder, hostFolders } from '../stored-files.ts'
import { entityArchive } from '../virtual/archive.ts'
import type { LiveState } from './guest.ts'
import { computedRoutesOf } from '../computed-routes.ts'

export interface Seed {
  /** The files of the seed in the jail. */
  readonly mounts: readonly HostFolder[]
  /** Returns a script after which the guest reboots in this state, instead of that of the seed. */
  storeScript(state: LiveState): string
}

export const seedInJail = '/seed'
export const seedLabel = 'CIDATA'
const seedInGuest = '/run/violin/seed'
const lateScript = '/var/lib/cloud/scripts/per-boot/violin'
const agentScripts = ['requests', 'session', 'terminal', 'login']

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
    return entityArchive({ ...input, program: null, hasOwnSystem: true })
  }
  const files = {
    // JSON is YAML.
    'meta-data': JSON.stringify({
      'instance-id': `violin-${setup.violin.slice(0, 16)}-${setup.entity.name}`,
      // Otherwise `bootcmd` waits until the system is online, which never happens without a carrier.
      dsmode: 'local'
    }),
    'user-data': `#cloud-config\n${JSON.stringify(userData)}\n`,
    'network-config': JSON.stringify(networkConfig(setup)),
    seed: await readGuestFile('seed'),
    first: await readGuestFile('first'),
    archive: archiveOf(setup),
    busybox: '',
    id
  }
  for (const name of ['contents', 'scripts']) await mkdir(join(folder, name), { recursive: true })
  for (const name of agentScripts) await writeFile(join(folder, 'scripts', name), await readGuestFile(name))
  for (const [name, data] of await readGuestPrograms()) await writeFile(join(folder, 'scripts', name), data)
  for (const [name, data] of Object.entries(files)) await writeFile(join(folder, name), data)
  return {
    mounts: [
      { source: folder, target: seedInJail, isWritable: false },
      { source: busyboxPath, target: `${seedInJail}/busybox`, isWritable: false },
      ...folders.map((one) => ({ ...one, target: `${seedInJail}/contents` }))
    ],
    storeScript: (state) => `mkdir -p /var/lib/violin
base64 -d >/var/lib/violin/archive.new <<'.'
${Buffer.from(archiveOf(state)).toString('base64')}
.
mv /var/lib/violin/archive.new /var/lib/violin/archive.${id}
`
  }
}

/**
 * Returns cloud-init's network configuration, which stays in force if the script cannot run. It renames no vNIC: cloud-init
 * would then end before the script could report a card without a driver.
 */
function networkConfig({ entity, macs }: LiveState): object {
  const ethernets = entity.nics.map(({ name, ips, mtu }): [string, object] => {
    const routes = [...computedRoutesOf(entity), ...entity.routes]
      .filter(({ via }) => isOnLink(via, ips))
      .map(({ to, via }) => ({ to: to === 'default' ? `${isIpv6(via) ? '::' : '0.0.0.0'}/0` : to, via }))
    return [name, { match: { macaddress: macs.get(name) }, addresses: ips, routes, mtu }]
  })
  return { version: 2, ethernets: Object.fromEntries(ethernets) }
}

function isOnLink(address: string, ips: readonly string[]): boolean {
  const hop = parseNetwork(address)
  return ips.map(parseNetwork).some((subnet) => subnet !== null && hop !== null && contains(subnet, hop))
}
