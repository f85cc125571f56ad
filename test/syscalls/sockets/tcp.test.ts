import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { takeSocket } from '#syscalls/sockets/tcp.ts'
import { asNamespaceRoot, needs } from '../../support/abilities.ts'

const program = `
  import { execSync } from 'node:child_process'
  import { once } from 'node:events'
  import { connect, createServer } from 'node:net'
  import { setTimeout } from 'node:timers/promises'
  import { isAcknowledged } from '${import.meta.resolve('#syscalls/sockets/tcp.ts')}'
  execSync('ip link set lo up')
  await once(createServer({ pauseOnConnect: true }, (one) => one.unref()).listen(7, '127.0.0.1').unref(), 'listening')
  const socket = connect(7, '127.0.0.1').unref()
  await once(socket, 'connect')
  execSync(process.argv[1])
  socket.write('ping')
  await setTimeout(1_500)
  console.log(String(isAcknowledged(socket)))`

for (const [what, command, expected] of [
  ['that the peer does not read is acknowledged', 'true', 'true'],
  ['that is lost is not acknowledged', 'ip link set lo down', 'false'],
  ['without a route is not acknowledged', 'ip address flush lo', 'false']
] as const)
  test(`data ${what}`, needs('namespaces'), () => {
    const args = [
      ...asNamespaceRoot,
      '--net',
      process.execPath,
      '--input-type=module',
      '-e',
      program,
      command
    ]
    assert.equal(execFileSync('unshare', args, { encoding: 'utf8' }).trim(), expected)
  })

test('a taken socket comes with all data that Node has read', async (context) => {
  const server = createServer().listen(0, '127.0.0.1')
  context.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connect({ host: '127.0.0.1', port, noDelay: true })
  context.after(() => client.destroy())
  const [socket] = await once(server, 'connection')
  for (const piece of ['one ', 'two ', 'three']) {
    const expected = socket.readableLength + piece.length
    client.write(piece)
    while (socket.readableLength < expected) await setImmediate()
  }
  const { fd, received } = takeSocket(socket)
  closeSync(fd)
  assert.equal(Buffer.from(received).toString(), 'one two three')
})
