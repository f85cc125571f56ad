/** The script of the first process of a `netns` machine. */
import { quote } from '#core/base/shell.ts'
import { programLogPath } from '#core/routing/config-paths.ts'
import { programFailures } from '#core/routing/program-failure.ts'
import { unownedVariable } from './accounts.ts'
import { keptRootScript } from './kept-root.ts'

/**
 * Replaces the descriptors from outside of the jail, which could not be saved with its memory. Programs of containers log to
 * /proc/1/fd/1. That is the pipe of a here-document, because each of them would truncate a file.
 */
const openOutput = 'exec <<END\nEND\nexec 1<>/proc/self/fd/0 2>&1 </dev/null'

/** Opens the log for each line, because a copy of the machine replaces the file. */
const copyOutput = `while IFS= read -r line; do printf '%s\\n' "$line" >>${programLogPath}; done`

/**
 * Returns the script for a root that is ready. The shell reaps all processes while it waits. The signals of busybox's
 * `halt`, `poweroff` and `reboot` end the machine.
 */
export function firstProcessScript(tools: string, isKept: boolean): string {
  const reader = `${tools}/sh -c ${quote(copyOutput)} <&1 >/dev/null 2>&1`
  return [
    ...(isKept ? [`(${keptRootScript(tools)}) && cd / || exit`] : []),
    `echo "up $${unownedVariable}"`,
    openOutput,
    'trap exit USR1 USR2 TERM',
    ...Object.values(programFailures).map(({ status, signal }) => `trap 'exit ${status}' ${signal}`),
    `while :; do ${reader} & wait $!; done`
  ].join('\n')
}
