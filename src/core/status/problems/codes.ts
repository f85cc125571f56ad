/** Every kind of problem. Scripts and alerts match the codes, so a released code keeps its meaning. */

/** `error`: something does not work. `warning`: it works with a limitation, or is at risk. */
export type Severity = 'error' | 'warning'

/**
 * `meaning` is the row in docs/reference/problems.md. `isClientOnly`: the daemon cannot know the problem, so only the
 * command line reports it.
 */
export const problemCodes = {
  // The folder of the host
  'no-identity': {
    severity: 'warning',
    meaning: 'The folder contains no host, or this user may not read its identity.'
  },
  'identity-damaged': { severity: 'error', meaning: 'The identity of this host cannot be loaded.' },
  'membership-ending': {
    severity: 'warning',
    meaning: 'The membership of this host ends or has ended, because no admin has renewed it.'
  },
  'root-key-damaged': { severity: 'error', meaning: 'The file with the root key of the mesh is damaged.' },
  'secrets-exposed': { severity: 'error', meaning: 'Other users can read or replace the keys of this host.' },
  'settings-invalid': {
    severity: 'error',
    meaning: '`settings.json` cannot be read, or has an invalid value.'
  },
  'mesh-port-unusable': { severity: 'error', meaning: 'The daemon cannot listen on its address.' },
  'host-disk-unwritable': { severity: 'error', meaning: 'The folder of this host cannot be written.' },
  'host-disk-full': {
    severity: 'error',
    meaning: 'The disk of this host’s folder has too little space or too few inodes.'
  },
  'host-unjailed': { severity: 'warning', meaning: 'Machines on this host run without a jail.' },
  'jails-unavailable': {
    severity: 'warning',
    meaning: 'No machine can run on this host, because it cannot create jails.'
  },
  'guest-system-missing': {
    severity: 'error',
    meaning: 'No machine can run on this host, because the guest system is not installed.'
  },
  'neighbour-table-full': {
    severity: 'error',
    meaning: 'The kernel has dropped packets, because its table for ARP or NDP was full.'
  },
  // The membership of this host
  'host-revoked': { severity: 'error', meaning: 'An admin has revoked this host.' },
  'host-displaced': { severity: 'error', meaning: 'Another host has taken the invite slot of this host.' },
  'too-few-admins': {
    severity: 'warning',
    meaning: 'The mesh has no admin, or only one without a recovery file.'
  },
  'clock-wrong': {
    severity: 'error',
    meaning: 'The clock of this host differs too much from the clocks of its neighbours.'
  },
  'network-key-mismatch': {
    severity: 'error',
    meaning: 'This host and the members that it dials have different network keys.'
  },
  'host-draining': { severity: 'warning', meaning: 'This host accepts no machines, because it was drained.' },
  'lending-unchosen': {
    severity: 'warning',
    meaning: 'Every member can run machines on this host, and its operator has not chosen that.'
  },
  // Private networks and classes
  'network-detached': {
    severity: 'error',
    meaning: 'This host is a member of a private network, but is not attached to it.'
  },
  'network-without-vswitch': {
    severity: 'error',
    meaning: 'A private network has no vSwitch, so only unicast packets between its members pass.'
  },
  'network-degraded': {
    severity: 'warning',
    meaning: 'A part of a private network fails on this host, such as its names or routes.'
  },
  'join-requested': {
    severity: 'warning',
    meaning: 'A host asks to join a private network of this host, and waits for approval.'
  },
  'join-waiting': {
    severity: 'warning',
    meaning: 'This host has asked to join a private network, and waits for the approval of its owner.'
  },
  'forwarding-disabled': {
    severity: 'warning',
    meaning: 'This host offers routes, but its kernel forwards no packets.'
  },
  'router-silent': { severity: 'warning', meaning: 'A router of a private network answers no probe.' },
  'route-hides-gateway': {
    severity: 'warning',
    meaning:
      'A route that was offered after `--accept-routes` takes traffic from the default route of this host.'
  },
  'firewall-drops': {
    severity: 'warning',
    meaning: 'Another firewall on this host drops traffic of a private network.'
  },
  'firewall-unchecked': {
    severity: 'warning',
    meaning: 'The daemon cannot probe the other firewalls of this host.'
  },
  'exit-blocked': {
    severity: 'error',
    meaning: 'This host uses an exit, and its traffic to the Internet is blocked.'
  },
  'exit-without-dns': { severity: 'warning', meaning: 'The exit of this host answers no DNS queries.' },
  'class-pages-down': { severity: 'error', meaning: 'The pages of a class are not served.' },
  // Other members
  'members-lost': { severity: 'warning', meaning: 'This host has no contact with some members.' },
  'members-too-old': {
    severity: 'warning',
    meaning: 'Some members run a release that does not work with this one.'
  },
  'members-not-started': {
    severity: 'warning',
    meaning: 'Some hosts have joined, but their daemons have never connected.'
  },
  'members-frames-only': {
    severity: 'warning',
    meaning: 'The frames of some members pass, but the daemons have no connection.'
  },
  'members-unjailed': { severity: 'warning', meaning: 'Some members run machines without a jail.' },
  'paths-degraded': { severity: 'warning', meaning: 'A host or a path between two hosts is slow or lossy.' },
  'path-narrow': { severity: 'warning', meaning: 'A path between two hosts has an MTU below 1,280 bytes.' },
  'backup-uplink': {
    severity: 'warning',
    meaning: 'Frames leave this host through a further uplink, because no path works on the first.'
  },
  // VIOLINs
  'violin-degraded': {
    severity: 'error',
    meaning: 'A machine, jetway, slice, vSwitch or path of a VIOLIN does not work.'
  },
  'violin-warning': {
    severity: 'warning',
    meaning: 'A machine of a VIOLIN waits or has a warning, or a concurrent change replaced a version.'
  },
  'violin-previous-release': {
    severity: 'warning',
    meaning: 'Machines on an upgraded host still run with the code of the previous release.'
  },
  'program-failed': {
    severity: 'error',
    meaning: 'The program of a machine has ended with a status other than 0, and does not start again.'
  },
  'program-looping': {
    severity: 'error',
    meaning: 'The program of a machine has restarted three times, and has not run for a minute since.'
  },
  'program-unhealthy': {
    severity: 'error',
    meaning: 'The health check of a service has failed as often in a row as its `retries:` permit.'
  },
  'program-restarted': {
    severity: 'warning',
    meaning: 'The program of a machine has restarted, and has not run for a minute since.'
  },
  'machine-disk-full': {
    severity: 'warning',
    meaning: 'A machine has no space for files, or its log ends with that error.'
  },
  'shared-folder-separated': {
    severity: 'warning',
    meaning: 'Machines that name one folder in `shared:` run on several hosts, so they have separate copies.'
  },
  'fault-active': { severity: 'warning', meaning: 'A VIOLIN has a fault from `violin fault`.' },
  // Problems that only the command line can find
  'daemon-absent': {
    severity: 'error',
    meaning: 'No daemon runs, or the command cannot use it.',
    isClientOnly: true
  },
  'daemon-other-release': {
    severity: 'warning',
    meaning: 'The daemon runs another release than the command.',
    isClientOnly: true
  },
  'apparmor-profile-missing': {
    severity: 'error',
    meaning: 'The daemon started without the AppArmor profile that machines need.',
    isClientOnly: true
  },
  'lab-not-synced': {
    severity: 'warning',
    meaning: 'No process keeps the folder of a lab in sync with its machines.',
    isClientOnly: true
  },
  'lab-mirror-behind': {
    severity: 'warning',
    meaning: 'The mirror of a bound folder is behind.',
    isClientOnly: true
  },
  'lab-edits-rejected': {
    severity: 'warning',
    meaning: 'Edits in the folder of a lab were rejected, because a machine was writing there.',
    isClientOnly: true
  },
  'lab-machine-waiting': {
    severity: 'warning',
    meaning: 'A machine of a lab waits for the host that has its bound folders.',
    isClientOnly: true
  }
} as const

export type ProblemCode = keyof typeof problemCodes

/** Returns the codes that a daemon can list. */
export function daemonCodes(): ProblemCode[] {
  return (Object.keys(problemCodes) as ProblemCode[]).filter(
    (code) => !('isClientOnly' in problemCodes[code])
  )
}
