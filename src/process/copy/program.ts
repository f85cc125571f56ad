/** The program of copy-tree.c, and its processes. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { fileURLToPath } from 'node:url'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { inFolder } from '../folder-jail.ts'
import { spawn } from '../spawn.ts'
import type { TreeSender } from './rounds.ts'

export const copyTreePath: string = fileURLToPath(new URL(`copy-tree-${process.arch}.so`, import.meta.url))
const maxProblemLength = 200

/** Starts the program in a jail that contains only a folder. */
export function startInFolder(folder: string, args: readonly string[]): ChildProcess {
  return spawn(...inFolder(folder, args, { program: copyTreePath }), { stdio: 'pipe', cwd: '/' })
}

/** Returns the sender of a process of `copy-tree send`. */
export function senderOf(child: ChildProcess): TreeSender {
  const problem = problemOf(child)
  const input = (child.stdin as Writable).on('error', () => undefined)
  async function* output(): AsyncGenerator<Uint8Array> {
    yield* child.stdout as AsyncIterable<Uint8Array>
    throw failure(await problem)
  }
  const close = (): void => {
    child.kill('SIGKILL')
    child.stdout?.destroy()
  }
  return { write: (command) => void input.write(command), output: output(), close }
}

/**
 * Passes a copy to a process of `copy-tree receive`, and resolves when both trees have the same hash. `onRound` is called
 * after each round but the last. Throws ViolinError, or the error of the input.
 */
export async function receiveTree(
  child: ChildProcess,
  copy: AsyncIterable<Uint8Array>,
  onRound: () => void = () => undefined
): Promise<void> {
  const problem = problemOf(child)
  const lines = child.stdout as Readable
  lines.on('data', onRound)
  // The child closes its input when it ends. Its message is better than that of the broken pipe.
  const inputErrors: unknown[] = []
  async function* input(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of copy) yield chunk
    } catch (error: unknown) {
      inputErrors.push(error)
    }
  }
  const piped = pipeline(input, child.stdin as Writable).catch(() => undefined)
  const text = await problem
  if (text !== null) throw inputErrors[0] ?? failure(text)
  await piped
}

/** Resolves when a process has ended, with its error; null: it has succeeded. */
async function problemOf(child: ChildProcess): Promise<string | null> {
  let text = ''
  child.stderr?.on('data', (chunk: Buffer) => (text = (text + chunk.toString()).slice(0, maxProblemLength)))
  const [status] = (await once(child, 'close').catch(() => [null])) as [number | null]
  return status === 0 ? null : text.trim()
}

function failure(problem: string | null): ViolinError {
  const message = printable(problem || 'the program that copies them was killed', maxProblemLength)
  return new ViolinError('refused', message, 'it is retried')
}
