/** The programs of the host that VIOLIN runs, and the packages that contain them in each family of distributions. Pure. */

export const packageManagers = ['apt-get', 'dnf', 'pacman', 'zypper', 'apk'] as const
export type PackageManager = (typeof packageManagers)[number]

const installCommands: Readonly<Record<PackageManager, string>> = {
  'apt-get': 'apt-get install',
  dnf: 'dnf install',
  pacman: 'pacman -S',
  zypper: 'zypper install',
  apk: 'apk add'
}

/** The usual name of a package, and the names that differ from it; null: these distributions have no such package. */
type Package = { readonly name: string } & Readonly<Partial<Record<PackageManager, string | null>>>

const utilLinux = { name: 'util-linux', apk: 'util-linux-misc' } as const
const uidmap = { name: 'shadow', 'apt-get': 'uidmap', dnf: 'shadow-utils', apk: 'shadow-subids' } as const
const systemd = { name: 'systemd', apk: null } as const

export type HostProgram =
  | 'buildah'
  | 'bwrap'
  | 'conntrack'
  | 'cp'
  | 'criu'
  | 'debugfs'
  | 'depmod'
  | 'docker'
  | 'flock'
  | 'ip'
  | 'journalctl'
  | 'mke2fs'
  | 'newgidmap'
  | 'newuidmap'
  | 'nft'
  | 'nice'
  | 'nsenter'
  | 'openssl'
  | 'pasta'
  | 'podman'
  | 'resolvectl'
  | 'qemu-img'
  | 'qemu-system-x86_64'
  | 'rm'
  | 'setarch'
  | 'setpriv'
  | 'sh'
  | 'systemctl'
  | 'systemd-run'
  | 'tail'
  | 'tc'
  | 'tar'
  | 'taskset'
  | 'timeout'
  | 'true'
  | 'unshare'
  | 'wg'
  | 'wireguard-go'

const packages: Readonly<Record<HostProgram, Package>> = {
  buildah: { name: 'buildah' },
  bwrap: { name: 'bubblewrap' },
  conntrack: { name: 'conntrack-tools', 'apt-get': 'conntrack' },
  cp: { name: 'coreutils' },
  criu: { name: 'criu', apk: null },
  debugfs: { name: 'e2fsprogs', apk: 'e2fsprogs-extra' },
  depmod: { name: 'kmod' },
  docker: { name: 'docker', 'apt-get': 'docker.io', dnf: 'moby-engine' },
  flock: { ...utilLinux, apk: 'flock' },
  ip: { name: 'iproute2', dnf: 'iproute' },
  journalctl: systemd,
  mke2fs: { name: 'e2fsprogs' },
  newgidmap: uidmap,
  newuidmap: uidmap,
  nft: { name: 'nftables' },
  nice: { name: 'coreutils' },
  nsenter: utilLinux,
  openssl: { name: 'openssl' },
  pasta: { name: 'passt' },
  podman: { name: 'podman' },
  resolvectl: { name: 'systemd-resolved', pacman: 'systemd', apk: null },
  'qemu-img': { name: 'qemu-img', 'apt-get': 'qemu-utils', zypper: 'qemu-tools' },
  'qemu-system-x86_64': { name: 'qemu-system-x86', zypper: 'qemu-x86', apk: 'qemu-system-x86_64' },
  rm: { name: 'coreutils' },
  setarch: utilLinux,
  setpriv: { name: 'util-linux', apk: 'setpriv' },
  sh: { name: 'bash', 'apt-get': 'dash', apk: 'busybox-binsh' },
  systemctl: systemd,
  'systemd-run': systemd,
  tail: { name: 'coreutils' },
  tc: { name: 'iproute2', dnf: 'iproute-tc' },
  tar: { name: 'tar' },
  taskset: utilLinux,
  timeout: { name: 'coreutils' },
  true: { name: 'coreutils' },
  unshare: utilLinux,
  wg: { name: 'wireguard-tools' },
  'wireguard-go': { name: 'wireguard-go', dnf: null, pacman: null, zypper: null }
}

/** Returns the command that installs a program, or advice if there is none. `manager` is null if it is unknown. */
export function installCommand(program: HostProgram, manager: PackageManager | null): string {
  const known = packages[program]
  if (manager === null) return `install ${known.name}`
  const name = known[manager]
  if (name === null) return `install ${known.name} from its source`
  return `${installCommands[manager]} ${name ?? known.name}`
}
