/** Keeps a running host's records, membership, images and settings current. */
import { errorData } from '#core/base/errors.ts'
import { watchNeighbourTables } from './doctor/neighbour-tables.ts'
import type { DaemonParts } from './connect-parts.ts'
import { listenPort } from './local/ports.ts'
import { keepMembership } from './membership/create.ts'
import { followFormerName } from './membership/duplicate-identity.ts'
import { syncAfterRestore } from './recovery/first-sync.ts'
import { OwnRecord } from './peers/own-record.ts'
import { watchOwnRevocation } from './membership/own-revocation.ts'
import type { Port, PortMappings } from './nat/port-mappings.ts'
import { MetricsServer } from './metrics-server.ts'
import { Adaptations } from './moves/adaptations.ts'
import { reloadSettings } from './share/owner-policy.ts'

/** Interval of checks for new addresses, changed settings and records that expire soon. */
const maintenanceIntervalMs = 60_000
/** Interval at which the paths are checked, if it is time for it. */
const pathTimerMs = 1_000

/** Publishes this host's record, and starts the regular maintenance, which runs until `cleanup` is disposed. */
export async function startMaintenance(
  parts: DaemonParts,
  mappings: PortMappings,
  cleanup: AsyncDisposableStack
): Promise<void> {
  const { host, records, peers, loads, violins, images, changes, moves, settings, eventLog, log } = parts
  const ownRecord = cleanup.adopt(new OwnRecord(parts), (one) => one.close())
  const publish = (): Promise<boolean> => ownRecord.publish()
  // This comes first, because the former record can arrive with the first synchronisation.
  cleanup.defer(followFormerName(host, records, log, publish))
  await syncAfterRestore(parts)
  await publish()
  const checkMembership = await keepMembership(
    parts,
    { publish, inTurn: (work) => changes.inTurn(work) },
    cleanup
  )
  cleanup.defer(watchOwnRevocation(parts, publish))
  const metrics = cleanup.adopt(new MetricsServer(parts), (one) => one.close())
  const updateMetrics = (): Promise<void> =>
    metrics.update().catch((error: unknown) => eventLog.add('settings', null, errorData(error).message))
  await updateMetrics()
  const self = host.identity.id
  const adaptations = new Adaptations({
    self,
    records,
    peers,
    loads,
    violins,
    images,
    changes,
    moves,
    settings,
    eventLog
  })
  const publishSoon = (): void => {
    publish().catch((error: unknown) =>
      log.debug('host record not published', { reason: errorData(error).message })
    )
  }
  cleanup.defer(mappings.keep(() => forwardedPorts(parts), publishSoon))
  // The record names the drivers that the settings allow.
  cleanup.defer(settings.onChange(publishSoon))
  const checkNeighbours = watchNeighbourTables((text) => eventLog.add('neighbour-table-full', null, text))
  const timer = setInterval(() => {
    maintain(parts, publish)
    checkMembership()
    void updateMetrics()
    if (runsNamespaces(parts)) void checkNeighbours()
  }, maintenanceIntervalMs)
  cleanup.defer(() => clearInterval(timer))
  const pathTimer = setInterval(() => {
    adaptations
      .check(performance.now())
      .catch((error: unknown) => log.debug('paths not checked', { reason: errorData(error).message }))
  }, pathTimerMs)
  cleanup.defer(() => clearInterval(pathTimer))
}

function maintain(parts: DaemonParts, publish: () => Promise<boolean>): void {
  const { reconciler, images, invites, joinTimes, slices, log } = parts
  const logFailure = (message: string) => (error: unknown) =>
    log.warn(message, { reason: errorData(error).message })
  reconciler.refresh()
  publish().catch(logFailure('host record not published'))
  void images.sweep(Date.now())
  reloadSettings(parts)
    .then(() => slices.applyLimits())
    .catch(logFailure('settings not reloaded'))
  invites.checkExpiry().catch(logFailure('invites not checked'))
  joinTimes.check().catch(logFailure('times of joins not checked'))
}

function runsNamespaces({ reconciler }: DaemonParts): boolean {
  const running = [...reconciler.violins.all().values()]
  return running.some(({ part }) => part?.entities.some(({ driver }) => driver === 'netns'))
}

/** Returns the ports of the daemon and of the trunks of all VIOLINs. */
function forwardedPorts({ host, slices }: DaemonParts): Port[] {
  const port = listenPort(host.identity)
  const own: Port[] =
    port === null
      ? []
      : [
          { protocol: 'tcp', port },
          { protocol: 'udp', port }
        ]
  return [...own, ...slices.all().map(({ hello }): Port => ({ protocol: 'udp', port: hello.port }))]
}
