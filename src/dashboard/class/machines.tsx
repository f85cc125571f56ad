/** The machines of a copy, with their consoles, captures, restarts and resets. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Show, ShowEntity } from '#api/results.ts'
import { healthOf } from '#picture/summary.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon, stateIcon } from '../base/icons.tsx'
import type { Dock } from '../dock/dock.ts'
import { Panes } from '../dock/panes.tsx'
import { Tabs } from '../dock/tabs.tsx'
import { endsOf } from '../panel/link.tsx'
import type { Selection } from '../state/selection.ts'
import { useFocusAfter } from './focus.ts'
import { type Restart, RestartDialog } from './restart.tsx'

interface DockProps extends Pick<Show, 'entities'> {
  readonly student: string
  readonly dock: Dock
  readonly canReset: boolean
  readonly refresh: () => Promise<void>
}

export function MachineDock({ student, entities, dock, canReset, refresh }: DockProps): VNode {
  const [restarting, setRestarting] = useState<Restart | null>(null)
  useFocusAfter(dock.shown, '.tab-list [aria-selected=true]')
  const entered = entities.find(({ name }) => name === dock.shown?.name)
  const actionsOf = ({ name, nics, state }: ShowEntity): VNode => (
    <div class="machine-actions">
      <button
        aria-label={`Restart ${name}`}
        onClick={() => setRestarting({ entity: name, change: 'restart' })}
      >
        Restart…
      </button>
      {canReset && (
        <button aria-label={`Reset ${name}`} onClick={() => setRestarting({ entity: name, change: 'reset' })}>
          Reset…
        </button>
      )}
      {state === 'running' && nics.length > 0 && <small>Capture</small>}
      {state === 'running' &&
        nics.map((nic) => (
          <CaptureButton key={nic.name} dock={dock} part={`${name}:${nic.name}`} label={nic.name} />
        ))}
    </div>
  )
  return (
    <footer>
      <div class="tabs">
        <Tabs dock={dock} first="Machines" label="Machines, consoles and captures" />
        {entered !== undefined && actionsOf(entered)}
      </div>
      <Failures entities={entered === undefined ? entities : [entered]} />
      {dock.shown === null && (
        <ul class="strip machines">
          {entities.map((entity) => (
            <li key={entity.name}>
              <button class={`event ${healthOf(entity)}`} onClick={() => dock.openConsole(entity.name)}>
                <Icon name={entity.state === 'running' ? 'console' : stateIcon(entity)} />
                <b>{entity.name}</b>
                <span>
                  {entity.state === 'running'
                    ? entity.nics.flatMap(({ ips }) => ips).join(', ') || 'running'
                    : entity.state}
                </span>
              </button>
              {actionsOf(entity)}
            </li>
          ))}
        </ul>
      )}
      <Panes violin={student} dock={dock} />
      {restarting !== null && (
        <RestartDialog
          student={student}
          {...restarting}
          refresh={refresh}
          closed={() => setRestarting(null)}
        />
      )}
    </footer>
  )
}

function Failures({ entities }: Pick<Show, 'entities'>): VNode {
  const failed = entities.filter(({ state, reason }) => state === 'failed' && reason !== '')
  return (
    <ul class="failures" hidden={failed.length === 0}>
      {failed.map(({ name, reason, canEnter }) => (
        <li key={name}>
          <span class="broken">
            <CodeSpans text={`${name} failed: ${reason}`} />
          </span>
          {canEnter && <div>Its links are down. Mend it in its console, then restart it, or reset it.</div>}
        </li>
      ))}
    </ul>
  )
}

interface LinkProps {
  readonly show: Show
  readonly selection: Selection | null
  readonly dock: Dock
}

/** Offers a capture of each vNIC of the selected link or vLAN. */
export function LinkCaptures({ show, selection, dock }: LinkProps): VNode {
  const parts =
    selection?.kind === 'link'
      ? endsOf(show, selection.name).map(({ entity, nic }) => `${entity}:${nic.name}`)
      : show.lans
          .find(({ name }) => selection?.kind === 'lan' && name === selection.name)
          ?.ports.map(({ entity, nic }) => `${entity}:${nic}`)
  return (
    <>
      {parts?.map((part) => (
        <CaptureButton key={part} dock={dock} part={part} label={`Capture ${part}`} />
      ))}
    </>
  )
}

function CaptureButton({
  dock,
  part,
  label
}: {
  readonly dock: Dock
  readonly part: string
  readonly label: string
}): VNode {
  const open = (): void =>
    dock.captures.running.has(part)
      ? dock.show(dock.tabs.find(({ name }) => name === part) ?? null)
      : dock.captures.toggle(part)
  return (
    <button aria-label={`Capture ${part}`} title={`Capture ${part}`} onClick={open}>
      {label}
    </button>
  )
}
