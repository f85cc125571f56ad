/** The image `router`: routing daemons, packet filters, network tools, and everyday commands. */
import type { DebianImage } from './build.ts'

export const routerImage: DebianImage = {
  name: 'router',
  /** Busybox provides all other commands. */
  packages: [
    'base-files',
    'base-passwd',
    'busybox-static',
    'dash',
    'libc-bin',
    'kmod',
    'netbase',
    // Packages do not list these as dependencies, because every Debian has them: terminal descriptions, and tools of init scripts.
    'ncurses-base',
    'init-system-helpers',
    'sysvinit-utils',
    'frr',
    'iproute2',
    'nftables',
    'iptables',
    'conntrack',
    'ethtool',
    'dnsmasq-base',
    'radvd',
    'smcroute',
    'iputils-ping',
    'traceroute',
    'mtr-tiny',
    'tcpdump',
    'iperf',
    'iperf3',
    'socat',
    'ssmping',
    'uftp',
    // Busybox's versions are limited: wget crashes with -T, nc has no UDP, and the shell has no line editing.
    'bash',
    'curl',
    'wget',
    'netcat-openbsd',
    'procps',
    'nano',
    'iputils-tracepath',
    // Labs call /sbin/ifconfig, and commands of brctl that busybox lacks.
    'net-tools',
    'bridge-utils',
    // Compatible with dig and host, without the 40 MB of libraries of bind9-dnsutils.
    'knot-dnsutils',
    'knot-host',
    // Scripts of services and labs use options of start-stop-daemon and tar that busybox lacks.
    'dpkg',
    'tar',
    // FRR depends on cron, which would otherwise bring all of systemd.
    'systemd-standalone-sysusers',
    // For programs that change their user in `netns` entities.
    'libnss-wrapper',
    'libuid-wrapper'
  ]
}
