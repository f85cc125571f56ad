/** Creates the parts that keep, copy and move the files of machines. */
import { join } from 'node:path'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { imageFolder } from '../local/build.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { CheckpointSteps } from './checkpoints/steps.ts'
import { CheckpointStore } from './checkpoints/store.ts'
import { DiskRules } from './disk-rules.ts'
import { OwnerUsage } from './owner-usage.ts'
import { FileLosses } from './file-losses.ts'
import { FormerRoots } from './former-roots.ts'
import { FrozenMachines, type FrozenMachinesParts } from './frozen-machines.ts'
import { KeptCopies } from './kept-copies.ts'
import { KeptCopyStore } from './kept-copy-store.ts'
import { KeptFailover } from './kept-failover.ts'
import { KeptFiles } from './kept-files.ts'
import { KeptHandover, type KeptHandoverParts } from './kept-handover.ts'
import { type KeptId, KeptStore } from './kept-store.ts'
import { MachineFiles, type MachineFilesParts } from './machine-files.ts'
import { MachineMemory } from './machine-memory.ts'
import { MovedFiles, type MovedFilesParts } from './moved-files.ts'
import { openSharedNotes, SharedFiles } from './shared-files.ts'
import { PlannedRestarts, type PlannedRestartsParts } from './planned-restarts.ts'
import { Seeds } from './seeds.ts'
import { SentFiles } from './sent-files.ts'
import { SliceRenewals, type SliceRenewalsParts } from './slice-renewals.ts'
import { Snapshots, type SnapshotsParts } from './snapshots.ts'
import { StoredLogs } from './stored-logs.ts'
import { StoredVolumes } from './stored-volumes.ts'
import { ReplacedEdits } from './replaced-edits.ts'
import { Trash } from './trash.ts'
import { TrashForecast } from './trash-forecast.ts'
import { TrashRequests } from './trash-requests.ts'
import { MovedFolders } from './moved-folders.ts'

interface Needs extends HostParts<
  'dir' | 'host' | 'records' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog' | 'log'
> {
  readonly specOf: MachineFilesParts['specOf']
  readonly hasDiskImage: MovedFilesParts['hasDiskImage']
  readonly runtime: Runtime
}

/** What these parts need to know of the entities that this host runs. */
interface Runtime {
  isLost(host: HostId): boolean
  claimOf: KeptHandoverParts['claimOf']
  refusesMachinesOf: SnapshotsParts['refusesMachinesOf']
  runsHere: SnapshotsParts['runsHere']
  configuredIn: SliceRenewalsParts['configuredIn']
  isAlive: SliceRenewalsParts['isAlive']
  configured: PlannedRestartsParts['configured']
  isUnused: KeptHandoverParts['isUnused']
  freezeOf: FrozenMachinesParts['freezeOf']
  /** Returns whether this daemon has adopted the running slices. */
  hasStarted: () => boolean
  onChange: () => void
}

export interface Files {
  readonly movedFiles: MovedFiles
  readonly restarts: PlannedRestarts
  readonly renewals: SliceRenewals
  readonly frozenMachines: FrozenMachines
  readonly sentFiles: SentFiles
  readonly keptFiles: KeptFiles
  readonly storedVolumes: StoredVolumes
  readonly sharedFiles: SharedFiles
  readonly checkpoints: CheckpointStore
  readonly checkpointSteps: CheckpointSteps
  readonly replacedEdits: ReplacedEdits
  readonly formerRoots: FormerRoots
  readonly diskRules: DiskRules
  readonly logs: StoredLogs
  readonly trash: Trash
  readonly trashForecast: TrashForecast
  readonly trashRequests: TrashRequests
}

/** Creates the parts; `cleanup` closes them. */
export function createFiles(needs: Needs, cleanup: AsyncDisposableStack): Files {
  const { dir, host, slices, settings, log, runtime } = needs
  const { claimOf, configuredIn, isAlive, configured, runsHere, freezeOf, hasStarted } = runtime
  const sentFiles = new SentFiles()
  const keptFolder = join(dir, 'kept')
  const store = new KeptStore(keptFolder, slices)
  const common = { ...commonParts(needs), ...openTrash(needs, store, cleanup), sentFiles }
  const takeCopyFor: MachineFilesParts['takeCopyFor'] = (request, to) => snapshots.takeCopyFor(request, to)
  const files = new MachineFiles({ ...common, dir, takeCopyFor })
  const snapshots: Snapshots = cleanup.adopt(
    new Snapshots({
      ...common,
      files,
      folder: join(dir, 'snapshots'),
      runsHere,
      refusesMachinesOf: runtime.refusesMachinesOf,
      onOwnCopy: (violin) => movedFiles.provide(violin, configuredIn(violin) ?? [])
    }),
    (one) => one.close()
  )
  const renewals = new SliceRenewals({ ...common, files, isAlive, folder: join(dir, 'renewed') })
  const notes = cleanup.adopt(openSharedNotes(join(dir, 'shared-notes'), log), (one) => one.close())
  const sharedFiles = new SharedFiles({ ...common, store, notes, renewals, keptFolder })
  const losses = cleanup.adopt(new FileLosses({ ...common, sharedFiles, folder: join(dir, 'runs') }), (one) =>
    one.close()
  )
  const folder = join(dir, 'moved')
  const isAllowed = (): boolean => settings.moveMemory
  const memory = new MachineMemory({ ...common, isSupported: host.savesMemory, isAllowed, freezeOf, folder })
  const folders = new MovedFolders({ ...common, files, sharedFiles, keptFolder })
  const seeds = new Seeds({ ...common, files, snapshots, folder: join(dir, 'seeds') })
  const restarts = new PlannedRestarts({ ...common, snapshots, seeds, losses, configured, hasStarted })
  const { keptCopies, ...kept } = createKeptParts(needs, { ...common, store, losses }, cleanup)
  const sources = { keptCopies, files, folders, sharedFiles, memory, snapshots, seeds, restarts, renewals }
  const movedFiles: MovedFiles = new MovedFiles({ ...common, ...sources, losses, folder })
  const mayRun: FrozenMachinesParts['mayRun'] = (...machine) =>
    !hasStarted() || (claimOf(...machine) > 0 && !movedFiles.hasFailed(...machine))
  const frozenMachines = new FrozenMachines({ ...common, freezeOf, mayRun, restarts, renewals })
  const formerRoots = new FormerRoots({ ...common, keptFolder })
  const stores = { ...kept, formerRoots, sharedFiles, replacedEdits: new ReplacedEdits(common) }
  const trashForecast = new TrashForecast({
    ...common,
    keptFolder,
    checkpointsFolder: join(dir, 'checkpoints')
  })
  const trashRequests = new TrashRequests({ ...common, ...stores })
  const diskParts = { trash: common.trash, diskRules: new DiskRules(common), trashForecast, trashRequests }
  const logs = new StoredLogs({ ...common, folder: join(dir, 'logs') })
  const moving = { movedFiles, restarts, renewals, frozenMachines, sentFiles }
  return { ...stores, ...diskParts, ...moving, logs }
}

