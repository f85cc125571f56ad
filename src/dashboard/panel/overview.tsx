/** The panel without a selection: what needs attention, and the vSwitches. */
import type { VNode } from 'preact'
import type { ShowLan } from '#api/results.ts'
import { describeLink, isCut } from '#picture/conditions.ts'
import { healthOf, troubleOf } from '#picture/summary.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon, stateIcon } from '../base/icons.tsx'
import { Go, type PanelProps } from './parts.tsx'
import { counted } from '#core/base/list-first.ts'

export function Overview({ show, select }: PanelProps): VNode {
  const { name, entities, lans, hosts, owner } = show
  const impaired = entities.filter((entity) => healthOf(entity) !== 'good')
  const hostOf = ({ vswitch: { active } }: ShowLan): VNode =>
    active === null ? <span class="broken">none</span> : <Go kind="host" name={active} select={select} />
  return (
    <>
      <h2>{name}</h2>
      <p>{`${counted(entities.length, 'machine')}, ${counted(lans.length, 'vLAN')}, ${counted(hosts.length, 'host')}. Owner: ${owner}.`}</p>
      <ul class="ill">
        {impaired.map((entity) => (
          <li key={entity.name} class={healthOf(entity)}>
            <Icon name={stateIcon(entity)} /> <Go kind="entity" name={entity.name} select={select} />{' '}
            <span>
              <CodeSpans text={troubleOf(entity) || entity.state} />
            </span>
          </li>
        ))}
        <ChangedLinks show={show} select={select} />
      </ul>
      <table>
        <thead>
          <tr>
            <th>vLAN</th>
            <th>{hosts.length > 1 ? 'vSwitch' : 'Host'}</th>
            {hosts.length > 1 && <th>Standby</th>}
          </tr>
        </thead>
        <tbody>
          {lans.map((lan) => (
            <tr key={lan.name}>
              <td>
                <Go kind="lan" name={lan.name} select={select} />
              </td>
              <td>
                {lan.isWire === true && hosts.length > 1 ? <span class="dim">not needed</span> : hostOf(lan)}
              </td>
              {hosts.length > 1 && <td>{lan.vswitch.standby ?? '-'}</td>}
            </tr>
          ))}
        </tbody>
      </table>
      <p class="dim">
        Select a machine, a link or a vLAN. <kbd>/</kbd> finds, <kbd>?</kbd> shows all keys.
      </p>
    </>
  )
}

function ChangedLinks({ show, select }: Pick<PanelProps, 'show' | 'select'>): VNode {
  const changed = show.entities
    .flatMap(({ name, nics }) => nics.map(({ name: nic, link }) => ({ id: `${name}:${nic}`, link })))
    .filter(({ link }) => describeLink(link) !== '')
  return (
    <>
      {changed.map(({ id, link }) => (
        <li key={id} class={isCut(link) ? 'broken' : 'starting'}>
          <Icon name={isCut(link) ? 'failed' : 'conditions'} /> <Go kind="link" name={id} select={select} />{' '}
          <span>{describeLink(link)}</span>
        </li>
      ))}
    </>
  )
}
