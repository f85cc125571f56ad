/** Icons. Each state has its own shape, because not everyone can distinguish the colours. */
import type { VNode } from 'preact'
import { endedProgramOf, type EntityState, healthOf } from '#picture/summary.ts'

const paths = {
  running: 'M8 5.2a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6z',
  starting: 'M8 3.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM8 5v6a3 3 0 0 0 0-6z',
  stopped: 'M5 5h6v6H5zM6.2 6.2v3.6h3.6V6.2z',
  failed: 'M4.2 3 8 6.8 11.8 3 13 4.2 9.2 8l3.8 3.8-1.2 1.2L8 9.2 4.2 13 3 11.8 6.8 8 3 4.2z',
  lost: 'M8 1.8 15 14H1zM8 4.6 3.4 12.7h9.2zM7.3 7h1.4v3.2H7.3zm0 3.9h1.4v1.2H7.3z',
  fault: 'M9.5 1.5 3.5 9h3.7l-.7 5.5 6-7.5H8.8z',
  good: 'M6.4 10.1 3.6 7.3 2.4 8.5l4 4 7.2-7.3-1.2-1.2z',
  skipped: 'M3.5 7.1h9v1.8h-9z',
  moved: 'M2 7.2h8.6L7.8 4.4 9 3.2 13.8 8 9 12.8l-1.2-1.2 2.8-2.8H2z',
  console: 'M2.6 3.6 7 8l-4.4 4.4-1.2-1.2L4.6 8 1.4 4.8zM7.5 11h6v1.6h-6z',
  capture:
    'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zm0 1.5a4.5 4.5 0 1 1 0 9 4.5 4.5 0 0 1 0-9zm0 2a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5z',
  conditions: 'M2 4.2h12v1.4H2zm0 6.2h12v1.4H2zM4.5 2.5h2v4.8h-2zm5 6.2h2v4.8h-2z',
  play: 'M4.5 2.5v11l8-5.5z',
  close: 'M4.2 3 8 6.8 11.8 3 13 4.2 9.2 8l3.8 3.8-1.2 1.2L8 9.2 4.2 13 3 11.8 6.8 8 3 4.2z',
  theme: 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zm0 1.5v9a4.5 4.5 0 0 1 0-9z'
} as const

export type IconName = keyof typeof paths

export function Icon({ name, label }: { readonly name: IconName; readonly label?: string }): VNode {
  const hidden = label === undefined
  return (
    <svg
      class="icon"
      viewBox="0 0 16 16"
      aria-hidden={hidden}
      {...(hidden ? {} : { role: 'img', 'aria-label': label })}
    >
      <path d={paths[name]} fill-rule="evenodd" />
    </svg>
  )
}

export function stateIcon(entity: EntityState): IconName {
  if (entity.state === 'unreachable') return 'lost'
  const health = healthOf(entity)
  if (health === 'broken') return 'failed'
  if (health === 'starting') return entity.faults === undefined ? 'starting' : 'fault'
  return entity.state === 'stopped' || endedProgramOf(entity) !== null ? 'stopped' : 'running'
}
