/** Pauses machines while the daemon copies the last changes of their volumes and kept roots. */
import { once } from 'node:events'
import { type Duplex, Readable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, freezeLeaseMs, sessionFrameType } from '#core/base/session.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { assertDiskWorks, type EntityEntry, type MachineRun } from '../entity-state.ts'
import type { Hold } from '../machines/hold.ts'

/** Returns the function that serves the session of a `PauseRequest`. `entries` returns its machines in this slice. */
export function pauseSession(entries: () => EntityEntry[], hold: Hold): (stream: Duplex) => void {
  return (stream) => {
    stream.on('error', () => stream.destroy())
    pause(entries, hold, stream)
      .then(() => sendOutput(stream, Readable.from([])))
      .catch((error: unknown) => failSession(stream, error))
  }
}

async function pause(entries: () => EntityEntry[], hold: Hold, stream: Duplex): Promise<void> {
  const runs = (): MachineRun[] => entries().flatMap(({ run }) => run ?? [])
  const isChanging = (entry: EntityEntry): boolean => entry.isReconciling || hold.includes(entry)
  for (const entry of entries()) assertDiskWorks(entry)
  if (entries().some(isChanging)) throw changingError()
  await hold.whilePaused(
    (run) => runs().includes(run),
    async (paused) => {
      const assertAllPaused = (): void => {
        if (!runs().every((run) => paused.includes(run))) throw changingError()
      }
      assertAllPaused()
      if (stream.destroyed) return
      const ended = new AbortController()
      const end = (): void =>
        ended.abort(new ViolinError('timeout', 'the pause has ended too early', 'it is retried'))
      using _lease = setTimeout(end, freezeLeaseMs)
      stream.once('end', end).once('close', end)
      stream.write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from('\n')))
      await once(stream.resume(), 'data', ended).catch(() => ended.signal.throwIfAborted())
      assertAllPaused()
    }
  )
}

function changingError(): ViolinError {
  return new ViolinError('not-running-here', 'a machine starts, ends or is paused already', 'it is retried')
}
