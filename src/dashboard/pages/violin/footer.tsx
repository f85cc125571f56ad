/** The footer: the events, or a console or capture. */
import type { VNode } from 'preact'
import { CodeSpans } from '../../base/code-spans.tsx'
import { Action } from '../../base/action.tsx'
import type { Dock } from '../../dock/dock.ts'
import { Panes } from '../../dock/panes.tsx'
import { Tabs } from '../../dock/tabs.tsx'
import type { Message } from '../../state/actions.ts'
import type { Events } from '../../state/events.ts'
import type { Past } from '../../state/replay.ts'
import { Icon } from '../../base/icons.tsx'
import { formatTime } from '../../base/time.ts'
import { Timeline } from './timeline.tsx'

interface FooterProps extends Past {
  readonly violin: string
  readonly message: Message
  /** Empty: none. */
  readonly warning: string
  readonly events: Events
  readonly dock: Dock
}

export function Footer(props: FooterProps): VNode {
  const { violin, message, warning, events, chosen, past, choose, replay, dock } = props
  return (
    <footer>
      {warning !== '' && (
        <p class="behind">
          <CodeSpans text={warning} />
        </p>
      )}
      <div class="tabs">
        <Tabs dock={dock} first="What happened" label="Events, consoles and captures" />
        <span class={`message${message.isError ? ' broken' : ''}`} role="status">
          <CodeSpans text={message.text} />
        </span>
        {past !== null && <span class="past">You see {formatTime(past.at)}</span>}
        <Action
          onClick={() => replay?.()}
          obstacle={replay === null && 'Nothing has happened since this page was opened'}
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
      <div class="timeline" hidden={dock.shown !== null}>
        <Timeline {...events} chosen={chosen} choose={choose} />
      </div>
      <Panes violin={violin} dock={dock} />
    </footer>
  )
}
