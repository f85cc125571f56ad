/** Sends the overlay of a running machine to a host of release 0.3.0, as it would be after a power cut. */
import { randomUUID } from 'node:crypto'
import { copyFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Duplex } from 'node:stream'
import { holdTimeoutMs } from '#core/files/kept-files.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { assertFits } from '../overlay-layer.ts'
import { packOverlay } from '../overlay.ts'
import type { Pauses } from '../saving/pauses.ts'

/** Largest overlay of which `snapshot:` takes a copy. The machine pauses while it is copied. */
const maxCopiedOverlayMiB = 512

export class OverlaySender {
  readonly #overlay: string
  readonly #pauses: Pauses
  readonly #sync: () => Promise<void>
  #moves = 0

  /** `sync` makes the guest write its files. */
  constructor(overlay: string, pauses: Pauses, sync: () => Promise<void>) {
    this.#overlay = overlay
    this.#pauses = pauses
    this.#sync = sync
  }

  /** Whether the machine is paused for a move. */
  get isMoving(): boolean {
    return this.#moves > 0
  }

  /** Sends a copy, for which the machine pauses only briefly. Throws ViolinError. */
  async sendCopy(stream: Duplex): Promise<void> {
    const copy = join(dirname(this.#overlay), randomUUID())
    await this.#prepare(maxCopiedOverlayMiB, 'a copy', 'use `keep:`')
    try {
      await this.#pauses
        .begin()
        .then(() => copyFile(this.#overlay, copy))
        .finally(() => this.#pauses.end())
      await sendOutput(stream, packOverlay(copy))
    } finally {
      await rm(copy, { force: true })
    }
  }

  /**
   * Sends the overlay for a move. Later writes would be lost, so the machine stays paused, as one with `keep:` stays
   * stopped. It continues if the transfer fails, or if the new host does not take over in time. Throws ViolinError.
   */
  async sendForMove(stream: Duplex, roomMiB: number): Promise<void> {
    await this.#prepare(roomMiB, 'the new host', 'raise keptMiB there, or free some space')
    const end = (): void => {
      this.#moves--
      // This fails only if QEMU has ended.
      this.#pauses.end().catch(() => null)
    }
    try {
      this.#moves++
      await this.#pauses.begin()
      await sendOutput(stream, packOverlay(this.#overlay))
      setTimeout(end, holdTimeoutMs).unref()
    } catch (error: unknown) {
      end()
      throw error
    }
  }

  async #prepare(roomMiB: number, receiver: string, remedy: string): Promise<void> {
    if (!this.isMoving) await this.#sync()
    await assertFits(this.#overlay, roomMiB, receiver, remedy)
  }
}
