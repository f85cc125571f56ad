/** Parts of the benchmarks with virtual machines. */
import { execFileSync } from 'node:child_process'
import type { ArchiveEntry } from '#images/newc.ts'
import { programFiles } from '../slice/vhost/machines.ts'

/** Returns iperf3 and the libraries that it loads, for an initrd. */
export function iperfFiles(): ArchiveEntry[] {
  const listed = execFileSync('ldd', ['/usr/bin/iperf3'], { encoding: 'utf8' })
  return programFiles([
    '/usr/bin/iperf3',
    ...Array.from(listed.matchAll(/(\/lib\S+) \(/g), (match) => match[1] as string)
  ])
}

/** Creates a namespace with a bridge and a TAP for each machine. */
export function createBridge(namespace: string): void {
  execFileSync('ip', ['netns', 'add', namespace])
  const ip = (...args: string[]): unknown => execFileSync('ip', ['-n', namespace, ...args])
  ip('link', 'add', 'br0', 'type', 'bridge')
  ip('link', 'set', 'br0', 'up')
  for (const name of ['tap1', 'tap2']) {
    ip('tuntap', 'add', name, 'mode', 'tap', 'user', '0', 'vnet_hdr')
    ip('link', 'set', name, 'master', 'br0', 'up')
  }
}
