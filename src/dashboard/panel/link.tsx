/** The panel of a link: cuts it, restores it, and sets the conditions of each of its vNICs. */
import type { VNode } from 'preact'
import type { Show, ShowEntity } from '#api/results.ts'
import { describeLink, isCut } from '#picture/conditions.ts'
import { Action } from '../base/action.tsx'
import { focusNext } from '../base/focus.ts'
import { Conditions, SameCommands } from './conditions.tsx'
import { CaptureButton, Curve, Go, type PanelProps } from './parts.tsx'

interface End {
  readonly entity: string
  readonly nic: ShowEntity['nics'][number]
}

type EndProps = PanelProps & { readonly end: End }

const idOf = ({ entity, nic }: End): string => `${entity}:${nic.name}`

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
          <Conditions
            link={end.nic.link}
            obstacle={props.obstacle}
            change={(request) => props.actions.setLink(end.entity, end.nic.name, request)}
          />
          <SameCommands target={`${show.name}/${idOf(end)}`} link={end.nic.link} />
        </section>
      ))}
    </>
  )
}

/** Cuts the first end, which stops both directions, or restores all ends. */
function CutButtons({ ends, actions, obstacle }: PanelProps & { readonly ends: readonly End[] }): VNode {
  const [{ entity, nic }] = ends as [End]
  const cut = ends.filter((end) => isCut(end.nic.link))
  const restore = async (): Promise<void> => {
    for (const end of cut) await actions.setLink(end.entity, end.nic.name, { down: false })
  }
  if (cut.length > 0)
    return (
      <Action class="main" obstacle={obstacle} onClick={() => void restore()}>
        Restore
      </Action>
    )
  return (
    <>
      <Action
        title="Drop all frames; the machines see no change of their interfaces"
        obstacle={obstacle}
        onClick={() => void actions.setLink(entity, nic.name, { down: true })}
      >
        Cut
      </Action>
      <Action
        title={`Drop all frames, and remove the carrier of ${entity}:${nic.name}`}
        obstacle={obstacle}
        onClick={() => void actions.setLink(entity, nic.name, { down: true, carrier: false })}
      >
        Unplug
      </Action>
    </>
  )
}

/** A vNIC in the panel of its entity. */
export function NicSummary(props: EndProps): VNode {
  const { show, end, rates, select } = props
  const { nic } = end
  const id = idOf(end)
  const ends = endsOf(show, id)
  const openConditions = (): void => {
    focusNext('.panel .conditions button')
    select({ kind: 'link', name: id })
  }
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
        <button onClick={openConditions}>Conditions…</button>
      </div>
    </section>
  )
}
