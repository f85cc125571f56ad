/** Keeps a running host's records, membership, images and settings current. */
import type { Service } from '#api/contract.ts'
import { errorData } from '#core/base/errors.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { watchNeighbourTables } from './doctor/neighbour-tables.ts'
import type { ControlPlane } from './control-plane.ts'
import { listenPort } from './local/ports.ts'
import { keepMembership } from './membership/create.ts'
import { followFormerName } from './membership/duplicate-identity.ts'
import { syncAfterRestore } from './recovery/first-sync.ts'
import { OwnRecord } from './peers/own-record.ts'
import { watchOwnRevocation } from './membership/own-revocation.ts'
import type { Port, PortMappings } from './nat/port-mappings.ts'
import { MetricsServer } from './metrics-server.ts'
import type { HostParts } from './peers/host-parts.ts'
import type { Reconciler } from './runtime/reconciler.ts'

/** Interval of checks for new addresses, changed settings and records that expire soon. */
const maintenanceIntervalMs = 60_000
/** Interval at which the paths are checked, if it is time for it. */
const pathTimerMs = 1_000

/** Publishes this host's record, and starts the regular maintenance, which runs until `cleanup` is disposed. */
export async function startMaintenance(
  plane: ControlPlane,
  mappings: PortMappings,
  problems: Service['problems'],
  cleanup: AsyncDisposableStack
): Promise<void> {
  const { basics } = plane
  const { host, records, settings, eventLog, log } = basics
  const { admins, corrections, hintDialler } = plane.membership
  const { reconciler } = plane.runtime
  const { violins, frameContacts } = plane.status
  const { departure, adaptations } = plane.moving
  const ownRecord = cleanup.adopt(new OwnRecord({ ...basics, departure }), (one) => one.close())
  const publish = (): Promise<boolean> => ownRecord.publish()
  // This comes first, because the former record can arrive with the first synchronisation.
  cleanup.defer(followFormerName(host, records, log, publish))
  await syncAfterRestore(basics)
  await publish()
  const checkMembership = await keepMembership(
    { ...basics, admins, corrections, hintDialler },
    { publish, inTurn: (work) => plane.editing.changes.inTurn(work) },
    cleanup
  )
  cleanup.defer(watchOwnRevocation(basics, publish))
  const metrics = new MetricsServer({ ...basics, reconciler, violins, frameContacts, problems })
  cleanup.defer(() => metrics.close())
  const updateMetrics = (): Promise<void> =>
    metrics.update().catch((error: unknown) => eventLog.add('settings', null, errorData(error).message))
  await updateMetrics()
  const publishSoon = (): void => {
    publish().catch((error: unknown) =>
      log.debug('host record not published', { reason: errorData(error).message })
    )
  }
  cleanup.defer(mappings.keep(() => forwardedPorts(basics), publishSoon))
  // The record names the drivers that the settings allow.
  cleanup.defer(settings.onChange(publishSoon))
  const checkNeighbours = watchNeighbourTables((text) => eventLog.add('neighbour-table-full', null, text))
  const timer = setInterval(() => {
    maintain(plane, publish)
    checkMembership()
    void updateMetrics()
    if (runsNamespaces(reconciler)) void checkNeighbours()
  }, maintenanceIntervalMs)
  cleanup.defer(() => clearInterval(timer))
  const pathTimer = setInterval(() => {
    adaptations
      .check(performance.now())
      .catch((error: unknown) => log.debug('paths not checked', { reason: errorData(error).message }))
  }, pathTimerMs)
  cleanup.defer(() => clearInterval(pathTimer))
}

function maintain(plane: ControlPlane, publish: () => Promise<boolean>): void {
  const { log } = plane.basics
  const { invites, joinTimes } = plane.membership
  const logFailure = (message: string) => (error: unknown) =>
    log.warn(message, { reason: errorData(error).message })
  plane.runtime.reconciler.refresh()
  publish().catch(logFailure('host record not published'))
  void plane.hostImages.images.sweep(Date.now())
  plane.rights.reloadSettings().catch(logFailure('settings not reloaded'))
  invites.checkExpiry().catch(logFailure('invites not checked'))
  joinTimes.check().catch(logFailure('times of joins not checked'))
}

function runsNamespaces(reconciler: Reconciler): boolean {
  const running = [...reconciler.violins.all().values()]
  return running.some(({ part }) => part?.entities.some(isNamespace))
}

/** Returns the ports of the daemon and of the trunks of all VIOLINs. */
function forwardedPorts({ host, slices }: HostParts<'host' | 'slices'>): Port[] {
  const port = listenPort(host.identity)
  const own: Port[] =
    port === null
      ? []
      : [
          { protocol: 'tcp', port },
          { protocol: 'udp', port }
        ]
  const adopted = slices.all().filter(({ isAwaited }) => !isAwaited)
  return [...own, ...adopted.map(({ hello }): Port => ({ protocol: 'udp', port: hello.port }))]
}
