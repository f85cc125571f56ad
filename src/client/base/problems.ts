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
  // `status` must also be able to name a daemon that is too old.
  if (!/^0\.[1-5]\./.test(about.version)) return service.problems(request)
  const { problemsOfOlderDaemon } = await import('./release-0.5/problems.ts')
  return problemsOfOlderDaemon(service, about, request)
}
