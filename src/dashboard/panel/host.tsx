/** The panel of a host. */
import type { VNode } from 'preact'
import { counted } from '#core/base/list-first.ts'
import { Icon, stateIcon } from '../base/icons.tsx'
import { Command, Go, type PanelProps } from './parts.tsx'

export function HostPanel({ show, hosts, name, select }: PanelProps & { readonly name: string }): VNode {
  const row = hosts.find((one) => one.name === name)
  const hostEntities = show.entities.filter(({ host }) => host === name)
  const switched = show.lans.filter(({ vswitch, isWire }) => vswitch.active === name && isWire !== true)
  return (
    <>
      <h2>{name}</h2>
      {show.framesOnly?.includes(name) === true ? (
        <p class="state starting">Its frames pass, but the daemons have no connection</p>
      ) : show.stale.includes(name) ? (
        <p class="state broken">Does not answer</p>
      ) : (
        <p class="state">{row?.self === true ? 'This host' : 'Answers'}</p>
      )}
      {row !== undefined && (
        <dl>
          <dt>Load</dt>
          <dd>{row.load?.toFixed(2) ?? '-'}</dd>
          <dt>Memory</dt>
          <dd>{row.memoryMiB === null ? '-' : `${row.memoryMiB} MiB`}</dd>
          <dt>Round trip</dt>
          <dd>{row.rttMs === null ? '-' : `${row.rttMs.toFixed(1)} ms`}</dd>
          <dt>Release</dt>
          <dd>{row.version ?? '-'}</dd>
        </dl>
      )}
      {switched.length > 0 && <p class="dim">{`Switches ${switched.map((lan) => lan.name).join(', ')}`}</p>}
      <h3>{`${counted(hostEntities.length, 'machine')} of ${show.name}`}</h3>
      <ul>
        {hostEntities.map((entity) => (
          <li key={entity.name}>
            <Icon name={stateIcon(entity)} /> <Go kind="entity" name={entity.name} select={select} />
          </li>
        ))}
      </ul>
      <p class="dim">To move all machines away, run on this host:</p>
      <Command text="violin drain" />
    </>
  )
}
