/** Answers `show` and `wait`, also for a VIOLIN that only other hosts know. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Pointers } from '../status/pointers.ts'
import type { StateWaiter } from '../status/state-waiter.ts'
import type { Violins } from '../status/violins.ts'

interface LookupParts {
  readonly violins: Violins
  readonly waiting: StateWaiter
  readonly pointers: Pointers
}

/** Shows a VIOLIN. If this host does not know it, finds it through the pointers that its owner publishes. */
export async function show({ violins, pointers }: LookupParts, name: string): Promise<Show> {
  try {
    return await violins.show(name)
  } catch (error: unknown) {
    if (!(error instanceof ViolinError) || error.code !== 'unknown-violin') throw error
    const found = await pointers.find(name)
    if (found !== null) return found
    // Without an owner, a name can only refer to a VIOLIN that this host knows.
    if (!/^[^@]+@.+$|^[\da-f]{64}$/.test(name)) throw error
    throw new ViolinError(
      'unknown-violin',
      `no VIOLIN ${name} found on reachable hosts`,
      'check that the host of its owner is up (violin hosts), and the name (violin list)'
    )
  }
}

/** Waits for a state. For a VIOLIN that this host does not know, only `gone` is supported. */
export async function wait(
  { waiting, pointers }: LookupParts,
  { name, for: state, timeoutMs }: Parameters<Service['wait']>[0]
): ReturnType<Service['wait']> {
  try {
    return await waiting.wait(name, state, timeoutMs)
  } catch (error: unknown) {
    const isUnknown = error instanceof ViolinError && error.code === 'unknown-violin'
    const deletion = isUnknown && state === 'gone' ? await pointers.deletionState(name) : null
    if (deletion === 'gone') return { state: deletion }
    if (deletion === null) throw error
    throw new ViolinError(
      'refused',
      `${name} is being deleted, and only its hosts can wait for the deletion`,
      'run the command on one of its hosts, or try again'
    )
  }
}
