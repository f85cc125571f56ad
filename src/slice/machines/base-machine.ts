/** The part of a machine that is the same for all drivers. */
import { type Duplex, duplexPair } from 'node:stream'
import type { SessionCommand } from '#core/base/session.ts'
import { type ProgramResult, readResult, type RunOptions } from '#process/sessions/program-result.ts'

export abstract class BaseMachine {
  abstract session(command: SessionCommand, stream: Duplex): void

  async run(argv: readonly string[], options: RunOptions): Promise<ProgramResult> {
    const [own, served] = duplexPair()
    served.once('close', () => own.push(null))
    try {
      this.session({ argv }, served)
      return await readResult(own, options)
    } finally {
      served.destroy()
    }
  }
}
