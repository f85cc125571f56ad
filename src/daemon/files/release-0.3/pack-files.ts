/** Packs the changed files of a machine one by one while its programs run, for a host or a slice of release 0.3.0. */
import { createHash } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import { extendHistory } from '#core/files/file-history.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { encodeHistory } from '#slice/copies/archive-history.ts'
import type { EntityRun } from '#slice/status.ts'
import { scriptCommand } from '../../slices/guest-tools.ts'
import type { Slice } from '../../slices/slice.ts'
import type { MachineRequest } from '../machine-streams.ts'
import { lateScript, moveScript, packScript, skippedPaths } from './pack-script.ts'
import type { PackedMoves } from './packed-moves.ts'

interface PackParts {
  readonly packedMoves: PackedMoves
  readonly entitiesOf: (violin: ViolinId) => readonly SpecEntity[]
}

/** Returns the session with the archive. Throws ViolinError. */
export async function packFiles(
  { packedMoves, entitiesOf }: PackParts,
  { slice, entity, to }: { readonly slice: Slice; readonly entity: SpecEntity; readonly to: HostId },
  { startsWith, packedAt, ...request }: MachineRequest
): Promise<Duplex> {
  const { name } = entity
  const running = findByName(entitiesOf(slice.violin), name)
  const skipped = skippedPaths(entity, running !== undefined && digestOfFiles(running) === startsWith)
  const start = (script: string): Promise<Duplex> =>
    slice.session({ ...request, argv: scriptCommand(entity, script, skipped), changedFiles: true })
  // Release 0.2.0 does not say whether it asks for a move or a copy.
  if (startsWith !== undefined || entity.snapshotSeconds === undefined) packedMoves.add(slice, name, to)
  const until = Date.now()
  const runOf = async (): Promise<EntityRun | undefined> =>
    findByName((await slice.call('status', {})).entities, name)?.run
  const run = await runOf()
  // Without its configuration, the edits would stay behind.
  if (startsWith !== undefined && run !== undefined && running === undefined)
    throw new ViolinError('refused', `its daemon has not configured ${name} yet`, 'it is retried')
  if (packedAt !== undefined) return start(lateScript(to, packedAt))
  const boot = entity.driver === 'netns' ? 'boot of a jail' : 'boot of a kernel'
  const pack = packScript(run?.isFromTree === true ? boot : 'start')
  const session = await start(startsWith === undefined ? pack : moveScript(to, until) + pack)
  if ((await runOf().catch(() => null))?.id !== run?.id) {
    session.destroy()
    throw new ViolinError('refused', `${name} has just restarted`, 'it is retried')
  }
  if (run === undefined) return session
  const history = encodeHistory(extendHistory(run.origin, { run: run.id, until }))
  session.unshift(encodeSessionFrame(sessionFrameType.stdout, history))
  return session
}

export function digestOfFiles({ files }: SpecEntity): string {
  const hash = createHash('sha256')
  for (const { path, mode, data, stored } of files)
    hash.update(JSON.stringify([path, mode, stored?.hash, data.length])).update(data)
  return hash.digest('hex')
}
