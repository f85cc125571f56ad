/** The part of `up --update` that replaces the slices of the previous release (files/slice-renewals.ts). */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Progress } from '#api/results.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { layeredFormat } from '#core/spec/image.ts'
import { renewalNeeded } from '#core/spec/releases.ts'
import type { Spec } from '#core/spec/spec.ts'
import { lackOfPreviousRelease } from '#core/spec/new-features.ts'
import type { SliceRenewals } from '../files/slice-renewals.ts'
import type { Images } from '../images/images.ts'
import { upgradeProblem } from '../peers/older-host.ts'
import type { Records } from '../records/records.ts'
import type { Peers } from '../peers/peers.ts'
import type { Status } from '../status/create.ts'
import type { HostStatus } from '../status/statuses.ts'

const askEveryMs = 100

export interface RenewalParts extends Pick<Status, 'violins'> {
  readonly peers: Peers
  readonly renewals: SliceRenewals
}

/** Returns the upgraded hosts on which machines of a VIOLIN run in a slice of the previous release. */
export async function hostsToRenew(
  { violins }: Pick<Status, 'violins'>,
  violin: ViolinView
): Promise<HostId[]> {
  const statuses = await violins.statusesOf(violin)
  return [...statuses].flatMap(([host, status]) => (status?.needsRenewal === true ? host : []))
}

/** Describes one of these hosts, or a slice of the VIOLIN, that runs the previous release; null: none does. */
export async function findPreviousRelease(
  parts: Pick<RenewalParts, 'violins' | 'peers'> & { readonly records: Records },
  violin: ViolinView | null,
  hosts: Iterable<HostId>,
  lacks: string
): Promise<Diagnosis | null> {
  const [problem] = [...hosts].flatMap((host) => upgradeProblem(parts.records, host, lacks) ?? [])
  if (problem !== undefined || violin === null) return problem ?? null
  const [host] = await hostsToRenew(parts, violin)
  return host === undefined ? null : renewalNeeded(violin.name, parts.peers.nameOf(host), lacks)
}

/** Describes a slice of the previous release that would get a machine with new settings, or whose image has layers; null: there is none. */
export async function findOutdatedSlice(
  { peers, images }: RenewalParts & { readonly images: Pick<Images, 'needsOf'> },
  { name, entities }: Spec,
  statuses: ReadonlyMap<HostId, Pick<HostStatus, 'needsRenewal'> | null>
): Promise<Diagnosis | null> {
  for (const entity of entities) {
    const { image, hosts } = entity
    const host = hosts[0] as HostId
    if (statuses.get(host)?.needsRenewal !== true) continue
    const lack = lackOfPreviousRelease(entity)
    if (lack !== null) return renewalNeeded(name, peers.nameOf(host), lack)
    const needs = await images.needsOf([[image.name, image.hash]])
    if (needs.get(image.name)?.format !== layeredFormat) continue
    return renewalNeeded(name, peers.nameOf(host), `cannot run the newly imported image ${image.name}`)
  }
  return null
}

export function describeRenewal({ peers }: RenewalParts, host: HostId): string {
  return `the machines that release ${oldestPeer} started on ${peers.nameOf(host)} restart with their files, and repeat \`run:\``
}

/** Renews one host after the other. `starts` ends when the machines run, because only then can they be copied. Throws ViolinError. */
export async function* renewSlices(
  parts: RenewalParts,
  violin: ViolinView,
  hosts: readonly HostId[],
  starts: AsyncIterable<Progress>,
  deadline: AbortSignal
): AsyncGenerator<Progress> {
  try {
    yield* starts
  } catch (error: unknown) {
    // A failed machine must not keep the others from the new code. It fails there again.
    if (errorData(error).code !== 'boot-failed') throw error
  }
  for (const host of hosts) {
    yield { kind: 'step', text: describeRenewal(parts, host) }
    while (!(await parts.renewals.ask(host, violin.id))) {
      if (deadline.aborted)
        throw new ViolinError(
          'timeout',
          `${parts.peers.nameOf(host)} still copies the machines of ${violin.name}`,
          'it continues there; repeat the command with a longer --timeout'
        )
      await sleep(askEveryMs)
    }
  }
}
