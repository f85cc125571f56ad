/** Asks the person at a terminal. */
import { createInterface } from 'node:readline/promises'
import { printable } from '#core/base/printable.ts'

/** Returns whether a command may ask where earlier releases did not. Otherwise it warns and goes on, so scripts keep working. */
export function canAsk({ json }: { readonly json?: boolean | undefined }): boolean {
  const isCi = !['', '0', 'false'].includes(process.env['CI'] ?? '')
  return json !== true && !isCi && process.stdin.isTTY && process.stdout.isTTY && process.stderr.isTTY
}

/** Returns whether the answer is yes. Null: Ctrl-C or Ctrl-D has closed the terminal. */
export async function ask(question: string): Promise<boolean | null> {
  using terminal = createInterface({ input: process.stdin, output: process.stderr })
  const closed = new Promise<null>((resolve) => terminal.once('close', () => resolve(null)))
  const answer = await Promise.race([closed, terminal.question(`${printable(question)} [y/N] `)])
  return answer === null ? null : /^y(es)?$/i.test(answer.trim())
}
