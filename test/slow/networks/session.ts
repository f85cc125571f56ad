/** A TCP session with the server of `greet`, which a move of its route would reset. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import type { LabHost } from '#test-mesh/host.ts'
import { end, seenAs } from '../../support/exit-world.ts'
import { serverPort } from '../../support/outside.ts'
import { until } from '../../support/world.ts'

/** After a line on its input it prints `open` when the server echoes that line. */
const sessionProgram = (isIdle: boolean): string => `
const socket = require('node:net').connect(${serverPort}, process.argv[1])
socket.on('error', ({ code }) => console.log(code))
socket.once('data', () => console.log('connected'))
socket.on('data', (text) => text.includes('?') && console.log('open'))
if (${!isIdle}) setInterval(() => socket.write('k'), 500)
process.stdin.on('data', () => socket.write('?'))
`

interface Session extends AsyncDisposable {
  /** Returns `open`, or the error that has ended the session. */
  state(): Promise<string>
}

/** Opens a session, which types a key twice a second unless it is idle. */
export async function openSession(host: LabHost, server: string, { isIdle = false } = {}): Promise<Session> {
  await until(`the server ${server}`, () => seenAs(host, server), Boolean)
  const child = host.spawn([process.execPath, '-e', sessionProgram(isIdle), server])
  const stdout = child.stdout as Readable
  assert.equal(String(await once(stdout, 'data')), 'connected\n')
  let output = ''
  stdout.on('data', (text: Buffer) => (output += String(text)))
  return {
    async state() {
      child.stdin?.write('\n')
      return (await until(`the session with ${server}`, () => output, Boolean)).trim()
    },
    [Symbol.asyncDispose]: () => end(child)
  }
}
