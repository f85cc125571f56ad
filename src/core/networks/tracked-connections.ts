/** Reads the connections that the kernel tracks, as conntrack(8) lists them. */

/** A move of the route breaks neither a ping, nor a connection that has ended or has never been answered. */
const unbreakable = /^icmp|\b(?:TIME_WAIT|CLOSE|UNREPLIED)\b/

/** Returns whether a list has a connection that a move of its route would break, and that has an end for which `isOwn` holds. */
export function hasOpenConnection(list: string, isOwn: (address: string) => boolean): boolean {
  return list
    .split('\n')
    .filter((line) => !unbreakable.test(line))
    .some((line) => line.matchAll(/\b(?:src|dst)=(\S+)/g).some(([, address = '']) => isOwn(address)))
}
