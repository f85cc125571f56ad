/** The page of one copy: its map, its task and results, consoles and captures. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { CopyView, Visit } from '#api/pages/class-page.ts'
import type { Show, Stats } from '#api/results.ts'
import { addRates, type Rates } from '#picture/rates.ts'
import { summarize, type Summary } from '#picture/summary.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { ThemeButton } from '../components/header.tsx'
import { Icon } from '../base/icons.tsx'
import { useDock } from '../dock/dock.ts'
import { MapView } from '../map/map-view.tsx'
import type { Selection } from '../state/selection.ts'
import type { Zoom } from '../state/view.ts'
import { useTracing } from '../trace/state.ts'
import { TracePanel } from '../trace/trace-panel.tsx'
import { CourseworkPanel } from './coursework.tsx'
import { useFocusAfter } from './focus.ts'
import { LinkCaptures, MachineDock } from './machines.tsx'
import { formatMoment, Loading, Notice, OldBanner } from './parts.tsx'
import { askClass, useClassAnswer } from './requests.ts'
import { SocketWarning } from './socket-warning.tsx'

const copyEveryMs = 2_000

interface CopyProps {
  readonly visit: Visit
  readonly student: string
  /** Returns to the progress of all copies; null: the visitor is a student. */
  readonly leave: (() => void) | null
}

export function CopyPage(props: CopyProps): VNode {
  const { visit, student, leave } = props
  const readCopy = async () => ({ askedMs: performance.now(), ...(await askClass('copy', student)) })
  const { value: copy, problem, answeredAt, refresh } = useClassAnswer(readCopy, copyEveryMs)
  const dock = useDock(student, student)
  const rates = useRates(copy?.stats ?? null)
  const zoom = useRef<Zoom>(null)
  const [selection, setSelection] = useState<Selection | null>(null)
  const tracing = useTracing(student, selection, setSelection, ({ from, ...target }) =>
    askClass('trace', student, { entity: from, ...target })
  )
  useEffect(() => void (document.title = `${visit.class} · ${copy?.name ?? student}`), [copy?.name])
  useFocusAfter(copy === null, leave === null ? 'header h1' : 'header .leave')
  useFocusAfter(tracing.isOpen, '.trace-toggle')
  if (copy === null) return <Loading problem={problem} />
  const { show } = copy
  const entities = show?.entities ?? []
  const canReset = visit.student !== null || visit.canManage
  const isTracing = tracing.isOpen && show !== null
  const select = (next: Selection | null): void => {
    setSelection(next)
    if (next?.kind === 'entity' && !isTracing) dock.openConsole(next.name)
  }
  return (
    <div class={`app copy${problem === '' ? '' : ' old'}`}>
      <div class="banners">
        <OldBanner problem={problem} answeredAt={answeredAt} />
        <SocketWarning />
      </div>
      <CopyHeader {...props} copy={copy} isOld={problem !== ''} />
      {show === null ? (
        <Notice title="This copy does not run" text="The page shows it as soon as the teacher starts it." />
      ) : (
        <MapView
          name={show.name}
          outline={show}
          show={show}
          rates={problem === '' ? rates : null}
          selection={selection}
          select={select}
          zoom={zoom}
          isPast={false}
          highlight={tracing.highlight}
          draw={null}
        >
          <button class="trace-toggle" aria-pressed={isTracing} onClick={tracing.toggle}>
            Trace
          </button>
          <LinkCaptures show={show} selection={selection} dock={dock} />
          {selection === null && !isTracing && (
            <p class="dim">Click a machine for its console, or a link to capture.</p>
          )}
        </MapView>
      )}
      {isTracing && <TracePanel show={show} tracing={tracing} />}
      <CourseworkPanel
        student={student}
        copy={copy}
        refresh={refresh}
        isOwn={visit.student !== null}
        isPaused={show !== null && isPaused(show)}
        isHidden={isTracing}
      />
      <MachineDock student={student} dock={dock} entities={entities} canReset={canReset} refresh={refresh} />
    </div>
  )
}

function CopyHeader(props: CopyProps & { readonly copy: CopyView; readonly isOld: boolean }): VNode {
  const { visit, leave, copy, isOld } = props
  const summary = copy.show === null || isOld ? null : summarizeCopy(copy.show)
  const health = summary?.health
  return (
    <header>
      {leave !== null && (
        <button class="leave" onClick={leave}>
          ‹ All students
        </button>
      )}
      <h1 tabIndex={-1}>
        {visit.class} <bdi>{copy.name}</bdi>
      </h1>
      <p class={`summary ${health ?? ''}`} role="status">
        {health !== undefined && <Icon name={health === 'broken' ? 'lost' : health} />}
        <span>{summary?.text}</span>{' '}
        <small>
          <CodeSpans text={summary?.details ?? ''} />
        </small>
      </p>
      <small class="expiry">Link valid until {formatMoment(visit.expiresAt)}</small>
      <ThemeButton />
    </header>
  )
}

function isPaused({ entities }: Show): boolean {
  return entities.every(({ state }) => state === 'stopped')
}

function summarizeCopy(show: Show): Summary {
  return isPaused(show) ? { health: 'starting', text: 'This copy is paused', details: '' } : summarize(show)
}

function useRates(stats: Stats | null): Rates {
  const [rates, setRates] = useState<Rates>(new Map())
  const latest = useRef<Stats | null>(null)
  useEffect(() => {
    const before = latest.current
    latest.current = stats
    setRates((known) => (stats === null ? new Map() : addRates(known, before, stats)))
  }, [stats])
  return rates
}
