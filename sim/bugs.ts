/**
 * Defects that can be planted around the unchanged production code. Each violates an invariant, which the
 * swarm must detect. Only tests of the simulator plant them.
 */
export const bugs = {
  'echoes-ignored': 'an election treats every message as proof of recent contact, whatever it echoes',
  'rivals-ignored': 'an active ignores other actives',
  'tags-never-retired': 'a worker keeps accepting tags that the election has ended',
  'standby-asks-nobody': 'a standby takes every answer of a witness as confirmation that the active is lost',
  'edge-forwards': 'an edge sends received frames back to its vSwitch',
  'sources-unchecked': 'an edge accepts any source on a shortcut',
  'cached-flows-stay': 'a worker leaves the flows of a closed port in the cache',
  'nothing-passed-on': 'a relay drops the traffic between two other hosts',
  'copy-for-every-host': 'a vSwitch sends each host of a distant site its own copy of a broadcast frame',
  'replicator-trusted': 'a vSwitch lets a host send frames on although the host has failed',
  'lower-version-wins': 'a merge prefers the lower version',
  'slots-unsettled': 'a view contains all hosts that claim a slot, not only the one that wins it',
  'signatures-unchecked': 'signatures of records are not verified',
  'repair-off': 'hosts rely on gossip alone',
  'claims-unlisted': 'hosts accept claims to entities without checking the list of hosts',
  'superseded-port-stays': 'a worker keeps ports open that other hosts hold under a higher claim',
  'shut-out-stays': 'a host keeps its trunk, connection and vSwitch with a revoked host',
  'all-fail-over': 'hosts fail over every entity, whatever its restart policy',
  'runner-first': 'the host that runs an entity takes precedence over the target of a migration',
  'others-unheard': 'a host ignores the claims that other hosts publish'
} as const

export type Bug = keyof typeof bugs

export function isBug(name: string): name is Bug {
  return Object.hasOwn(bugs, name)
}
