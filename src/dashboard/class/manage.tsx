/** The teacher's actions: the download of grades, and the pause, resume and reset of copies. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ProgressRow } from '#api/pages/class-page.ts'
import type { Outcome } from '#core/class/class.ts'
import type { ResultChoice } from '#core/class/results.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { saveFile } from '../state/save-file.ts'
import { Dialog } from './dialog.tsx'
import { formatMoment } from './parts.tsx'
import { askClass, failureText, useOneAnswer } from './requests.ts'

type Target = Pick<ProgressRow, 'student' | 'name'>

/** A null target stands for all copies. */
export type Action =
  | { readonly kind: 'grades' }
  | { readonly kind: 'pause' | 'resume'; readonly target: Target | null }
  | { readonly kind: 'reset'; readonly target: Target }

type Change = Exclude<Action, { kind: 'grades' }>

interface Line {
  readonly tone: 'dim' | 'starting' | 'broken'
  readonly text: string
}

export interface Managing {
  readonly start: (action: Action) => void
  /** The open question, and the outcome of the last action. */
  readonly view: VNode
}

export function useManaging(name: string, refresh: () => Promise<void>): Managing {
  const [question, setQuestion] = useState<Action | null>(null)
  const [lines, setLines] = useState<readonly Line[]>([])
  const change = (action: Change): void => {
    const subject = `The ${action.kind} of ${action.target?.name ?? 'all copies'}`
    setLines([{ tone: 'starting', text: `${subject} is in progress…` }])
    void send(action)
      .then(
        (outcomes) => linesOf(subject, outcomes),
        (error: unknown): Line[] => [{ tone: 'broken', text: failureText(subject, error) }]
      )
      .finally(refresh)
      .then((ended) => setLines(ended.map(dated)))
  }
  const closed = (): void => setQuestion(null)
  const view = (
    <>
      <div class="outcomes" role="status">
        {lines.map(({ tone, text }) => (
          <p key={text} class={tone}>
            <CodeSpans text={text} />
          </p>
        ))}
      </div>
      {question?.kind === 'grades' && <GradesDialog name={name} closed={closed} />}
      {question?.kind === 'pause' && (
        <PauseDialog target={question.target} act={() => change(question)} closed={closed} />
      )}
      {question?.kind === 'reset' && (
        <ResetDialog target={question.target} act={() => change(question)} closed={closed} />
      )}
    </>
  )
  return { start: (action) => (action.kind === 'resume' ? change(action) : setQuestion(action)), view }
}

/** An outcome stays on the page when the copies change again. */
function dated({ tone, text }: Line): Line {
  return { tone, text: `At ${formatMoment(new Date().toISOString())}: ${text}` }
}

function send({ kind, target }: Change): Promise<readonly Outcome[]> {
  if (kind === 'reset') return askClass('resetCopy', target.student)
  return target === null ? askClass(`${kind}All`) : askClass(kind, target.student)
}

function linesOf(subject: string, outcomes: readonly Outcome[]): Line[] {
  const failures = outcomes.flatMap(({ id, problem }): Line[] =>
    problem === null ? [] : [{ tone: 'broken', text: `${subject} failed for ${id}: ${problem}` }]
  )
  const warnings = outcomes.flatMap(({ id, warnings: texts }) =>
    texts.map((text): Line => ({ tone: 'starting', text: `${id}: ${text}` }))
  )
  return [
    ...(failures.length === 0 ? [{ tone: 'dim', text: `${subject} is done.` } as const] : failures),
    ...warnings
  ]
}

function GradesDialog({ name, closed }: { readonly name: string; readonly closed: () => void }): VNode {
  const download = (use: ResultChoice['use']) => async (): Promise<void> => {
    const csv = await askClass('grades', undefined, { use })
    saveFile(`${name}-grades-${use}.csv`, new Blob([csv], { type: 'text/csv' }))
  }
  const choices = [
    { label: 'Best result', act: download('best') },
    { label: 'Last hand-in', act: download('last') }
  ]
  return (
    <Dialog title="Download grades" subject="The download" choices={choices} closed={closed}>
      <p>Choose the stored result that counts. For a student without a hand-in, the best run counts.</p>
      <p class="dim">
        For a deadline or for hidden checks, run <code>violin class grade {name}</code>.
      </p>
    </Dialog>
  )
}

interface ChangeProps<T> {
  readonly target: T
  readonly act: () => void
  readonly closed: () => void
}

function PauseDialog({ target, act, closed }: ChangeProps<Target | null>): VNode {
  const title = target === null ? 'Pause all copies?' : `Pause the copy of ${target.name}?`
  return (
    <Dialog title={title} subject="The pause" choices={[{ label: 'Pause', act }]} closed={closed}>
      <p>Programs and consoles end. Files and typed network settings return when you resume.</p>
    </Dialog>
  )
}

function ResetDialog({ target, act, closed }: ChangeProps<Target>): VNode {
  const { value: warnings, problem } = useOneAnswer(() => askClass('trashWarnings', target.student))
  const isLoading = warnings === null && problem === ''
  return (
    <Dialog
      title={`Reset the copy of ${target.name}?`}
      subject="The reset"
      choices={[{ label: 'Reset', act }]}
      isLoading={isLoading}
      closed={closed}
    >
      <p>
        All machines start with the last stored version of the exercise. The student’s files go to the trash,
        and typed settings are lost. Shared folders can keep the student’s files.
      </p>
      <p class="dim">
        Hand-ins and results stay. <code>violin trash</code> lists the files.
      </p>
      {warnings?.map((warning) => (
        <p key={warning} class="broken">
          <CodeSpans text={warning} />
        </p>
      ))}
      {problem !== '' && (
        <p class="broken">
          It is unknown whether the files fit into the trash: <CodeSpans text={problem} />
        </p>
      )}
    </Dialog>
  )
}
