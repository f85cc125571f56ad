/** The teacher's page: a row for each copy, with a column for each check. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ProgressRow, Visit } from '#api/pages/class-page.ts'
import { ThemeButton } from '../components/header.tsx'
import { Icon } from '../base/icons.tsx'
import { describeRun, formatMoment, Mark, Notice, Score } from './parts.tsx'
import { askClass, useClassAnswer } from './requests.ts'

const progressEveryMs = 2_000

interface ProgressProps {
  readonly visit: Visit
  readonly enter: (student: string) => void
}

export function ProgressPage({ visit, enter }: ProgressProps): VNode {
  const { value: rows, problem, refresh } = useClassAnswer(() => askClass('progress'), progressEveryMs)
  const [filter, setFilter] = useState('')
  useEffect(() => void (document.title = `${visit.class} · all students`), [])
  if (rows === null) return <Notice title="Loading" text={problem} />
  const checks = [...new Set(rows.flatMap(({ run }) => run.last?.results.map(({ name }) => name) ?? []))]
  const listed = rows.filter(({ student, name }) =>
    `${student} ${name}`.toLowerCase().includes(filter.toLowerCase())
  )
  const count = (test: (row: ProgressRow) => boolean): number => rows.filter(test).length
  const busy = count(({ run }) => run.state !== 'idle')
  return (
    <div class="page mesh progress">
      <header>
        <h1>{visit.class}</h1>
        <p class={`summary${problem === '' ? '' : ' broken'}`} role="status">
          <span>
            {problem || `${count(({ run }) => run.last?.passed === true)} of ${rows.length} pass all checks`}
          </span>{' '}
          <small>
            {count(({ handIns }) => handIns !== null)} handed in, {count(({ consoles }) => consoles > 0)} at a
            console{busy > 0 && `, ${busy} being checked`}
          </small>
        </p>
        <input
          type="search"
          aria-label="Filter students"
          placeholder="Filter students"
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <button class="main" onClick={() => void askClass('checkAll').then(refresh, refresh)}>
          <Icon name="play" /> Check all
        </button>
        <ThemeButton />
      </header>
      <main>
        <table>
          <Head rows={rows} checks={checks} />
          <tbody>
            {listed.map((row) => (
              <Row key={row.student} row={row} checks={checks} enter={enter} />
            ))}
          </tbody>
        </table>
      </main>
    </div>
  )
}

function Head({
  rows,
  checks
}: {
  readonly rows: readonly ProgressRow[]
  readonly checks: readonly string[]
}): VNode {
  const passing = (check: string): number =>
    rows.filter(({ run }) =>
      run.last?.results.some(({ name, status }) => name === check && status === 'passed')
    ).length
  return (
    <thead>
      <tr>
        <th>Student</th>
        <th>Last hand-in</th>
        <th>Last run</th>
        {checks.map((check) => (
          <th key={check} class="check" title={check}>
            <span>{check}</span>
            <b>{passing(check)} pass</b>
          </th>
        ))}
        <th>Checked</th>
        <th>Machines</th>
        <th>Access</th>
      </tr>
    </thead>
  )
}

interface RowProps extends Pick<ProgressProps, 'enter'> {
  readonly row: ProgressRow
  readonly checks: readonly string[]
}

function HandIns({ handIns, run }: ProgressRow): VNode {
  return (
    <td class="hand-ins">
      {handIns === null ? (
        <span class="dim">none</span>
      ) : (
        <span title={`Version ${handIns.last.version} of the exercise`}>
          <b>{handIns.last.points}</b> of {handIns.last.maxPoints}{' '}
          <small>
            {formatMoment(handIns.last.at)}
            {handIns.count > 1 && ` · ${handIns.count} hand-ins`}
          </small>
        </span>
      )}
      {run.isHandingIn && <p class="starting">Handing in…</p>}
      {run.handInProblem !== '' && <p class="broken">Not stored: {run.handInProblem}</p>}
    </td>
  )
}

function Row({ row, checks, enter }: RowProps): VNode {
  const { student, name, state, entities, running, hasLink, consoles, run } = row
  return (
    <tr data-student={student}>
      <td>
        <button class="go" title={`Enter the copy of ${student}`} onClick={() => enter(student)}>
          <bdi>{name}</bdi>
        </button>
        <small>{student}</small>
      </td>
      <HandIns {...row} />
      <td>{run.last !== null && <Score {...run.last} />}</td>
      {checks.map((check) => {
        const result = run.last?.results.find((one) => one.name === check)
        return (
          <td key={check} class="check" title={result && `${check}: ${result.detail}`}>
            {result && <Mark status={result.status} />}
          </td>
        )
      })}
      <td class={run.problem === '' ? 'dim' : 'broken'}>{run.problem || describeRun(run)}</td>
      <td class={state === 'running' ? 'dim' : state === 'starting' ? 'starting' : 'broken'}>
        {state === 'missing' ? 'no copy' : `${running} of ${entities} run`}
      </td>
      <td class={consoles > 0 ? '' : 'dim'}>
        {consoles > 0
          ? `${consoles} console${consoles === 1 ? '' : 's'}`
          : hasLink
            ? 'has a link'
            : 'no link'}
      </td>
    </tr>
  )
}
