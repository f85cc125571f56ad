/** Keeps the session with which a virtual machine has a faulty disk. */
import { addAbortListener } from 'node:events'
import type { DiskFault } from '#core/faults/machine-faults.ts'
import { runAfterPause } from './entity-session.ts'
import type { MachineRun } from './entity-state.ts'
import { assertNotCopied, failure, scriptTimeoutMs, type Turn } from './fault-turn.ts'
import { diskFaultCommand } from './machines/virtual/disk-fault.ts'

export async function beginDiskFault(turn: Turn, run: MachineRun, fault: DiskFault): Promise<void> {
  assertNotCopied(turn, run)
  const begun = Promise.withResolvers<null>()
  const healed = Promise.withResolvers<string>()
  const abort = new AbortController()
  const reply = (): Promise<string> => {
    begun.resolve(null)
    return healed.promise
  }
  const argv = diskFaultCommand(run.spec, fault)
  const session = runAfterPause(turn.entry, turn.hold, run, argv, { signal: abort.signal, reply })
  const end = async (): Promise<void> => {
    using _limit = setTimeout(() => abort.abort(), scriptTimeoutMs)
    healed.resolve('\n')
    await session.catch(() => undefined)
    delete run.diskFault
  }
  run.diskFault = { ...fault, end }
  try {
    using _limit = addAbortListener(turn.late, () => abort.abort())
    const result = await Promise.race([begun.promise, session])
    if (result !== null) throw failure(turn, 'disk', result)
  } catch (error: unknown) {
    delete run.diskFault
    throw error
  }
}
