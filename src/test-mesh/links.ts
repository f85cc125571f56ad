/** Reads and changes the links between the hosts of a running lab and its underlay. */
import { ViolinError } from '#core/base/errors.ts'
import { type LinkField, type LinkSettings, mergeLinkSettings } from '#core/spec/link.ts'
import { assertUnderlay } from './lab.ts'
import { hostNamed, isOnLoopback, type LabState, writeState } from './plan.ts'
import { kill } from '#process/process-id.ts'

export interface HostLink {
  readonly host: string
  readonly link: LinkSettings
}

/** Returns the links of a lab's hosts; with a name, that of one host. Throws ViolinError `usage`. */
export function linksOf(lab: LabState, host?: string): HostLink[] {
  const hosts = host === undefined ? lab.hosts : [hostNamed(lab, host)]
  return hosts.map((one) => ({ host: one.name, link: lab.links?.[one.name] ?? {} }))
}

/** Changes the link of a host, in both directions, and returns it. Zero removes a setting, missing ones stay. */
export function changeLink(
  lab: LabState,
  host: string,
  change: Partial<Record<LinkField, number>>
): HostLink[] {
  const changed = linksOf(lab, host).map(({ link }) => ({ host, link: mergeLinkSettings(link, change) }))
  if (isOnLoopback(lab))
    throw new ViolinError(
      'refused',
      `the hosts of the test mesh ${lab.name} use loopback ports, and have no links`,
      'change the link of a machine with `violin link set`'
    )
  assertUnderlay(lab)
  writeState({
    ...lab,
    links: { ...lab.links, ...Object.fromEntries(changed.map((one) => [host, one.link])) }
  })
  // The keeper then reads the links again.
  kill(lab.keeper, 'SIGHUP')
  return changed
}
