/** The page of one copy: its map, its checks, and consoles. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { CopyView, Visit } from '#api/pages/class-page.ts'
import type { Show, Stats } from '#api/results.ts'
import { addRates, type Rates } from '#picture/rates.ts'
import { healthOf, summarize, type Summary } from '#picture/summary.ts'
import { ThemeButton } from '../components/header.tsx'
import { Icon, stateIcon } from '../base/icons.tsx'
import { type Dock, useDock } from '../dock/dock.ts'
import { Panes } from '../dock/panes.tsx'
import { Tabs } from '../dock/tabs.tsx'
import { MapView } from '../map/map-view.tsx'
import type { Selection } from '../state/selection.ts'
import type { Zoom } from '../state/view.ts'
import { Checks } from './checks.tsx'
import { formatMoment, Notice } from './parts.tsx'
import { askClass, useClassAnswer } from './requests.ts'

const copyEveryMs = 2_000

interface CopyProps {
  readonly visit: Visit
  readonly student: string
  /** Returns to the progress of all copies; null: the visitor is a student. */
  readonly leave: (() => void) | null
}

export function CopyPage(props: CopyProps): VNode {
  const { visit, student } = props
  const { value: copy, problem, refresh } = useClassAnswer(() => askClass('copy', student), copyEveryMs)
  const dock = useDock(student, student)
  const rates = useRates(copy?.stats ?? null)
  const zoom = useRef<Zoom>(null)
  const [selection, setSelection] = useState<Selection | null>(null)
  useEffect(() => void (document.title = `${visit.class} · ${copy?.name ?? student}`), [copy?.name])
  if (copy === null) return <Notice title="Loading" text={problem} />
  const { show, run } = copy
  const select = (next: Selection | null): void => {
    setSelection(next)
    if (next?.kind === 'entity') dock.openConsole(next.name)
  }
  return (
    <div class="app copy">
      <CopyHeader {...props} {...{ copy, problem }} />
      {show === null ? (
        <Notice title="This copy does not run" text="The page shows it as soon as the teacher starts it." />
      ) : (
        <MapView
          {...{ name: show.name, outline: show, show, rates, selection, select, zoom }}
          {...{ isPast: false, highlight: null, draw: null }}
        >
          <p class="dim">Click a machine to open its console.</p>
        </MapView>
      )}
      {show !== null && <Checks run={run} start={() => askClass('check', student).then(refresh)} />}
      <footer>
        <div class="tabs">
          <Tabs dock={dock} first="Machines" label="Machines and consoles" />
        </div>
        {dock.shown === null && <Machines entities={show?.entities ?? []} dock={dock} />}
        <Panes violin={student} dock={dock} />
      </footer>
    </div>
  )
}

function CopyHeader(props: CopyProps & { readonly copy: CopyView; readonly problem: string }): VNode {
  const { visit, leave, copy, problem } = props
  const summary = copy.show === null ? null : summarizeCopy(copy.show)
  const health = problem === '' ? summary?.health : 'broken'
  return (
    <header>
      {leave !== null && <button onClick={leave}>‹ All students</button>}
      <h1>
        {visit.class} <bdi>{copy.name}</bdi>
      </h1>
      <p class={`summary ${health ?? ''}`} role="status">
        {health !== undefined && <Icon name={health === 'broken' ? 'lost' : health} />}
        <span>{problem || summary?.text}</span> <small>{problem === '' && summary?.details}</small>
      </p>
      <small class="expiry">Link valid until {formatMoment(visit.expiresAt)}</small>
      <ThemeButton />
    </header>
  )
}

function summarizeCopy(show: Show): Summary {
  const isPaused = show.entities.every(({ state }) => state === 'stopped')
  return isPaused ? { health: 'starting', text: 'This copy is paused', details: '' } : summarize(show)
}

function Machines({ entities, dock }: Pick<Show, 'entities'> & { readonly dock: Dock }): VNode {
  return (
    <ul class="strip machines">
      {entities.map((entity) => (
        <li key={entity.name}>
          <button class={`event ${healthOf(entity)}`} onClick={() => dock.openConsole(entity.name)}>
            <Icon name={entity.state === 'running' ? 'console' : stateIcon(entity)} />
            <b>{entity.name}</b>
            <span>
              {entity.state === 'running'
                ? entity.nics.flatMap(({ ips }) => ips).join(', ') || 'running'
                : entity.state}
            </span>
          </button>
        </li>
      ))}
    </ul>
  )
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
