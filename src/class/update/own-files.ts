/** Plans the correction of the files in one machine. */
import { hashOf } from '#client/lab-folder/entries.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { quote } from '#core/base/shell.ts'
import { type CorrectedFile, correctedFiles } from '#core/class/corrected-files.ts'
import { isCorrection } from '#core/files/corrections.ts'
import { frrDaemonsPath, frrPath, hostsPath, resolvPath, vtyshPath } from '#core/routing/config-paths.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { startOf } from '../starts.ts'
import { type Conflict, forecastConflicts } from './forecast.ts'
import { type Correcting, isReadable, machineOf } from './machine.ts'
import { formerFrrPath } from './shell-functions.ts'
import { argumentsOf, ownPlace, stampOf, stepName, stepOf, type Steps, stepsIn } from './steps.ts'

const writtenAtStart = [hostsPath, '/etc/hostname', resolvPath, frrDaemonsPath, vtyshPath]

export interface OwnUpdate {
  readonly files: readonly EntityFile[]
  readonly steps: Steps
  /** The corrected frr.conf replaces one that the student has saved. */
  readonly savesFrr: boolean
  readonly notes: readonly string[]
}

/** Throws ViolinError. */
export async function planOwnFiles(parts: Correcting, next: TopologyEntity): Promise<OwnUpdate> {
  const { name, formerName = name } = next
  const applied = findByName(parts.applied.entities, formerName)
  const plain = { files: next.files, steps: [], savesFrr: false, notes: [] }
  if (applied === undefined || !parts.staying.has(formerName)) return plain
  const former = findByName(parts.former.entities, formerName) ?? applied
  const formerFiles = exerciseFiles(former)
  const appliedFiles = exerciseFiles(applied)
  const earlier = stepsIn(applied, ownPlace)
  const changed = correctedFiles(formerFiles, next.files, hashOf)
  if (changed.length === 0) return { ...plain, files: appliedFiles, steps: earlier }
  const corrected = await withPossibleWork(parts, [former, next], changed)
  const files = new Map(next.files.map((file) => [file.path, file]))
  const takeOver = ({ path }: { readonly path: string }): string =>
    `take_over ${quote(path)} ${stampOf(files.get(path))}`
  const calls = corrected.map((one) => `${argumentsOf(one)} ${stampOf(one.next)}`)
  // A signed record can have the student's versions of files, which the host would delete as unedited files of the topology.
  const work = correctedFiles(formerFiles, appliedFiles, hashOf).flatMap((one) => one.next ?? [])
  // If the step fails half-way, the host must not replace the remaining files.
  const taken = [...work, ...corrected.filter((one) => one.former !== undefined)]
  const lines = [...taken.map(takeOver), ...calls.map((call) => `correct ${call}`)]
  const step = stepOf(stepName(parts.copy.version), lines, corrected)
  if (!isReadable(parts.copy, formerName)) {
    for (const file of work) files.set(file.path, file)
    const notes = [`${formerName} does not run, so this plan cannot name its edited files`]
    return { ...plain, files: [...files.values()], steps: [...earlier, ...step], notes }
  }
  // Until the restart, a removed shared folder hides the machine's own files.
  const visible = corrected.filter(({ path }) => !isShared(applied, path))
  const conflicts = await forecastConflicts(machineOf(parts, formerName), ownPlace, visible)
  return {
    files: next.files,
    steps: parts.isUnfinished ? [...earlier, ...step] : step,
    savesFrr: conflicts.some(({ path }) => path === frrPath),
    notes: conflicts.map((conflict) => describe(name, conflict))
  }
}

function exerciseFiles({ files }: TopologyEntity): EntityFile[] {
  return files.filter((file) => !isCorrection(file))
}

/** Omits the new files that each start has written so far, and those that a shared folder hides. The host replaces them. */
async function withPossibleWork(
  { service, copy }: Correcting,
  [former, next]: readonly [TopologyEntity, TopologyEntity],
  changed: readonly CorrectedFile[]
): Promise<CorrectedFile[]> {
  const { lines } = await startOf(service, copy.id, former)
  const ofStart = new Set([
    ...writtenAtStart,
    ...lines.flatMap((line) => line.match(/(?<=> ?)\/[^\s;]+/g) ?? [])
  ])
  return changed
    .filter((one) => one.former !== undefined || !ofStart.has(one.path))
    .filter(({ path }) => !isShared(next, path))
}

function isShared({ shared = [] }: TopologyEntity, path: string): boolean {
  return shared.some((folder) => path.startsWith(`${folder.path}/`))
}

function describe(name: string, { path, aside }: Conflict): string {
  return path === frrPath
    ? `${name} gets the corrected ${path} with the student's lines; the student's file is ${formerFrrPath}`
    : `${name} keeps the student's ${path}; the corrected file is ${aside}`
}
