/**
 * Lists the sections of the store, and whether a backup copies each one whole. To add one, list it here, and open it as a
 * `Table` in the file that uses it. Keys are the ids of VIOLINs unless a comment names others.
 */
const sections = {
  networks: { isInBackups: true },
  consents: { isInBackups: true },
  portals: { isInBackups: true },
  'defined-machines': { isInBackups: true },
  'machine-inputs': { isInBackups: true },
  /** By the owner's host, the name of the VIOLIN and that of the volume. */
  'volume-places': { isInBackups: true },
  /** No record contains the checks of a topology, so no other host learns them. */
  checks: { isInBackups: true },
  /** The addresses of formerly connected members, by host id. The last good one is first. */
  peers: { isInBackups: true },
  /** The invites created here, by their keys. */
  invites: { isInBackups: true },
  /** The chains that hosts received when they joined, by host key. */
  'known-joins': { isInBackups: true },
  /** The hosts that this host admitted and that have published no record yet, by host key. */
  admitted: { isInBackups: true },
  /** The hosts that joined late, by host key, and the latest connected period. */
  'late-joins': { isInBackups: true },
  /** The hosts that joined in time and await a renewal, by host key. */
  'timely-joins': { isInBackups: true },
  /** By kind, author and key. A backup selects the records that it needs. */
  records: { isInBackups: false },
  /** Records of a newer release, by digest and key. */
  unread: { isInBackups: false },
  signed: { isInBackups: false },
  /** The VIOLINs of a recovery file that no other host has confirmed yet. */
  unconfirmed: { isInBackups: false },
  /** Has only keys: `IMAGE OWNER`. */
  'image-owners': { isInBackups: false },
  'bind-grants': { isInBackups: false },
  'lab-folders': { isInBackups: false },
  'lab-sources': { isInBackups: false },
  /** By the ids of the network and of the host that asks. */
  'received-join-requests': { isInBackups: false },
  'sent-join-requests': { isInBackups: false },
  'host-addresses': { isInBackups: false },
  /** `generation` counts the starts. `restored` exists until a restored host has reached another member. */
  daemon: { isInBackups: false }
}

export type Section = keyof typeof sections

export const sectionsInBackups: readonly string[] = Object.entries(sections).flatMap(
  ([name, { isInBackups }]) => (isInBackups ? name : [])
)
