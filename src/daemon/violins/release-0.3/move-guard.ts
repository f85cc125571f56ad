/** Keeps a session from reporting success if its machine moves away without the files that the session wrote. */
import { Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { fateOfPackedFiles, type MachineReport } from '#core/files/move-reports.ts'
import { failureFrame } from '#process/sessions/fail-session.ts'
import type { PackedMove, PackedMoves } from '../../files/release-0.3/packed-moves.ts'
import type { Records } from '../../records/records.ts'
import type { Reconciler } from '../../runtime/reconciler.ts'
import type { Slice } from '../../slices/slice.ts'
import type { Statuses } from '../../status/statuses.ts'

const askEveryMs = 500

export interface MoveGuardParts {
  readonly packedMoves: PackedMoves
  readonly records: Records
  readonly reconciler: Pick<Reconciler, 'entitiesToRun'>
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
  const runsHere = (): boolean => parts.reconciler.entitiesToRun(slice.violin).includes(entity)
  let hasWaited = false
  while (!session.destroyed) {
    const moves = parts.packedMoves.of(slice, entity)
    if (moves.length === 0) break
    for (const move of moves) {
      const fate = fateOfPackedFiles(await reportOf(parts, slice.violin, move), runsHere())
      if (fate === 'used') return true
      if (fate === 'discarded') parts.packedMoves.forget(slice, move)
      else {
        hasWaited = true
        await sleep(askEveryMs, undefined, { ref: false })
      }
    }
  }
  // A target may have passed the machine on between two questions.
  return hasWaited && !runsHere()
}

/** Returns the state of a machine on the target of its move; undefined: it will not run there. */
async function reportOf(
  { records, statuses, isLost }: MoveGuardParts,
  violin: ViolinId,
  { entity, to }: PackedMove
): Promise<MachineReport | undefined> {
  const { hosts = [] } = findByName(records.view.violins.get(violin)?.spec?.entities ?? [], entity) ?? {}
  if (!hosts.includes(to) || isLost(to)) return undefined
  const live = (await statuses.of(to, violin))?.entities ?? []
  // A machine boots without its daemon, and a new daemon answers before it has adopted its slices.
  const recorded = records.view.runs.get(violin)?.get(to)?.body.entities ?? []
  // The end of an earlier machine there can hide the one that waits for its files.
  return (
    live.find(({ name, state }) => name === entity && state !== 'stopped') ?? findByName(recorded, entity)
  )
}

function movedError(entity: string): ViolinError {
  return new ViolinError(
    'not-running-here',
    `${entity} has moved to another host, without the changes since the start of that move`,
    'check them, and repeat the command'
  )
}
