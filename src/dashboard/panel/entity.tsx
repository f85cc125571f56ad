/** The panel of an entity. */
import type { VNode } from 'preact'
import type { ShowEntity } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { quote } from '#core/base/shell.ts'
import { describeFaults } from '#core/faults/machine-faults.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { endedProgramOf, healthOf, programSummary } from '#picture/summary.ts'
import { Action } from '../base/action.tsx'
import { Icon, stateIcon } from '../base/icons.tsx'
import { NicSummary } from './link.tsx'
import { MachineLog } from './log.tsx'
import { Go, MoveTo, type PanelProps } from './parts.tsx'

export function hasConsole({ state, canEnter }: ShowEntity): boolean {
  return state === 'running' || canEnter === true
}

/** Returns why no console can be opened; empty: one can. */
export function consoleObstacle(entity: ShowEntity | undefined): string {
  if (entity === undefined) return 'Select a machine to open its console'
  return hasConsole(entity) ? '' : `${entity.name} is ${entity.state}; only a running machine has a console`
}

export function EntityPanel(props: PanelProps & { readonly entity: ShowEntity }): VNode {
  const { show, entity, select, actions, obstacle } = props
  const { name, host, hosts, state, reason, warnings = [] } = entity
  const others = show.hosts.filter((one) => one !== host && !show.stale.includes(one))
  const next = hosts.filter((one) => one !== host)
  return (
    <>
      <h2>{name}</h2>
      <p class={`state ${healthOf({ state })}`}>
        <Icon name={stateIcon({ state })} /> {state === 'running' ? 'Runs' : `Is ${state}`}
        {host !== null && (
          <>
            {' on '}
            <Go kind="host" name={host} select={select} />
          </>
        )}
      </p>
      {reason !== '' && <p class="reason">{reason}</p>}
      <Faults entity={entity} />
      {warnings.map((warning) => (
        <p key={warning} class="reason broken">
          {warning}
        </p>
      ))}
      {entity.keep === true && <p class="dim">Keeps its files on its host</p>}
      {entity.keep !== true && next.length > 0 && (
        <p class="dim">{`If its host fails: ${next.join(', then ')}`}</p>
      )}
      {isMachine(entity) && <Facts entity={entity} />}
      <div class="actions">
        <Action
          class="main"
          obstacle={obstacle || consoleObstacle(entity)}
          onClick={() => actions.openConsole(name)}
        >
          <Icon name="console" /> Console
        </Action>
        {state === 'stopped' ? (
          <Action obstacle={obstacle} onClick={() => actions.power(name, true)}>
            Start
          </Action>
        ) : (
          <>
            <Action obstacle={obstacle} onClick={() => actions.power(name, false)}>
              Stop
            </Action>
            <Action obstacle={obstacle} onClick={() => actions.restart(name)}>
              Restart
            </Action>
          </>
        )}
        <MoveTo
          title={`Move ${name} to another host`}
          hosts={others}
          obstacle={obstacle}
          move={(to) => actions.move(name, to)}
        />
      </div>
      {isMachine(entity) && obstacle === '' && hasConsole(entity) && (
        // An open session would keep a failed machine from starting again.
        <MachineLog violin={show.id} entity={name} follow={state !== 'failed'} />
      )}
      {entity.nics.map((nic) => (
        <NicSummary key={nic.name} {...props} end={{ entity: name, nic }} />
      ))}
    </>
  )
}

function Facts({ entity }: { readonly entity: ShowEntity }): VNode {
  const { program, command, image, memoryMiB } = entity
  const words = command?.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quote(word)))
  return (
    <dl class="facts">
      {(program !== undefined || words !== undefined) && <dt>Program</dt>}
      {words !== undefined && (
        <dd>
          <code>{printable(words.join(' '))}</code>
        </dd>
      )}
      {program !== undefined && (
        <dd class={endedProgramOf(entity) === null ? '' : healthOf(entity)}>{programSummary(program)}</dd>
      )}
      <dt>Image</dt>
      <dd>{printable(image)}</dd>
      {memoryMiB !== undefined && (
        <>
          <dt>Memory</dt>
          <dd>{`${memoryMiB} MiB`}</dd>
        </>
      )}
    </dl>
  )
}

function Faults({ entity }: { readonly entity: ShowEntity }): VNode {
  return (
    <>
      {describeFaults(entity.name, entity.faults).map((fault) => (
        <p key={fault} class="reason">
          <Icon name="fault" /> Injected fault: {fault}
        </p>
      ))}
    </>
  )
}
