/** Hosts without a mesh, for the tests of joins. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs } from './world.ts'

const hostsFile = (host: LabHost): string => join(host.folder, 'hosts')

export async function emptyHosts(count: number): Promise<Lab> {
  const lab = await Lab.create(
    Array.from({ length: count }, (_, index) => ({ name: `h${index + 1}`, delayMs: nearMs }))
  )
  for (const host of lab.hosts) await wipe(host)
  return lab
}

/** Switches a host off, and empties its folder. */
export async function wipe(host: LabHost): Promise<void> {
  await host.wipe()
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: hostsFile(host) }))
}

/** Returns the members of `home` in the hosts file of a host, sorted, each as `NAME LAST-BYTE-OF-ADDRESS`. */
export function membersOf(host: LabHost): string[] {
  const rows = readFileSync(hostsFile(host), 'utf8').matchAll(/^10\.84\.3\.(\d+) (\S+)\.home\.violin/gm)
  return Array.from(rows, ([, last, name]) => `${name} ${last}`).toSorted()
}
