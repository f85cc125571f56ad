/** The teacher's table: a row for each copy, with a column for each check. */
import type { VNode } from 'preact'
import type { CheckRun, ProgressRow } from '#api/pages/class-page.ts'
import type { Progress } from '#core/class/progress.ts'
import type { Managing } from './manage.tsx'
import { describeFailure, describeRun, formatMoment, Mark, Score } from './parts.tsx'

interface RowActions {
  readonly progress: Progress
  readonly enter: (student: string) => void
  /** Null: the link changes no copy. */
  readonly start: Managing['start'] | null
}

export function ProgressTable({
  rows,
  ...actions
}: RowActions & { readonly rows: readonly ProgressRow[] }): VNode {
  return (
    <table>
      <thead>
        <tr>
          <th>Student</th>
          <th>Last hand-in</th>
          <th>Last run</th>
          {actions.progress.columns.map(({ name, passing }) => (
            <th key={name} class="check" title={`${name}, version ${actions.progress.version}`}>
              <span>{name}</span>
              <b>{passing} pass</b>
            </th>
          ))}
          <th class="machines-state">Machines</th>
          <th>Access</th>
          {actions.start !== null && <th aria-label="Actions" />}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <Row key={row.student} row={row} {...actions} />
        ))}
      </tbody>
    </table>
  )
}

function Row({ row, progress, enter, start }: RowActions & { readonly row: ProgressRow }): VNode {
  const { student, name, state, entities, running, hasLink, consoles, run } = row
  const isCounted = run.outdated === null && run.last?.version === progress.version
  const tone = { running: 'dim', starting: 'starting', paused: 'starting' }[state as string] ?? 'broken'
  const machines =
    { missing: 'no copy', paused: 'paused' }[state as string] ?? `${running} of ${entities} run`
  const access = hasLink ? 'has a link' : 'no link'
  return (
    <tr data-student={student}>
      <td>
        <button class="go" title={`Enter the copy of ${student}`} onClick={() => enter(student)}>
          <bdi>{name}</bdi>
        </button>
        <small>{student}</small>
      </td>
      <HandIns {...row} />
      <LastRun {...run} />
      {progress.columns.map(({ name: check }) => {
        const result = isCounted ? run.last?.results.find((one) => one.name === check) : undefined
        return (
          <td key={check} class="check" data-check={check} title={result && `${check}: ${result.detail}`}>
            {result && <Mark status={result.status} />}
          </td>
        )
      })}
      <td class={`machines-state ${tone}`}>{machines}</td>
      <td class={`access${consoles > 0 ? '' : ' dim'}`}>
        {consoles > 0 ? `${consoles} console${consoles === 1 ? '' : 's'}` : access}
      </td>
      {start !== null && (
        <td class="copy-actions">{state !== 'missing' && <CopyButtons row={row} start={start} />}</td>
      )}
    </tr>
  )
}

function HandIns({ handIns, run }: ProgressRow): VNode {
  return (
    <td class="hand-ins">
      {handIns === null ? (
        <span class="dim">none</span>
      ) : (
        <>
          <b>{handIns.last.points}</b> of {handIns.last.maxPoints}
          <small>
            {formatMoment(handIns.last.at)}, version {handIns.last.version}
            {handIns.count > 1 && ` · ${handIns.count} hand-ins`}
          </small>
        </>
      )}
      {run.isHandingIn && <p class="starting">Handing in…</p>}
      {run.handInFailure !== null && (
        <p class="broken">{describeFailure('The hand-in', run.handInFailure)}</p>
      )}
    </td>
  )
}

function LastRun(run: CheckRun): VNode {
  return (
    <td class="last-run">
      {run.last !== null && <Score {...run.last} isOutdated={run.outdated !== null} />}
      <small class={run.outdated === null ? '' : 'starting'}>{describeRun(run)}</small>
      {run.failure !== null && <p class="broken">{describeFailure('The run', run.failure)}</p>}
    </td>
  )
}

function CopyButtons({ row, start }: { readonly row: ProgressRow } & Pick<Managing, 'start'>): VNode {
  const isPaused = row.state === 'paused'
  return (
    <>
      <button
        aria-label={`${isPaused ? 'Resume' : 'Pause'} the copy of ${row.name}`}
        onClick={() => start({ kind: isPaused ? 'resume' : 'pause', target: row })}
      >
        {isPaused ? 'Resume' : 'Pause…'}
      </button>
      <button
        aria-label={`Reset the copy of ${row.name}`}
        onClick={() => start({ kind: 'reset', target: row })}
      >
        Reset…
      </button>
    </>
  )
}
