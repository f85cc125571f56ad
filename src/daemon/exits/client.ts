/** Leads the Internet traffic of this host through an exit that works, and keeps it blocked while none does. */
import type { ExitUse } from '#api/results.ts'
import type { GuardedHost } from '#core/doors/exit-guard.ts'
import { chooseExit, type Exit, wantedExits } from '#core/networks/exits.ts'
import { describeMove, type ProbeHistory } from '#core/networks/next-hop.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { EventLog } from '../events/event-log.ts'
import { currentGateway, type ExitChoice, installGuard, resumeGuard, routeThrough } from './guard.ts'
import type { Attachment, ExitMonitor } from './probes.ts'

/** The private network of the user's choice. */
export interface ChosenNetwork extends GuardedHost {
  readonly name: string
  readonly spec: Spec
  /** The address of the exit that this host has used last. The route to it ends with the interface. */
  readonly lastExit: string | null
  /** Why this host is not attached, in place of its attachment. */
  readonly attachment: Attachment | string
  /** The exits that the owner allows, without this host. */
  readonly exits: readonly Exit[]
  /** Whether its access rules allow this host any connection to the Internet. */
  readonly mayUseExit: boolean
}

export class ExitClient {
  readonly #dir: string
  readonly #monitor: ExitMonitor
  readonly #eventLog: EventLog
  /** Whether no exit has answered since the user's choice. A move then ends no connection. */
  #isNew = false
  /** The address of the exit in use; null: none has been settled. */
  address: string | null = null
  /** Null: this host uses no exit. */
  use: ExitUse | null = null

  constructor(dir: string, monitor: ExitMonitor, eventLog: EventLog) {
    this.#dir = dir
    this.#monitor = monitor
    this.#eventLog = eventLog
  }

  /**
   * Applies a choice; `network` is null if this host has lost its membership there. A new choice begins with its first
   * exit. Throws as {@link installGuard}.
   */
  async apply(choice: ExitChoice | null, network: ChosenNetwork | null, isNew = false): Promise<void> {
    this.#isNew ||= isNew
    this.address = null
    const name = network?.name ?? choice?.name ?? 'its private network'
    if (choice === null || network === null) {
      await resumeGuard(this.#dir)
      await routeThrough(null)
      return this.#report(
        name,
        choice === null ? 'the file with the chosen exit is damaged' : `this host is not in ${name}`
      )
    }
    await installGuard(this.#dir, network)
    const { attachment } = network
    if (typeof attachment === 'string')
      return this.#report(name, `this host is not attached to ${name}: ${attachment}`)
    if (!network.mayUseExit) {
      await routeThrough(null)
      return this.#report(name, noRuleIn(name))
    }
    await this.#choose(wantedExits(network.exits, choice.hosts), network, attachment)
  }

  async #choose(exits: readonly Exit[], network: ChosenNetwork, attachment: Attachment): Promise<void> {
    const { name, spec, lastExit } = network
    const historyOf = (exit: Exit): ProbeHistory | null => this.#monitor.historyOf(attachment, exit)
    const current = this.#isNew ? null : ((await currentGateway()) ?? lastExit)
    const { exit, move } = chooseExit(exits, current, historyOf)
    await routeThrough(exit === undefined ? null : { exit, device: attachment.device })
    const forwards = exit === undefined ? false : historyOf(exit)?.forwards
    if (forwards === true) this.#isNew = false
    this.address = this.#isNew ? null : (exit?.ipv4 ?? null)
    if (move !== null)
      this.#eventLog.add('route-moved', null, describeMove(`the exit of this host in ${name}`, move, spec))
    const silent = exits.filter((one) => historyOf(one)?.forwards !== true)
    if (exit === undefined || forwards === false) this.#report(name, silenceOf(name, silent))
    else if (forwards === true) this.#report(name, exit)
    else this.use = { network: name, through: null, blocked: `${exit.name} has not answered yet` }
  }

  /** Notes the exit that carries the traffic, or the reason for which none does. */
  #report(network: string, result: Exit | string): void {
    const [through, blocked] = typeof result === 'string' ? [null, result] : [result.name, null]
    if (through !== this.use?.through || blocked !== this.use.blocked)
      if (blocked === null)
        this.#eventLog.add('exit-changed', null, `this host uses the exit ${through} of ${network}`)
      else this.#eventLog.add('exit-blocked', null, `traffic to the Internet is blocked: ${blocked}`)
    this.use = { network, through, blocked }
  }
}

/** Returns why none of these exits carries traffic. */
export function silenceOf(network: string, exits: readonly Exit[]): string {
  if (exits.length === 0) return `${network} no longer has the chosen exit`
  const names = exits.map(({ name }) => name).join(', ')
  return exits.length === 1 ? `the exit ${names} does not answer` : `the exits ${names} do not answer`
}

export function noRuleIn(network: string): string {
  return `no access rule of ${network} lets this host reach the Internet`
}
