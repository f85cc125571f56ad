/** The active faults of `violin fault`, each with the button that heals it. */
import type { VNode } from 'preact'
import type { ActiveFault } from '#core/faults/active.ts'
import { Action } from './action.tsx'
import { Icon } from './icons.tsx'
import { formatTime } from './time.ts'

export interface Healing {
  /** Why no fault can be healed; empty: all can. */
  readonly obstacle: string
  readonly heal: (fault: ActiveFault) => void
}

interface FaultListProps {
  readonly faults: readonly ActiveFault[]
  /** Absent: the list has no buttons. */
  readonly healing: Healing | undefined
  readonly class?: string
}

export function FaultList({ faults, healing, class: classes = '' }: FaultListProps): VNode | null {
  if (faults.length === 0) return null
  return (
    <ul
      class={`faults ${classes}`}
      aria-label="Active faults"
      tabIndex={healing === undefined ? 0 : undefined}
    >
      {faults.map((fault) => (
        <li key={fault.id}>
          <Icon name="fault" />
          <span>
            {fault.description + (fault.endsAt === undefined ? '' : ` until ${formatTime(fault.endsAt)}`)}
          </span>
          {healing !== undefined && (
            <Action
              class="small"
              aria-label={`Heal: ${fault.description}`}
              obstacle={healing.obstacle}
              onClick={() => healing.heal(fault)}
            >
              Heal
            </Action>
          )}
        </li>
      ))}
    </ul>
  )
}
