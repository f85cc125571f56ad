/** The commands of the busybox that guests get. */
import { ViolinError } from '#core/base/errors.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { run } from '#process/spawn.ts'
import { systemRemedy } from './system.ts'

/** Returns the sorted names of its commands. Throws ViolinError `tool-missing`. */
export async function busyboxCommands(busybox: string = busyboxPath): Promise<string[]> {
  const list = await run(busybox, ['--list']).catch((error: unknown) => {
    throw new ViolinError('tool-missing', `${busybox} does not run`, systemRemedy, { cause: error })
  })
  return list
    .split('\n')
    .filter((name) => /^[\w[.-]+$/.test(name) && name !== 'busybox')
    .toSorted()
}
