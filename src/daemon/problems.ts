/** Collects the facts from which src/core/status/problems lists what needs attention. */
import type { Service } from '#api/contract.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import { separatedFolders } from '#core/run/shared-folders.ts'
import { problemsIn } from '#core/status/problems/check.ts'
import type { Facts, ViolinFacts } from '#core/status/problems/facts.ts'
import { reportProblems } from '#core/status/problems/report.ts'
import type { DaemonParts } from './connect-parts.ts'
import { folderState } from './doctor/folder.ts'
import { localMembership } from './peers/host.ts'

/** Returns the method `problems` of the local API. */
export function createProblems(parts: DaemonParts, keyMismatch: () => Diagnosis | null): Service['problems'] {
  return async ({ withoutFolder = false }) => {
    const [facts, folder] = await Promise.all([
      readFacts(parts, keyMismatch()),
      withoutFolder ? null : folderState(parts.plane.basics.dir)
    ])
    const { problems, checks } = reportProblems(facts)
    return { problems: [...problemsIn(folder?.checks ?? []), ...problems], checks }
  }
}

async function readFacts(
  { plane, entrances, teaching }: DaemonParts,
  keyMismatch: Diagnosis | null
): Promise<Facts> {
  const { host, records, settings } = plane.basics
  const { hostNetworks } = entrances
  // A part that cannot be read must not hide the problems of the others.
  const [hosts, violins, firewalls, pages, exit] = await Promise.all([
    plane.status.api.hosts({ maxLoads: 0 }),
    readViolins(plane),
    hostNetworks.firewallProblems().catch(() => []),
    teaching.pages.checks().catch(() => []),
    hostNetworks.exits.upkeep.use().catch(() => null)
  ])
  return {
    self: host.identity.name,
    id: host.identity.id,
    isRevoked: localMembership(host, records) === 'revoked',
    lendsByDefault: settings.lendsByDefault,
    hosts,
    keyMismatch,
    networks: hostNetworks.listOwn(),
    sentRequests: hostNetworks.sentRequests.list(),
    firewalls,
    pages,
    exit,
    violins
  }
}

/** Does not wait for the counters of a silent slice. */
async function readViolins({ basics, status, hostImages }: DaemonParts['plane']): Promise<ViolinFacts[]> {
  const { violins } = status
  const { images } = hostImages
  const rows = await violins.list()
  const shows = rows.map(async (row) => {
    // A VIOLIN can be deleted meanwhile.
    const show = await violins.show(row.id, 'brief').catch(() => null)
    const view = basics.records.view.violins.get(row.id as ViolinId)
    if (show === null || view === undefined) return []
    const separated = separatedFolders(images.topologyFiles.specOf(view)?.entities ?? [], ({ name }) => {
      const machine = findByName(show.entities, name)
      return machine === undefined || machine.state === 'stopped' ? null : machine.host
    })
    return { ...show, name: distinctName(row, rows), separatedFolders: separated }
  })
  return (await Promise.all(shows)).flat()
}
