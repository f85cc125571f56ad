/** How many trunks the hosts of a vLAN keep. */

/** On a vLAN with up to this number of hosts, every pair has a trunk. */
export const fullMeshHosts = 8
/** On a larger one, edges have trunks only to this number of candidates for the vSwitch. */
export const edgeTrunks = 3