type KeptParts = Pick<Files, 'keptFiles' | 'storedVolumes' | 'checkpoints' | 'checkpointSteps'>

/** Creates the parts that work on volumes and kept roots. */
function createKeptParts(
  { dir, host, mesh, peers, runtime }: Needs,
  given: CommonParts & { trash: Trash; sentFiles: SentFiles; store: KeptStore; losses: FileLosses },
  cleanup: AsyncDisposableStack
): KeptParts & { keptCopies: KeptCopies } {
  const { claimOf, runsHere, isUnused, refusesMachinesOf } = runtime
  const hasLeft = (one: HostId): boolean => peers.isFormerMember(one) && !mesh.isMember(one)
  const common = { ...given, claimOf, isUnused, hasLeft }
  const checkpoints = new CheckpointStore({
    ...common,
    keptFolder: join(dir, 'kept'),
    images: imageFolder(dir),
    folder: join(dir, 'checkpoints')
  })
  const copying = {
    ...common,
    copies: new KeptCopyStore(join(dir, 'kept-copies')),
    assertSpace: (violin: ViolinId, bytes: number) => checkpoints.assertSpace(violin, dir, bytes)
  }
  const keptCopies = new KeptCopies({ ...copying, runsHere, refusesMachinesOf })
  cleanup.defer(() => keptCopies.close())
  const restore = (id: KeptId): Promise<void> =>
    keptFiles.finishRename(id).then(() => checkpoints.restore(id))
  const handover = new KeptHandover({ ...common, restore })
  const keptFiles: KeptFiles = new KeptFiles({
    ...common,
    handover,
    keptCopies,
    failover: new KeptFailover({ ...copying, keptCopies }),
    connect: (one) => peers.connect(one)
  })
  const storedVolumes = new StoredVolumes({ ...common, handover, keptFiles })
  const checkpointSteps = new CheckpointSteps({ ...common, dir, host, checkpoints })
  return { keptFiles, keptCopies, storedVolumes, checkpoints, checkpointSteps }
}

type CommonParts = HostParts<'records' | 'slices' | 'mesh' | 'eventLog' | 'log'> &
  Pick<MachineFilesParts, 'specOf' | 'configuredIn'> &
  Pick<
    MovedFilesParts,
    'self' | 'onChange' | 'hasDiskImage' | 'limitMiB' | 'nameOf' | 'isLost' | 'isConnected'
  >

function commonParts(needs: Needs): CommonParts {
  const { host, records, mesh, peers, slices, settings, eventLog, log, runtime } = needs
  return {
    self: host.identity.id,
    records,
    slices,
    mesh,
    eventLog,
    log,
    onChange: runtime.onChange,
    specOf: needs.specOf,
    configuredIn: runtime.configuredIn,
    hasDiskImage: needs.hasDiskImage,
    limitMiB: () => settings.keptMiB,
    nameOf: (one) => peers.nameOf(one),
    isLost: (one) => (peers.isFormerMember(one) ? !mesh.isMember(one) : runtime.isLost(one)),
    isConnected: (one) => mesh.isMember(one)
  }
}

function openTrash(
  needs: Needs,
  store: KeptStore,
  cleanup: AsyncDisposableStack
): { trash: Trash; usage: OwnerUsage } {
  const { dir, host, records, settings } = needs
  const usage = new OwnerUsage({
    dir,
    records,
    self: host.identity.id,
    budgetMiB: () => settings.ownerDiskMiB,
    ownerOfVolumes: (violin) => store.originOf(violin)?.owner
  })
  const trash = new Trash({ ...needs, usage, folder: join(dir, 'trash') })
  cleanup.defer(() => trash.close())
  return { trash, usage }
}
