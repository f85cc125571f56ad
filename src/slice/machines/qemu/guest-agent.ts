/**
 * Runs programs through QEMU's guest agent, in a disk image in which the seed has started no agent. It cannot stream, so it
 * only starts and reaps the program of a session, whose bytes pass the same ports as in the other virtual machines.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { readShellFile } from '#process/shell-file.ts'
import { Commands, type Fields, fieldsOf } from './commands.ts'
import type { Connections } from './guest.ts'
import { openInGuest } from './session-ports.ts'

/** Limits of the pause between two questions whether a program has ended. Within them, it is a tenth of its age. */
const minPollMs = 25
const maxPollMs = 1_000
const maxErrorLength = 300

export const sessionScript: string = readShellFile('session.sh', import.meta.url)

export class GuestAgent {
  readonly #commands: Commands
  readonly #monitor: Commands
  readonly #name: string
  readonly #remedy: string
  /** Increases when the guest reboots or ends, after which its process ids mean nothing. */
  #boot = 0

  constructor({ guestAgent, monitor }: Connections, { name, seed }: SpecEntity) {
    this.#commands = new Commands(guestAgent, 'the guest agent')
    this.#monitor = monitor
    this.#name = name
    this.#remedy =
      seed === 'none' ? 'install qemu-guest-agent in its disk image' : 'wait until cloud-init has started one'
  }

  /** Throws ViolinError `refused` if no agent runs in the guest. */
  async #assertPresent(): Promise<void> {
    if ((await openInGuest(this.#monitor)).has('agent')) return
    throw new ViolinError(
      'refused',
      `no guest agent runs in ${this.#name}`,
      `${this.#remedy}, or use violin console`
    )
  }

  /** Starts a program, and returns its process id. Throws ViolinError. */
  async start([path, ...arg]: readonly string[], more: object = {}): Promise<unknown> {
    await this.#assertPresent()
    return fieldsOf(await this.#commands.run('guest-exec', { path, arg, ...more }))['pid']
  }

  /** Returns the exit status of a program as a shell does, and its captured error output. Throws ViolinError. */
  async wait(pid: unknown): Promise<{ readonly status: number; readonly errors: string }> {
    const startedAt = performance.now()
    const boot = this.#boot
    while (boot === this.#boot) {
      const result = fieldsOf(await this.#commands.run('guest-exec-status', { pid }))
      if (result['exited'] === true) return outcomeOf(result)
      await sleep(Math.min(maxPollMs, Math.max(minPollMs, (performance.now() - startedAt) / 10)))
    }
    throw new ViolinError('not-running-here', `${this.#name} has rebooted or ended`, 'try again')
  }

  /** Runs a program to its end. Throws ViolinError if it fails. */
  async run(argv: readonly string[], input: Uint8Array | string = ''): Promise<void> {
    const more = { 'capture-output': true, 'input-data': Buffer.from(input).toString('base64') }
    const { status, errors } = await this.wait(await this.start(argv, more))
    if (status !== 0) throw new ViolinError('refused', errors || `status ${status}`, 'try again')
  }

  /** Rejects all that waits for the guest. */
  reset(reason: string): void {
    this.#boot++
    this.#commands.cancel(reason)
  }
}

function outcomeOf({ exitcode, signal, 'err-data': errors }: Fields): { status: number; errors: string } {
  const status = typeof signal === 'number' ? 128 + signal : exitcode
  const text = typeof errors === 'string' ? Buffer.from(errors, 'base64').toString() : ''
  return {
    status: typeof status === 'number' ? status & 255 : 255,
    errors: printable(text.trim().split('\n').at(-1) ?? '', maxErrorLength)
  }
}
