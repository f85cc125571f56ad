/** Takes the kernel with which QEMU boots VIOLIN's own images from Debian's package, without drivers of real hardware. */
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { unpackXz } from '#images/debian/archive/unpack.ts'
import { pcFiles } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'

/** The package that depends on the present kernel. */
export const pcKernelPackage = 'linux-image-amd64'

/** Modules that machines get, besides those that these need. */
const wanted = [
  'net/{802,8021q,bridge,core,ipv4,ipv6,key,l2tp,llc,mpls,netfilter,openvswitch,sched,sctp,xfrm}/**/*',
  'net/9p/9pnet_virtio.*',
  'drivers/net/{bonding,ipvlan,vxlan,wireguard}/*',
  'drivers/net/{dummy,geneve,ifb,macsec,macvlan,tun,veth,virtio_net,vrf}.*',
  'drivers/net/ethernet/intel/e1000/*',
  'drivers/{block/loop,block/virtio_blk,char/virtio_console,virtio/virtio_pci}.*',
  'drivers/md/{dm-mod,dm-delay}.*',
  'fs/{9p,erofs,ext4,overlayfs}/*',
  'crypto/{authenc,cbc,cmac,crc32c_generic,ctr,echainiv,gcm,ghash-generic,seqiv}.*'
]

/** Moves the kernel from the unpacked package into `folder`, which becomes `pcFiles.folder` of a guest system. */
export async function addPcKernel(unpacked: string, folder: string): Promise<void> {
  const [version = ''] = readdirSync(join(unpacked, 'usr/lib/modules'))
  const source = join(unpacked, 'usr/lib/modules', version)
  // depmod expects this path below its base.
  const target = join(unpacked, 'chosen/lib/modules', version)
  const paths = new Map(globSync('kernel/**/*.ko.xz', { cwd: source }).map((one) => [moduleName(one), one]))
  const patterns = wanted.map((pattern) => `kernel/${pattern}`)
  const names = new Set(globSync(patterns, { cwd: source }).map(moduleName))
  // Iteration reaches the names that are added meanwhile.
  for (const name of names) {
    const path = paths.get(name)
    if (path === undefined) continue
    const module = await unpackXz(readFileSync(join(source, path)))
    mkdirSync(dirname(join(target, path)), { recursive: true })
    writeFileSync(join(target, path.replace(/\.xz$/, '')), module)
    const [, needs = ''] = /\0depends=([^\0]*)/.exec(module.toString('latin1')) ?? []
    for (const need of needs.split(',')) names.add(moduleName(need))
  }
  for (const name of ['modules.builtin', 'modules.builtin.modinfo', 'modules.order'])
    renameSync(join(source, name), join(target, name))
  // That of busybox does not write the indexes which the images' own modprobe reads.
  execFileSync(programPath('depmod'), ['-b', join(unpacked, 'chosen'), version])
  renameSync(dirname(target), join(folder, basename(pcFiles.modules)))
  renameSync(join(unpacked, 'boot', `vmlinuz-${version}`), join(folder, basename(pcFiles.kernel)))
}

function moduleName(path: string): string {
  return basename(path, '.ko.xz').replaceAll('-', '_')
}
