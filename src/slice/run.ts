/**
 * Runs the process of a slice. The environment variable VIOLIN_SLICE contains its start parameters as JSON
 * (SliceStart). Log lines go to stderr. One line on stdout reports that the slice is ready.
 */
import { existsSync, watch, writeSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createLog } from '#core/base/log.ts'
import { sliceFiles, type SliceStart } from './contract.ts'
import { startUmlWithoutJail } from './machines/uml/uml.ts'
import { dropPrivileges } from './machines/uml/without-jail.ts'
import { Slice, type SliceParts } from './slice.ts'

/** If no daemon connects for this time, the slice stops, because its host no longer needs it. */
const orphanTimeoutMs = 24 * 3600 * 1000

const log = createLog((level, line) => {
  try {
    writeSync(2, `${new Date().toISOString()} ${level.padEnd(5)} ${line}\n`)
  } catch {
    // A full disk must not end the machines.
  }
}, true)

/**
 * Runs the slice and returns the exit status. The slice ends on the request `stop`, on a signal, when its folder is
 * removed, or after {@link orphanTimeoutMs} without a daemon.
 */
export async function runSlice(parts: Pick<SliceParts, 'machines' | 'program'>): Promise<number> {
  // Programs in `netns` machines inherit it. Other users cannot enter the folder with the sockets.
  process.umask(0o022)
  const start = readStart(process.env['VIOLIN_SLICE'])
  const { withoutJail } = start
  if (withoutJail !== undefined) dropPrivileges(withoutJail.user)
  await mkdir(join(start.folder, sliceFiles.entities), { recursive: true })
  const abandon = (): void => {
    log.warn('no daemon for a day')
    void slice.stop()
  }
  const { promise: ended, resolve: end } = Promise.withResolvers<number>()
  let orphan = setTimeout(abandon, orphanTimeoutMs)
  const slice = new Slice({
    ...parts,
    machines: withoutJail === undefined ? parts.machines : { ...parts.machines, uml: startUmlWithoutJail },
    start,
    log,
    ended: (error) => {
      log.info('ended', { error: error?.message ?? null })
      end(error === null ? 0 : 1)
    },
    daemonConnected: (connected) => {
      clearTimeout(orphan)
      if (!connected) orphan = setTimeout(abandon, orphanTimeoutMs)
    }
  })
  process.on('SIGTERM', () => void slice.stop())
  process.on('SIGINT', () => void slice.stop())
  await slice.listening()
  watch(start.folder, () => {
    if (existsSync(join(start.folder, sliceFiles.control))) return
    log.info('the folder was removed')
    void slice.stop()
  })
  log.info('serving', { violin: start.violin })
  // The daemon may have closed the pipe.
  process.stdout.on('error', () => undefined)
  process.stdout.write('serving\n')
  return ended
}

/** Parses the start parameters. Throws at once if they are missing or invalid. */
function readStart(text: string | undefined): SliceStart {
  if (text === undefined) throw new Error('VIOLIN_SLICE is not set: a daemon starts this program')
  const parsed = JSON.parse(text) as SliceStart
  if (typeof parsed.folder !== 'string' || typeof parsed.violin !== 'string')
    throw new Error('VIOLIN_SLICE is not a SliceStart')
  return parsed
}
