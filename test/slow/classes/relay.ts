import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { busyboxPath } from '#process/guest-system.ts'
import type { LabHost } from '#test-mesh/host.ts'

/** Returns a port that leads to the same one of a host, because the browser runs outside the lab. */
export async function relayTo(host: () => LabHost, stack: AsyncDisposableStack): Promise<number> {
  const relay = createServer((socket) => {
    const { stdin, stdout } = host().spawn([busyboxPath, 'nc', '127.0.0.1', String(port)])
    assert.ok(stdin && stdout)
    for (const stream of [socket, stdin]) stream.on('error', () => socket.destroy())
    stdout.pipe(socket).pipe(stdin)
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => void relay.close())
  const { port } = relay.address() as AddressInfo
  return port
}
