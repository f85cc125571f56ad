/** The panel with the results of a copy's checks. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { CheckRun } from '#api/pages/class-page.ts'
import type { CheckResult } from '#core/spec/check.ts'
import { Icon } from '../base/icons.tsx'
import { describeRun, Mark, Score } from './parts.tsx'

interface ChecksProps {
  readonly run: CheckRun
  readonly start: () => Promise<void>
}

export function Checks({ run, start }: ChecksProps): VNode {
  const { state, last } = run
  const [refusal, setRefusal] = useState('')
  const check = (): void => {
    setRefusal('')
    start().catch((error: unknown) => setRefusal((error as Error).message))
  }
  // The results also list the tasks, so a new copy is checked at once.
  useEffect(() => (last === null && run.problem === '' ? check() : undefined), [])
  return (
    <aside class="panel checks" aria-label="Checks" aria-busy={state !== 'idle'}>
      <div class="title">
        <h2>Checks</h2>
        <button class="main" aria-disabled={state !== 'idle'} onClick={check}>
          <Icon name="play" /> Run checks
        </button>
      </div>
      {last !== null && <Score {...last} />}
      <p class="dim" role="status">
        {state === 'idle' && last !== null ? `Checked at ${describeRun(run)}` : describeRun(run)}
      </p>
      <p class="reason broken" role="alert">
        {refusal || run.problem}
      </p>
      <ul>
        {last?.results.map((result) => (
          <Result key={result.name} {...result} />
        ))}
      </ul>
    </aside>
  )
}

function Result({ name, status, points, maxPoints, hint, detail }: CheckResult): VNode {
  return (
    <li data-status={status}>
      <Mark status={status} />
      <b>{name}</b>
      <span class="points" title={`${points} of ${maxPoints} points`}>
        {points}/{maxPoints}
      </span>
      {status !== 'passed' && <p class="dim">{detail}</p>}
      {status === 'failed' && hint !== null && (
        <p class="hint">
          <b>Hint</b> {hint}
        </p>
      )}
    </li>
  )
}
