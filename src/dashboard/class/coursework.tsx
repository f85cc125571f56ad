/** The panel with the task, the last run of the checks, and the hand-ins. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { ClassAnswers, CopyView } from '#api/pages/class-page.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon } from '../base/icons.tsx'
import { type Polled, usePolled } from '../state/polled.ts'
import { Checks } from './checks.tsx'
import { type AskedCopy, HandInQuestion, HandInStatus, useHandIn } from './hand-in.tsx'
import { History } from './history.tsx'
import { Markdown } from './markdown.tsx'
import { describeFailure, describeRun, Score } from './parts.tsx'
import { askClass, failureText } from './requests.ts'

const taskRetryMs = 5_000
/** A refusal describes one moment, such as the pause between two runs. */
const refusalMs = 5_000
const views = ['Task', 'Checks', 'History'] as const
type View = (typeof views)[number]

interface CourseworkProps {
  readonly student: string
  readonly copy: AskedCopy
  readonly refresh: () => Promise<void>
  /** The visitor is the student. */
  readonly isOwn: boolean
  readonly isPaused: boolean
  readonly isHidden: boolean
}

export function CourseworkPanel(props: CourseworkProps): VNode {
  const { student, copy, refresh, isOwn, isPaused, isHidden } = props
  const { run, show } = copy
  const { state, last } = run
  const [chosen, choose] = useState<View>('Task')
  const [isAsking, setAsking] = useState(false)
  const { refusal, start } = useChecks(props)
  const { request, send } = useHandIn(student, refresh)
  const showing = (next: View, act: () => void) => (): void => {
    if (isPaused) return
    choose(next)
    act()
  }
  const check = showing('Checks', start)
  const handIn = showing('History', send)
  return (
    <aside
      class="panel coursework"
      aria-label="Task and results"
      aria-busy={state !== 'idle'}
      hidden={isHidden}
    >
      {last !== null && <Score {...last} isOutdated={run.outdated !== null} />}
      <p class={run.outdated === null ? 'dim' : 'starting'} role="status">
        {describeRun(run)}
      </p>
      <p class="reason broken" role="alert">
        <CodeSpans text={refusal || describeFailure('The run', run.failure)} />
      </p>
      <div class="actions" hidden={show === null}>
        <button aria-disabled={isPaused || state !== 'idle'} onClick={check}>
          <Icon name="play" /> Run checks
        </button>
        {isOwn && (
          <button
            class="main"
            aria-disabled={isPaused}
            onClick={copy.doubt === null ? handIn : () => setAsking(!isPaused)}
          >
            Hand in
          </button>
        )}
      </div>
      {isPaused && isOwn && (
        <p class="starting">Checks and hand-ins work again when your teacher resumes the copy.</p>
      )}
      <HandInStatus copy={copy} request={request} />
      {isOwn && !run.isHandingIn && <Gain {...copy} />}
      <Views student={student} copy={copy} chosen={chosen} choose={choose} />
      {isAsking && <HandInQuestion copy={copy} check={check} send={handIn} closed={() => setAsking(false)} />}
    </aside>
  )
}

function useChecks({ student, copy: { run, show }, refresh, isPaused }: CourseworkProps): {
  readonly refusal: string
  readonly start: () => void
} {
  const [refusal, setRefusal] = useState('')
  const start = (): void => {
    setRefusal('')
    askClass('check', student).then(refresh, (error: unknown) => setRefusal(failureText('The run', error)))
  }
  useEffect(() => {
    const timer = setTimeout(() => setRefusal(''), refusalMs)
    return () => clearTimeout(timer)
  }, [refusal])
  const canCheck = show !== null && !isPaused
  // The results also list what is required, so a new copy is checked at once.
  useEffect(() => (canCheck && run.last === null && run.failure === null ? start() : undefined), [canCheck])
  return { refusal, start }
}

function Gain({ run, handIns }: CopyView): VNode | null {
  const handIn = handIns.at(-1)
  if (handIn === undefined || run.outdated !== null || (run.last?.points ?? 0) <= handIn.points) return null
  return <p class="starting">The last run has more points than your hand-in.</p>
}

interface ViewsProps extends Pick<CourseworkProps, 'student' | 'copy'> {
  readonly chosen: View
  readonly choose: (view: View) => void
}

function Views({ student, copy: { version, run, handIns }, chosen, choose }: ViewsProps): VNode {
  const { value: task, problem } = useTask(student, version)
  const offered = views.filter((one) => one !== 'Task' || task?.text !== '')
  const view = offered.includes(chosen) ? chosen : 'Checks'
  return (
    <>
      <nav>
        {offered.map((one) => (
          <button key={one} aria-pressed={one === view} onClick={() => choose(one)}>
            {one}
          </button>
        ))}
        {task !== null && task.version > 0 && <small>version {task.version}</small>}
      </nav>
      <section
        key={view}
        tabIndex={0}
        aria-label={view}
        class={view === 'Checks' && run.outdated !== null ? 'outdated' : ''}
      >
        {view === 'Task' &&
          (task === null ? (
            <p class="broken">
              <CodeSpans text={problem} />
            </p>
          ) : (
            <Markdown {...task} />
          ))}
        {view === 'Checks' && run.last !== null && <Checks {...run.last} />}
        {view === 'History' && <History student={student} handIns={handIns} />}
      </section>
    </>
  )
}

/** Loads the task once for each version, because its files can be large. */
function useTask(student: string, version: number): Polled<ClassAnswers['task']> {
  const known = useRef<ClassAnswers['task'] | null>(null)
  const load = async (): Promise<ClassAnswers['task']> => {
    if (known.current?.version !== version) known.current = await askClass('task', student)
    return known.current
  }
  return usePolled(load, taskRetryMs, String(version))
}
