/** The page of what needs attention: the list of `violin status`. */
import type { VNode } from 'preact'
import { useContext, useEffect } from 'preact/hooks'
import { printable } from '#core/base/printable.ts'
import type { Problem } from '#core/status/problems/problem.ts'
import { CodeSpans } from '../../base/code-spans.tsx'
import { PageHeader } from '../../components/header.tsx'
import { CurrentOutage } from '../../state/outage.ts'
import { usePageTitle } from '../../state/page.ts'
import { HostProblems } from '../../state/problems.ts'

export function ProblemsPage(): VNode {
  const { value: problems, problem: failure, refresh } = useContext(HostProblems)
  const outage = useContext(CurrentOutage)
  usePageTitle('Problems')
  useEffect(() => void refresh(), [])
  return (
    <div class="page problems">
      <PageHeader />
      <main>
        {failure !== '' && outage === null && (
          <p class="broken" role="alert">
            <CodeSpans text={printable(failure)} />
          </p>
        )}
        {problems?.length === 0 && <p class="dim">Nothing needs attention.</p>}
        <ul aria-label="Problems">
          {problems?.map((problem, index) => (
            <Entry key={index} problem={problem} />
          ))}
        </ul>
      </main>
    </div>
  )
}

function Entry({ problem }: { readonly problem: Problem }): VNode {
  const { code, severity, name, detail, remedy } = problem
  return (
    <li>
      <div class="subject">
        <span class={`severity ${severity}`}>{severity}</span>
        <b>{printable(name)}</b>
        <code class="dim">{code}</code>
      </div>
      <p>
        <CodeSpans text={printable(detail)} />
      </p>
      {remedy !== '' && (
        <p class="remedy">
          <CodeSpans text={`→ ${printable(remedy)}`} />
        </p>
      )}
    </li>
  )
}
