/** Updates a door whenever the network of this host changes. */
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { Door } from './door.ts'
import { monitorNetwork } from './monitor.ts'

const subjects = { links: 'network devices', routes: 'routes' }

/** Returns a door that also breaks if its monitor ends, or if `update` calls `fail`. A closed door never breaks. */
export function monitoredDoor(
  door: Door,
  subject: 'links' | 'routes',
  update: (isClosed: () => boolean, fail: (why: string) => void) => Promise<void>
): Door {
  const { promise: broken, resolve } = Promise.withResolvers<string>()
  const loop: ReconcileLoop = new ReconcileLoop(() => update(() => loop.isClosed, fail))
  const fail = (why: string): void => (loop.isClosed ? undefined : resolve(why))
  void door.broken.then(fail)
  const monitor = monitorNetwork(
    subject,
    () => void loop.update(),
    () => fail(`cannot watch the ${subjects[subject]} of this host`)
  )
  // The network may have changed before the monitor started.
  void loop.update()
  const close = async (): Promise<void> => {
    const updated = loop.close()
    monitor.close()
    await door.close()
    await updated
  }
  return { ...door, broken, close }
}
