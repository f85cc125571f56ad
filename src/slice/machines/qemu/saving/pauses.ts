/** Pauses the processors and devices of a machine for as long as any caller needs that. The guest's clocks stand still, too. */
import type { Commands } from '../commands.ts'

export class Pauses {
  readonly #monitor: Commands
  #count: number

  /** `count`: the pauses with which the machine starts. */
  constructor(monitor: Commands, count: number) {
    this.#monitor = monitor
    this.#count = count
  }

  /** Resolves when the disks are written. Needs an {@link end} even if it throws ViolinError. */
  async begin(): Promise<void> {
    this.#count++
    await this.#monitor.run('stop')
  }

  /** Throws ViolinError. */
  async end(): Promise<void> {
    if (--this.#count === 0) await this.#monitor.run('cont')
  }
}
