/** The programs with which benchmarks compare the data path, in a cache of the user. `scripts/setup bench` fetches them. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheFolder } from '../guest-system/install.ts'

/** Their Debian packages. */
export const peerNames = ['wireguard-go', 'nebula'] as const
export type PeerName = (typeof peerNames)[number]

/** Contains a folder with the files of each package, and a file `NAME.version`. */
export const peersFolder: string = join(cacheFolder(), 'bench-peers')

/** Returns the path of a program of a package. */
export function peerProgram(peer: PeerName, program: string = peer): string {
  return join(peersFolder, peer, 'usr/bin', program)
}

export function peerVersion(peer: PeerName): string {
  return readFileSync(join(peersFolder, `${peer}.version`), 'utf8')
}

export function hasPeer(peer: PeerName): boolean {
  return existsSync(peerProgram(peer))
}

/** Throws Error unless the cache has these packages. */
export function needsPeers(...peers: readonly PeerName[]): void {
  const missing = peers.filter((peer) => !hasPeer(peer))
  if (missing.length > 0)
    throw new Error(`it needs ${missing.join(', ')} of Debian unstable: scripts/setup bench`)
}
