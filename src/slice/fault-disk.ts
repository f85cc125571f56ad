/** Begins the fault of a disk: from outside for a disk image, and otherwise by a session that lasts as long as the fault. */
import { addAbortListener } from 'node:events'
import type { DiskFault } from '#core/faults/machine-faults.ts'
import { runAfterPause } from './entity-session.ts'
import type { MachineRun } from './entity-state.ts'
import { assertNotCopied, failure, scriptTimeoutMs, type Turn } from './fault-turn.ts'
import { diskFaultCommand } from './machines/virtual/disk-fault.ts'

export async function beginDiskFault(turn: Turn, run: MachineRun, fault: DiskFault): Promise<void> {
  assertNotCopied(turn, run)
  const { outsideDisk } = run.machine
  const begun = outsideDisk?.beginFault(fault) ?? beginSession(turn, run, fault)
  const endOnce = async (): Promise<void> => {
    const endFault = await begun.catch(() => null)
    await endFault?.()
    delete run.diskFault
  }
  // A stop can coincide with a heal.
  let ended: Promise<void> | undefined
  const end = (): Promise<void> => (ended ??= endOnce())
  // No copy may start while the fault begins.
  run.diskFault = { ...fault, end }
  try {
    await begun
  } catch (error: unknown) {
    delete run.diskFault
    throw error
  }
}

/** Returns the function that ends the fault. */
async function beginSession(turn: Turn, run: MachineRun, fault: DiskFault): Promise<() => Promise<void>> {
  const begun = Promise.withResolvers<null>()
  const healed = Promise.withResolvers<string>()
  const abort = new AbortController()
  const reply = (): Promise<string> => {
    begun.resolve(null)
    return healed.promise
  }
  const argv = diskFaultCommand(run.spec, fault)
  const session = runAfterPause(turn.entry, turn.hold, run, argv, { signal: abort.signal, reply })
  using _late = addAbortListener(turn.late, () => abort.abort())
  const result = await Promise.race([begun.promise, session])
  if (result !== null) throw failure(turn, 'disk', result)
  return async () => {
    using _limit = setTimeout(() => abort.abort(), scriptTimeoutMs)
    healed.resolve('\n')
    await session.catch(() => undefined)
  }
}
