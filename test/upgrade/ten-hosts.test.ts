/** Ten hosts of the last two releases are upgraded one after the other, as docs/guides/upgrade.md describes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, until } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const names = Array.from({ length: 10 }, (_, index) => `h${index + 1}`)
/** Each release runs a machine and a vSwitch on the way of the ping. */
const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.1.0/24, vswitch: [h4, h5] }
  lan2: { subnet: 10.0.2.0/24, vswitch: [h6, h7] }
routers: { r: { on: h2, nics: [{ lan: lan1 }, { lan: lan2 }] } }
hosts: { a: { lan: lan1, on: h1 }, b: { lan: lan2, on: h10, ip: 10.0.2.2 } }
`

test('an upgrade of ten hosts, one after the other, loses no frame', async () => {
  using older = unpackRelease('0.2.0')
  using newer = unpackRelease('0.3.0')
  await using lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
  for (const [at, host] of lab.hosts.entries()) host.program = (at < 5 ? older : newer).program
  await lab.foundMesh()
  const [first, last] = [lab.host('h1'), lab.host('h10')]
  await apply(first, topology)
  await inside(first, 'net/a', 'ping', '-c', '1', '-w', '30', '10.0.2.2')
  // Sessions end with their daemon, so the ping runs in the background of the machine.
  const ping = 'setsid ping -i 0.1 10.0.2.2 >/tmp/ping 2>&1 & echo $! >/tmp/pid'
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
