/** The panel with the task, the last run of the checks, and the hand-ins. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { CopyView } from '#api/pages/class-page.ts'
import { Icon } from '../base/icons.tsx'
import { usePolled } from '../state/polled.ts'
import { Checks } from './checks.tsx'
import { History } from './history.tsx'
import { Markdown } from './markdown.tsx'
import { describeRun, formatMoment, Score } from './parts.tsx'
import { askClass } from './requests.ts'

const taskEveryMs = 5_000
const views = ['Task', 'Checks', 'History'] as const

interface CourseworkProps {
  readonly student: string
  /** `askedMs`: when the page requested this state, by `performance.now()`. */
  readonly copy: CopyView & { readonly askedMs: number }
  readonly refresh: () => Promise<void>
  /** The visitor is the student. */
  readonly isOwn: boolean
  readonly isHidden: boolean
}

export function CourseworkPanel(props: CourseworkProps): VNode {
  const { student, copy, refresh, isOwn, isHidden } = props
  const { run, handIns, show } = copy
  const { state, last } = run
  const { value: task, problem } = usePolled(() => askClass('task', student), taskEveryMs)
  const [chosen, choose] = useState<(typeof views)[number]>('Task')
  const [refusal, setRefusal] = useState('')
  const handIn = useHandIn(props)
  const check = (): void => {
    setRefusal('')
    askClass('check', student).then(refresh, (error: unknown) => setRefusal((error as Error).message))
  }
  // The results also list what is required, so a new copy is checked at once.
  useEffect(
    () => (show !== null && last === null && run.problem === '' ? check() : undefined),
    [show === null]
  )
  const offered = views.filter((one) => one !== 'Task' || task?.text !== '')
  const view = offered.includes(chosen) ? chosen : 'Checks'
  const showing = (next: typeof chosen, act: () => void) => (): void => {
    choose(next)
    act()
  }
  return (
    <aside
      class="panel coursework"
      aria-label="Task and results"
      aria-busy={state !== 'idle'}
      hidden={isHidden}
    >
      {last !== null && <Score {...last} />}
      <p class="dim" role="status">
        {state === 'idle' && last !== null ? `Checked at ${describeRun(run)}` : describeRun(run)}
        {last !== null &&
          task !== null &&
          last.version !== task.version &&
          ' · the exercise has changed since'}
      </p>
      <p class="reason broken" role="alert">
        {refusal || run.problem}
      </p>
      <div class="actions" hidden={show === null}>
        <button aria-disabled={state !== 'idle'} onClick={showing('Checks', check)}>
          <Icon name="play" /> Run checks
        </button>
        {isOwn && (
          <button class="main" onClick={showing('History', handIn.send)}>
            Hand in
          </button>
        )}
      </div>
      <p class="hand-in" role="status" data-state={handIn.state}>
        {handIn.text}
      </p>
      {isOwn && handIn.state === 'stored' && <Difference {...copy} />}
      <nav>
        {offered.map((one) => (
          <button key={one} aria-pressed={one === view} onClick={() => choose(one)}>
            {one}
          </button>
        ))}
        {task !== null && task.version > 0 && <small>version {task.version}</small>}
      </nav>
      <section key={view} tabIndex={0} aria-label={view}>
        {view === 'Task' && (task === null ? <p class="broken">{problem}</p> : <Markdown text={task.text} />)}
        {view === 'Checks' && last !== null && <Checks {...last} />}
        {view === 'History' && <History student={student} handIns={handIns} />}
      </section>
    </aside>
  )
}

function Difference({ run, handIns }: CopyView): VNode | null {
  const gain = (run.last?.points ?? 0) - (handIns.at(-1)?.points ?? 0)
  if (gain === 0) return null
  return (
    <p class="starting">
      {gain > 0
        ? 'The last run has more points than your hand-in.'
        : 'Your hand-in keeps its points, but a new one could get fewer.'}
    </p>
  )
}

interface HandInStatus {
  readonly state: 'none' | 'pending' | 'stored' | 'failed'
  readonly text: string
}

/** The last click of this window: not answered yet, refused, or accepted with the time of its hand-in. */
type Click = 'sent' | { readonly problem: string } | { readonly at: string; readonly acceptedMs: number }

function useHandIn({
  student,
  copy,
  refresh
}: CourseworkProps): HandInStatus & { readonly send: () => void } {
  const [click, setClick] = useState<Click | null>(null)
  const send = async (): Promise<void> => {
    setClick('sent')
    const { at } = await askClass('handIn', student)
    setClick({ at, acceptedMs: performance.now() })
    await refresh()
  }
  const failed = (error: unknown): void => setClick({ problem: (error as Error).message })
  return { ...statusOf(copy, click), send: () => void send().catch(failed) }
}

function statusOf({ run, handIns, askedMs }: CourseworkProps['copy'], click: Click | null): HandInStatus {
  const pending = { state: 'pending', text: 'Handing in… Change nothing until it is stored.' } as const
  const failed = (why: string): HandInStatus => ({ state: 'failed', text: `The hand-in failed: ${why}` })
  if (click === 'sent') return pending
  if (click !== null && 'problem' in click) return failed(click.problem)
  if (run.isHandingIn || askedMs < (click?.acceptedMs ?? 0)) return pending
  if (run.handInProblem !== '') return failed(run.handInProblem)
  if (click !== null && !handIns.some(({ at }) => at >= click.at))
    return failed('the server ended before it was stored; try again')
  const last = handIns.at(-1)
  if (last === undefined) return { state: 'none', text: 'No hand-in yet' }
  return {
    state: 'stored',
    text: `Handed in at ${formatMoment(last.at)} with ${last.points} of ${last.maxPoints} points`
  }
}
