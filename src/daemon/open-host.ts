/** Opens a host's folder: identity, store, settings, images and records. */
import { join } from 'node:path'
import { limitRepeats, type Log } from '#core/base/log.ts'
import { openImageStore } from '#images/open-store.ts'
import type { ImageStore } from '#images/store.ts'
import { assertWritable } from '#process/files/writable.ts'
import type { Store } from '#store/contract.ts'
import { openOrRepair } from '#store/level.ts'
import { imageFolder } from './local/build.ts'
import { EventLog } from './events/event-log.ts'
import { loadIdentity } from './local/identity.ts'
import { findReadableSecrets } from './local/key-permissions.ts'
import { Settings } from './local/settings.ts'
import { nextGeneration } from './local/start-counter.ts'
import { hostMemoryMiB, type Host, loadHost } from './peers/host.ts'
import { renewExpiredMembership } from './membership/renewal.ts'
import { migrateFolder } from './migrations/migrate.ts'
import { Records } from './records/records.ts'
import { assertNoOlderSlices } from './recovery/older-slices.ts'
import { finishRestore } from './recovery/restore.ts'
import { copyPrograms, type Programs } from './slices/program-copy.ts'
import { ReserveKeeper } from './local/reserve-keeper.ts'

export interface OpenHost {
  readonly dir: string
  readonly host: Host
  readonly store: Store
  readonly reserve: ReserveKeeper
  readonly settings: Settings
  readonly imageStore: ImageStore
  /** The programs of this release, which an upgrade does not replace. */
  readonly programs: Programs
  readonly records: Records
  readonly eventLog: EventLog
  readonly log: Log
  /** Number of starts of this host's daemon. Slices obey the daemon with the highest number. */
  readonly generation: number
}

/**
 * Opens a host; `cleanup` closes it. Throws ViolinError: `not-initialised`, `already-running`, `not-a-member`,
 * `store-damaged`, `refused`, `disk-full`.
 */
export async function openHost(
  dir: string,
  daemonLog: Log,
  cleanup: AsyncDisposableStack
): Promise<OpenHost> {
  assertWritable(dir)
  const identity = await loadIdentity(dir)
  await assertNoOlderSlices(dir, identity.mesh)
  const reserve = new ReserveKeeper(dir, daemonLog)
  const { store, repair } = await openOrRepair(join(dir, 'store')).catch(async (error: unknown) => {
    await reserve.cancel()
    throw error
  })
  cleanup.adopt(store, (one) => one.close())
  cleanup.defer(() => reserve.close())
  await finishRestore(dir, identity, store)
  const generation = await nextGeneration(store, repair !== null)
  await migrateFolder(dir, identity.mesh, store, daemonLog)
  const imageStore = await openImageStore(imageFolder(dir))
  const programs = await copyPrograms(join(dir, 'programs'))
  const eventLog = openEventLog(dir, daemonLog)
  const log = limitRepeats(daemonLog, () => performance.now())
  const settings = await Settings.load(dir, hostMemoryMiB)
  const host = await loadHost(dir, identity, settings)
  if (reserve.hasBorrowed)
    eventLog.add('disk-full', null, `the disk of ${dir} is full; the daemon started with its reserve`)
  if (settings.notice !== null) eventLog.add('settings', null, settings.notice)
  if (repair !== null) eventLog.add('store-mended', null, `${repair}; other members send the missing records`)
  const exposed = await findReadableSecrets(dir)
  if (exposed !== null) eventLog.add('secrets-open', null, `${exposed.detail}: ${exposed.remedy}`)
  const records = cleanup.adopt(
    new Records({
      root: identity.mesh,
      self: identity.id,
      store,
      taskProgram: programs.tasks,
      eventLog,
      log
    }),
    (one) => one.close()
  )
  if (records.unread.notice !== null) eventLog.add('records-unread', null, records.unread.notice)
  await renewExpiredMembership(dir, host, records, store)
  return { dir, host, store, reserve, settings, imageStore, programs, records, eventLog, log, generation }
}

/** Continues the stored events, and marks the start of this daemon in them. */
function openEventLog(dir: string, log: Log): EventLog {
  const eventLog = new EventLog(log, dir)
  const wasKilled = eventLog.last !== null && eventLog.last.kind !== 'daemon-stopped'
  const text = `the daemon started${wasKilled ? '; the previous one was killed or lost power' : ''}`
  eventLog.add('daemon-started', null, text)
  return eventLog
}
