/** Runs tar on a folder that guests have written, in a jail that contains nothing else. */
import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { inFolder } from './folder-jail.ts'
import { spawn } from './spawn.ts'

export async function* outputOf(folder: string, args: readonly string[]): AsyncGenerator<Buffer> {
  const tar = startTar(folder, args)
  try {
    tar.input.end()
    yield* tar.output as AsyncIterable<Buffer>
    await tar.succeeded()
  } finally {
    tar.kill()
  }
}

export function startTar(
  folder: string,
  args: readonly string[]
): { input: Writable; output: Readable; succeeded: () => Promise<void>; kill: () => void } {
  const child = spawn(...inFolder(folder, args), { stdio: ['pipe', 'pipe', 'pipe'], cwd: '/' })
  let errors = ''
  child.stderr.on('data', (chunk: Buffer) => (errors = (errors + chunk.toString()).slice(-500)))
  const status = once(child, 'close').then(
    ([code]) => code as number | null,
    () => null
  )
  const succeeded = async (): Promise<void> => {
    if ((await status) === 0) return
    throw new ViolinError(
      'refused',
      printable(errors.trim().split('\n').at(-1) || 'tar failed', 200),
      'it is retried'
    )
  }
  return { input: child.stdin, output: child.stdout, succeeded, kill: () => void child.kill('SIGKILL') }
}
