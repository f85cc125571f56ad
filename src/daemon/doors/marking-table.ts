/**
 * A filter that marks the packets which may pass the door of a private network, such as those of a site or an exit. The
 * door drops forwarded packets without that mark.
 */
import { deleteInterface } from './attached.ts'
import { deleteTable, hasRules, nft } from './tools.ts'

export class MarkingTable {
  readonly #name: string
  readonly #device: string
  /** The rules as last loaded; empty: there is no table; null: unknown. */
  #rules: string | null = null

  constructor(name: string, device: string) {
    this.#name = name
    this.#device = device
  }

  /** Returns false if the table has lost its rules, as after `nft flush ruleset`. */
  async isIntact(): Promise<boolean> {
    return this.#rules === '' || (await hasRules(this.#name, 'forward'))
  }

  /** Replaces the rules; none: removes the table. Throws ViolinError, after which no outdated rule passes a packet. */
  async load(commands: readonly string[]): Promise<void> {
    const rules = commands.join('\n')
    if (rules === this.#rules && (await this.isIntact())) return
    try {
      await (rules === '' ? deleteTable(this.#name) : nft(commands))
      this.#rules = rules
    } catch (error: unknown) {
      if (rules !== this.#rules) await this.#disable()
      throw error
    }
  }

  async #disable(): Promise<void> {
    try {
      await deleteTable(this.#name)
      this.#rules = ''
    } catch {
      this.#rules = null
      // The slice then requests the door again, which opens only once the table is gone (attached.ts).
      await deleteInterface(this.#device)
    }
  }
}
