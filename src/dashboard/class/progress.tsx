/** The teacher's page: the state of the class, and its actions. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ProgressRow, Visit } from '#api/pages/class-page.ts'
import { type Progress, progressOf } from '#core/class/progress.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { ThemeButton } from '../components/header.tsx'
import { Icon } from '../base/icons.tsx'
import { useFocusAfter } from './focus.ts'
import { type Managing, useManaging } from './manage.tsx'
import { Loading, OldBanner } from './parts.tsx'
import { ProgressTable } from './progress-table.tsx'
import { askClass, failureText, useClassAnswer } from './requests.ts'

const progressEveryMs = 2_000

interface ProgressProps {
  readonly visit: Visit
  readonly enter: (student: string) => void
  /** The copy from which the teacher has returned. */
  readonly left: string | null
}

export function ProgressPage({ visit, enter, left }: ProgressProps): VNode {
  const {
    value: rows,
    problem,
    answeredAt,
    refresh
  } = useClassAnswer(() => askClass('progress'), progressEveryMs)
  const [filter, setFilter] = useState('')
  const [failure, setFailure] = useState('')
  const { start, view } = useManaging(visit.class, refresh)
  useEffect(() => void (document.title = `${visit.class} · all students`), [])
  useFocusAfter(rows === null, left === null ? 'header h1' : `[data-student="${left}"] .go`)
  if (rows === null) return <Loading problem={problem} />
  const progress = progressOf(rows.map(({ run }) => run))
  const listed = rows.filter(({ student, name }) =>
    `${student} ${name}`.toLowerCase().includes(filter.toLowerCase())
  )
  const checkAll = (): void => {
    setFailure('')
    askClass('checkAll').then(refresh, (error: unknown) => setFailure(failureText('The run', error)))
  }
  return (
    <div class={`progress${problem === '' ? '' : ' old'}`}>
      <OldBanner problem={problem} answeredAt={answeredAt} />
      <header>
        <h1 tabIndex={-1}>{visit.class}</h1>
        <Summary rows={rows} progress={progress} />
        <ThemeButton />
      </header>
      <div class="class-actions">
        <input
          type="search"
          aria-label="Filter students"
          placeholder="Filter students"
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <button class="main" onClick={checkAll}>
          <Icon name="play" /> Check all
        </button>
        <ClassButtons visit={visit} start={start} />
        <p class="broken" role="alert">
          <CodeSpans text={failure} />
        </p>
      </div>
      {view}
      <main>
        <ProgressTable
          rows={listed}
          progress={progress}
          enter={enter}
          start={visit.canManage ? start : null}
        />
      </main>
    </div>
  )
}

function Summary({
  rows,
  progress
}: {
  readonly rows: readonly ProgressRow[]
  readonly progress: Progress
}): VNode {
  const count = (test: (row: ProgressRow) => boolean): number => rows.filter(test).length
  const rare = [
    [progress.outdated, 'with outdated checks'],
    [count(({ state }) => state === 'paused'), 'paused'],
    [count(({ run }) => run.state !== 'idle'), 'being checked']
  ] as const
  const details = [
    [count(({ handIns }) => handIns !== null), 'handed in'],
    [count(({ consoles }) => consoles > 0), 'at a console'],
    ...rare.filter(([number]) => number > 0)
  ]
  return (
    <p class="summary" role="status">
      <span>
        {progress.passing} of {rows.length} pass all checks
      </span>{' '}
      <small>{details.map((detail) => detail.join(' ')).join(', ')}</small>
    </p>
  )
}

function ClassButtons({ visit, start }: Pick<ProgressProps, 'visit'> & Pick<Managing, 'start'>): VNode {
  if (!visit.canManage)
    return (
      <p class="dim">
        This link is from an earlier release, and cannot download grades, or pause or reset copies. Get a new
        one with <code>violin class links {visit.class} --teacher</code>.
      </p>
    )
  return (
    <>
      <button onClick={() => start({ kind: 'grades' })}>Download grades…</button>
      <button onClick={() => start({ kind: 'pause', target: null })}>Pause all…</button>
      <button onClick={() => start({ kind: 'resume', target: null })}>Resume all</button>
    </>
  )
}
