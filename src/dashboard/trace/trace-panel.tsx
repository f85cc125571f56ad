/** Follows a packet: the choice of two machines, and each hop with the hosts below it. */
import { Fragment, type VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Show } from '#api/results.ts'
import { describeResult, describeWay, hostsOf, rowsOf } from '#core/trace/describe.ts'
import type { Trace, TraceDrop, TraceHop } from '#core/trace/result.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Action } from '../base/action.tsx'
import { Icon } from '../base/icons.tsx'
import type { Tracing } from './state.ts'

export function TracePanel({ show, tracing }: { readonly show: Show; readonly tracing: Tracing }): VNode {
  const { outcome } = tracing
  return (
    <aside class="panel trace" aria-label="Follow a packet">
      <button class="plain close" aria-label="Close" onClick={tracing.toggle}>
        <Icon name="close" />
      </button>
      <h2>Follow a packet</h2>
      <Ends show={show} tracing={tracing} />
      <div role="status">
        {outcome.kind === 'none' && <p class="dim">Click two machines, or type their names.</p>}
        {outcome.kind === 'waiting' && <p class="dim">Waiting for the reply…</p>}
        {outcome.kind === 'failed' && (
          <p class="trace-result failed">
            <CodeSpans text={outcome.message} />
          </p>
        )}
        {outcome.kind === 'done' && <Result trace={outcome.trace} />}
      </div>
      {outcome.kind === 'done' && <Directions trace={outcome.trace} />}
    </aside>
  )
}

function Ends({ show, tracing }: { readonly show: Show; readonly tracing: Tracing }): VNode {
  const { form, change, send, outcome } = tracing
  const options = useMemo(
    () => show.entities.map(({ name }) => <option key={name} value={name} />),
    [show.entities]
  )
  const field = (name: 'from' | 'to', label: string, placeholder: string): VNode => (
    <label>
      <small>{label}</small>
      <input
        name={name}
        list="trace-machines"
        required
        autocomplete="off"
        placeholder={placeholder}
        value={form[name]}
        onInput={({ currentTarget }) => change({ [name]: currentTarget.value })}
      />
    </label>
  )
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault()
        send()
      }}
    >
      {field('from', 'From', 'machine')}
      {field('to', 'To', 'machine or address')}
      <datalist id="trace-machines">{options}</datalist>
      <label class="trace-family">
        <input type="checkbox" checked={form.ipv6} onChange={() => change({ ipv6: !form.ipv6 })} /> IPv6
      </label>
      <Action obstacle={outcome.kind === 'waiting' && 'The last probe is still on its way'}>
        Send a probe
      </Action>
    </form>
  )
}

function Result({ trace }: { readonly trace: Trace }): VNode {
  return (
    <p class={`trace-result${trace.answered ? '' : ' failed'}`}>
      <b>{describeResult(trace)}</b>
      {trace.drop !== null && (
        <small>
          <CodeSpans text={trace.drop.remedy} />
        </small>
      )}
      {trace.unwatched.map(({ host, reason }) => (
        <small key={host}>
          Not watched: {host} {reason}
        </small>
      ))}
    </p>
  )
}

function Directions({ trace: { request, reply, drop, address } }: { readonly trace: Trace }): VNode {
  return (
    <>
      <Hops
        title={`Request to ${address}`}
        hops={request}
        drop={drop?.direction === 'request' ? drop : null}
      />
      <Hops title="Reply" hops={reply} drop={drop?.direction === 'reply' ? drop : null} />
    </>
  )
}

interface HopsProps {
  readonly title: string
  readonly hops: readonly TraceHop[]
  readonly drop: TraceDrop | null
}

function Hops({ title, hops, drop }: HopsProps): VNode | null {
  const last = hops.at(-1)
  if (last === undefined) return null
  return (
    <section>
      <h3>{title}</h3>
      <ol class="trace-hops">
        {rowsOf(hops).map((row, index) =>
          'text' in row ? (
            <li key={index} class="trace-remark">
              {row.text}
            </li>
          ) : (
            <Hop key={index} hop={row.hop} notes={row.notes} />
          )
        )}
        {last.arrived === true && <li class="trace-machine">{last.to?.entity}</li>}
        {drop !== null && <li class="trace-drop">{drop.text}</li>}
      </ol>
    </section>
  )
}

function Hop({ hop, notes }: { readonly hop: TraceHop; readonly notes: readonly string[] }): VNode {
  const { from, to, lan, ttl, arrived } = hop
  return (
    <li class={`trace-hop${arrived === true ? '' : ' failed'}`}>
      <span class="trace-machine">{from.entity}</span>
      <div class="trace-link">
        <p>
          {from.nic} → <b>{lan}</b> →{' '}
          {to === null ? '?' : arrived === true ? to.nic : `${to.entity}:${to.nic}`} <small>TTL {ttl}</small>
        </p>
        {notes.map((note) => (
          <p key={note} class="starting">
            {note}
          </p>
        ))}
        <p class="trace-hosts" hidden={hostsOf(hop).length === 0}>
          {hostsOf(hop).map((host, index) => (
            <Fragment key={host}>
              {index > 0 && '→'}
              <span>{host}</span>
            </Fragment>
          ))}
          <small>{describeWay(hop)}</small>
        </p>
      </div>
    </li>
  )
}
