/**
 * Keeps the shared folders of a lab in sync with its folder: `lab-folder SOCKET LAB-FOLDER VIOLIN RELEASE`. It runs as the
 * user who applied the lab, and ends with the VIOLIN. `violin save` makes the same pass, and reports what fails.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectApi } from '#api/client.ts'
import { errorData } from '#core/base/errors.ts'
import { runProgram } from '#process/program.ts'
import { FolderSync } from './folder-sync.ts'
import { endOtherMirrors } from './other-mirrors.ts'
import { PassRequests } from './pass-requests.ts'
import { readRunning, RunningLab } from './running-lab.ts'
import type { SavedFolders } from './save-folders.ts'
import { Starts } from './starts.ts'

/** A pause is as long as its pass, within these limits, so a large capture that grows leaves time for other work. */
const minPauseMs = 1_000
const maxPauseMs = 10_000
/** Time for which it waits for a daemon that does not answer. */
const maxDaemonWaitMs = 3_600_000
/** Time for the process of a VIOLIN that was just deleted to end. */
const handOverMs = 500
/** A trouble is reported after this many passes in a row, because one pass can fail in a busy machine. */
const troubledPasses = 3

/** Returns whether no other process has these arguments. The kernel releases the name when a process ends. */
function isOnlyOne(args: readonly string[]): Promise<boolean> {
  const name = createHash('sha256')
    .update(JSON.stringify([process.getuid?.(), ...args]))
    .digest('hex')
  return new Promise((resolve) =>
    createServer((client) => client.destroy())
      .once('error', () => resolve(false))
      .listen(`\0violin-lab-${name}`, () => resolve(true))
  )
}

async function follow(socket: string, violin: string, lab: string): Promise<void> {
  const service = connectApi(socket)
  const sync = new FolderSync(service, lab, false)
  const requests = new PassRequests(dirname(socket), violin)
  let troublesOfStarts: readonly string[] = []
  const recentTroubles: (readonly string[])[] = []
  const onPass = ({ troubles = [] }: SavedFolders): void => void (troublesOfStarts = troubles)
  const starts = new Starts({ service, violin, lab, sync, onPass })
  void starts.watch()
  await endOtherMirrors({ socket, lab, violin })
  let answeredMs = performance.now()
  while (
    [dirname(socket), lab].every((folder) => existsSync(folder)) &&
    performance.now() - answeredMs < maxDaemonWaitMs
  ) {
    const beganMs = performance.now()
    try {
      using _pass = requests.begin()
      const running = new RunningLab(service, violin, await readRunning(service, violin))
      answeredMs = performance.now()
      if (running.folder !== lab || !running.hasFolders) return
      sync.resume()
      const { troubles = [] } = await running.save({ sync, exactFor: [] })
      // Once a machine runs, the ordinary passes find the troubles that remain.
      if (!starts.isHolding) troublesOfStarts = []
      if (!sync.isInterrupted) recentTroubles.unshift([...new Set([...troubles, ...troublesOfStarts])])
      requests.troubles = lastingTroubles(recentTroubles)
    } catch (error: unknown) {
      if (errorData(error).code === 'unknown-violin') return
    }
    await requests.pause(Math.min(maxPauseMs, Math.max(minPauseMs, performance.now() - beganMs)))
  }
}

/** Returns the troubles that the latest passes have in common, and forgets earlier passes. */
function lastingTroubles(recent: (readonly string[])[]): string[] {
  recent.splice(troubledPasses)
  const [latest = []] = recent
  return recent.length < troubledPasses
    ? []
    : latest.filter((text) => recent.every((one) => one.includes(text)))
}

runProgram(async () => {
  const args = process.argv.slice(2)
  const [socket = '', lab = '', violin = ''] = args
  if ((await isOnlyOne(args)) || (await sleep(handOverMs).then(() => isOnlyOne(args))))
    await follow(socket, violin, lab)
  return 0
})
