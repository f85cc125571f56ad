/** Creates, lists and withdraws the invites of this host. */
import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { InviteRow } from '#api/results.ts'
import { maxSlots } from '#core/admission/link.ts'
import { counted } from '#core/base/list-first.ts'
import { ask } from '../../state/api.ts'
import { usePolled } from '../../state/polled.ts'
import { Head, Problem, useFirstRows } from './parts.tsx'

const validities = { '1 hour': 1, '24 hours': 24, '7 days': 7 * 24, '30 days': 30 * 24 } as const
const hourMs = 3_600_000
const expiryFormat = new Intl.DateTimeFormat(undefined, {
  month: 'short',
  day: 'numeric',
  hour: 'numeric',
  minute: 'numeric'
})

export function Invites(): VNode {
  const invites = usePolled(() => ask('invites', {}))
  const [created, setCreated] = useState<{ readonly id: string; readonly token: string } | null>(null)
  const [problem, setProblem] = useState('')
  const [isBusy, setBusy] = useState(false)
  const change = (action: () => Promise<unknown>): void => {
    setProblem('')
    setBusy(true)
    void action()
      .then(invites.refresh, (error: unknown) => setProblem((error as Error).message))
      .finally(() => setBusy(false))
  }
  const create = (uses: number, expiresMs: number): void =>
    change(async () => {
      const known = new Set((await ask('invites', {})).map(({ id }) => id))
      const { token, expiresAt } = await ask('invite', { uses, expiresMs, role: 'member' })
      const rows = await ask('invites', {}).catch(() => [])
      setCreated({
        token,
        id: rows.find((row) => !known.has(row.id) && row.expiresAt === expiresAt)?.id ?? ''
      })
    })
  const withdraw = (id: string): void =>
    change(async () => {
      await ask('invites', { cancel: id })
      if (created?.id === id) setCreated(null)
    })
  const { rows, more } = useFirstRows(invites.value ?? [])
  return (
    <section class="invites" aria-label="Invites">
      <h2>Invites</h2>
      <InviteForm create={create} isBusy={isBusy} />
      <Problem text={problem === '' ? invites.problem : problem} />
      {created !== null && <Token key={created.token} token={created.token} />}
      {invites.value?.length === 0 && <p class="dim">This host has no open invite.</p>}
      {rows.length > 0 && (
        <table>
          <Head names={['For', 'Joined', 'Expires', '']} />
          <tbody>
            {rows.map((row) => (
              <Invite key={row.id} row={row} isNew={row.id === created?.id} withdraw={withdraw} />
            ))}
          </tbody>
        </table>
      )}
      {more}
    </section>
  )
}

interface FormProps {
  readonly create: (uses: number, expiresMs: number) => void
  readonly isBusy: boolean
}

function InviteForm({ create, isBusy }: FormProps): VNode {
  const [uses, setUses] = useState('1')
  const [hours, setHours] = useState(24)
  const submit = (event: Event): void => {
    event.preventDefault()
    if (!isBusy) create(Number(uses), hours * hourMs)
  }
  return (
    <form onSubmit={submit}>
      <label>
        Hosts
        <input
          type="number"
          min="1"
          max={maxSlots}
          required
          value={uses}
          onInput={({ currentTarget }) => setUses(currentTarget.value)}
        />
      </label>
      <label>
        Valid for
        <select value={hours} onChange={({ currentTarget }) => setHours(Number(currentTarget.value))}>
          {Object.entries(validities).map(([text, value]) => (
            <option key={text} value={value}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <button class="main">Create invite</button>
    </form>
  )
}

function Token({ token }: { readonly token: string }): VNode {
  const [result, setResult] = useState('')
  const line = useRef<HTMLElement>(null)
  const copy = (text: string): void =>
    void navigator.clipboard.writeText(text).then(
      () => setResult('Copied'),
      () => {
        if (line.current !== null) getSelection()?.selectAllChildren(line.current)
        setResult('Press Ctrl-C to copy')
      }
    )
  return (
    <div class="token">
      <p>Run this on the joining host. The token is a secret, and is shown only now.</p>
      <code class="command" ref={line}>{`violin join --start ${token}`}</code>
      <div class="buttons">
        <span role="status">{result}</span>
        <button onClick={() => copy(token)}>Copy token</button>
        <button onClick={() => copy(`violin join --start ${token}`)}>Copy command</button>
      </div>
    </div>
  )
}

interface InviteProps {
  readonly row: InviteRow
  readonly isNew: boolean
  readonly withdraw: (id: string) => void
}

function Invite({ row, isNew, withdraw }: InviteProps): VNode {
  const { id, role, uses, used, expiresAt } = row
  return (
    <tr>
      <td>
        {counted(uses, role ?? 'host')} {isNew && <span class="badge">new</span>}
      </td>
      <td>{used}</td>
      <td>{expiryFormat.format(new Date(expiresAt))}</td>
      <td>
        <button onClick={() => withdraw(id)}>Withdraw</button>
      </td>
    </tr>
  )
}
