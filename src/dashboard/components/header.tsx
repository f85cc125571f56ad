/** The header: the choice of the page, the chosen VIOLIN with its state in one sentence, the search, and the view. */
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { ListRow, Show } from '#api/results.ts'
import { summarize } from '#picture/summary.ts'
import { Action } from '../base/action.tsx'
import { Find } from './find.tsx'
import { Icon } from '../base/icons.tsx'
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
  readonly select: Select
  readonly findField: RefObject<HTMLInputElement | null>
  readonly view: View
  /** The owner of this host may edit the VIOLIN. */
  readonly isMine: boolean
  readonly tracing: { readonly isOpen: boolean; readonly toggle: () => void }
}

export function Header(props: HeaderProps): VNode {
  const { violins, violin, pick, show, select, findField, view, isMine } = props
  const { health, text, details } = summarize(show)
  return (
    <header>
      <PageChoice />
      <select aria-label="VIOLIN" value={violin} onChange={({ currentTarget }) => pick(currentTarget.value)}>
        {violins.map(({ id, name, owner }, _, all) => (
          <option key={id} value={id}>
            {all.filter((one) => one.name === name).length > 1 ? `${name} of ${owner}` : name}
          </option>
        ))}
      </select>
      <p class={`summary ${health}`} role="status">
        <Icon name={health === 'broken' ? 'lost' : health === 'starting' ? 'starting' : 'good'} />
        <span>{text}</span> <small>{details}</small>
      </p>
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
      <ThemeButton />
      <button class="plain" onClick={() => view.setHelp(true)} aria-label="Keys">
        ?
      </button>
    </header>
  )
}

/** The header of a page that shows no VIOLIN. */
export function PageHeader({ children }: { readonly children?: ComponentChildren }): VNode {
  return (
    <header>
      <PageChoice />
      <p class="summary">{children}</p>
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

export function ThemeButton(): VNode {
  return (
    <button class="plain" onClick={changeTheme} aria-label="Light or dark">
      <Icon name="theme" />
    </button>
  )
}
