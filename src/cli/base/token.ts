/** Reads an invite from an argument: the text itself, `@FILE`, `-` for standard input, or $VIOLIN_TOKEN. */
import { buffer } from 'node:stream/consumers'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { readFileAt } from '#client/base/user-file.ts'

/** Returns the text of the invite. Throws ViolinError `usage`. */
export async function readToken(argument: string | undefined): Promise<string> {
  if (argument === '-') return decodeText(await buffer(process.stdin), 'standard input').trim()
  if (argument?.startsWith('@') === true) {
    const path = argument.slice(1)
    return decodeText(
      readFileAt(path, 'choose the file with the token that `violin invite` printed'),
      path
    ).trim()
  }
  const token = argument ?? process.env['VIOLIN_TOKEN']
  if (token !== undefined && token !== '') return token
  throw new ViolinError('usage', 'no token given', 'use TOKEN, @FILE, - for standard input, or $VIOLIN_TOKEN')
}
