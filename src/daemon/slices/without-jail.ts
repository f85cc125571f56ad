/**
 * Starts a slice on a host that cannot create jails, in place of jail.ts. slice/machines/uml/without-jail.ts continues inside
 * the slice.
 *
 * Under root, the slice becomes another user, who can enter neither the host's folder nor a private clone. So the slice's own
 * folder is its working folder, has all files that it needs, and is the start of all its paths.
 */
import { chmod, link } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { describeOwnExposure } from '#core/status/exposure.ts'
import { tinyNames } from '#images/layout.ts'
import { findJailProblem } from '#process/confinement/jail-gap.ts'
import { busyboxPath, systemFiles, systemFolderName } from '#process/guest-system.ts'
import type { SliceStart } from '#slice/contract.ts'
import { inside, nodeFlags, type SliceProgram } from './jail.ts'
import { copyProgram, makeReadableFolder } from './program-copy.ts'

const workingFolder = '/proc/self/cwd'
/** Node would resolve the working folder to its real path. */
const pathFlags = ['--preserve-symlinks', '--preserve-symlinks-main']
/** The slice reaches its logs by a descriptor. It takes the place of the filter, which only bubblewrap reads. */
const logsDescriptor = inside.filter
/** Reports the process as bubblewrap does, and closes the descriptor of that report. */
const reportAndRun = `echo "\\"child-pid\\": $$" >&3 && cd "$1" && export VIOLIN_SLICE="$2" &&
exec ${logsDescriptor}<"$3" && shift 3 && exec "$@" 3>&-`

/** The folders of slices.ts, as a slice without a jail reaches them. */
export const unjailedFolders: Readonly<Record<'folder' | 'daemon' | 'images' | 'logs', string>> = {
  folder: join(workingFolder, 'run'),
  daemon: join(workingFolder, 'daemon'),
  images: workingFolder,
  logs: `/proc/self/fd/${logsDescriptor}`
}

interface UnjailedSlice {
  readonly home: string
  /** The folder for the logs of machines; null: none. */
  readonly logs: string | null
  /** The slice's own links to the image `tiny`; null: the host has not built it. */
  readonly tiny: string | null
  readonly start: SliceStart
  /** The user id that the slice takes; null: the daemon is not root. */
  readonly user: number | null
  readonly program: SliceProgram
}

/** Completes the folder of a slice, and returns the command that starts it there. */
export async function prepareUnjailed({
  home,
  logs,
  tiny,
  start,
  user,
  program
}: UnjailedSlice): Promise<string[]> {
  const root = join(home, 'program')
  if (program.isCopy !== true) await copyProgram(program, root)
  if (tiny !== null) {
    const busybox = join(root, systemFolderName, systemFiles.busybox)
    await makeReadableFolder(dirname(busybox))
    await link(join(tiny, tinyNames.current, systemFiles.busybox), busybox)
  }
  // The folder above stays closed to all other users.
  await chmod(home, 0o711)
  const parameters: SliceStart = { ...start, hasFlowCache: false, withoutJail: { user } }
  const run = [process.execPath, ...nodeFlags, ...pathFlags, join(workingFolder, 'program', program.main)]
  return [
    busyboxPath,
    'sh',
    '-c',
    reportAndRun,
    'sh',
    home,
    JSON.stringify(parameters),
    logs ?? '/dev/null',
    ...run
  ]
}

/** Returns what `up` and `status` say while machines of this host run without a jail. */
export function unjailedWarning(): Diagnosis {
  const remedy =
    findJailProblem()?.remedy ?? 'run `violin down`, then `violin up`, because this host can now create them'
  return { detail: describeOwnExposure(userOfSlices()), remedy: `for jails: ${remedy}` }
}

function userOfSlices(): string {
  if (process.getuid?.() === 0) return 'an unprivileged user'
  try {
    return `the user ${userInfo().username}`
  } catch {
    // The user of a container often has no name.
    return `the user ${process.getuid?.()}`
  }
}
