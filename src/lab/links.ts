/** Reads and changes the links between the hosts of a running lab and its underlay. */
import { ViolinError } from '#core/base/errors.ts'
import { type LinkField, type LinkSettings, mergeLinkSettings } from '#core/spec/link.ts'
import { isKeeper } from './lab.ts'
import { type LabState, writeState } from './plan.ts'
import { kill } from '#process/process-id.ts'

export interface HostLink {
  readonly host: string
  readonly link: LinkSettings
}

/** Returns the links of a lab's hosts; with a name, that of one host. Throws ViolinError `usage`, `refused`. */
export function linksOf({ name, hosts, links }: LabState, host?: string): HostLink[] {
  if (links === undefined)
    throw new ViolinError(
      'refused',
      `an earlier release started the lab ${name}, which cannot change its links`,
      'start it again: `violin lab down`, then `violin lab up`'
    )
  const found = hosts.filter((one) => host === undefined || one.name === host)
  if (found.length > 0) return found.map((one) => ({ host: one.name, link: links[one.name] ?? {} }))
  const names = hosts.map((one) => one.name).join(', ')
  throw new ViolinError('usage', `the lab ${name} has no host ${host}`, `choose one of ${names}`)
}

/** Changes the link of a host, in both directions, and returns it. Zero removes a setting, missing ones stay. */
export function changeLink(
  lab: LabState,
  host: string,
  change: Partial<Record<LinkField, number>>
): HostLink[] {
  const changed = linksOf(lab, host).map(({ link }) => ({ host, link: mergeLinkSettings(link, change) }))
  if (!isKeeper(lab))
    throw new ViolinError('refused', `the underlay of the lab ${lab.name} has ended`, 'type: violin lab down')
  writeState({
    ...lab,
    links: { ...lab.links, ...Object.fromEntries(changed.map((one) => [host, one.link])) }
  })
  // The keeper then reads the links again.
  kill(lab.keeper, 'SIGHUP')
  return changed
}
