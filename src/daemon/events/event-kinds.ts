/** Every kind of event that `violin events` prints: what happened, and what to do about it. */
export const eventKinds = {
  // VIOLINs and their entities
  created: 'A VIOLIN was created on this host.',
  changed: 'The owner signed a new version of a VIOLIN on this host.',
  deleted: 'A VIOLIN was deleted on this host.',
  stopped: 'This host stopped its part of a VIOLIN; the text gives the reason.',
  adopted: 'A restarted daemon took over a VIOLIN that had kept running.',
  'entity-pending': 'An entity waits to be started; the text names what is missing.',
  'entity-booting': 'An entity is booting.',
  'entity-running': 'An entity is up.',
  'entity-stopped': 'An entity stopped.',
  'entity-failed': 'An entity failed; correct the cause in the text and apply the file again.',
  'entity-warning': 'An entity runs, but part of it does not work; see the text.',
  'entity-superseded':
    'Another host runs the same entity with a higher claim; the ports of the copy here are closed.',
  'files-lost':
    'An entity started here without files that it had, as after a crash or during a move; the text says which.',
  'snapshot-used': 'An entity started here with the newest copy of its files; later changes are lost.',
  'snapshot-set-aside':
    'An entity did not start from the copy of its files on this host; the text has the path of that copy.',
  'snapshot-failed': 'The files of an entity could not be copied to this host; it is retried.',
  vswitch: 'A vLAN has a new active vSwitch.',
  adapted: 'A vSwitch or a router moved to a host with shorter paths.',
  'not-adapted': 'A vSwitch or a router could not move to a host with shorter paths; see the text.',
  'slice-ended': 'The process that runs a VIOLIN here ended unexpectedly; it is restarted.',
  'step-failed': 'A change to a VIOLIN failed on this host; it is retried.',
  'not-told': 'A host did not receive a new version; it will when it is reachable again.',
  'not-reached': 'A host did not answer `violin events NAME`; its events are missing from the output.',
  'not-detached': 'This host could not be removed from a vLAN; run `violin detach`.',
  'version-lost':
    'Another host signed a version that lacks a change that was signed here; apply the file again, or repeat the change.',
  role: 'The role of this host in a shared VIOLIN changed.',
  'signed-anew': 'A record that would have expired was signed again.',
  ends: 'A record expires soon; the text says what renews it.',
  ended: 'A record expired; the text says what renews it.',
  // Doors to this host's network
  'door-open': 'A jetway, an attachment or a portal is open.',
  'door-shut': 'A jetway, an attachment or a portal is shut.',
  'door-broke': 'A jetway, an attachment or a portal passes no traffic; correct the cause in the text.',
  'door-failed': 'A jetway, an attachment or a portal could not be opened or shut; run `violin doctor`.',
  'network-joined': 'The daemon finished the join of a private network.',
  'network-not-joined':
    'The daemon gave up the join of a private network; correct the cause in the text, and run `violin network join`.',
  'network-left':
    'This host is no longer in a private network, because it was deleted or the owner removed the host.',
  'network-conflict':
    'Two hosts took one name or address in a private network without an owner, and this host has chosen another.',
  'network-failed':
    'The names or routes of a private network could not be set on this host; correct the cause in the text. The daemon tries again.',
  'exit-changed': 'This host uses another exit or none, or it has begun or ceased to be an exit.',
  'exit-blocked':
    'No chosen exit works, so traffic to the Internet is blocked; `violin network exit off` ends the block.',
  // Images
  'image-fetched': 'An image was downloaded from other members.',
  'files-damaged': 'Files of a topology were damaged on this host, and are fetched again.',
  'image-withheld': 'A member asked for an image that its release cannot read.',
  'image-dropped': 'An unused image was removed to stay within `imagesMiB`.',
  'image-not-dropped': 'An unused image could not be removed; see the text.',
  // Other hosts
  'host-suspect': 'A host may be down; other members are checking.',
  'host-lost': 'A host is down; its entities fail over.',
  'host-back': 'A host is reachable again.',
  'host-revoked': 'A host was revoked; its connection was closed.',
  'host-displaced': 'A host lost its slot of an invite to another host; its connection was closed.',
  'host-lapsed': 'The membership of a host expired; its connection was closed.',
  isolated: 'This host lost contact with over a third of its peers; it takes over nothing until it is back.',
  rejoined: 'This host is in contact with its peers again.',
  // Membership
  invited: 'An invite was created on this host.',
  'invite-cancelled': 'An invite was cancelled.',
  'invite-ends': 'An invite with unused slots expires soon; create another if hosts are still to join.',
  'invite-ended': 'An invite expired with unused slots.',
  'invite-used':
    'A host joined by an invite that had ended or was cancelled; revoke the host if it should not be here.',
  admitted: 'This host admitted a new host.',
  renewed: 'A membership was renewed.',
  'membership-ends': 'The membership of this host expires soon; make an admin reachable.',
  'membership-ended': 'The membership of this host expired; an admin can renew it for 90 days.',
  promoted: 'This host made a member an admin, or became one.',
  revoked: 'This host revoked another host.',
  overruled: 'A revocation does not count, because a senior admin or the root key revoked its author.',
  'owner-revoked': 'This host revoked an owner key.',
  'shut-out': 'This host was revoked; ask for a new invite and join in a new folder.',
  'owner-shut-out': 'The owner key of this host was revoked; its VIOLINs end.',
  displaced:
    'Another host keeps the invite slot of this host; ask for a new invite and join in a new folder.',
  'another-slot': 'Another host kept the invite slot of this host, which took a free one instead.',
  left: 'This host left the mesh.',
  // This host
  restored: 'A VIOLIN of a recovery file is in use, or this host became the successor of another.',
  'not-restored': 'A part of `violin restore` failed; correct the cause in the text.',
  'daemon-started': 'The daemon started; the text says if the previous one was killed or lost power.',
  'daemon-stopped': 'The daemon was stopped; VIOLINs keep running.',
  settings: 'The settings changed, or settings.json is not valid; the text names the mistake.',
  'owner-refused': "The operator blocked an owner's VIOLINs on this host.",
  'owner-taken': "The operator unblocked an owner's VIOLINs on this host.",
  'jetways-allowed': 'The operator allowed an owner to open jetways on this host.',
  'jetways-forbidden': 'The operator no longer allows an owner to open jetways on this host.',
  'secrets-open':
    'Other users can read key files of this host, or write a folder that root reads; run the command in the text.',
  'network-key': 'Members use another network key than this host; the text says which file to copy.',
  'key-twice': 'Another daemon uses the key of this host; run `violin rejoin` on the clone.',
  renamed: 'This host was renamed.',
  'clock-wrong': 'The clock of this host differs from those of its neighbours; set it.',
  'clock-right': 'The clock of this host agrees with those of its neighbours again.',
  'neighbour-table-full':
    'The kernel dropped packets of this host or its `netns` machines; raise its limit by the command in the text.',
  'store-failed': 'The store cannot be written; correct the cause in the text, such as a full disk.',
  'store-well': 'The store can be written again.',
  'store-mended': 'The store was damaged and was repaired; the text says where the damaged copy is.',
  'records-unread': 'The store holds records of a newer release; start that release again to use them.'
} as const

export type EventKind = keyof typeof eventKinds

/** Events that the daemon logs as warnings. It logs all others at the level `info`. */
export const faultKinds: ReadonlySet<EventKind> = new Set<EventKind>([
  'entity-failed',
  'entity-warning',
  'snapshot-failed',
  'snapshot-set-aside',
  'files-lost',
  'slice-ended',
  'step-failed',
  'not-detached',
  'version-lost',
  'ends',
  'ended',
  'door-broke',
  'door-failed',
  'network-not-joined',
  'network-conflict',
  'network-failed',
  'exit-blocked',
  'image-not-dropped',
  'files-damaged',
  'neighbour-table-full',
  'host-lost',
  'isolated',
  'invite-used',
  'membership-ends',
  'membership-ended',
  'shut-out',
  'owner-shut-out',
  'displaced',
  'secrets-open',
  'network-key',
  'key-twice',
  'clock-wrong',
  'store-failed',
  'store-mended',
  'records-unread'
])
