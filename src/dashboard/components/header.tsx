/** The header: the choice of the page, the chosen VIOLIN with its state in one sentence, the search, and the view. */
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { ListRow, Show } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { listFaults } from '#core/faults/active.ts'
import { summarize } from '#picture/summary.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Action } from '../base/action.tsx'
import { Find } from './find.tsx'
import { focusNext } from '../base/focus.ts'
import { Icon } from '../base/icons.tsx'
import { formatTime } from '../base/time.ts'
import { CurrentOutage } from '../state/outage.ts'
import { ChosenPage } from '../state/page.ts'
import { HostProblems } from '../state/problems.ts'
import { changeTheme } from '../state/theme.ts'
import type { Select } from '../state/selection.ts'
import type { View } from '../state/view.ts'

interface HeaderProps {
  readonly violins: readonly ListRow[]
  readonly violin: string
  readonly pick: (id: string) => void
  readonly show: Show
  /** Why `show` is outdated; empty: it is current. */
  readonly problem: string
  readonly select: Select
  readonly findField: RefObject<HTMLInputElement | null>
  readonly view: View
  /** The owner of this host may edit the VIOLIN. */
  readonly isMine: boolean
  readonly tracing: { readonly isOpen: boolean; readonly toggle: () => void }
}

export function Header(props: HeaderProps): VNode {
  const { violins, violin, pick, show, problem, select, findField, view, isMine } = props
  const choose = (id: string): void => {
    focusNext('header select')
    pick(id)
  }
  return (
    <header>
      <OutageNotice problem={problem} />
      <PageChoice />
      <select
        aria-label="VIOLIN"
        value={violin}
        onChange={({ currentTarget }) => choose(currentTarget.value)}
      >
        {violins.map(({ id, name, owner }, _, all) => (
          <option key={id} value={id}>
            {all.filter((one) => one.name === name).length > 1 ? `${name} of ${owner}` : name}
          </option>
        ))}
      </select>
      <Summary show={show} isOutdated={problem !== ''} />
      <Find field={findField} show={show} select={select} />
      <div class="views" role="group" aria-label="View">
        <button aria-pressed={!view.isMap} onClick={() => view.setMap(false)}>
          By host
        </button>
        <button aria-pressed={view.isMap} onClick={() => view.setMap(true)}>
          Map
        </button>
      </div>
      <Action
        aria-pressed={props.tracing.isOpen}
        obstacle={view.isEditing && isMine && 'Close the editor to trace a packet'}
        onClick={props.tracing.toggle}
      >
        Trace
      </Action>
      <Action
        aria-pressed={view.isEditing && isMine}
        obstacle={!isMine && `Only an owner can edit ${show.name}`}
        onClick={() => view.setEditing(!view.isEditing)}
      >
        Edit
      </Action>
      <ManualLink />
      <ThemeButton />
      <button class="plain" onClick={() => view.setHelp(true)} aria-label="Keys">
        ?
      </button>
    </header>
  )
}

function Summary({ show, isOutdated }: { readonly show: Show; readonly isOutdated: boolean }): VNode {
  const { health, text, details } = summarize(show)
  if (isOutdated) return <p class="summary">{`Last known: ${text}`}</p>
  const icons = {
    good: 'good',
    starting: listFaults(show).length > 0 ? 'fault' : 'starting',
    broken: 'lost'
  } as const
  return (
    <p class={`summary ${health}`} role="status" title={details}>
      <Icon name={icons[health]} />
      <span>{text}</span>{' '}
      <small>
        <CodeSpans text={details} />
      </small>
    </p>
  )
}

/** Says why the page is outdated. While it is shown, pages.css dims the rest of the page. */
function OutageNotice({ problem }: { readonly problem: string }): VNode | null {
  const { cause, sinceMs } = useContext(CurrentOutage) ?? { cause: problem, sinceMs: null }
  if (cause === '') return null
  return (
    <p class="outage" role="alert">
      <Icon name="lost" />{' '}
      <b>{sinceMs === null ? 'Not up to date:' : `Not updated since ${formatTime(sinceMs)}:`}</b>{' '}
      <CodeSpans text={printable(cause)} />
    </p>
  )
}

/** The header of a page that shows no VIOLIN. */
export function PageHeader({
  children,
  problem = ''
}: {
  readonly children?: ComponentChildren
  readonly problem?: string
}): VNode {
  return (
    <header>
      <OutageNotice problem={problem} />
      <PageChoice />
      <p class="summary">{children}</p>
      <ManualLink />
      <ThemeButton />
    </header>
  )
}

function PageChoice(): VNode {
  const { pages, page, setPage } = useContext(ChosenPage)
  return (
    <nav class="pages" aria-label="Pages">
      {pages.map(({ id, title }) => (
        <button key={id} aria-current={page === id && 'page'} onClick={() => setPage(id)}>
          {title}
          {id === 'problems' && <ProblemCount />}
        </button>
      ))}
    </nav>
  )
}

function ProblemCount(): VNode | null {
  const problems = useContext(HostProblems).value ?? []
  if (problems.length === 0) return null
  const worst = problems.some(({ severity }) => severity === 'error') ? 'error' : 'warning'
  return <span class={`severity ${worst}`}>{problems.length}</span>
}

function ManualLink(): VNode {
  return (
    <a class="plain" href="manual/" target="_blank">
      Manual
    </a>
  )
}

export function ThemeButton(): VNode {
  return (
    <button class="plain" onClick={changeTheme} aria-label="Light or dark">
      <Icon name="theme" />
    </button>
  )
}
