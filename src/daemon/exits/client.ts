/** Leads the Internet traffic of this host through an exit that works, and keeps it blocked while none does. */
import type { ExitUse } from '#api/results.ts'
import type { GuardedHost } from '#core/doors/exit-guard.ts'
import { chooseExit, type Exit, wantedExits } from '#core/networks/exits.ts'
import type { EventLog } from '../events/event-log.ts'
import { currentGateway, type ExitChoice, installGuard, resumeGuard, routeThrough } from './guard.ts'
import type { Attachment, ExitMonitor } from './probes.ts'

/** The private network of the user's choice. */
export interface ChosenNetwork extends GuardedHost {
  readonly name: string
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
    const exits = wantedExits(network.exits, choice.hosts)
    const resultOf = (exit: Exit): boolean | null => this.#monitor.works(attachment, exit)
    // An exit that has not been tested yet keeps its place, so that a restart of the daemon changes nothing.
    const exit = chooseExit(exits, isNew ? null : await currentGateway(), (one) => resultOf(one) !== false)
    await routeThrough(exit === undefined ? null : { exit, device: attachment.device })
    if (exit !== undefined && resultOf(exit) === null)
      this.use = { network: name, through: null, blocked: `${exit.name} has not answered yet` }
    else this.#report(name, exit !== undefined && resultOf(exit) === true ? exit : silenceOf(name, exits))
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
