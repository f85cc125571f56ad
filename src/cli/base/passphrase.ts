/** Reads the passphrase of a recovery file. It is never an argument, which other users could see. */
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { report, reportLine, styled } from '#terminal/print.ts'
import { readFileAt } from '#client/base/user-file.ts'

/** Returns the first line of a file, or of standard input for `-`. Throws ViolinError `usage`. */
export async function readPassphrase(path: string): Promise<string> {
  const name = path === '-' ? 'standard input' : path
  const remedy = 'put the passphrase into its first line'
  const bytes = path === '-' ? await buffer(process.stdin) : readFileAt(path, remedy)
  const [line = ''] = decodeText(bytes, name).split(/[\r\n]/, 1)
  if (line === '') throw new ViolinError('usage', `${name} contains no passphrase`, remedy)
  return line
}

/** Asks for the passphrase of a file at the terminal, without echo; a new one twice. Throws ViolinError. */
export async function askPassphrase(file: string, isNew: boolean): Promise<string> {
  if (!process.stdin.isTTY)
    throw new ViolinError(
      'usage',
      `${file} needs a passphrase, and standard input is no terminal`,
      'use --passphrase-file PATH, or --passphrase-file - for standard input'
    )
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 })
  // The iterator keeps a second line that was pasted early, and ends at Ctrl-C and Ctrl-D.
  const answers = terminal[Symbol.asyncIterator]()
  const ask = async (prompt: string): Promise<string> => {
    report(styled(prompt))
    const answer = await answers.next()
    reportLine('')
    if (answer.done !== true && answer.value !== '') return answer.value
    throw new ViolinError('refused', `no passphrase given for ${file}`, 'run the command again')
  }
  try {
    const passphrase = await ask(`passphrase for ${file}: `)
    if (!isNew || passphrase === (await ask('the same again: '))) return passphrase
    throw new ViolinError('refused', `the two passphrases for ${file} differ`, 'run the command again')
  } finally {
    terminal.close()
  }
}
