/** The files by which a machine of a class corrects its student's files when it starts (class/update/steps.ts). */
import type { EntityFile } from '../spec/spec.ts'

export const correctionsFolder = '/var/lib/violin/corrections'
/** Takes `own` before the host installs the files of the topology, and `all` when the shared folders are mounted. */
export const correctorPath: string = `${correctionsFolder}/violin-correct.sh`

export function isCorrection({ path }: Pick<EntityFile, 'path'>): boolean {
  return path.startsWith(`${correctionsFolder}/`)
}

/** Returns whether a machine needs its own copy of a file. A correction reads its contents from the disk of the host. */
export function isInstalled(file: EntityFile): boolean {
  return !isCorrection(file) || file.stored === undefined || !file.path.endsWith(file.stored.hash)
}

/** Returns the commands that correct a machine with these files; none if it has no corrections. */
export function correctionCommands(
  files: readonly EntityFile[],
  part: 'own' | 'all',
  contents: string
): string[] {
  return files.some(({ path }) => path === correctorPath) ? [`sh ${correctorPath} ${part} ${contents}`] : []
}
