/** The dashboard of one VIOLIN. Stores what the user has chosen, and arranges the parts of the page. */
import type { ComponentProps, RefObject, VNode } from 'preact'
import { useCallback, useContext, useEffect, useRef, useState } from 'preact/hooks'
import { type Actions, createActions, type Message } from '../../state/actions.ts'
import { type Dock, useDock } from '../../dock/dock.ts'
import { useEvents } from '../../state/events.ts'
import { CurrentOutage } from '../../state/outage.ts'
import { Footer } from './footer.tsx'
import { Header } from '../../components/header.tsx'
import { Help } from './help.tsx'
import type { Moment } from '../../state/history.ts'
import { useKeys } from '../../state/keys.ts'
import type { Live } from '../../state/live.ts'
import { consoleObstacle, hasConsole } from '../../panel/entity.tsx'
import { Panel } from './panel.tsx'
import { Picture } from './picture.tsx'
import { useProgramProblems } from '../../state/problems.ts'
import { usePast } from '../../state/replay.ts'
import type { Selection } from '../../state/selection.ts'
import { useTracing } from '../../trace/state.ts'
import { TracePanel } from '../../trace/trace-panel.tsx'
import { useDraft } from '../../edit/draft.ts'
import { TopologyEditor } from '../../edit/topology.tsx'
import { useView } from '../../state/view.ts'

interface DashboardProps {
  readonly violin: string
  readonly live: Live
  readonly latest: Moment
  /** Shows a VIOLIN by its id; empty: the page for a new one. */
  readonly pick: (id: string) => void
}

export function Dashboard({ violin, live, latest, pick }: DashboardProps): VNode {
  const events = useEvents(violin, live.history.moments)
  const shown = usePast(events.list ?? [])
  const problem = useContext(CurrentOutage)?.cause ?? live.problem
  const { past } = shown
  const [selection, select] = useState<Selection | null>(null)
  const view = useView()
  const tracing = useTracing(violin, selection, select)
  const chosen = { selection, select, highlight: tracing.highlight }
  const { show } = past ?? latest
  const { message, report, dock, actions } = useActions(violin, show.name)
  const isMine = live.violins?.find(({ id }) => id === violin)?.mine ?? false
  const obstacle = obstacleOf(problem, isMine, past)
  const isEditing = view.isEditing && isMine
  const draft = useDraft({ violin, name: show.name, version: latest.show.version, isOpen: isEditing, report })
  const findField = usePageKeys({ show, selection, select, view, pastKeys: shown.keys, dock, report })
  const shared = { pick, view, isMine }
  useProgramProblems(latest.show)
  useEffect(() => void (document.title = `${show.name} · VIOLIN`), [show.name])
  return (
    <div class={`app${selection === null ? '' : ' chosen'}${isEditing ? ' editing' : ''}`}>
      <Header
        violins={live.violins ?? []}
        violin={violin}
        show={show}
        problem={problem}
        select={select}
        findField={findField}
        tracing={tracing}
        {...shared}
      />
      <Picture
        current={past ?? latest}
        isPast={past !== null}
        healing={{ obstacle, heal: actions.heal }}
        live={live}
        draft={draft}
        {...shared}
        {...chosen}
      />
      {isEditing ? (
        <TopologyEditor
          draft={draft}
          selected={selection?.name ?? null}
          report={report}
          close={() => view.setEditing(false)}
        />
      ) : tracing.isOpen ? (
        <TracePanel show={show} tracing={tracing} />
      ) : (
        <Panel
          {...panelData(live, show, past)}
          {...chosen}
          actions={actions}
          captures={dock.captures.running}
          obstacle={obstacle}
        />
      )}
      <Footer
        violin={violin}
        message={message}
        warning={live.behind}
        events={events}
        {...shown}
        dock={dock}
      />
      {view.isHelp && <Help close={() => view.setHelp(false)} />}
    </div>
  )
}

interface PageKeysOptions extends Pick<ActionState, 'dock' | 'report'> {
  readonly show: Moment['show']
  readonly selection: Selection | null
  readonly select: (selection: null) => void
  readonly view: ReturnType<typeof useView>
  readonly pastKeys: ReturnType<typeof usePast>['keys']
}

/** Binds the keys of the page. Returns the reference for the field that `/` focuses. */
function usePageKeys(options: PageKeysOptions): RefObject<HTMLInputElement | null> {
  const { show, selection, select, view, pastKeys, dock, report } = options
  const findField = useRef<HTMLInputElement>(null)
  const actOn = show.entities.find(({ name }) => selection?.kind === 'entity' && name === selection.name)
  useKeys({
    ...view.keys,
    ...pastKeys,
    '/': () => findField.current?.focus(),
    c: () => (actOn && hasConsole(actOn) ? dock.openConsole(actOn.name) : report(consoleObstacle(actOn))),
    Escape: () => (view.isHelp ? view.setHelp(false) : select(null))
  })
  return findField
}

/** Returns what the panel shows. Shortcuts are known only for the present. */
function panelData(
  live: Live,
  show: Moment['show'],
  past: Moment | null
): Pick<ComponentProps<typeof Panel>, 'show' | 'hosts' | 'rates' | 'shortcuts'> {
  return { show, hosts: live.hosts, rates: live.rates, shortcuts: past === null ? live.shortcuts : null }
}

function obstacleOf(problem: string, isMine: boolean, past: Moment | null): string {
  if (problem !== '') return `The page is not up to date: ${problem}`
  if (!isMine) return 'This VIOLIN belongs to another owner'
  return past === null ? '' : 'The page shows the past; choose “Back to live” first'
}

interface ActionState {
  readonly message: Message
  readonly report: (text: string) => void
  readonly dock: Dock
  readonly actions: Actions
}

function useActions(violin: string, name: string): ActionState {
  const [message, setMessage] = useState<Message>({ text: '', isError: false })
  const report = useCallback((text: string, isError = false) => setMessage({ text, isError }), [])
  const dock = useDock(violin, name)
  const actions = createActions(violin, report, dock.openConsole, dock.captures.toggle)
  return { message, report, dock, actions }
}
