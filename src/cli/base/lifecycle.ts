import type { Host } from '#client/base/host.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { reportLine } from '#terminal/print.ts'

/** Returns a lifecycle that prints its notices on standard error. */
export function lifecycleOf({ service, dir }: Host): Lifecycle {
  return new Lifecycle({ service, dir, notify: reportLine })
}
