/** The panel beside the picture: details and actions of the selected entity, link, vLAN or host. */
import type { VNode } from 'preact'
import { EntityPanel } from '../../panel/entity.tsx'
import { HostPanel } from '../../panel/host.tsx'
import { LanPanel } from '../../panel/lan.tsx'
import { endsOf, LinkPanel } from '../../panel/link.tsx'
import { Overview } from '../../panel/overview.tsx'
import type { PanelProps } from '../../panel/parts.tsx'
import { focusNext } from '../../base/focus.ts'
import { Icon } from '../../base/icons.tsx'

export function Panel(props: PanelProps): VNode {
  const { show, selection, select } = props
  const entity = show.entities.find(({ name }) => selection?.kind === 'entity' && name === selection.name)
  const lan = show.lans.find(({ name }) => selection?.kind === 'lan' && name === selection.name)
  const isHost = selection?.kind === 'host'
  const ends = selection?.kind === 'link' ? endsOf(show, selection.name) : []
  const hasSelection = entity !== undefined || lan !== undefined || isHost || ends.length > 0
  const close = (): void => {
    if (entity !== undefined) focusNext(`[data-entity="${CSS.escape(entity.name)}"]`)
    select(null)
  }
  return (
    <aside class={`panel${hasSelection ? '' : ' idle'}`} aria-label="Selection">
      {hasSelection && (
        <button class="plain close" onClick={close} aria-label="Close">
          <Icon name="close" />
        </button>
      )}
      {entity !== undefined && <EntityPanel key={entity.name} {...props} entity={entity} />}
      {lan !== undefined && <LanPanel key={lan.name} {...props} lan={lan} />}
      {ends.length > 0 && <LinkPanel key={selection?.name} {...props} ends={ends} />}
      {isHost && <HostPanel {...props} name={selection.name} />}
      {!hasSelection && <Overview {...props} />}
    </aside>
  )
}
