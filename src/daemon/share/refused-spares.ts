/** Ends the failover of this owner's machines to hosts that the operator has refused. Machines that run there stay. */
import { errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { withoutSpares } from '#core/layout/edits.ts'
import { isRefusedHost, isUnbound } from '#core/layout/placement/unchosen-hosts.ts'
import { hostAsOwner } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedKeeper } from '#core/files/kept-files.ts'
import { expectedRunner, hostWithFiles } from '#core/run/claims.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'

export interface RefusedSparesParts extends HostParts<'host' | 'records' | 'settings'> {
  readonly violins: Violins
  readonly changes: ViolinEditor
}

/** Returns a warning for each VIOLIN that could not be changed, and for each host that lacks the change. */
export async function removeRefusedSpares(parts: RefusedSparesParts): Promise<string[]> {
  const { records, settings, violins, changes } = parts
  if (settings.limits.refuse.length === 0) return []
  const warnings: string[] = []
  const edit = (spec: Spec, violin: ViolinView): Spec => withoutRefused(parts, spec, violin)
  for (const violin of records.view.violins.values()) {
    const { id, name, spec } = violin
    if (spec === null || !violins.isMine(violin) || edit(spec, violin) === spec) continue
    try {
      for await (const row of changes.distribute(await changes.change(id, edit), violin))
        if (row.kind === 'warning') warnings.push(`${name}: ${row.text}`)
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      warnings.push(`machines of ${name} can still fail over to a refused host: ${message}; ${remedy}`)
    }
  }
  return warnings
}

function withoutRefused(
  { host, records, settings }: RefusedSparesParts,
  spec: Spec,
  violin: ViolinView
): Spec {
  const { runs } = violin
  const isRefused = (id: HostId): boolean =>
    id !== host.identity.id &&
    isRefusedHost({ id, ownerKeys: hostAsOwner(violin, records.view, id).owners }, settings.limits)
  return withoutSpares(spec, (entity, id) => {
    if (!isRefused(id)) return false
    if (isUnbound(entity) && !entity.hosts.every(isRefused)) return true
    const runner = expectedRunner(runs, entity) ?? entity.hosts[0]
    return ![runner, hostWithFiles(runs, entity), expectedKeeper(entity, runs)].includes(id)
  })
}
