/** A join replaces the unused mesh that `violin up` has left behind. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { quote } from '#core/base/shell.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { emptyHosts, wipe } from '../../support/joining.ts'
import { clientOf, inside, refused, succeeded, until } from '../../support/world.ts'

const lab = await emptyHosts(2)
after(() => lab[Symbol.asyncDispose]())
const [office, laptop] = lab.hosts as [LabHost, LabHost]

const shop = `name: shop
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  db: { lan: lan, volumes: { /data: rows } }
  web: { lan: lan, keep: true }
  app: { lan: lan, image: app }
`
const up = async () => succeeded(await laptop.runViolin(['up', '-', '--local'], { input: shop }))
const invite = async (): Promise<string> =>
  (await office.violin('invite', '--network', 'team', '--uses', '1')).trim()
const lendsTo = async (host: LabHost): Promise<string> =>
  (await host.violin('settings', 'get', 'allow')).trim()
const meshOf = async (host: LabHost): Promise<string> => (await clientOf(host).api.about({})).mesh

function atTerminal(host: LabHost, args: string[], answer: string) {
  const command = host
    .violinArgv(...args)
    .map(quote)
    .join(' ')
  return host.run(['env', 'CI=false', 'script', '-qefc', command, '/dev/null'], { input: `${answer}\n` })
}

async function startAlone(host: LabHost, name: string): Promise<void> {
  await wipe(host)
  await host.violin('init', '--name', name)
  await host.startDaemon()
}

test('`network create` asks a host whose mesh has no other member whether to lend', async () => {
  await startAlone(office, 'office')
  const create = ['network', 'create', 'team', '--subnet', '10.84.3.0/24']
  assert.match(succeeded(await atTerminal(office, create, '')).stdout, /Lend this computer\?/)
  assert.equal(await lendsTo(office), '[]')
})

test('a mesh stays while it has a VIOLIN or an open invite, and if the join fails', async () => {
  await startAlone(laptop, 'laptop')
  const input = await dockerArchive({ layers: [await layerOf([['motto', 'imported']])] })
  succeeded(await laptop.runViolin(['image', 'import', '-', '--as', 'app'], { input }))
  await up()
  await inside(laptop, 'shop/db', 'sh', '-c', 'echo order >/data/row')
  await inside(laptop, 'shop/web', 'sh', '-c', 'echo page >/root/index')
  const mesh = await meshOf(laptop)
  const own = (await laptop.violin('invite')).trim()
  const command = ['network', 'join', await invite()]
  refused(
    await laptop.runViolin(command),
    /mesh of its own, with the VIOLIN shop.*1 open invite; .*violin join TOKEN/
  )
  await laptop.violin('down', 'shop', '--yes')
  refused(await laptop.runViolin(command), /mesh of its own, with 1 open invite;/)
  await laptop.violin('invite', '--cancel', own)
  refused(await laptop.runViolin([...command, '--ip', '10.84.3.1']), /is the address of office/)
  succeeded(await laptop.run(['ip', 'route', 'add', '10.84.3.0/25', 'dev', 'eth0']))
  refused(await laptop.runViolin(command), /overlaps the route/)
  succeeded(await laptop.run(['ip', 'route', 'delete', '10.84.3.0/25', 'dev', 'eth0']))
  assert.equal(await meshOf(laptop), mesh)
  assert.equal(await lendsTo(laptop), 'null')
})

test('a join replaces an unused mesh, keeps its volumes, trash and images, and does not lend', async () => {
  const images = await laptop.json('image', 'list')
  const { stderr } = succeeded(await laptop.runViolin(['network', 'join', await invite()]))
  assert.match(stderr, /does not lend.*this host is laptop in the private network team/s)
  assert.equal(await lendsTo(laptop), '[]')
  assert.deepEqual(await laptop.json('image', 'list'), images)
  await up()
  assert.equal(await inside(laptop, 'shop/db', 'cat', '/data/row'), 'order')
  assert.equal(await inside(laptop, 'shop/app', 'cat', '/motto'), 'imported')
  const { items } = await clientOf(laptop).api.trash({})
  const root = items.find(({ name }) => name === 'web') ?? assert.fail(JSON.stringify(items))
  await laptop.violin('trash', 'restore', root.id)
  assert.equal(await inside(laptop, 'shop/web', 'cat', '/root/index'), 'page')
})

test('`leave` starts the daemon only after the yes, and the other members learn of it', async () => {
  await laptop.violin('down', 'shop', '--volumes', '--yes')
  await laptop.violin('daemon', '--stop')
  assert.match((await atTerminal(laptop, ['leave'], 'n')).stdout, /remove laptop .*not confirmed/s)
  assert.deepEqual(laptop.daemonProcesses(), [])
  await laptop.violin('leave', '--yes')
  const rows = (await office.json('hosts')) as HostRow[]
  assert.equal(rows.find(({ name }) => name === 'laptop')?.state, 'left')
})

test('an interrupted replacement needs no second use of its invite, and a yes lends', async () => {
  await startAlone(laptop, 'second')
  const token = await invite()
  // The state after a kill that follows the admission.
  const joined = join(laptop.folder, '..', 'joined')
  await laptop.violin('join', token, '--name', 'second', '--dir', joined)
  mkdirSync(join(laptop.folder, 'identity.next'))
  renameSync(join(joined, 'identity'), join(laptop.folder, 'identity.next', 'identity'))
  assert.match(
    succeeded(await atTerminal(laptop, ['join', token], 'y')).stdout,
    /Lend this computer.*joined the mesh/s
  )
  assert.equal(await meshOf(laptop), await meshOf(office))
  assert.equal(await lendsTo(laptop), 'null')
  assert.ok(!existsSync(join(laptop.folder, 'identity.next')))
})

test('a mesh that has had another member is replaced only after a question', async () => {
  await startAlone(laptop, 'third')
  const gone = join(laptop.folder, '..', 'gone')
  await laptop.violin('join', (await laptop.violin('invite')).trim(), '--name', 'gone', '--dir', gone)
  await laptop.violin('revoke', 'gone', '--yes')
  const token = await invite()
  refused(await laptop.runViolin(['network', 'join', token]), /mesh of its own, with .*former members;/)
  await laptop.violin('join', token, '--yes')
  await laptop.violin('network', 'join', token)
  await until(
    'an answer',
    () => laptop.run(['ping', '-c', '1', '-W', '1', '10.84.3.1']),
    ({ status }) => status === 0
  )
})
