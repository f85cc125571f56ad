/** The panel of an entity. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Show, ShowEntity } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { quote } from '#core/base/shell.ts'
import { type ActiveFault, listFaults } from '#core/faults/active.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { describeState } from '#core/status/state-words.ts'
import { endedProgramOf, healthOf, programSummary } from '#picture/summary.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Action } from '../base/action.tsx'
import { FaultList } from '../base/fault-list.tsx'
import { Icon, stateIcon } from '../base/icons.tsx'
import { FaultForm } from './fault-form.tsx'
import { NicSummary } from './link.tsx'
import { MachineLog } from './log.tsx'
import { Go, MoveTo, type PanelProps } from './parts.tsx'

export function hasConsole({ state, canEnter }: ShowEntity): boolean {
  return state === 'running' || canEnter === true
}

/** Returns why no console can be opened; empty: one can. */
export function consoleObstacle(entity: ShowEntity | undefined): string {
  if (entity === undefined) return 'Select a machine to open its console'
  return hasConsole(entity)
    ? ''
    : `${entity.name} ${describeState(entity.state)}; only a running machine has a console`
}

export function EntityPanel(props: PanelProps & { readonly entity: ShowEntity }): VNode {
  const { show, entity, select, actions, obstacle } = props
  const { name, host, hosts, state, reason, warnings = [] } = entity
  const next = hosts.filter((one) => one !== host)
  return (
    <>
      <h2>{name}</h2>
      <p class={`state ${healthOf({ state })}`}>
        <Icon name={stateIcon({ state })} /> {state.replace(/^./, (first) => first.toUpperCase())}
        {host !== null && (
          <>
            {' on '}
            <Go kind="host" name={host} select={select} />
          </>
        )}
      </p>
      {reason !== '' && (
        <p class="reason">
          <CodeSpans text={reason} />
        </p>
      )}
      <FaultList faults={faultsOf(show, entity)} healing={{ obstacle, heal: actions.heal }} />
      {warnings.map((warning) => (
        <p key={warning} class="reason broken">
          <CodeSpans text={warning} />
        </p>
      ))}
      {entity.keep === true && <p class="dim">Keeps its files on its host</p>}
      {entity.keep !== true && next.length > 0 && (
        <p class="dim">{`If its host fails: ${next.join(', then ')}`}</p>
      )}
      {isMachine(entity) && <Facts entity={entity} />}
      <EntityActions {...props} />
      {isMachine(entity) && (
        // An open session would keep a failed machine from starting again.
        <MachineLog
          violin={show.id}
          entity={name}
          follow={state !== 'failed'}
          isShown={obstacle === '' && hasConsole(entity)}
        />
      )}
      {entity.nics.map((nic) => (
        <NicSummary key={nic.name} {...props} end={{ entity: name, nic }} />
      ))}
    </>
  )
}

function EntityActions({
  show,
  entity,
  actions,
  obstacle
}: PanelProps & { readonly entity: ShowEntity }): VNode {
  const { name, host, state } = entity
  const [isInjecting, setInjecting] = useState(false)
  const isStopped = state === 'stopped'
  return (
    <>
      <div class="actions">
        <Action
          class="main"
          obstacle={obstacle || consoleObstacle(entity)}
          onClick={() => actions.openConsole(name)}
        >
          <Icon name="console" /> Console
        </Action>
        <Action obstacle={obstacle} onClick={() => actions.power(name, isStopped)}>
          {isStopped ? 'Start' : 'Stop'}
        </Action>
        {!isStopped && (
          <Action obstacle={obstacle} onClick={() => actions.restart(name)}>
            Restart
          </Action>
        )}
        <MoveTo
          title={`Move ${name} to another host`}
          hosts={show.hosts.filter((one) => one !== host && !show.stale.includes(one))}
          obstacle={obstacle}
          move={(to) => actions.move(name, to)}
        />
        <Action
          aria-expanded={isInjecting}
          obstacle={!isInjecting && obstacle}
          onClick={() => setInjecting(!isInjecting)}
        >
          Fault…
        </Action>
      </div>
      {isInjecting && <FaultForm entity={name} obstacle={obstacle} inject={actions.inject} />}
    </>
  )
}

function Facts({ entity }: { readonly entity: ShowEntity }): VNode {
  const { program, command, image, memoryMiB, volumes = [] } = entity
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
      {program?.health !== undefined && (
        <>
          <dt>Health</dt>
          <dd class={program.health === 'unhealthy' ? 'broken' : ''}>
            {[program.health, printable(program.checkOutput ?? '')].filter(Boolean).join(': ')}
          </dd>
        </>
      )}
      <dt>Image</dt>
      <dd>{printable(image)}</dd>
      {memoryMiB !== undefined && (
        <>
          <dt>Memory</dt>
          <dd>{`${memoryMiB} MiB`}</dd>
        </>
      )}
      {volumes.length > 0 && <dt>Volumes</dt>}
      {volumes.map(({ name, path }) => (
        <dd key={path}>{printable(`${name} at ${path}`)}</dd>
      ))}
    </dl>
  )
}

/** Returns the faults of an entity, and the partitions and delays that name it or one of its vLANs. */
function faultsOf({ faults = [] }: Show, entity: ShowEntity): ActiveFault[] {
  const names = new Set([entity.name, ...entity.nics.map(({ lan }) => lan)])
  const rules = faults.filter(({ from, to }) => [...from, ...to].some((name) => names.has(name)))
  return listFaults({ faults: rules, entities: [entity] })
}
