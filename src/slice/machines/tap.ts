/**
 * The `tap` driver: an entity without a machine. Its vNIC is a TAP device that the daemon creates outside of the
 * slice, for the host itself or for a jetway. The daemon controls access to the device. For the slice, the device is
 * an ordinary port.
 */
import type { Duplex } from 'node:stream'
import { diagnosisOf } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import { type SessionCommand } from '#core/base/session.ts'
import { close } from '#syscalls/libc.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { BaseMachine } from './base-machine.ts'
import type { Machine, MachineSetup, StartMachine } from './contract.ts'

/** Starts an entity of driver `tap`; see StartMachine. */
export const startTap: StartMachine = (setup) => new TapMachine(setup)

class TapMachine extends BaseMachine implements Machine {
  readonly #setup: MachineSetup
  readonly #started: Promise<void>
  #stopping = false

  constructor(setup: MachineSetup) {
    super()
    this.#setup = setup
    this.#started = this.#start().catch((error: unknown) => {
      if (!this.#stopping) setup.events.failed(diagnosisOf(error))
    })
  }

  session(_request: SessionCommand, stream: Duplex): void {
    const error = new ViolinError(
      'refused',
      `${this.#setup.entity.name} is not a machine, so no program can run in it`,
      'choose a machine that `violin show` lists with a driver'
    )
    failSession(stream, error)
  }

  updateNames(): Promise<void> {
    return Promise.resolve()
  }

  /** Always rejects, so that the entity restarts: only the daemon can configure the TAP device. */
  change(): Promise<void> {
    return Promise.reject(new Error(`${this.#setup.entity.name} has no machine to change`))
  }

  async stop(): Promise<void> {
    this.#stopping = true
    await this.#started
  }

  async #start(): Promise<void> {
    const { entity, events } = this.#setup
    events.state('booting', '')
    for (const nic of entity.nics) {
      const fd = await this.#setup.tap(null, nic.name)
      if (this.#stopping) return close(fd)
      this.#setup.attach(nic.name, { kind: 'tap', fd })
    }
    events.up()
    events.state('running', '')
  }
}
