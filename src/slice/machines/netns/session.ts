/**
 * Serves `exec` and `console` sessions of a `netns` entity: connects session frames to a program in its jail.
 */
import { closeSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { ReadStream } from 'node:tty'
import { asError, ViolinError } from '#core/base/errors.ts'
import {
  encodeSessionFrame,
  maxSessionPayload,
  SessionDecoder,
  sessionFrameType,
  type SessionFrame,
  type SessionCommand
} from '#core/base/session.ts'
import { openPseudoterminal, resizeTerminal } from '#syscalls/pty.ts'
import {
  type Jail,
  type PipedProgram,
  type ProgramContext,
  readPipe,
  signalGroup,
  spawnInside,
  spawnWithPipes
} from './inside.ts'
import { childrenOf } from '#process/children.ts'
import { findProcess, killGroupOf } from '#process/process-id.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { Child } from '#process/spawn-without-fork.ts'
import type { JailLayer } from './layer.ts'

/** Time between SIGHUP and SIGKILL for a program whose caller has disconnected. */
const killAfterMs = 2_000
/** The largest capacity that a program can give a pipe. */
const maxPipeBytes = 2 ** 20
/** Explains the end of a session with a machine that was stopped. */
const stoppedNotice =
  'violin: the machine was stopped or moved to another host; run the command again when it runs\n'

type SessionJail = Jail & Pick<JailLayer, 'endedFrozen'>

/** A pipe or a terminal to which a program writes, and the type of its frames. */
interface Output {
  readonly source: Socket
  readonly fd: number
  readonly type: number
}

/** Serves a session. The stream ends with `exit`, or with `failed` if the program cannot be started. */
export function serveSession(
  jail: SessionJail,
  request: SessionCommand,
  context: ProgramContext,
  stream: Duplex
): void {
  stream.on('error', () => stream.destroy())
  try {
    const argv = request.argv.length > 0 ? request.argv : ['/bin/sh', '-l']
    if (request.terminal === undefined) serveWithPipes(jail, spawnWithPipes(jail, argv, context), stream)
    else serveWithTerminal(jail, argv, request.terminal, context, stream)
  } catch (error: unknown) {
    failSession(stream, error)
  }
}

function serveWithPipes(
  jail: SessionJail,
  { child, stdin, stdout, stderr, outputFds }: PipedProgram,
  stream: Duplex
): void {
  stdin.on('error', () => undefined)
  stdin.on('drain', () => stream.resume())
  const outputs = [
    { source: stdout, fd: outputFds[0], type: sessionFrameType.stdout },
    { source: stderr, fd: outputFds[1], type: sessionFrameType.stderr }
  ]
  for (const output of outputs) forward(output, stream)
  readFrames(stream, child, ({ type, payload }) => {
    if (type === sessionFrameType.stdin && !stdin.write(Buffer.from(payload))) stream.pause()
    if (type === sessionFrameType.stdinEnd) stdin.end()
  })
  endWith(jail, child, stream, outputs, () => {
    stdin.destroy()
    // Background programs would die of SIGPIPE without a reader.
    for (const pipe of [stdout, stderr]) pipe.resume()
  })
}

function serveWithTerminal(
  jail: SessionJail,
  argv: readonly string[],
  size: { readonly rows: number; readonly columns: number },
  context: ProgramContext,
  stream: Duplex
): void {
  const { master, slave } = openPseudoterminal(jail.terminals)
  resizeTerminal(master, size.rows, size.columns)
  const terminal = new ReadStream(master)
  // EIO marks the end of the output: the kernel reports it when the last program closes the terminal.
  terminal.on('error', () => terminal.destroy())
  let child: Child
  try {
    child = spawnInside(jail, argv, { ...context, hasTerminal: true }, [slave, slave, slave])
  } catch (error: unknown) {
    terminal.destroy()
    throw error
  } finally {
    closeSync(slave)
  }
  terminal.on('drain', () => stream.resume())
  const output = { source: terminal, fd: master, type: sessionFrameType.stdout }
  forward(output, stream)
  readFrames(stream, child, ({ type, payload }) => {
    if (terminal.destroyed) return
    if (type === sessionFrameType.stdin && !terminal.write(Buffer.from(payload))) stream.pause()
    // Ctrl-D ends a terminal's input.
    if (type === sessionFrameType.stdinEnd) terminal.write(Buffer.of(4))
    if (type === sessionFrameType.resize && payload.length >= 4) {
      const view = Buffer.from(payload)
      resizeTerminal(master, view.readUInt16BE(0), view.readUInt16BE(2))
    }
  })
  endWith(jail, child, stream, [output], () => terminal.destroy())
}

/** Forwards output as session frames, with back-pressure. */
function forward({ source, type }: Output, stream: Duplex): void {
  source.on('data', (chunk: Buffer) => {
    if (!send(chunk, type, stream)) source.pause()
  })
  stream.on('drain', () => source.resume())
}

/** Returns whether the stream accepts more. */
function send(bytes: Buffer, type: number, stream: Duplex): boolean {
  let hasRoom = true
  for (let at = 0; at < bytes.length && stream.writable; at += maxSessionPayload)
    hasRoom = stream.write(encodeSessionFrame(type, bytes.subarray(at, at + maxSessionPayload)))
  return hasRoom
}

/**
 * Forwards what a pipe or a terminal contains when its program has ended. This cannot wait for the end of the output, because
 * background programs may keep it open and write more.
 */
function forwardRest({ source, fd, type }: Output, stream: Duplex): void {
  source.removeAllListeners('data').pause()
  const buffered = source.read(source.readableLength) as Buffer | null
  if (buffered !== null) send(buffered, type, stream)
  for (let count = 0; count < maxPipeBytes;) {
    const bytes = readPipe(source, fd)
    if (bytes.length === 0) return
    send(bytes, type, stream)
    count += bytes.length
  }
}

function readFrames(stream: Duplex, child: Child, handleFrame: (frame: SessionFrame) => void): void {
  const decoder = new SessionDecoder()
  stream.on('data', (chunk: Uint8Array) => {
    try {
      for (const frame of decoder.push(chunk)) handleFrame(frame)
    } catch (error: unknown) {
      stream.destroy(asError(error))
    }
  })
  // End the program when its caller disconnects.
  const handleDisconnect = (): void => {
    if (!child.isRunning()) return
    // The child is only the program's parent, and ends by SIGHUP even if the program ignores that signal.
    const programs = childrenOf(child.pid).flatMap((pid) => findProcess(pid) ?? [])
    signalGroup(child, 'SIGHUP')
    setTimeout(() => programs.forEach(killGroupOf), killAfterMs).unref()
  }
  stream.once('end', handleDisconnect)
  stream.once('close', handleDisconnect)
}

function endWith(
  jail: SessionJail,
  child: Child,
  stream: Duplex,
  outputs: readonly Output[],
  close: () => void
): void {
  const end = async (status: number): Promise<void> => {
    close()
    if (await jail.endedFrozen()) {
      const message = 'the machine has moved to another host or was stopped during the command'
      return failSession(
        stream,
        new ViolinError('not-running-here', message, 'check its files, and repeat it')
      )
    }
    const payload = Buffer.alloc(4)
    payload.writeInt32BE(status)
    if (stream.destroyed) return
    if (jail.isKilled()) stream.write(encodeSessionFrame(sessionFrameType.stderr, Buffer.from(stoppedNotice)))
    stream.end(encodeSessionFrame(sessionFrameType.exit, payload))
  }
  void Promise.all([child.ended, child.endSignal]).then(async ([status, signal]) => {
    for (const output of outputs) forwardRest(output, stream)
    await end(signal === 0 ? status : 128 + signal)
  })
}
