/** Ten hosts of the previous release are upgraded one after the other, as docs/guides/upgrade.md describes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const names = Array.from({ length: 10 }, (_, index) => `h${index + 1}`)
const topology = `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [h5, h6] } }
hosts: { a: { lan: lan1, on: h1, ip: 10.0.0.1 }, b: { lan: lan1, on: h10, ip: 10.0.0.2 } }
`

test('an upgrade of ten hosts, one after the other, loses no frame', async () => {
  using release = unpackRelease(oldestPeer)
  await using lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  const first = lab.host('h1')
  const last = lab.host('h10')
  await apply(first, topology)
  // Sessions end with their daemon, so the ping runs in the background of the machine.
  const ping = 'setsid ping -i 0.1 10.0.0.2 >/tmp/ping 2>&1 & echo $! >/tmp/pid'
  await inside(first, 'net/a', 'sh', '-c', ping)
  for (const host of lab.hosts) {
    await host.stopDaemon()
    host.program = violinProgram()
    await host.startDaemon()
    const other = host === first ? last : first
    await until(
      `${host.name} is alive`,
      () => other.json('hosts') as Promise<{ name: string; state: string }[]>,
      (rows) => rows.some(({ name, state }) => name === host.name && state === 'alive')
    )
  }
  const printed = await inside(first, 'net/a', 'sh', '-c', 'kill $(cat /tmp/pid); cat /tmp/ping')
  const replies = Array.from(printed.matchAll(/ seq=(\d+) /g), ([, number]) => Number(number))
  assert.deepEqual(replies, [...replies.keys()], 'every ping was answered once, in order')
  assert.ok(replies.length > 100)
})
