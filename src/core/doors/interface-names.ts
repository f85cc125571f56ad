/** Names of the interfaces that doors create on a host. */

/** Prefix of the interfaces of jetways. */
export const jetwayPrefix = 'vj'
/** Prefix of the interfaces of attached hosts; a number follows. */
export const attachedPrefix = 'violin'

/**
 * Returns whether VIOLIN created an interface. Its addresses must not be given to other hosts: a connection between two
 * hosts would then pass through a VIOLIN that itself needs this connection.
 */
export function isDoorInterface(name: string): boolean {
  return name.startsWith(jetwayPrefix) || /^violin\d+$/.test(name)
}
