import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { takeSocket } from '#syscalls/sockets/tcp.ts'
import { join, type Node, node, timeoutSignal } from '../nodes.ts'

type Accepted = readonly [socket: Socket, from: HostId]

function acceptPlain({ mesh }: Node): Promise<Accepted> {
  const { promise, resolve } = Promise.withResolvers<Accepted>()
  mesh.servePlainSockets((socket, from) => resolve([new Socket({ fd: takeSocket(socket).fd }), from]))
  return promise
}

const key = new Uint8Array(32).fill(1)

for (const [network, networkKey] of [
  ['an open', null],
  ['a closed', key]
] as const)
  test(`a member of ${network} network opens a plain connection to the port of another`, async () => {
    await using a = await node('a', { networkKey })
    await using b = await node('b', { networkKey })
    const accepted = acceptPlain(b)
    await join(a, b)
    const near = await a.mesh.openPlainSocket(b.id, timeoutSignal())
    assert.ok(near !== null)
    const [far, from] = await accepted
    assert.equal(from, a.id)
    near.write('there')
    assert.equal(String((await once(far, 'data'))[0]), 'there')
    far.write('back')
    assert.equal(String((await once(near, 'data'))[0]), 'back')
    near.destroy()
    far.destroy()
    assert.equal(
      await b.mesh.openPlainSocket(a.id, timeoutSignal()),
      null,
      'only the host that dialled can open one'
    )
  })

test('a plain connection without a ticket is closed', async () => {
  await using b = await node('b')
  b.mesh.servePlainSockets(() => assert.fail('accepted'))
  const [, , , , port] = (b.mesh.addresses()[0] as string).split('/')
  const socket = connect(Number(port), '127.0.0.1')
  socket.write(`\u0013violin plain tcp 1\n${'x'.repeat(32)}`)
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume())
})

test('a member that serves no plain connections refuses them', async () => {
  await using a = await node('a', { networkKey: key })
  await using b = await node('b', { networkKey: key })
  await join(a, b)
  await assert.rejects(a.mesh.openPlainSocket(b.id, timeoutSignal()), { code: 'refused' })
})
