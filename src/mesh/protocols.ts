/** All protocols between daemons besides those of libp2p, each with its purpose. Their full names are `/violin/MESH/NAME/1`. */
export interface Protocols {
  // Connections
  member: 'presents a membership, before any other protocol'
  relay: 'asks a member to relay a connection'
  relayed: 'the relayed connection at its target'
  plain: 'a ticket for an unencrypted connection, which carries sealed datagrams'
  'plain-closed': 'the same in a closed network'
  'outside-view': 'how another host sees this one through a NAT'
  // Members
  join: 'redeems an invite, or renews a membership; the only protocol for strangers'
  'join-time': 'whether a host joined while its invite was valid'
  leftovers: 'what a host leaves behind in shared VIOLINs, for the admin that revokes it'
  'role-handover': 'the grants of that host which stay in force'
  'clone-check': 'whether a second daemon is connected with the key of the asking host'
  'daemon-id': 'the random id of a running daemon'
  liveness: 'suspicions and refutations'
  coordinate: 'the network coordinate of a host'
  sync: 'anti-entropy of records'
  'sync-back': 'asks a member to start anti-entropy now'
  // Placement
  load: 'the load of a host, and its free memory for an owner'
  'round-trips': 'the round trips from a host to others, measured now'
  refusals: 'which entities a host would refuse'
  'kernel-gaps': 'the features that the kernels of a host lack'
  'owner-check': 'whether a host would refuse a VIOLIN with a further owner'
  handoff: 'moves a vSwitch'
  // Trunks
  trunk: 'exchanges key shares'
  'trunk-by': 'the same through a third host'
  'trunk-paths': 'addresses for hole punching and relays'
  'trunk-relay': 'asks a daemon to relay datagrams'
  'trunk-datagrams': 'datagrams over the connection between two daemons'
  // Images and files of machines
  image: 'a part of an image'
  'image-meaning': 'the images for which a name stands'
  'moved-files': 'the changed files of a running machine'
  'move-state': 'whether the new host still starts the machine that is frozen for it'
  'machine-memory': 'its programs with their memory'
  'snapshot-history': 'the history of a stored copy'
  snapshots: 'the stored copy'
  'kept-state': 'the state of the files of a machine with `keep:`'
  'kept-files': 'these files'
  'kept-release': 'completes their handover'
  checkpoint: 'a step of a checkpoint or a rollback'
  // State of a VIOLIN
  status: 'its entities and vSwitches on a host, as a long poll'
  'trunk-status': 'its trunks'
  counters: 'its counters'
  drops: 'its dropped frames'
  events: 'its events'
  find: 'its summary, for a host without its record'
  pointer: 'the pointer from its name to its owner'
  session: '`exec`, `console`, `capture` and `trace`'
  // Private networks and offers
  networks: 'the networks that a host can join'
  'network-join': 'joins one'
  'network-confirm': 'confirms that a name and an address are free in one'
  portal: 'the key and the endpoint of a portal, and the devices that it admits'
  offered: 'adds or removes an entity on an offered vLAN'
}

export type Protocol = keyof Protocols
