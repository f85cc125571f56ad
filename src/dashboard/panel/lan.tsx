/** The panel of a vLAN. */
import type { VNode } from 'preact'
import type { ShowLan } from '#api/results.ts'
import { FrameWays } from '../base/frame-ways.tsx'
import { CaptureButton, Curve, Go, MoveTo, type PanelProps } from './parts.tsx'
import { counted } from '#core/base/list-first.ts'

export function LanPanel(props: PanelProps & { readonly lan: ShowLan }): VNode {
  const { show, lan, rates, select, actions, obstacle } = props
  const { active, standby, term } = lan.vswitch
  const others = show.hosts.filter((one) => one !== active && !show.stale.includes(one))
  return (
    <>
      <h2>{lan.name}</h2>
      <p class="dim">{[lan.subnet, lan.ipv6].filter(Boolean).join(' ')}</p>
      {lan.isWire !== true && (show.hosts.length > 1 || active === null) && (
        <dl>
          <dt>vSwitch</dt>
          <dd>
            {active === null ? (
              <span class="broken">none</span>
            ) : (
              <Go kind="host" name={active} select={select} />
            )}
          </dd>
          <dt>Standby</dt>
          <dd>{standby === null ? 'none' : <Go kind="host" name={standby} select={select} />}</dd>
          <dt>Term</dt>
          <dd>{term ?? '-'}</dd>
        </dl>
      )}
      <Curve values={rates.get(lan.name) ?? []} />
      <div class="actions">
        <CaptureButton {...props} part={lan.name} />
        {lan.isWire !== true && (
          <MoveTo
            title={`Move the vSwitch of ${lan.name}`}
            hosts={others}
            obstacle={obstacle}
            move={(to) => actions.moveVswitch(lan.name, to)}
          />
        )}
      </div>
      {show.hosts.length > 1 && <FrameWays lan={lan} shortcuts={props.shortcuts} />}
      <h3>{counted(lan.ports.length, 'port')}</h3>
      <ul>
        {lan.ports.map(({ entity, nic }) => (
          <li key={`${entity}:${nic}`}>
            <Go kind="entity" name={entity} select={select} /> {nic}
          </li>
        ))}
      </ul>
    </>
  )
}
