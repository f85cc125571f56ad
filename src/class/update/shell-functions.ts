/** The shell functions of a correction, with their constants. */
import { withVariables } from '#core/base/shell.ts'
import { correctedSuffix } from '#core/class/corrected-files.ts'
import { firstStartPath, stampsFolder } from '#core/files/kept-files.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import { readShellFile } from '#process/shell-file.ts'

export const formerFrrPath: string = `${frrPath}.before-update`

export const examineFunctions: string = withVariables(readShellFile('examine.sh', import.meta.url), {
  stamps_folder: stampsFolder,
  first_start: firstStartPath,
  corrected_suffix: correctedSuffix
})

export const correctFunctions: string = [
  examineFunctions,
  readShellFile('take-over.sh', import.meta.url),
  withVariables(readShellFile('correct.sh', import.meta.url), {
    frr_path: frrPath,
    former_frr_path: formerFrrPath
  })
].join('\n')

/** Must follow {@link correctFunctions}. */
export const joinFunctions: string = readShellFile('join.sh', import.meta.url)
