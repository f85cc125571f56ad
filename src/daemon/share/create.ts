/** Creates the parts that give roles in VIOLINs, and that take rights from hosts and owners. */
import type { Service } from '#api/contract.ts'
import type { Revocations } from '../membership/revocations.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { Violins } from '../status/violins.ts'
import type { DryRuns } from '../violins/dry-run/dry-runs.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { Leftovers } from './leftovers.ts'
import {
  blockOwner,
  machinesStoppedBy,
  reloadSettings,
  revokeHost,
  setJetwayPermission
} from './owner-policy.ts'
import { SharedCopies } from './shared-copies.ts'
import { Sharing } from './sharing.ts'

interface Needs extends HostParts<
  'host' | 'records' | 'store' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog'
> {
  readonly revocations: Revocations
  readonly reconciler: Reconciler
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly dryRuns: DryRuns
}

export interface Rights {
  readonly sharing: Sharing
  /** Reads the settings again, and applies them to what runs here. */
  reloadSettings(): Promise<void>
  readonly api: Pick<
    Service,
    'share' | 'answerRole' | 'revoke' | 'refuse' | 'setJetwayPermission' | 'previewSetting'
  >
}

/** Creates the parts; `cleanup` closes them. */
export function createRights(needs: Needs, cleanup: AsyncDisposableStack): Rights {
  const copies = cleanup.adopt(new SharedCopies(needs), (one) => one.close())
  const parts = { ...needs, leftovers: new Leftovers(needs) }
  const sharing = new Sharing({ ...parts, copies })
  return {
    sharing,
    async reloadSettings() {
      await reloadSettings(parts)
      needs.slices.applyLimits()
    },
    api: {
      share: (request) => sharing.share(request),
      answerRole: (request) => sharing.answer(request),
      revoke: (request) => revokeHost(parts, request),
      refuse: ({ owner, undo = false, everywhere = false }) => blockOwner(parts, { owner, undo, everywhere }),
      setJetwayPermission: ({ owner, undo = false, bridges = [], reach = [] }) =>
        setJetwayPermission(parts, { owner, undo, bridges, reach }),
      previewSetting: async (change) => ({ stops: machinesStoppedBy(parts, change) })
    }
  }
}
