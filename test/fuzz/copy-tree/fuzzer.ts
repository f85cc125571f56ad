/** Compiles the receiver of copy-tree with ASan and UBSan, and runs it in a jail whose only writable folder is a small tmpfs. */
import { execFileSync, spawn } from 'node:child_process'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { Random } from '../../../sim/random.ts'
import { mutatedStream, type Rounds } from './streams.ts'

export const sourceFolder: string = join(import.meta.dirname, '../../../src/process/copy')
const tmpfsBytes = 256 * 1024

/** In the order of server.c. */
const modes = ['receive', 'receive around a skipped path', 'unpack'] as const

interface Input {
  readonly stream: Uint8Array
  readonly mode: (typeof modes)[number]
}

interface Outcome {
  /** The inputs before the finding. */
  readonly inputs: number
  readonly accepted: number
  readonly finding: string | null
}

/** Returns the path of the program. */
export function compile(folder: string, sources: string = sourceFolder): string {
  const program = join(folder, 'server')
  const flags = ['-g', '-no-pie', '-fsanitize=address,undefined', '-fno-sanitize-recover=all']
  const files = ['server.c', 'bounds.c', 'receiver.c']
  execFileSync('gcc', [...flags, '-I', sources, '-o', program, ...files], { cwd: import.meta.dirname })
  return program
}

/** Returns the inputs from `first` until before `end`. Each depends only on the seed and its number. */
export function* mutatedInputs(
  samples: readonly Rounds[],
  seed: number,
  first: number,
  end: number
): Generator<Input> {
  for (let index = first; index < end; index++) {
    const random = new Random(seed, `input ${index}`)
    yield { stream: mutatedStream(samples, random), mode: random.pick(modes) }
  }
}

export async function receiveAll(program: string, inputs: Iterable<Input>): Promise<Outcome> {
  const jail = [
    ['--unshare-all', '--unshare-user', '--die-with-parent', '--uid', '0', '--gid', '0', '--cap-drop', 'ALL'],
    ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'SETFCAP'].flatMap((one) => ['--cap-add', `CAP_${one}`]),
    ['/usr', '/lib', '/lib64'].flatMap((path) => ['--ro-bind-try', path, path]),
    ['--ro-bind', program, '/server', '--proc', '/proc', '--remount-ro', '/proc'],
    ['--size', String(tmpfsBytes), '--tmpfs', '/fuzz', '--remount-ro', '/'],
    // The receiver rejects a stream with status 1. A quarantine would only slow down the forks.
    ['--setenv', 'ASAN_OPTIONS', 'exitcode=2:detect_leaks=0:quarantine_size_mb=0'],
    ['--setenv', 'UBSAN_OPTIONS', 'exitcode=2:print_stacktrace=1']
  ]
  const server = spawn('bwrap', [...jail.flat(), '/server'])
  function* requests(): Generator<Uint8Array> {
    for (const { stream, mode } of inputs)
      yield Buffer.concat([Buffer.from(Uint32Array.of(stream.length, modes.indexOf(mode)).buffer), stream])
  }
  const [statuses, messages, failure, status] = await Promise.all([
    text(server.stdout),
    text(server.stderr),
    pipeline(requests, server.stdin).then(() => null, String),
    new Promise((resolve) => server.once('close', resolve))
  ])
  const accepted = statuses.replaceAll('1', '').length
  return { inputs: statuses.length, accepted, finding: status === 0 ? failure : messages }
}
