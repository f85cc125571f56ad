/** Shows the consequences of a revocation, and revokes the host once the user confirms. */
import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { HostRow, Revoked } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { CodeSpans } from '../../base/code-spans.tsx'
import { Action } from '../../base/action.tsx'
import { ask } from '../../state/api.ts'
import { Problem } from './parts.tsx'

interface RevokeProps {
  readonly host: HostRow
  readonly revoked: (text: string) => void
  readonly closed: () => void
}

export function RevokeDialog({ host, revoked, closed }: RevokeProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  const [planned, setPlanned] = useState<Revoked | null>(null)
  const [isSent, setSent] = useState(false)
  const [problem, setProblem] = useState('')
  const failed = (error: unknown): void => setProblem((error as Error).message)
  useLayoutEffect(() => {
    dialog.current?.showModal()
    ask('revoke', { host: host.id, dryRun: true }).then(setPlanned, failed)
  }, [])
  const revoke = async (): Promise<void> => {
    setSent(true)
    const { others } = await ask('revoke', { host: host.id })
    revoked(printable(`Revoked ${[host, ...others].map((one) => one.name).join(', ')}.`))
    dialog.current?.close()
  }
  const name = printable(host.name)
  return (
    <dialog ref={dialog} aria-labelledby="revoke-title" onClose={closed}>
      <h2 id="revoke-title">{`Revoke ${name} for good?`}</h2>
      <p class="dim id">{host.id}</p>
      <p>All members close their connections to it and stop its VIOLINs. This cannot be undone.</p>
      {planned !== null && <Consequences {...planned} />}
      <Problem text={problem} />
      <div class="buttons">
        <button autofocus onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        <Action
          class="danger"
          obstacle={
            problem ||
            (planned === null
              ? 'The consequences are not known yet'
              : isSent && 'The revocation is being sent')
          }
          onClick={() => void revoke().catch(failed)}
        >
          {`Revoke ${name}`}
        </Action>
      </div>
    </dialog>
  )
}

function Consequences({ others, warnings = [] }: Revoked): VNode {
  const named = others.map(({ name, id }) => `${name} (${id})`).join(', ')
  const also = others.length === 0 ? [] : [`this also revokes hosts that it admitted: ${named}`]
  return (
    <ul class="consequences">
      {[...also, ...warnings].map((text) => (
        <li key={text}>
          <CodeSpans text={printable(text)} />
        </li>
      ))}
    </ul>
  )
}
