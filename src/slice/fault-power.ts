/** Cuts and restores the power of a virtual machine. */
import { addAbortListener } from 'node:events'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import { waitsForPrograms } from '#core/status/reasons.ts'
import { type MachineRun, reportProgram } from './entity-state.ts'
import { assertNotCopied, type Turn } from './fault-turn.ts'

const pollMs = 10

/** Says that the machine is ready, and resolves when all machines of its group are. Throws ViolinError if the caller gives up. */
export async function awaitCue({ entry, late }: Turn, stream: Duplex): Promise<void> {
  const cue = Promise.withResolvers<boolean>()
  const giveUp = (): void => cue.resolve(false)
  using _limit = addAbortListener(late, giveUp)
  stream
    .once('data', () => cue.resolve(true))
    .once('end', giveUp)
    .once('close', giveUp)
    .write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from('\n')))
  if (!(await cue.promise))
    throw new ViolinError('refused', `the machines that crash with ${entry.name} were not ready`, 'try again')
}

export async function cutPower(turn: Turn, run: MachineRun): Promise<void> {
  assertNotCopied(turn, run)
  reportProgram(turn.entry)
  turn.setCrashed(true)
  await until(() => turn.entry.run !== run, turn.late)
}

export async function restorePower({ entry, setCrashed, late }: Turn): Promise<void> {
  setCrashed(false)
  await until(() => !['pending', 'booting'].includes(entry.state) || waitsForPrograms(entry.reason), late)
}

async function until(isReached: () => boolean, late: AbortSignal): Promise<void> {
  while (!isReached() && !late.aborted) await sleep(pollMs)
}
