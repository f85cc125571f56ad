/** The part of a dry run that concerns the disk space for the new files of machines that restart. */
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { type NewFiles, newFilesOf, spaceProblem } from '#core/files/needed-space.ts'
import type { Change } from '#core/plan/plan.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Answers } from './protocol.ts'

/** Returns the files that each host would create after it has stopped a machine. Specs include the files of their entities. */
export function newFilesByHost(
  former: Spec | null,
  next: Spec,
  changes: readonly Change[],
  hostOf: (entity: SpecEntity) => HostId
): Map<HostId, NewFiles> {
  const running = (former?.entities ?? []).filter(({ stopped }) => stopped !== true)
  const restarts = changes.flatMap(({ kind, name }) => {
    const before = kind === 'restart' ? findByName(running, name) : undefined
    const after = findByName(next.entities, name)
    return before && after ? { before, after, stays: hostOf(before) === hostOf(after) } : []
  })
  const byHost = [...Map.groupBy(restarts, ({ after }) => hostOf(after))].flatMap(([host, ofHost]) => {
    const files = newFilesOf(
      ofHost,
      running.filter((one) => hostOf(one) === host)
    )
    return files === null ? [] : [[host, files] as const]
  })
  return new Map(byHost)
}

/** Throws ViolinError `disk-full`. A host that has not answered counts as having the space. */
export function assertSpace(
  byHost: ReadonlyMap<HostId, NewFiles>,
  answers: Answers,
  self: HostId,
  nameOf: (host: HostId) => string
): void {
  for (const [host, files] of byHost) {
    const space = answers.get(host)?.space
    const problem = space && spaceProblem(files, space, host !== self)
    if (typeof problem === 'string')
      throw new ViolinError(
        'disk-full',
        `${files.machine} could not start again on ${nameOf(host)}, so nothing was changed: ${problem}`,
        'make room there, and repeat the command'
      )
  }
}
