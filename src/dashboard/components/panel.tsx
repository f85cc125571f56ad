/** The panel beside the picture: details and actions of the selected entity, vLAN or host. */
import type { ComponentChildren, VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { HostRow, Show, ShowEntity, ShowLan } from '#api/results.ts'
import { parseLinkParameter } from '#core/spec/link.ts'
import type { Shortcut } from '#picture/shortcuts.ts'
import { healthOf } from '#picture/summary.ts'
import type { Actions } from '../state/actions.ts'
import { FrameWays } from './frame-ways.tsx'
import { Icon, stateIcon } from './icons.tsx'
import { formatRate, type Rates } from '#picture/rates.ts'
import type { Select, Selection } from '../state/selection.ts'

interface PanelProps {
  readonly show: Show
  readonly hosts: readonly HostRow[]
  readonly rates: Rates
  /** Null: they are not known, as for a past state. */
  readonly shortcuts: readonly Shortcut[] | null
  readonly selection: Selection | null
  readonly select: Select
  readonly actions: Actions
  /** Running captures by `ENTITY:NIC` or vLAN, with the bytes captured so far. */
  readonly captures: ReadonlyMap<string, number>
  /** The page shows a past state, or the VIOLIN belongs to another owner. */
  readonly isReadOnly: boolean
}

export function Panel(props: PanelProps): VNode {
  const { show, selection, select } = props
  const entity = show.entities.find(({ name }) => selection?.kind === 'entity' && name === selection.name)
  const lan = show.lans.find(({ name }) => selection?.kind === 'lan' && name === selection.name)
  const isHost = selection?.kind === 'host'
  const hasSelection = entity !== undefined || lan !== undefined || isHost
  return (
    <aside class={`panel${hasSelection ? '' : ' idle'}`} aria-label="Selection">
      {hasSelection && (
        <button class="plain close" onClick={() => select(null)} aria-label="Close">
          <Icon name="close" />
        </button>
      )}
      {entity !== undefined && <EntityPanel key={entity.name} {...props} entity={entity} />}
      {lan !== undefined && <LanPanel key={lan.name} {...props} lan={lan} />}
      {isHost && <HostPanel {...props} name={selection.name} />}
      {!hasSelection && <Overview {...props} />}
    </aside>
  )
}

function Go({ kind, name, select }: Selection & { readonly select: Select }): VNode {
  return (
    <button class="go" onClick={() => select({ kind, name })}>
      {name}
    </button>
  )
}

function Command({ children }: { readonly children: ComponentChildren }): VNode {
  return <code class="command">{children}</code>
}

function EntityPanel(props: PanelProps & { readonly entity: ShowEntity }): VNode {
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
          <button disabled={isReadOnly} onClick={() => actions.restart(name)}>
            Restart
          </button>
        )}
        <MoveTo
          title={`Move ${name} to another host`}
          hosts={others}
          isReadOnly={isReadOnly}
          move={(to) => actions.move(name, to)}
        />
      </div>
      {entity.nics.map((nic) => (
        <NicPanel key={nic.name} {...props} nic={nic} />
      ))}
    </>
  )
}

interface MoveToProps {
  readonly title: string
  readonly hosts: readonly string[]
  readonly isReadOnly: boolean
  readonly move: (host: string) => void
}

/** Lists the hosts as buttons. In a `<select>`, an arrow key would move at once to the first host. */
function MoveTo({ title, hosts, isReadOnly, move }: MoveToProps): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button
        title={title}
        aria-expanded={isOpen}
        disabled={isReadOnly || hosts.length === 0}
        onClick={() => setOpen(!isOpen)}
      >
        Move to…
      </button>
      {isOpen && (
        <div class="hosts" role="group" aria-label={title}>
          {hosts.map((host) => (
            <button
              key={host}
              disabled={isReadOnly}
              onClick={() => {
                setOpen(false)
                move(host)
              }}
            >
              {host}
            </button>
          ))}
        </div>
      )}
    </>
  )
}

