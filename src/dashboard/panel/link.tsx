/** The panel of a link: cuts it, restores it, and sets the conditions of each of its vNICs. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Show, ShowEntity } from '#api/results.ts'
import {
  cutOf,
  joinLinkSettings,
  type LinkChange,
  type LinkParameter,
  linkParameterHint,
  linkParameters,
  parseLinkParameter
} from '#core/spec/link.ts'
import { conditionWords } from '#core/spec/link/conditions.ts'
import { describeLink, isCut } from '#picture/conditions.ts'
import { CaptureButton, Command, Curve, Go, type PanelProps } from './parts.tsx'

interface End {
  readonly entity: string
  readonly nic: ShowEntity['nics'][number]
}

type EndProps = PanelProps & { readonly end: End }

const idOf = ({ entity, nic }: End): string => `${entity}:${nic.name}`
const words = Object.keys(linkParameters) as LinkParameter[]

/** Returns the vNIC `ENTITY:NIC`, and after it the other one if its vLAN has only two. */
export function endsOf({ entities }: Show, id: string): End[] {
  const all = entities.flatMap(({ name, nics }) => nics.map((nic) => ({ entity: name, nic })))
  const own = all.find((end) => idOf(end) === id)
  if (own === undefined) return []
  const others = all.filter((end) => end !== own && end.nic.lan === own.nic.lan)
  return others.length === 1 ? [own, ...others] : [own]
}

export function LinkPanel(props: PanelProps & { readonly ends: readonly End[] }): VNode {
  const { show, ends, rates, select } = props
  const [first, second] = ends as [End, End?]
  return (
    <>
      <h2>{`${first.entity} – ${second?.entity ?? first.nic.lan}`}</h2>
      <p class="dim">
        vLAN <Go kind="lan" name={first.nic.lan} select={select} />{' '}
        {show.lans.find(({ name }) => name === first.nic.lan)?.subnet}
      </p>
      <Curve values={rates.get(idOf(first)) ?? []} />
      <div class="actions">
        <CutButtons {...props} />
        <CaptureButton {...props} part={idOf(first)} />
      </div>
      {ends.map((end) => (
        <section key={idOf(end)} class="nic" aria-label={idOf(end)}>
          <h3>
            <Go kind="entity" name={end.entity} select={select} /> {end.nic.name}
            <span class="small dim">{end.nic.ips[0]}</span>
          </h3>
          {isCut(end.nic.link) && <p class="broken">{`This end is ${describeLink(end.nic.link)}.`}</p>}
          <Conditions {...props} end={end} />
          <SameCommand {...props} end={end} />
        </section>
      ))}
    </>
  )
}

/** Cuts the first end, which stops both directions, or restores all ends. */
function CutButtons({ ends, actions, isReadOnly }: PanelProps & { readonly ends: readonly End[] }): VNode {
  const [{ entity, nic }] = ends as [End]
  const cut = ends.filter((end) => isCut(end.nic.link))
  const restore = async (): Promise<void> => {
    for (const end of cut) await actions.setLink(end.entity, end.nic.name, { down: false })
  }
  if (cut.length > 0)
    return (
      <button class="main" disabled={isReadOnly} onClick={() => void restore()}>
        Restore
      </button>
    )
  return (
    <>
      <button
        title="Drop all frames; the machines see no change of their interfaces"
        disabled={isReadOnly}
        onClick={() => void actions.setLink(entity, nic.name, { down: true })}
      >
        Cut
      </button>
      <button
        title={`Drop all frames, and remove the carrier of ${entity}:${nic.name}`}
        disabled={isReadOnly}
        onClick={() => void actions.setLink(entity, nic.name, { down: true, carrier: false })}
      >
        Unplug
      </button>
    </>
  )
}

/** Returns null for an invalid text. */
function changeOf(word: LinkParameter, text: string): LinkChange | null {
  if (word === 'queue') return conditionWords.queue.read(text)
  const value = parseLinkParameter(word, text)
  return value === null ? null : { [linkParameters[word].field]: value }
}

