/** VIOLIN's agent in a QEMU machine, whose sockets do not show that the guest has closed the ports of a session. */
import { Agent, type AgentEvents } from '../virtual/agent.ts'
import type { Connections } from './guest.ts'
import type { SessionPorts } from './session-ports.ts'

export class PortAgent extends Agent {
  readonly #ports: SessionPorts
  /** For each session, the function that watches for the end of its ports. */
  readonly #watchers = new Map<string, () => void>()

  constructor({ control, ports }: Connections, events: AgentEvents) {
    super(control, {
      ...events,
      started: (id) => {
        this.#watchers.get(id)?.()
        events.started(id)
      },
      exit: (id, status) => {
        this.#watchEnd(id)
        events.exit(id, status)
      }
    })
    this.#ports = ports
  }

  override exec(id: string, numbers: readonly [number, number, number]): void {
    this.#watchers.set(id, this.#ports.watcher(numbers))
    super.exec(id, numbers)
  }

  override terminal(id: string, number: number): void {
    this.#watchers.set(id, this.#ports.watcher([number]))
    super.terminal(id, number)
  }

  override signal(id: string, signal: 'HUP' | 'KILL'): void {
    super.signal(id, signal)
    if (signal === 'KILL') this.#watchEnd(id)
  }

  override reset(reason: string): void {
    super.reset(reason)
    for (const id of this.#watchers.keys()) this.#watchEnd(id)
  }

  #watchEnd(id: string): void {
    this.#watchers.get(id)?.()
    this.#watchers.delete(id)
  }
}