function CaptureButton({
  part,
  captures,
  actions,
  isReadOnly
}: PanelProps & { readonly part: string }): VNode {
  const bytes = captures.get(part)
  return (
    <button
      class={`small${bytes === undefined ? '' : ' on'}`}
      disabled={isReadOnly && bytes === undefined}
      onClick={() => actions.toggleCapture(part)}
    >
      <Icon name="capture" /> {bytes === undefined ? 'Capture' : `Save ${Math.ceil(bytes / 1024)} KiB`}
    </button>
  )
}

function NicPanel(
  props: PanelProps & { readonly entity: ShowEntity; readonly nic: ShowEntity['nics'][number] }
): VNode {
  const { show, entity, nic, rates, select } = props
  const part = `${entity.name}:${nic.name}`
  const command = Object.entries(nic.link).flatMap(([word, value]) =>
    word === 'down' || word === 'carrier' ? [] : ` --${word} ${value}`
  )
  return (
    <section class="nic">
      <h3>
        {nic.name} on <Go kind="lan" name={nic.lan} select={select} />
        <CaptureButton {...props} part={part} />
      </h3>
      <p class="address">
        {nic.ips.join(' ')} <small>{nic.mac}</small>
      </p>
      <Curve values={rates.get(part) ?? []} />
      <LinkSlider {...props} parameter="delay" steps={delaySteps} />
      <LinkSlider {...props} parameter="loss" steps={lossSteps} />
      {'down' in nic.link && <p>The link is down.</p>}
      {'down' in nic.link && <Command>{`violin link up ${show.name}/${part}`}</Command>}
      {command.length > 0 && <Command>{`violin link set ${show.name}/${part}${command.join('')}`}</Command>}
    </section>
  )
}

const delaySteps = ['0ms', '1ms', '2ms', '5ms', '10ms', '20ms', '50ms', '100ms', '200ms', '500ms', '1s', '2s']
const lossSteps = ['0%', '0.1%', '0.2%', '0.5%', '1%', '2%', '5%', '10%', '20%', '50%', '100%']

interface SliderProps extends PanelProps {
  readonly entity: ShowEntity
  readonly nic: ShowEntity['nics'][number]
  readonly parameter: 'delay' | 'loss'
  readonly steps: readonly string[]
}

/** Time without another step after which a released slider changes the link. Each arrow key is a release. */
const settleMs = 300

function LinkSlider({ entity, nic, parameter, steps, actions, isReadOnly }: SliderProps): VNode {
  /** Chosen step; null: the slider shows the state of the link. */
  const [chosen, choose] = useState<number | null>(null)
  const timer = useRef(0)
  const set = nic.link[parameter] ?? steps[0]
  const numberOf = (text: string): number => parseLinkParameter(parameter, text) ?? 0
  const wanted = numberOf(set as string)
  const nearest = steps.findLastIndex((step) => numberOf(step) <= wanted)
  const text = chosen === null ? set : steps[chosen]
  const apply = async (step: number): Promise<void> => {
    await actions.setLink(entity.name, nic.name, parameter, numberOf(steps[step] as string))
    choose((latest) => (latest === step ? null : latest))
  }
  return (
    <label class="slider">
      <span>{parameter === 'delay' ? 'Delay' : 'Loss'}</span>
      <input
        type="range"
        min="0"
        max={steps.length - 1}
        value={chosen ?? Math.max(0, nearest)}
        disabled={isReadOnly}
        aria-valuetext={text}
        onInput={({ currentTarget }) => {
          clearTimeout(timer.current)
          choose(Number(currentTarget.value))
        }}
        onChange={({ currentTarget }) => {
          const step = Number(currentTarget.value)
          clearTimeout(timer.current)
          timer.current = setTimeout(() => void apply(step), settleMs) as unknown as number
        }}
      />
      <output>{text}</output>
    </label>
  )
}

const curve = { width: 200, height: 24 }

