/** The footer: the events, or one of the open consoles. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Console } from './console.tsx'
import type { EarlierEvent } from '../state/earlier.ts'
import type { Moment } from '../state/history.ts'
import { Icon } from './icons.tsx'
import { formatTime, Timeline } from './timeline.tsx'

export interface Consoles {
  /** Entities with a console. */
  readonly entities: readonly string[]
  /** The entity whose console is visible; null: the events are visible. */
  readonly shown: string | null
  /** Grows each time the user opens a console, also one that is visible already: its terminal gets the focus. */
  readonly openCount: number
  readonly open: (entity: string) => void
  readonly close: (entity: string) => void
  readonly showEvents: () => void
}

export function useConsoles(): Consoles {
  const [entities, setEntities] = useState<readonly string[]>([])
  const [shown, setShown] = useState<string | null>(null)
  const [openCount, setOpenCount] = useState(0)
  return {
    entities,
    shown,
    openCount,
    open: (entity) => {
      setEntities((open) => (open.includes(entity) ? open : [...open, entity]))
      setShown(entity)
      setOpenCount((count) => count + 1)
    },
    close: (entity) => {
      setEntities((open) => open.filter((one) => one !== entity))
      setShown(null)
    },
    showEvents: () => setShown(null)
  }
}

interface FooterProps {
  readonly violin: string
  readonly message: string
  readonly earlier: readonly EarlierEvent[]
  readonly moments: readonly Moment[]
  /** The chosen event; null: the present. */
  readonly past: Moment | null
  readonly choose: (moment: Moment | null) => void
  readonly replay: () => void
  readonly consoles: Consoles
}

export function Footer(props: FooterProps): VNode {
  const { violin, message, earlier, moments, past, choose, replay, consoles } = props
  const { entities, shown, openCount } = consoles
  return (
    <footer>
      <div class="tabs" role="tablist">
        <button role="tab" aria-selected={shown === null} onClick={consoles.showEvents}>
          What happened
        </button>
        {entities.map((entity) => (
          <span key={entity} class="tab">
            <button role="tab" aria-selected={shown === entity} onClick={() => consoles.open(entity)}>
              <Icon name="console" /> {entity}
            </button>
            <button
              class="plain"
              aria-label={`Close the console of ${entity}`}
              onClick={() => consoles.close(entity)}
            >
              <Icon name="close" />
            </button>
          </span>
        ))}
        <span class="message" role="status">
          {message}
        </span>
        {past !== null && <span class="past">You see {formatTime(past.at)}</span>}
        <button onClick={replay} disabled={moments.length < 2}>
          <Icon name="play" /> Replay
        </button>
        <button class={past === null ? '' : 'call'} disabled={past === null} onClick={() => choose(null)}>
          {past === null ? 'Live' : 'Back to live'}
        </button>
      </div>
      <div hidden={shown !== null}>
        <Timeline earlier={earlier} moments={moments} current={past} choose={choose} />
      </div>
      {entities.map((entity) => (
        <Console
          key={entity}
          violin={violin}
          entity={entity}
          isShown={shown === entity}
          openCount={openCount}
          left={() => focusCard(entity)}
        />
      ))}
    </footer>
  )
}

function focusCard(entity: string): void {
  document.querySelector<HTMLElement>(`[data-entity="${CSS.escape(entity)}"]`)?.focus()
}
