/** The field that finds entities, vLANs, hosts and addresses. */
import type { RefObject, VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Show } from '#api/results.ts'
import { find, type Select, type Selection } from '../state/selection.ts'

const maxProposals = 8
const kindNames = { entity: 'node', lan: 'vLAN', host: 'host', link: 'link' } as const

interface FindProps {
  readonly field: RefObject<HTMLInputElement | null>
  readonly show: Show
  readonly select: Select
}

export function Find({ field, show, select }: FindProps): VNode {
  const [text, setText] = useState('')
  const [place, setPlace] = useState(0)
  const proposals = find(show, text).slice(0, maxProposals)
  const choose = (proposal: Selection | undefined): void => {
    if (proposal === undefined) return
    select(proposal)
    setText('')
    setPlace(0)
    field.current?.blur()
    if (proposal.kind !== 'entity') return
    const card = document.querySelector<HTMLElement>(`[data-entity="${CSS.escape(proposal.name)}"]`)
    card?.focus({ preventScroll: true })
    card?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }
  const pressed = (event: KeyboardEvent): void => {
    if (event.key === 'Enter') {
      event.preventDefault()
      choose(proposals[place])
    } else if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
      event.preventDefault()
      const next = place + (event.key === 'ArrowDown' ? 1 : -1)
      setPlace(Math.max(0, Math.min(proposals.length - 1, next)))
    } else if (event.key === 'Escape') setText('')
  }
  return (
    <div class="find">
      <input
        ref={field}
        type="search"
        placeholder="Find a name or an address"
        aria-label="Find"
        value={text}
        onInput={({ currentTarget }) => {
          setText(currentTarget.value)
          setPlace(0)
        }}
        onKeyDown={pressed}
      />
      {proposals.length > 0 && (
        <ul role="listbox">
          {proposals.map((proposal, index) => (
            <li
              key={`${proposal.kind} ${proposal.name}`}
              role="option"
              aria-selected={index === place}
              onMouseDown={() => choose(proposal)}
            >
              {proposal.name} <small>{kindNames[proposal.kind]}</small>
            </li>
          ))}
        </ul>
      )}
    </div>
  )
}
