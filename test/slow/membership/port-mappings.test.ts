/** The router is a socket in a network namespace of the test, with the protocols of RFC 6886 and RFC 6887. */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { type TestContext, test } from 'node:test'
import { mapperCommand } from '#daemon/nat/port-mappings.ts'
import { run } from '#process/spawn.ts'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespaceFd, newNetworkNamespace } from '#syscalls/netns.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'
import { needs } from '../../support/abilities.ts'

const nonce = '0102030405060708090a0b0c'
const ports = [
  { protocol: 'tcp', port: 4_780 },
  { protocol: 'udp', port: 4_790 }
]

/** Asks a router that answers requests as `answerTo` does; returns what the program prints. */
async function askRouter(t: TestContext, answerTo: (request: Buffer) => Buffer): Promise<unknown> {
  const namespace = newNetworkNamespace()
  t.after(() => close(namespace))
  const network = `--net=/proc/${process.pid}/fd/${namespace}`
  await run('/usr/bin/nsenter', [network, '--', '/usr/sbin/ip', 'link', 'set', 'lo', 'up'])
  const router = createSocket('udp6')
  router.bind({ fd: inNetworkNamespaceFd(namespace, () => openUdp(5351, 5351)).fd })
  t.after(() => router.close())
  router.on('message', (request, { address, port }) => router.send(answerTo(request), port, address))
  const request = JSON.stringify({ gateway: '127.0.0.1', local: '127.0.0.1', nonce, ports })
  const argv = [network, '--', process.execPath, ...mapperCommand, request]
  return JSON.parse(await run('/usr/bin/nsenter', argv, { timeoutMs: 20_000 }))
}

const needsRoot = needs('root')

test('a router forwards ports by NAT-PMP for the time that it grants', needsRoot, async (t) => {
  const leases: number[] = []
  const mapped = await askRouter(t, (request) => {
    const [version, code = 0] = request
    const answer = Buffer.alloc(code === 0 ? 12 : 16)
    answer[1] = 128 + code
    // It does not support the version of PCP.
    if (version !== 0) answer[3] = 1
    else if (code === 0) answer.set([203, 0, 113, 5], 8)
    else {
      leases.push(request.readUInt32BE(8))
      request.copy(answer, 8, 4, 12)
      answer.writeUInt32BE(600, 12)
      // The router has another port left for TCP.
      if (code === 2) answer.writeUInt16BE(8_000, 10)
    }
    return answer
  })
  assert.deepEqual(mapped, [
    { protocol: 'tcp', port: 4_780, outside: { ip: '203.0.113.5', port: 8_000 }, lifetimeSeconds: 600 },
    { protocol: 'udp', port: 4_790, outside: { ip: '203.0.113.5', port: 4_790 }, lifetimeSeconds: 600 }
  ])
  assert.deepEqual(leases, [7_200, 7_200])
})

test('a router forwards ports by PCP for the time that it grants', needsRoot, async (t) => {
  const requests: Buffer[] = []
  const mapped = await askRouter(t, (request) => {
    requests.push(request)
    const answer = Buffer.from(request)
    answer[1] = 0x81
    answer.writeUInt32BE(120, 4)
    answer.fill(0, 8, 24)
    answer.set([203, 0, 113, 5], 56)
    answer.writeUInt16BE(request.readUInt16BE(42) + 1, 42)
    return answer
  })
  assert.deepEqual(mapped, [
    { protocol: 'tcp', port: 4_780, outside: { ip: '203.0.113.5', port: 4_781 }, lifetimeSeconds: 120 },
    { protocol: 'udp', port: 4_790, outside: { ip: '203.0.113.5', port: 4_791 }, lifetimeSeconds: 120 }
  ])
  const mappedAddress = (ip: string): string => `${'00'.repeat(10)}ffff${ip}`
  assert.equal(
    requests[0]?.toString('hex'),
    `02010000${'00001c20'}${mappedAddress('7f000001')}${nonce}0600000012ac12ac${mappedAddress('00000000')}`
  )
})
