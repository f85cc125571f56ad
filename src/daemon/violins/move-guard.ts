/** Keeps a session from reporting success if its machine moves away without the files that the session wrote. */
import { Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { fateOfPackedFiles } from '#core/run/move-reports.ts'
import { failureFrame } from '#process/fail-session.ts'
import type { MachineFiles } from '../files/machine-files.ts'
import type { Slice } from '../slices/slice.ts'
import type { Statuses } from '../status/statuses.ts'

const askEveryMs = 500

export interface MoveGuardParts {
  readonly machineFiles: Pick<MachineFiles, 'lastMove' | 'recordedRun'>
  readonly statuses: Pick<Statuses, 'of'>
  readonly isLost: (host: HostId) => boolean
}

/** Returns the session. Its exit status waits for the end of a move, and becomes an error if the machine has left. */
export function guardAgainstMoves(
  parts: MoveGuardParts,
  slice: Slice,
  entity: string,
  session: Duplex
): Duplex {
  async function* frames(): AsyncGenerator<Uint8Array> {
    const decoder = new SessionDecoder()
    for await (const chunk of session as AsyncIterable<Uint8Array>)
      for (const { type, payload } of decoder.push(chunk)) {
        const isVoid = type === sessionFrameType.exit && (await hasMoved(parts, slice, entity, guarded))
        yield isVoid ? failureFrame(movedError(entity)) : encodeSessionFrame(type, payload)
      }
  }
  const output = Readable.from(frames(), { objectMode: false })
  // The slice closes the session after its last frame, which may still wait here. So errors of the input do not count.
  const guarded: Duplex = new Duplex({
    allowHalfOpen: false,
    read: () => void output.resume(),
    write: (chunk, _, done) => (session.writable ? void session.write(chunk, () => done()) : done()),
    final: (done) => {
      session.end()
      done()
    },
    destroy: (error, done) => {
      session.destroy()
      output.destroy()
      done(error)
    }
  })
  session.on('error', () => session.destroy())
  output.on('data', (frame) => guarded.push(frame) || output.pause())
  for (const event of ['end', 'error']) output.once(event, () => guarded.push(null))
  return guarded
}

async function hasMoved(
  parts: MoveGuardParts,
  slice: Slice,
  entity: string,
  session: Duplex
): Promise<boolean> {
  while (!session.destroyed) {
    const move = parts.machineFiles.lastMove(slice, entity)
    if (move === null || parts.isLost(move.to)) break
    const status = await parts.statuses.of(move.to, slice.violin)
    // A daemon that has just started answers before it has adopted its slices.
    const report =
      findByName(status?.entities ?? [], entity) ??
      parts.machineFiles.recordedRun(move.to, slice.violin, entity)
    const fate = status === null ? 'undecided' : fateOfPackedFiles(move.claim, report)
    if (fate !== 'undecided') return fate === 'used'
    await sleep(askEveryMs, undefined, { ref: false })
  }
  return false
}

function movedError(entity: string): ViolinError {
  return new ViolinError(
    'not-running-here',
    `${entity} has moved to another host, without the changes since the start of that move`,
    'check them, and repeat the command'
  )
}
