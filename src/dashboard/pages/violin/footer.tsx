/** The footer: the events, or a console or capture. */
import type { VNode } from 'preact'
import { Action } from '../../base/action.tsx'
import type { Dock } from '../../dock/dock.ts'
import { Panes } from '../../dock/panes.tsx'
import { Tabs } from '../../dock/tabs.tsx'
import type { EarlierEvent } from '../../state/earlier.ts'
import type { Moment } from '../../state/history.ts'
import { Icon } from '../../base/icons.tsx'
import { formatTime, Timeline } from './timeline.tsx'

interface FooterProps {
  readonly violin: string
  readonly message: string
  /** Empty: none. */
  readonly warning: string
  readonly earlier: readonly EarlierEvent[]
  readonly moments: readonly Moment[]
  /** The chosen event; null: the present. */
  readonly past: Moment | null
  readonly choose: (moment: Moment | null) => void
  readonly replay: () => void
  readonly dock: Dock
}

export function Footer(props: FooterProps): VNode {
  const { violin, message, warning, earlier, moments, past, choose, replay, dock } = props
  return (
    <footer>
      {warning !== '' && <p class="behind">{warning}</p>}
      <div class="tabs">
        <Tabs dock={dock} first="What happened" label="Events, consoles and captures" />
        <span class="message" role="status">
          {message}
        </span>
        {past !== null && <span class="past">You see {formatTime(past.at)}</span>}
        <Action
          onClick={replay}
          obstacle={moments.length < 2 && 'Nothing has changed since this page was opened'}
        >
          <Icon name="play" /> Replay
        </Action>
        <Action
          class={past === null ? '' : 'call'}
          obstacle={past === null && 'The page already shows the present'}
          onClick={() => choose(null)}
        >
          {past === null ? 'Live' : 'Back to live'}
        </Action>
      </div>
      <div hidden={dock.shown !== null}>
        <Timeline earlier={earlier} moments={moments} current={past} choose={choose} />
      </div>
      <Panes violin={violin} dock={dock} />
    </footer>
  )
}
