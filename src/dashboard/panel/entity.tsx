/** The panel of an entity. */
import type { VNode } from 'preact'
import type { ShowEntity } from '#api/results.ts'
import { healthOf } from '#picture/summary.ts'
import { Icon, stateIcon } from '../base/icons.tsx'
import { NicSummary } from './link.tsx'
import { Go, MoveTo, type PanelProps } from './parts.tsx'

export function EntityPanel(props: PanelProps & { readonly entity: ShowEntity }): VNode {
  const { show, entity, select, actions, isReadOnly } = props
  const { name, host, hosts, state, reason, warnings = [] } = entity
  const others = show.hosts.filter((one) => one !== host && !show.stale.includes(one))
  const next = hosts.filter((one) => one !== host)
  const isRunning = state === 'running'
  return (
    <>
      <h2>{name}</h2>
      <p class={`state ${healthOf(entity)}`}>
        <Icon name={stateIcon(entity)} /> {state === 'running' ? 'Runs' : `Is ${state}`}
        {host !== null && (
          <>
            {' on '}
            <Go kind="host" name={host} select={select} />
          </>
        )}
      </p>
      {reason !== '' && <p class="reason">{reason}</p>}
      {warnings.map((warning) => (
        <p key={warning} class="reason broken">
          {warning}
        </p>
      ))}
      {entity.keep === true && <p class="dim">Keeps its files on its host</p>}
      {entity.keep !== true && next.length > 0 && (
        <p class="dim">{`If its host fails: ${next.join(', then ')}`}</p>
      )}
      <div class="actions">
        <button class="main" disabled={!isRunning || isReadOnly} onClick={() => actions.openConsole(name)}>
          <Icon name="console" /> Console
        </button>
        {state === 'stopped' ? (
          <button disabled={isReadOnly} onClick={() => actions.power(name, true)}>
            Start
          </button>
        ) : (
          <>
            <button disabled={isReadOnly} onClick={() => actions.power(name, false)}>
              Stop
            </button>
            <button disabled={isReadOnly} onClick={() => actions.restart(name)}>
              Restart
            </button>
          </>
        )}
        <MoveTo
          title={`Move ${name} to another host`}
          hosts={others}
          isReadOnly={isReadOnly}
          move={(to) => actions.move(name, to)}
        />
      </div>
      {entity.nics.map((nic) => (
        <NicSummary key={nic.name} {...props} end={{ entity: name, nic }} />
      ))}
    </>
  )
}
