/**
 * A correction is a *step*: a script that a machine runs once, before its programs start. Steps are files of the copy's
 * topology, so one `apply` commits them with the exercise. They contain only files of the exercise. Each *place*, which is a
 * shared folder or a machine's own files, lists the steps that it has had.
 */
import { hash } from 'node:crypto'
import { hashOf } from '#client/lab-folder/entries.ts'
import { quote } from '#core/base/shell.ts'
import type { CorrectedFile } from '#core/class/corrected-files.ts'
import { correctionsFolder, correctorPath } from '#core/files/corrections.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { servicePaths } from '#core/routing/config-paths.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { smallFileBytes } from '#core/spec/stored-files.ts'
import { fileStamp } from '#process/file-stamp.ts'
import { readShellFile } from '#process/shell-file.ts'
import { correctFunctions } from './shell-functions.ts'

/** The place of a machine's own files. The place of a shared folder is its path. */
export const ownPlace = ''
/** The scripts and contents of one place, with paths relative to their folder. */
export type Steps = readonly EntityFile[]

/** corrector.sh has the same path. */
const archivesFolder = '/var/lib/violin/carried'

/** Exists when the steps have run since the start. */
const correctedMark = '/run/violin/corrected'

const corrector = readShellFile('corrector.sh', import.meta.url)

/** Returns the name of a step. Steps run in the order of their names, and `version` is that of the copy's record. */
export function stepName(version: number, join?: number): string {
  return `${String(version).padStart(16, '0')}-${join === undefined ? 'correct' : `join-${join}`}.step`
}

/** Returns a step with these lines, and the contents that its corrections need. */
export function stepOf(name: string, lines: readonly string[], corrected: readonly CorrectedFile[]): Steps {
  const contents = corrected.flatMap(({ next }) => (next ? { ...next, path: hashOf(next), mode: 0o600 } : []))
  return [scriptFile(name, [correctFunctions, ...lines]), ...contents]
}

/** Returns the arguments of `examine` and `correct`. */
export function argumentsOf({ path, aside, former, next }: CorrectedFile): string {
  const hashes = [former, next].map((file) => (file === undefined ? '-' : hashOf(file)))
  const modes = [former ?? next, next].map((file) => (file?.mode ?? 0).toString(8))
  return [quote(path), quote(aside), ...hashes, ...modes].join(' ')
}

/** Returns the stamp that a host gives a file of the exercise; empty for no file. */
export function stampOf(file: EntityFile | undefined): string {
  if (file === undefined) return ''
  const isStored = file.data.length > smallFileBytes && !servicePaths.includes(file.path)
  return fileStamp(file, isStored ? hashOf(file) : file.data)
}

export function archivePath(place: string, step: string): string {
  return `${archivesFolder}/${keyOf(place)}-${step}.tar`
}

export function stepsIn(entity: TopologyEntity | undefined, place: string): Steps {
  const folder = `${correctionsFolder}/${keyOf(place)}/`
  return (entity?.files ?? []).flatMap((file) =>
    file.path.startsWith(folder) ? { ...file, path: file.path.slice(folder.length) } : []
  )
}

/** Returns a machine that runs the steps of these places. */
export function withSteps(entity: TopologyEntity, places: ReadonlyMap<string, Steps>): TopologyEntity {
  const used = [...places].filter(([, steps]) => steps.length > 0)
  if (used.length === 0) return entity
  const files = used.flatMap(([place, steps]) =>
    Array.from(new Map(steps.map((file) => [file.path, file])), ([name, file]) => ({
      ...file,
      path: `${correctionsFolder}/${keyOf(place)}/${name}`
    }))
  )
  const script = scriptFile(correctorPath, [
    `machine=${quote(entity.name)}`,
    corrector,
    ...used.map(([place]) => `place ${keyOf(place)} ${quote(place)}`),
    `[ $part$failed != all ] || rm -rf ${archivesFolder}`,
    `[ $part != all ] || mkdir -p ${correctedMark}`
  ])
  // Stored copies have this script and this start of `run:`. Any change would restart their unchanged machines at the next update.
  const run = `[ -e ${correctedMark} ] || (${busyboxFirst}; sh ${correctorPath} all); ${entity.run ?? ''}`
  return { ...entity, run, files: [...entity.files, ...files, script] }
}

function keyOf(place: string): string {
  return place === ownPlace ? 'own' : hash('sha256', place).slice(0, 12)
}

function scriptFile(path: string, lines: readonly string[]): EntityFile {
  return { path, mode: 0o644, data: new TextEncoder().encode(`${lines.join('\n')}\n`) }
}
