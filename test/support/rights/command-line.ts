/** Runs commands for a host. Those that end by themselves run in this process, which spares the start of a program. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { mock } from 'node:test'
import { run } from '@stricli/core'
import { buildApp } from '#cli/app.ts'
import { createContext } from '#cli/base/context.ts'
import { standardArguments } from '#cli/habits/accepted.ts'
import type { LabHost } from '#test-mesh/host.ts'

/** Returns what the command has printed, and throws its error. Only one command can run at a time. */
export async function runHere(host: LabHost, line: string): Promise<string> {
  const args = standardArguments(line.split(' '))
  const errors: unknown[] = []
  const app = await buildApp((error) => errors.push(error), args[0])
  const output: string[] = []
  const stream = { write: (text: string) => void output.push(text) }
  const stdio = { stdout: stream, stderr: stream, exitCode: 0 }
  const context = createContext({ dir: host.folder, debug: false, args }, stdio)
  using _diversion = divertOutput()
  await diverted.run(output, () => run(app, args, context))
  const hasFailed = Boolean(process.exitCode) || Boolean(stdio.exitCode)
  process.exitCode = undefined
  if (errors.length > 0) throw errors[0]
  if (hasFailed) throw new Error(output.join(''))
  return output.join('')
}

/** Runs a command at a terminal, and types `keys` when it has printed `ready`. Throws its output if it ends before. */
export async function runAtTerminal(host: LabHost, line: string, ready: RegExp, keys: string): Promise<void> {
  const command = `stty cols 500 rows 24; exec ${host.violinArgv(line).join(' ')}`
  const child = host.spawn(['script', '--quiet', '--command', command, '/dev/null'], { cwd: process.cwd() })
  let output = ''
  child.stdin?.on('error', () => undefined)
  child.stdout?.on('data', (chunk: Buffer) => {
    const wasReady = ready.test(output)
    output += chunk.toString()
    if (!wasReady && ready.test(output)) child.stdin?.write(keys)
  })
  await once(child, 'close')
  if (!ready.test(output)) throw new Error(output)
}

const diverted = new AsyncLocalStorage<string[]>()

/** Collects what a command prints. The reporter of the tests writes to the same streams meanwhile. */
function divertOutput(): Disposable {
  const stack = new DisposableStack()
  for (const stream of [process.stdout, process.stderr]) {
    const original = stream.write.bind(stream) as (...args: unknown[]) => boolean
    const write = mock.method(stream, 'write', (...args: unknown[]): boolean => {
      const output = diverted.getStore()
      if (output === undefined) return original(...args)
      output.push(Buffer.from(args[0] as string).toString())
      const done = args.at(-1)
      if (typeof done === 'function') queueMicrotask(done as () => void)
      return true
    })
    stack.defer(() => write.mock.restore())
  }
  return stack
}
