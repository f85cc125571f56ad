/** Serves the dashboard's changes of machines. The notices of the lifecycle reach the page as warnings. */
import type { Service } from '#api/contract.ts'
import { requests } from '#api/requests.ts'
import type { Progress } from '#api/results.ts'
import type { Host } from '#client/base/host.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { ViolinError } from '#core/base/errors.ts'

export async function power(host: Host, body: unknown): ReturnType<Service['power']> {
  const { on, filesOf: _, ...request } = requests.power.safeParse(body).data ?? rejectRequest()
  const warnings: string[] = []
  const lifecycle = new Lifecycle({ ...host, notify: (text) => warnings.push(text) })
  return { version: await lifecycle[on ? 'start' : 'stop'](request), warnings }
}

export function move(host: Host, body: unknown): AsyncIterable<Progress> {
  return change(host, (lifecycle) => lifecycle.move(requests.move.safeParse(body).data ?? rejectRequest()))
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
