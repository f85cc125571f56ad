/** The answers of docs/guides/security.md to the questions of an operator, as an operator tries them. */
import assert from 'node:assert/strict'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { failed } from '../../support/failures.ts'
import { inside, meshOf, refused, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('office', 'cloud', 'laptop')
after(() => lab[Symbol.asyncDispose]())
const office = lab.host('office')
const cloud = lab.host('cloud')
const laptop = lab.host('laptop')

const topology = (name: string, on: string): string =>
  `name: ${name}\ndriver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: lan1, on: ${on} } }\n`

async function hostsAt(host: LabHost): Promise<readonly HostRow[]> {
  return (await host.json('hosts')) as HostRow[]
}

test('a stranger that joined as a member cannot invite, or run anything on a host that does not allow it', async () => {
  const [allowed] = (await hostsAt(office)).filter(({ self }) => self)
  writeFileSync(join(cloud.folder, 'settings.json'), JSON.stringify({ allow: [allowed?.id] }))
  await cloud.stopDaemon()
  await cloud.startDaemon()
  await lab.waitUntilConverged()
  refused(await laptop.runViolin(['invite']), /only an admin can invite; run this on office/)
  const tried = await laptop.runViolin(['apply', '-', '--timeout', '5s'], {
    input: topology('foreign', 'cloud')
  })
  failed(tried, /cloud, which does not lend to this host/)
  succeeded(await office.runViolin(['apply', '-'], { input: topology('own', 'cloud') }))
})

test('only the documented ports are open', async () => {
  const sockets = succeeded(await cloud.run(['/usr/bin/ss', '-H', '-lntu'])).stdout
  const ports = Array.from(sockets.matchAll(/^(tcp|udp)\s+\S+\s+\S+\s+\S+\s+(\S+):(\d+)\s/gm))
  const open = ports
    .filter(([, , address]) => !address?.startsWith('127.'))
    .map(([, kind, , port]) => `${kind} ${port}`)
  assert.ok(open.includes('tcp 4780') && open.includes('udp 4790'), open.join())
  const isDocumented = (one: string): boolean => /^(tcp 4780|udp (4780|47[9]\d|48[0-8]\d|5353))$/.test(one)
  assert.deepEqual(
    open.filter((one) => !isDocumented(one)),
    []
  )
})

test('a restored backup gets the current state from the other hosts', async () => {
  const backup = `${office.folder}-backup`
  cpSync(join(office.folder, 'identity'), backup, { recursive: true, preserveTimestamps: true })
  succeeded(await office.runViolin(['apply', '-'], { input: topology('later', 'cloud') }))
  await office.stopDaemon()
  rmSync(office.folder, { recursive: true })
  cpSync(backup, join(office.folder, 'identity'), { recursive: true })
  rmSync(backup, { recursive: true })
  await office.startDaemon()
  await lab.waitUntilConverged()
  await until(
    'the VIOLIN that is newer than the backup',
    () => show(office, 'later'),
    ({ state }) => state === 'running'
  )
  assert.equal(await inside(office, 'later/a', 'hostname'), 'a')
})

test('a lost laptop cannot return, even with a copy of its data', async () => {
  const copy = `${laptop.folder}-copy`
  cpSync(join(laptop.folder, 'identity'), copy, { recursive: true })
  succeeded(await office.runViolin(['revoke', 'laptop', '--yes']))
  await laptop.stopDaemon()
  rmSync(join(laptop.folder, 'identity'), { recursive: true })
  cpSync(copy, join(laptop.folder, 'identity'), { recursive: true })
  rmSync(copy, { recursive: true })
  await laptop.startDaemon().catch(() => undefined)
  for (const host of [office, cloud])
    assert.deepEqual((await hostsAt(host)).map(({ name }) => name).toSorted(), ['cloud', 'office'])
})
