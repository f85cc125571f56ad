/** Asks a daemon of any supported release what needs attention. */
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { About } from '#api/results.ts'
import type { ProblemReport } from '#core/status/problems/report.ts'

export async function readProblems(
  service: Service,
  about: About,
  request: Request<'problems'>
): Promise<ProblemReport> {
  if (!about.version.startsWith('0.5.')) return service.problems(request)
  const { problemsOfOlderDaemon } = await import('./release-0.5/problems.ts')
  return problemsOfOlderDaemon(service, about, request)
}
