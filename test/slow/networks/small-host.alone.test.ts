/** Daemon, slice and command of a member fit a small server together. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { lacking } from '../../support/abilities.ts'
import { addresses, hasMemoryGroups, joinAroundServer, SmallServer } from '../../support/small-server.ts'
import { succeeded } from '../../support/world.ts'

const transferBytes = 50_000_000
const options = hasMemoryGroups
  ? {}
  : lacking('the memory controller of cgroup v1', 'boot with systemd.unified_cgroup_hierarchy=0')

/** Returns the number of bytes that a client gets from a host by TCP. */
async function download(client: LabHost, from: LabHost, ip: string): Promise<number> {
  const send = `net.createServer((one) => one.end(Buffer.alloc(${transferBytes}))).listen(7000, console.log)`
  const receive = `const one = net.connect(7000, '${ip}').resume().on('end', () => console.log(one.bytesRead))`
  using sender = from.spawn([process.execPath, '-e', send])
  await once(sender.stdout as Readable, 'data')
  return Number(succeeded(await client.run([process.execPath, '-e', receive])).stdout)
}

test('a member joins, forwards, relays and answers `status` within 160 MiB', options, async () => {
  await using lab = await Lab.create(Object.keys(addresses).map((name) => ({ name, delayMs: 0 })))
  await using server = new SmallServer(lab.host('server'), 160)
  await joinAroundServer(lab, server)
  const left = lab.host('left')
  for (const name of ['server', 'right'] as const)
    assert.equal(await download(left, lab.host(name), addresses[name]), transferBytes)
  assert.match(await left.violin('ping', 'right'), /^frames of home: relayed by server/m)
  assert.match(await server.violin('status'), /home/)
  assert.equal(server.kills(), 0)
})
