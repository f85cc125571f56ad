/** Tests how the result of a program is read from its session. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, maxSessionPayload, sessionFrameType } from '#core/base/session.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { readResult, type RunOptions } from '#process/sessions/program-result.ts'

type FrameName = keyof typeof sessionFrameType

function frameOf(type: FrameName, text = ''): Buffer {
  return Buffer.from(encodeSessionFrame(sessionFrameType[type], Buffer.from(text)))
}

function start(options: Partial<RunOptions> = {}) {
  const [caller, program] = duplexPair()
  program.on('error', () => undefined)
  const result = readResult(caller, { signal: new AbortController().signal, ...options })
  const send = (type: FrameName, text: string): void => void program.write(frameOf(type, text))
  return { caller, program, result, send }
}

test('a program gets no input, and returns its status, its output and the start of its errors', async () => {
  const { program, result, send } = start()
  assert.deepEqual(await once(program, 'data'), [frameOf('stdinEnd')])
  send('stdout', 'one ')
  send('stderr', 'e'.repeat(2_000))
  send('stdout', 'two')
  send('exit', '\0\0\0\x03')
  assert.deepEqual(await result, { status: 3, stdout: 'one two', stderr: 'e'.repeat(1_024) })
})

test('a reply follows the output of the program', async () => {
  const { program, result, send } = start({ reply: () => Promise.resolve('now\n') })
  send('stdout', 'ready')
  assert.deepEqual(await once(program, 'data'), [frameOf('stdin', 'now\n')])
  send('exit', '\0\0\0\0')
  assert.equal((await result).status, 0)
})

test('a time-out closes the session, and keeps the output so far', async () => {
  const late = new AbortController()
  const { caller, result, send } = start({ signal: late.signal })
  send('stderr', 'waiting')
  await new Promise(setImmediate)
  late.abort()
  assert.deepEqual(await result, { status: null, stdout: '', stderr: 'waiting' })
  assert.equal(caller.destroyed, true)
})

test('endless output is rejected', async () => {
  const { result, send } = start()
  for (let count = 0; count < 5; count++) send('stdout', 'y'.repeat(maxSessionPayload))
  await assert.rejects(result, { code: 'too-large' })
})

test('a session that cannot start throws its error', async () => {
  const { program, result } = start()
  failSession(program, new ViolinError('not-running-here', 'a is stopped', 'start it'))
  await assert.rejects(result, { code: 'not-running-here', message: 'a is stopped' })
})
