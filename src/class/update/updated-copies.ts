/** Takes over the copies that release 0.4.0 has updated. It made the student's files part of their topology. */
import { hashOf } from '#client/lab-folder/entries.ts'
import { correctedFiles } from '#core/class/corrected-files.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { type Machine, runScript } from './machine.ts'

const archive = '/var/lib/violin/shared.tar'
const folderList = '/var/lib/violin/shared.folders'

/** Returns the student's files among the applied ones. Their host would delete them as unedited files of the topology. */
export function workInTopology(
  applied: readonly EntityFile[],
  exercise: readonly EntityFile[]
): EntityFile[] {
  return correctedFiles(exercise, applied, hashOf).flatMap(({ next }) => next ?? [])
}

/** Returns the links and folders that an unfinished update has taken from shared folders. Throws ViolinError. */
export async function returnLeftovers(machine: Machine): Promise<void> {
  await runScript(
    machine,
    `unpack ${archive}`,
    `[ -e ${archive} ] || exit 0; cd /; tar -xf ${archive}
    while read -r mode path; do mkdir -p "$path"; chmod $mode "$path"; done <${folderList}
    rm ${archive} ${folderList}`
  )
}
