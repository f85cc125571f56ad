/**
 * The background process of a lab outlives an upgrade. It may then be unable to freeze or hold machines, so the process of this
 * release replaces it.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { ignoring } from '#core/base/errors.ts'
import { version } from '../base/version.ts'
import { lockFolder } from './folder-lock.ts'

const programPattern = /\/lab-folder(?:\.js|\/main\.ts)$/
/** Time for the current pass of such a process. A suspended one would never release the lock. */
const passWaitMs = 10_000

/** The arguments of the process, which its release follows. */
export interface Mirror {
  readonly socket: string
  readonly lab: string
  readonly violin: string
}

export function mirrorArguments({ socket, lab, violin }: Mirror): string[] {
  return [socket, lab, violin, version]
}

/** Returns the ids of the processes that other releases have started for this mirror. */
export function findOtherMirrors(mirror: Mirror): number[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return pids.map(Number).filter((pid) => {
    const line = ignoring(['ENOENT', 'ESRCH', 'EACCES', 'EPERM'], () =>
      readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    )
    const words = line?.split('\0') ?? []
    const programAt = words.findIndex((word) => programPattern.test(word))
    if (programAt === -1) return false
    const [socket, lab, violin, release] = words.slice(programAt + 1)
    return socket === mirror.socket && lab === mirror.lab && violin === mirror.violin && release !== version
  })
}

/** Ends these processes between two passes. Those of other users stay, and `violin status` names them. */
export async function endOtherMirrors(mirror: Mirror): Promise<void> {
  if (findOtherMirrors(mirror).length === 0) return
  using _lock = await lockFolder(mirror.lab, passWaitMs).catch(() => null)
  for (const pid of findOtherMirrors(mirror)) ignoring(['ESRCH', 'EPERM'], () => process.kill(pid, 'SIGKILL'))
}
