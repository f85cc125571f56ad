/** Reports the progress of the files that this host sends for machines that move away. */
import type { ViolinId } from '#core/base/ids.ts'

/** One attempt to send the files of a machine. */
export interface Transfer {
  readonly violin: ViolinId
  readonly entity: string
  bytes: number
}

export class SentFiles {
  readonly #listeners = new Set<(transfer: Transfer) => void>()

  /** Calls `listener` whenever a transfer has sent more, until the returned function is called. */
  watch(listener: (transfer: Transfer) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Returns the function that counts the chunks of a new transfer. */
  begin(violin: ViolinId, entity: string): (chunk: Uint8Array) => void {
    const transfer = { violin, entity, bytes: 0 }
    return (chunk) => {
      transfer.bytes += chunk.length
      for (const listener of this.#listeners) listener(transfer)
    }
  }
}
