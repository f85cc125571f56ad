/** Draws the links of the map with their interfaces, subnets, conditions and rates. */
import type { VNode } from 'preact'
import { isCut } from '#picture/conditions.ts'
import type { DrawnLink } from '#picture/map/drawing.ts'
import type { MapHost } from '#picture/map/hosts.ts'
import { dropText, statesOf } from '#picture/map/label-sizes.ts'
import type { Label } from '#picture/map/room.ts'
import { formatRate, type Rates } from '#picture/rates.ts'
import { pure } from '../base/pure.ts'
import type { Select, Selection } from '../state/selection.ts'
import { HostName, hueOf } from './hosts.tsx'
import { Leaders, type PartsProps, placeAt } from './nodes.tsx'

/** Bits per second below which a link counts as idle, so that hellos of routers do not flicker on the map. */
const idleBits = 500

interface LinksProps extends PartsProps {
  readonly links: readonly DrawnLink[]
  /** Null: they are not known. */
  readonly rates: Rates | null
}

export function Links({ links, rates, show, hosts, marks, selection, select }: LinksProps): VNode {
  const lans = new Map(show?.lans.map((lan) => [lan.name, lan]))
  const running = new Set(
    show?.entities.flatMap(({ name, nics }) => nics.map((nic) => `${name}:${nic.name} ${nic.lan}`))
  )
  return (
    <>
      {links.map((link) => {
        const hasCut = link.ports.some((port) => isCut(port.link))
        const isPlanned = link.ports.some(({ id }) => !running.has(`${id} ${link.lan}`))
        const isDark = !isPlanned && lans.get(link.lan)?.vswitch.active === null
        const bits = hasCut ? 0 : (rates?.get(link.id)?.at(-1) ?? 0)
        const classes = [
          hasCut && 'cut',
          isDark && 'dark',
          isPlanned && 'planned',
          bits >= idleBits && (bits < 1e6 ? 'busy' : 'busy heavy'),
          isSelected(link, selection) && 'near',
          marks.links.has(link.id) && 'on-path'
        ]
        return (
          <LinkView
            key={link.id}
            link={link}
            classes={classes.filter(Boolean).join(' ')}
            rate={bits < idleBits ? '' : formatRate(bits)}
            vswitchHost={link.hasVswitch ? hosts.ofVswitch.get(link.lan) : undefined}
            isDrop={marks.drop === link.lan && link.ports.length === 2}
            select={select}
          />
        )
      })}
    </>
  )
}

function isSelected({ lan, ports }: DrawnLink, selection: Selection | null): boolean {
  if (selection?.kind === 'lan') return lan === selection.name
  if (selection?.kind === 'link') return ports.some(({ id }) => id === selection.name)
  return selection?.kind === 'entity' && ports.some(({ entity }) => entity === selection.name)
}

interface LinkProps {
  readonly link: DrawnLink
  readonly classes: string
  readonly rate: string
  readonly vswitchHost: MapHost | undefined
  readonly isDrop: boolean
  readonly select: Select
}

const crowded = ({ isCrowded }: Label): string => (isCrowded ? ' crowded' : '')

const LinkView = pure(({ link, classes, rate, vswitchHost, isDrop, select }: LinkProps): VNode => {
  const { id, lan, path, ports, subnet, middle, ends } = link
  const choose = (): void =>
    select(ports.length === 0 ? { kind: 'lan', name: lan } : { kind: 'link', name: id })
  const states = statesOf(link)
  return (
    <div class={`link ${classes}`} data-link={id} data-lan={lan} onClick={choose}>
      <svg aria-hidden="true">
        <path class="grip" d={path} />
        <path class="cable" d={path} />
        {vswitchHost !== undefined && (
          <path class="vswitch-dot" d={path} pathLength={1} style={hueOf(vswitchHost)} />
        )}
      </svg>
      <Leaders labels={subnet + rate === '' && states.length === 0 ? ends : [middle, ...ends]} />
      {ends.map((end) => (
        <span key={end.port.id} class={`tag port${crowded(end)}`} style={placeAt(end)}>
          {end.port.nic} <b>{end.port.address}</b>
        </span>
      ))}
      <span class={`tag middle${crowded(middle)}`} style={placeAt(middle)}>
        {subnet !== '' && <small title={`vLAN ${lan}`}>{subnet}</small>}
        {vswitchHost !== undefined && <HostName host={vswitchHost} />}
        {states.length > 0 && <em>{states.join('\n')}</em>}
        {isDrop && <em class="drop">{dropText}</em>}
        {rate !== '' && <small class="rate">{rate}</small>}
      </span>
    </div>
  )
})
