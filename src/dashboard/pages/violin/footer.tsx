/** The footer: the events, or a console or capture. */
import type { VNode } from 'preact'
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
        <button onClick={replay} disabled={moments.length < 2}>
          <Icon name="play" /> Replay
        </button>
        <button class={past === null ? '' : 'call'} disabled={past === null} onClick={() => choose(null)}>
          {past === null ? 'Live' : 'Back to live'}
        </button>
      </div>
      <div hidden={dock.shown !== null}>
        <Timeline earlier={earlier} moments={moments} current={past} choose={choose} />
      </div>
      <Panes violin={violin} dock={dock} />
    </footer>
  )
}
