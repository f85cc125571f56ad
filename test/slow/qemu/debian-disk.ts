/**
 * Builds a disk image of Debian 12 with the services and network settings that debian-cloud-images gives `genericcloud`.
 * Like that, it has no guest agent, and boots by BIOS and by UEFI. It has FRR instead of editors and manuals.
 */
import { join } from 'node:path'
import { execute } from '../systems/execute.ts'
import { bootstrap, cached } from '../systems/systems.ts'

const packages = [
  'init',
  'udev',
  'dbus',
  'kmod',
  'procps',
  'login',
  'passwd',
  'iproute2',
  'linux-image-cloud-amd64',
  // The class SYSTEM_BOOT, without AppArmor, whose profiles take long to compile in an emulated machine.
  'sudo',
  'libpam-systemd',
  'systemd-resolved',
  'libnss-myhostname',
  'netplan.io',
  'polkitd',
  'unattended-upgrades',
  'zstd',
  'iptables',
  'iputils-ping',
  'netbase',
  'systemd-timesyncd',
  // The classes CLOUD and GENERIC.
  'openssh-server',
  'cloud-initramfs-growroot',
  'cloud-init',
  'cloud-guest-utils',
  'grub-pc-bin',
  'grub-efi-amd64-bin',
  'dosfstools',
  'mtools',
  'fdisk',
  'e2fsprogs',
  'frr'
]

/** Runs in the new system, and leaves the start of the disk in /head: the boot loaders and the table of partitions. */
const makeHead = String.raw`set -e
echo 'LABEL=root / ext4 defaults 0 0' >/etc/fstab
: >/etc/machine-id
: >/etc/hostname
echo LANG=C.UTF-8 >/etc/default/locale
systemctl enable systemd-networkd.service systemd-resolved.service
ln -sf /run/systemd/resolve/resolv.conf /etc/resolv.conf
rm /etc/ssh/ssh_host_*
# Other keys take long to generate in an emulated machine.
echo 'ssh_genkeytypes: [ed25519]' >/etc/cloud/cloud.cfg.d/keys.cfg
cat >/tmp/grub.cfg <<END
search.fs_label root root
linux /vmlinuz root=LABEL=root rw console=ttyS0 quiet mitigations=off
initrd /initrd.img
boot
END
modules='part_msdos ext2 search_label linux boot'
grub-mkimage -O i386-pc -p / -c /tmp/grub.cfg -o /tmp/core.img biosdisk $modules
grub-mkimage -O x86_64-efi -p / -c /tmp/grub.cfg -o /tmp/BOOTX64.EFI $modules
truncate -s 2G /head
printf 'start=1MiB,size=15MiB,type=ef\nstart=16MiB,type=83,bootable\n' | sfdisk -q /head
dd if=/usr/lib/grub/i386-pc/boot.img of=/head bs=440 count=1 conv=notrunc
dd if=/tmp/core.img of=/head bs=512 seek=1 conv=notrunc
mkfs.vfat -F 16 -s 1 --offset 2048 /head 15360
mmd -i /head@@1M ::/EFI ::/EFI/BOOT
mcopy -i /head@@1M /tmp/BOOTX64.EFI ::/EFI/BOOT/`

/** Returns the path of the image, a qcow2 file. */
export async function debianDisk(): Promise<string> {
  const build = async (folder: string): Promise<void> => {
    const root = join(folder, 'root')
    const raw = join(folder, 'disk.raw')
    await bootstrap('apt', 'bookworm', packages, root)
    await execute('chroot', [root, 'sh', '-c', makeHead])
    await execute('mv', [join(root, 'head'), raw])
    const partition = ['-E', `offset=${16 * 2 ** 20}`, raw, '2032M']
    await execute('mke2fs', ['-q', '-F', '-t', 'ext4', '-L', 'root', '-d', root, ...partition])
    await execute('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, join(folder, 'disk.qcow2')])
    await execute('rm', ['-r', '--one-file-system', root, raw])
  }
  return join(await cached('cloud', [packages, makeHead], build), 'disk.qcow2')
}