function Curve({ values }: { readonly values: readonly number[] }): VNode {
  const maxValue = Math.max(1_000, ...values)
  const step = curve.width / 59
  const points = values.map((value, index) => {
    const x = curve.width - (values.length - 1 - index) * step
    return `${x.toFixed(1)},${(curve.height - 1 - (value / maxValue) * (curve.height - 2)).toFixed(1)}`
  })
  return (
    <div class="curve">
      <svg viewBox={`0 0 ${curve.width} ${curve.height}`} preserveAspectRatio="none" aria-hidden="true">
        <polyline points={points.join(' ')} />
      </svg>
      <span>{formatRate(values.at(-1)) || 'idle'}</span>
    </div>
  )
}

function LanPanel(props: PanelProps & { readonly lan: ShowLan }): VNode {
  const { show, lan, rates, select, actions, isReadOnly } = props
  const { active, standby, term } = lan.vswitch
  const others = show.hosts.filter((one) => one !== active && !show.stale.includes(one))
  return (
    <>
      <h2>{lan.name}</h2>
      <p class="dim">{[lan.subnet, lan.ipv6].filter(Boolean).join(' ')}</p>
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
      <Curve values={rates.get(lan.name) ?? []} />
      <div class="actions">
        <CaptureButton {...props} part={lan.name} />
        <MoveTo
          title={`Move the vSwitch of ${lan.name}`}
          hosts={others}
          isReadOnly={isReadOnly}
          move={(to) => actions.moveVswitch(lan.name, to)}
        />
      </div>
      <FrameWays lan={lan} shortcuts={props.shortcuts} />
      <h3>{`${lan.ports.length} ports`}</h3>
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

function HostPanel({ show, hosts, name, select }: PanelProps & { readonly name: string }): VNode {
  const row = hosts.find((one) => one.name === name)
  const hostEntities = show.entities.filter(({ host }) => host === name)
  const switched = show.lans.filter(({ vswitch }) => vswitch.active === name)
  return (
    <>
      <h2>{name}</h2>
      <p class={show.stale.includes(name) ? 'state broken' : 'state'}>
        {show.stale.includes(name) ? 'Does not answer' : row?.self === true ? 'This host' : 'Answers'}
      </p>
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
      <h3>{`${hostEntities.length} entities of ${show.name}`}</h3>
      <ul>
        {hostEntities.map((entity) => (
          <li key={entity.name}>
            <Icon name={stateIcon(entity)} /> <Go kind="entity" name={entity.name} select={select} />
          </li>
        ))}
      </ul>
      <p class="dim">To move all entities away, run on this host:</p>
      <Command>violin drain</Command>
    </>
  )
}

function Overview({ show, select }: PanelProps): VNode {
  const { name, entities, lans, hosts, owner } = show
  const impaired = entities.filter((entity) => healthOf(entity) !== 'good')
  return (
    <>
      <h2>{name}</h2>
      <p>{`${entities.length} entities, ${lans.length} vLANs, ${hosts.length} hosts. Owner: ${owner}.`}</p>
      <ul class="ill">
        {impaired.map((entity) => (
          <li key={entity.name} class={healthOf(entity)}>
            <Icon name={stateIcon(entity)} /> <Go kind="entity" name={entity.name} select={select} />{' '}
            <span>{entity.reason === '' ? entity.state : entity.reason}</span>
          </li>
        ))}
      </ul>
      <table>
        <thead>
          <tr>
            <th>vLAN</th>
            <th>vSwitch</th>
            <th>Standby</th>
          </tr>
        </thead>
        <tbody>
          {lans.map((lan) => (
            <tr key={lan.name}>
              <td>
                <Go kind="lan" name={lan.name} select={select} />
              </td>
              <td>
                {lan.vswitch.active === null ? (
                  <span class="broken">none</span>
                ) : (
                  <Go kind="host" name={lan.vswitch.active} select={select} />
                )}
              </td>
              <td>{lan.vswitch.standby ?? '-'}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="dim">
        Select an entity, a vLAN or a host. <kbd>/</kbd> finds, <kbd>?</kbd> shows all keys.
      </p>
    </>
  )
}
