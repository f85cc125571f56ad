/** Private networks with hosts of the previous release. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { emptyHosts } from '../../support/joining.ts'
import { apply, nearMs, refused, until } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'

const reachesOwner = (host: LabHost): Promise<unknown> =>
  until(
    'an answer',
    () => host.run(['ping', '-c', '1', '-W', '2', '10.84.3.1']),
    ({ status }) => status === 0
  )

/** Creates the network `home` on the first host, and joins the second one. */
async function createHome(h1: LabHost, h2: LabHost): Promise<void> {
  for (const { folder } of [h1, h2]) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  await h2.violin('network', 'join', token, '--name', 'h2', '--via', h1.address)
}

test('a member leaves and joins a private network of the previous release after its own upgrade', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = h2.program = release.program
  await createHome(h1, h2)
  await upgrade(h2)
  await reachesOwner(h2)
  await h2.violin('network', 'leave', 'home')
  await h2.violin('network', 'join', 'home')
  await reachesOwner(h2)
})

test('a member of the previous release leaves and joins a network whose file has `vswitch:`', async () => {
  using release = unpackRelease()
  await using lab = await emptyHosts(2)
  const [h1, h2] = lab.hosts as [LabHost, LabHost]
  h2.program = release.program
  await createHome(h1, h2)
  await apply(h1, 'name: home\nadmit: members\nlans: { lan: { subnet: 10.84.3.0/24, vswitch: [h2, h1] } }')
  await reachesOwner(h2)
  await h2.violin('network', 'leave', 'home')
  await h2.violin('network', 'join', 'home')
  await reachesOwner(h2)
})

test('a join replaces an unused mesh of the previous release, and waits for an owner of that release', async () => {
  using release = unpackRelease()
  await using lab = await emptyHosts(2)
  const [h1, h2] = lab.hosts as [LabHost, LabHost]
  h1.program = h2.program = release.program
  const create = 'network create home --approve --name h1 --subnet 10.84.3.0/24'
  const [token = ''] = /violin1-\S+/.exec(await h1.violin(...create.split(' '))) ?? []
  await h2.violin('init', '--name', 'h2')
  await h2.startDaemon()
  h2.program = violinProgram()
  refused(await h2.runViolin(['network', 'join', token]), /the daemon joins by itself/)
  await h1.violin('offer', 'home/lan', '--to', 'h2')
  await reachesOwner(h2)
})
