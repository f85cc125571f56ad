/** The map: the entities and the vLANs that connect them, independent of their hosts. */
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { type MapNode, arrangeMap } from '#picture/map.ts'
import { healthOf } from '#picture/summary.ts'
import type { PictureProps } from './board.tsx'
import { Icon, stateIcon } from './icons.tsx'
import { relatedTo } from '../state/selection.ts'

interface MapProps extends PictureProps {
  readonly width: number
  readonly height: number
}

export function MapView({ show, selection, select, width, height }: MapProps): VNode {
  // Positions depend only on which entities are on which vLANs, not on states.
  const shape = show.lans
    .map(({ name, ports }) => `${name} ${ports.map(({ entity }) => entity).join()}`)
    .join(';')
  const map = useMemo(() => arrangeMap(show, { width, height }), [show.id, shape, width, height])
  const related = relatedTo(show, selection)
  const near = (key: string): string => (related?.has(key) === true ? ' near' : '')
  const entities = new Map(show.entities.map((entity) => [entity.name, entity]))
  const lans = new Map(show.lans.map((lan) => [lan.name, lan]))
  const isDark = (lan: string, ends: readonly MapNode[]): boolean =>
    lans.get(lan)?.vswitch.active === null ||
    ends.some(({ id }) => entities.get(id)?.nics.some((nic) => nic.lan === lan && 'down' in nic.link))
  return (
    <div
      class={`map${related === null ? '' : ' choosing'}`}
      style={{ width: `${map.width}px`, height: `${map.height}px` }}
    >
      <svg width={map.width} height={map.height} aria-hidden="true">
        {map.links.map(({ from, to, lan, isWhole }) => (
          <g key={`${lan} ${from.id}`}>
            <path
              class={`link${near(`lan ${lan}`)}${isDark(lan, [from, to]) ? ' dark' : ''}`}
              d={`M${from.x} ${from.y}L${to.x} ${to.y}`}
            />
            {isWhole && (
              <text x={(from.x + to.x) / 2} y={(from.y + to.y) / 2 + 4}>
                {lan}
              </text>
            )}
          </g>
        ))}
      </svg>
      {map.nodes.map(({ id, entity, lan, folded, x, y }) => {
        const place = { transform: `translate(${x}px, ${y}px) translate(-50%, -50%)` }
        if (lan !== null)
          return (
            <button
              key={id}
              class={`node lan-node${near(`lan ${lan.name}`)}`}
              style={place}
              onClick={() => select({ kind: 'lan', name: lan.name })}
            >
              {lan.name} {folded > 0 && <i title={`${folded} more entities`}>+{folded}</i>}
            </button>
          )
        const current = entities.get(id) ?? entity
        if (current === null) return null
        const health = healthOf(current)
        const isSelected = selection?.kind === 'entity' && selection.name === id
        return (
          <button
            key={id}
            class={`node card ${health}${current.kind === 'router' ? ' joint' : ''}${isSelected ? ' selected' : ''}${near(`entity ${id}`)}`}
            style={place}
            onClick={() => select({ kind: 'entity', name: id })}
            data-entity={id}
            aria-pressed={isSelected}
          >
            <Icon name={stateIcon(current)} />
            <span class="name">{id}</span>
          </button>
        )
      })}
    </div>
  )
}
