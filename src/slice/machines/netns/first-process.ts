/** The script of the first process of a `netns` machine. */
import { outputPipe, outputSources } from '#core/run/machine-output.ts'
import { keptRootScript } from './kept-root.ts'
import { quote } from '#core/base/shell.ts'

/** Opens descriptor 3 as the pipe of a here-document, from which a read never returns. */
const openIdlePipe = 'exec <<END\nEND\nexec 3<>/proc/self/fd/0'

/** The first process inherits the program of enter-jail.c as this descriptor, if it needs a filter. */
const enterDescriptor = 4

/**
 * Returns the script for a root that is ready. The shell reaps all processes while it waits. The signals of busybox's
 * `halt`, `poweroff` and `reboot` end the machine.
 */
export function firstProcessScript(tools: string, isKept: boolean, filter: string): string {
  const loop = loopScript(tools)
  // Programs of the machine can take over this process, so it needs their filter.
  const filtered = `exec /proc/self/fd/${enterDescriptor} '' / ${filter} -- ${tools}/sh -c ${quote(loop)}`
  return [
    ...(isKept ? [`(${keptRootScript(tools)}) && cd / || exit`] : []),
    filter === '' ? loop : filtered
  ].join('\n')
}

function loopScript(tools: string): string {
  // Programs of other users open their output again as /dev/stdout.
  const createPipes = `${tools}/mkfifo -m 666 ${outputSources.map(outputPipe).join(' ')}`
  // While this process reads and writes the pipes, no program gets SIGPIPE, and the slice no end of file.
  const holdPipes = outputSources.map((source, index) => `${4 + index}<>${outputPipe(source)}`).join(' ')
  return [
    `${createPipes} && exec ${holdPipes} || exit`,
    'echo up',
    openIdlePipe,
    // Descriptors from outside of the jail could not be saved with its memory. Programs of containers log to /proc/1/fd/1.
    `exec </dev/null >${outputPipe('program')} 2>&1`,
    'trap exit USR1 USR2 TERM',
    `while :; do ${tools}/sh -c 'read _' <&3 & wait $!; done`
  ].join('\n')
}
