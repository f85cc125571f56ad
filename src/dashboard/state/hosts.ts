/** Reads the members of the mesh. */
import type { HostRow } from '#api/results.ts'
import { ask } from './api.ts'

/** Each load costs a request to a member, and the pages repeat this every few seconds. */
const maxLoads = 64

export function askHosts(): Promise<readonly HostRow[]> {
  return ask('hosts', { maxLoads })
}
