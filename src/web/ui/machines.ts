/** Serves the dashboard's changes of machines. The notices of the lifecycle reach the page as warnings. */
import * as z from 'zod'
import type { Service } from '#api/contract.ts'
import { requests } from '#api/requests.ts'
import type { Progress } from '#api/results.ts'
import type { Host } from '#client/base/host.ts'
import { describeInjection, injectFault } from '#client/lifecycle/inject-fault.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { ViolinError } from '#core/base/errors.ts'
import { type FaultKind, faultKinds, parseFault } from '#core/faults/kinds.ts'

const injection = z.strictObject({
  violin: z.string(),
  timeoutMs: z.int(),
  kind: z.enum(Object.keys(faultKinds) as FaultKind[]),
  groups: z.array(z.array(z.string())).min(1).max(2),
  options: z.record(z.string(), z.union([z.string(), z.boolean()]))
})

export async function power(host: Host, body: unknown): ReturnType<Service['power']> {
  const { on, filesOf: _, ...request } = requests.power.safeParse(body).data ?? rejectRequest()
  const warnings: string[] = []
  const lifecycle = new Lifecycle({ ...host, notify: (text) => warnings.push(text) })
  return { version: await lifecycle[on ? 'start' : 'stop'](request), warnings }
}

export function move(host: Host, body: unknown): AsyncIterable<Progress> {
  return change(host, (lifecycle) => lifecycle.move(requests.move.safeParse(body).data ?? rejectRequest()))
}

/** Injects a fault as `violin fault` does, and returns the lines that the command prints. */
export async function fault({ service }: Host, body: unknown): Promise<string[]> {
  const { violin, kind, groups, options, timeoutMs } = injection.safeParse(body).data ?? rejectRequest()
  return describeInjection(await injectFault(service, violin, parseFault(kind, groups, options), timeoutMs))
}

export async function* change(
  { service, dir }: Host,
  prepare: (lifecycle: Lifecycle) => Promise<AsyncIterable<Progress>>
): AsyncGenerator<Progress> {
  const notices: Progress[] = []
  const rows = await prepare(
    new Lifecycle({ service, dir, notify: (text) => notices.push({ kind: 'warning', text }) })
  )
  yield* notices
  yield* rows
}

function rejectRequest(): never {
  throw new ViolinError('usage', 'the request cannot be read', 'load the page again')
}
