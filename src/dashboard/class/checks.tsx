/** The result of each check of a stored run. */
import type { VNode } from 'preact'
import type { StoredRun } from '#api/pages/class-page.ts'
import type { CheckResult } from '#core/spec/check.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Mark } from './parts.tsx'

export function Checks({ results, note }: StoredRun): VNode {
  return (
    <>
      {note !== '' && (
        <p class="reason starting">
          <CodeSpans text={note} />
        </p>
      )}
      <ul class="checks">
        {results.map((result) => (
          <Result key={result.name} {...result} />
        ))}
      </ul>
    </>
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
