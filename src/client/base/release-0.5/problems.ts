/** A daemon of release 0.5.0 has no method `problems`. So the client collects the facts through its other methods. */
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { About } from '#api/results.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import { problemsIn } from '#core/status/problems/check.ts'
import type { Facts, ViolinFacts } from '#core/status/problems/facts.ts'
import { problemOf } from '#core/status/problems/problem.ts'
import { type ProblemReport, reportProblems } from '#core/status/problems/report.ts'
import { withCode } from './check-codes.ts'
import { diagnosesOf, readSentence } from './sentences.ts'

export async function problemsOfOlderDaemon(
  service: Service,
  about: About,
  { withoutFolder = false }: Request<'problems'>
): Promise<ProblemReport> {
  const report = reportProblems(await readFacts(service, about))
  if (withoutFolder) return report
  const folder = await service.folder({})
  return { ...report, problems: [...problemsIn(folder.checks.map(withCode)), ...report.problems] }
}

async function readFacts(service: Service, about: About): Promise<Facts> {
  const [hosts, violins, networks, keyMismatch, firewalls, pages, exit] = await Promise.all([
    service.hosts({}),
    readViolins(service),
    service.networks({}),
    readKeyMismatch(service),
    service.firewalls({}).catch(() => ({ warnings: [] })),
    service.checkPages({}).catch(() => ({ checks: [] })),
    service.exit({}).catch(() => ({ use: null }))
  ])
  return {
    self: about.name,
    isRevoked: about.isRevoked === true,
    lendsByDefault: about.lendsByDefault === true,
    hosts,
    keyMismatch,
    networks: networks.map((network) => ({ ...network, diagnoses: diagnosesOf(network) })),
    firewalls: firewalls.warnings.map((text) => problemOf('firewall-drops', 'firewall', readSentence(text))),
    pages: pages.checks.map(withCode),
    exit: exit.use,
    violins
  }
}

async function readViolins(service: Service): Promise<ViolinFacts[]> {
  const rows = await service.list({})
  const shows = rows.map(async (row) => {
    // A VIOLIN can be deleted meanwhile.
    const show = await service.show({ name: row.id, brief: true }).catch(() => null)
    return show === null ? [] : { ...show, name: distinctName(row, rows) }
  })
  return (await Promise.all(shows)).flat()
}

async function readKeyMismatch(service: Service): Promise<Diagnosis | null> {
  let mismatch: string | null = null
  for await (const { kind, text } of service.events({ follow: false })) {
    // The operator may have replaced the key before this daemon started.
    if (kind === 'daemon-started') mismatch = null
    if (kind === 'network-key') mismatch ??= text
  }
  return mismatch === null ? null : readSentence(mismatch)
}
