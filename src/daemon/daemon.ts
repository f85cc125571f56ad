/**
 * Starts and ends the daemon of a host. Slices and their machines keep running without the daemon, and the next daemon
 * adopts them.
 */
import { join } from 'node:path'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { serveApi } from '#api/server.ts'
import type { Log } from '#core/base/log.ts'
import type { Mesh } from '#mesh/contract.ts'
import { connectParts, type DaemonParts } from './connect-parts.ts'
import { isGuarded, removeGuard } from './exits/guard.ts'
import { deleteIdentity, type Identity } from './local/identity.ts'
import { startMaintenance } from './maintenance.ts'
import { PortMappings } from './nat/port-mappings.ts'
import { openHost } from './open-host.ts'
import { createHostMesh } from './peers/host-mesh.ts'
import { createProblems } from './problems.ts'
import { createService } from './service.ts'

export interface DaemonOptions {
  readonly listen: readonly string[]
  /** Addresses to announce instead of the stored ones; empty: announce the stored ones. */
  readonly announce?: readonly string[]
  /** The host never starts again, so it needs no reserve on the disk. It mounts no binds. */
  readonly isTemporary?: boolean
  readonly log: Log
}

export interface Daemon {
  readonly identity: Identity
  readonly mesh: Mesh
  /** Resolves when the host has left its mesh and the daemon has to end. */
  readonly left: Promise<void>
  /** Ends the daemon; slices and their machines keep running. */
  close(): Promise<void>
}

/**
 * Starts the daemon of a host's folder. Throws ViolinError: `not-initialised`, `already-running`, `port-taken`,
 * `not-a-member`, `store-damaged`.
 */
export async function startDaemon(dir: string, options: DaemonOptions): Promise<Daemon> {
  await using cleanup = new AsyncDisposableStack()
  // When the host leaves, the API closes last, because it still has to answer the request to leave.
  const running = cleanup.use(new AsyncDisposableStack())
  const open = await openHost(dir, options.log, running)
  // Disposed after all parts that add events, and before the store, whose lock keeps other daemons from the file.
  const storing = running.use(new AsyncDisposableStack())
  const { identity } = open.host
  const listen = options.listen.length > 0 ? options.listen : identity.listen
  const { announce = [] } = options
  const relays = (): boolean => open.settings.relay
  const mappings = new PortMappings({
    secret: identity.hostSeed,
    isEnabled: () => open.settings.mapPorts,
    log: open.log
  })
  let keyMismatch: Diagnosis | null = null
  const mesh = running.adopt(
    await createHostMesh(open, {
      listen,
      announce: announce.length > 0 ? announce : identity.announce,
      mdns: open.settings.mdns,
      dialsPrivate: () => open.settings.dialPrivate,
      relays,
      onKeyMismatch: (mismatch) => void (keyMismatch = mismatch),
      forwarded: () => mappings.addresses
    }),
    (hostMesh) => hostMesh.close()
  )
  const hasLeft = Promise.withResolvers<void>()
  const onLeft = async (): Promise<void> => {
    await running.disposeAsync()
    if (isGuarded(dir)) await removeGuard(dir)
    await deleteIdentity(dir)
    await parts.plane.basics.slices.removeGroups()
  }
  const { isTemporary } = options
  const parts = connectParts(open, mesh, { onLeft, shutdown: hasLeft.resolve, isTemporary }, running)
  await adoptSlices(parts)
  const problems = createProblems(parts, () => keyMismatch)
  cleanup.adopt(await serveApi(join(dir, 'api.sock'), createService(parts, problems)), (api) => api.close())
  // The pages end before the API, which their last hand-ins need.
  cleanup.defer(() => parts.teaching.pages.close())
  open.records.attach(mesh)
  await startMaintenance(parts.plane, mappings, problems, running)
  // Only now, because a service that fails to start every second would displace all earlier events.
  storing.use(open.eventLog.store())
  storing.defer(() => open.eventLog.add('daemon-stopped', null, 'the daemon stopped'))
  resumeWork(parts, running)
  if (isTemporary !== true) open.reserve.start(() => parts.entrances.hostNetworks.joined.hasAllInterfaces)
  const owned = cleanup.move()
  return { identity, mesh, left: hasLeft.promise, close: () => owned.disposeAsync() }
}

/**
 * Adopts the running slices and their doors. Must run before the daemon handles records and requests, or entities would
 * start twice.
 */
async function adoptSlices({ doors, plane }: DaemonParts): Promise<void> {
  const { reconciler } = plane.runtime
  await doors.adopt()
  for (const slice of await plane.basics.slices.adopt()) {
    if (slice.isAwaited) reconciler.assumePublishedState(slice.violin)
    else reconciler.adopt(slice.violin, slice.hello)
  }
  await reconciler.start()
}

/** Continues what waited for this daemon. Must run after this host has published its record. */
function resumeWork(
  { plane, entrances, recovery, teaching }: DaemonParts,
  running: AsyncDisposableStack
): void {
  plane.runtime.reconciler.reconcile()
  recovery.confirmation.start(running)
  entrances.hostNetworks.start()
  void teaching.pages.update()
  void plane.hostImages.images.sweep(Date.now())
  void plane.status.pointers.publishAll()
}
