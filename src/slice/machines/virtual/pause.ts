/**
 * Scripts that pause the programs of a guest and write its disk. Stopping only its kernel would not do: files that are only in
 * the guest's memory would be missing from the disk. The order of the signals is that of ../paused-processes.ts.
 */
import { withVariables } from '#core/base/shell.ts'
import { readShellFile } from '#process/shell-file.ts'

const list = '/run/violin/paused'

const pause = withVariables(readShellFile('pause.sh', import.meta.url), { paused_list: list })

export const pauseScript: string = `${pause}\n`

export const resumeScript: string = `[ ! -s ${list} ] || kill -CONT $(tac ${list}) || :
rm -f ${list}
`