/** Returns the conditions for which the form has no field; empty: none. */
function otherConditions(link: End['nic']['link']): string {
  const shown: readonly string[] = [...words, 'down', 'carrier']
  return joinLinkSettings(Object.fromEntries(Object.entries(link).filter(([word]) => !shown.includes(word))))
}

function Conditions({ end: { entity, nic }, actions, isReadOnly }: EndProps): VNode {
  const [typed, setTyped] = useState<Partial<Record<LinkParameter, string>>>({})
  const [invalid, setInvalid] = useState<LinkParameter | null>(null)
  const send = async (texts: typeof typed): Promise<void> => {
    const values = words.flatMap((word) => {
      const text = texts[word]?.trim()
      return text === undefined ? [] : [{ word, value: changeOf(word, text || '0') }]
    })
    const wrong = values.find(({ value }) => value === null)?.word ?? null
    setInvalid(wrong)
    if (wrong !== null || values.length === 0) return
    const set = Object.assign({}, ...values.map(({ value }) => value)) as LinkChange
    await actions.setLink(entity, nic.name, { set })
    setTyped((latest) => (latest === typed ? {} : latest))
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    void send(typed)
  }
  const others = otherConditions(nic.link)
  const clear = (): void => {
    const cut = cutOf({ down: 'down' in nic.link, carrier: !('carrier' in nic.link) })
    setInvalid(null)
    setTyped({})
    void actions.setLink(entity, nic.name, { reset: true, ...cut })
  }
  return (
    <form class="conditions" onSubmit={submit}>
      {words.map((word) => (
        <label key={word} title={`${linkParameters[word].brief}; such as ${linkParameters[word].example}`}>
          {word}
          <input
            name={word}
            value={typed[word] ?? nic.link[word] ?? ''}
            placeholder={word === 'queue' ? 'default' : 'none'}
            autocomplete="off"
            disabled={isReadOnly}
            aria-invalid={invalid === word}
            onInput={({ currentTarget: { value } }) => setTyped((before) => ({ ...before, [word]: value }))}
          />
        </label>
      ))}
      {others !== '' && <p>{`Also: ${others}`}</p>}
      {invalid !== null && (
        <p class="broken" role="alert">{`Not a valid ${invalid}: ${linkParameterHint(invalid)}`}</p>
      )}
      <div class="actions">
        <button type="submit" disabled={isReadOnly || Object.keys(typed).length === 0}>
          Set
        </button>
        <button
          type="button"
          disabled={isReadOnly || (others === '' && !words.some((word) => word in nic.link))}
          onClick={clear}
        >
          Clear
        </button>
      </div>
    </form>
  )
}

/** Shows the command that sets the present conditions, or that lists them if the form lacks some. */
function SameCommand({ show, end }: EndProps): VNode | null {
  const flags = words.flatMap((word) => (word in end.nic.link ? [`--${word} ${end.nic.link[word]}`] : []))
  if (otherConditions(end.nic.link) !== '')
    return <Command text={`violin link show ${show.name}/${idOf(end)}`} />
  if (flags.length === 0) return null
  return <Command text={`violin link set ${show.name}/${idOf(end)} ${flags.join(' ')}`} />
}

/** A vNIC in the panel of its entity. */
export function NicSummary(props: EndProps): VNode {
  const { show, end, rates, select } = props
  const { nic } = end
  const id = idOf(end)
  const ends = endsOf(show, id)
  return (
    <section class="nic" aria-label={id}>
      <h3>
        {nic.name} on <Go kind="lan" name={nic.lan} select={select} />
        <CaptureButton {...props} part={id} />
      </h3>
      <p class="address">
        {nic.ips.join(' ')} <small>{nic.mac}</small>
      </p>
      <Curve values={rates.get(id) ?? []} />
      {ends.map((one) => {
        const text = describeLink(one.nic.link)
        const where = one.entity === end.entity ? '' : ` at ${idOf(one)}`
        return text === '' ? null : (
          <p key={idOf(one)} class={isCut(one.nic.link) ? 'broken' : 'starting'}>{`Link${where}: ${text}`}</p>
        )
      })}
      <div class="actions">
        <CutButtons {...props} ends={ends} />
        <button onClick={() => select({ kind: 'link', name: id })}>Conditions…</button>
      </div>
    </section>
  )
}
