/** Creates the parts that make the slices of this host match the records. */
import type { HostId } from '#core/base/ids.ts'
import { diskImageFormat } from '#core/spec/image.ts'
import type { Doors } from '../doors/doors.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { Claims } from './claims.ts'
import { Handoffs } from './handoff.ts'
import { Reconciler } from './reconciler.ts'
import type { CheckpointSteps } from '../files/checkpoints/steps.ts'
import type { SentFiles } from '../files/sent-files.ts'
import { createFiles, type Files } from '../files/create.ts'
import { Binds } from '../files/binds.ts'

interface Needs extends HostParts<
  'dir' | 'host' | 'records' | 'store' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog' | 'log'
> {
  readonly doors: Doors
  readonly images: Images
  readonly isTemporary: boolean
}

export interface Runtime extends Pick<
  Files,
  | 'keptFiles'
  | 'storedVolumes'
  | 'checkpoints'
  | 'trash'
  | 'logs'
  | 'renewals'
  | 'trashForecast'
  | 'trashRequests'
> {
  readonly reconciler: Reconciler
  readonly binds: Binds
  readonly sentFiles: SentFiles
  readonly handoffs: Handoffs
  readonly checkpointSteps: CheckpointSteps
  readonly isLost: (host: HostId) => boolean
}

/** Creates the parts; `cleanup` closes them. */
export function createRuntime(needs: Needs, cleanup: AsyncDisposableStack): Runtime {
  const { dir, host, records, mesh, peers, slices, doors, images, settings, eventLog, log } = needs
  const claims = new Claims(host, records, peers, () => settings.limits, doors, slices)
  const files = createFiles(
    {
      dir,
      host,
      records,
      mesh,
      peers,
      slices,
      settings,
      eventLog,
      log,
      specOf: (violin) => images.topologyFiles.specOf(violin),
      hasDiskImage: async ({ name, image }) =>
        (await images.needsOf([[name, image.hash]])).get(name)?.format === diskImageFormat,
      runtime: {
        isLost: (one) => claims.isLost(one),
        claimOf: (violin, entity) => claims.activeClaim(violin, entity),
        refusesMachinesOf: (violin) => claims.refusesMachinesOf(violin),
        runsHere: (violin, entity) =>
          reconciler.violins.get(violin)?.entities.get(entity)?.state === 'running',
        configuredIn: (violin) => reconciler.violins.get(violin)?.part?.entities ?? null,
        isAlive: (violin, entity) =>
          ['running', 'booting'].includes(reconciler.violins.get(violin)?.entities.get(entity)?.state ?? ''),
        configured: (violin, entity) => reconciler.violins.configured(violin, entity),
        freezeOf: (violin, entity) => reconciler.violins.get(violin)?.entities.get(entity)?.run?.freeze,
        hasStarted: () => reconciler.hasStarted,
        isUnused: (id) => reconciler.isUnused(id),
        onChange: () => reconciler.reconcile()
      }
    },
    cleanup
  )
  const binds = new Binds({
    ...needs,
    specOf: (violin) => images.topologyFiles.specOf(violin),
    onChange: () => reconciler.reconcile()
  })
  const relays = (): boolean => settings.relay
  const reconciler: Reconciler = new Reconciler({ ...needs, claims, relays, binds, ...files })
  cleanup.defer(() => reconciler.close())
  cleanup.defer(settings.onChange(() => reconciler.retrySlices()))
  images.onChange(() => reconciler.reconcile())
  mesh.on(() => reconciler.reconcile())
  return {
    reconciler,
    binds,
    isLost: (one) => claims.isLost(one),
    sentFiles: files.sentFiles,
    checkpointSteps: files.checkpointSteps,
    keptFiles: files.keptFiles,
    storedVolumes: files.storedVolumes,
    checkpoints: files.checkpoints,
    trash: files.trash,
    logs: files.logs,
    renewals: files.renewals,
    trashForecast: files.trashForecast,
    trashRequests: files.trashRequests,
    handoffs: new Handoffs({ host, records, slices, peers, mesh })
  }
}
