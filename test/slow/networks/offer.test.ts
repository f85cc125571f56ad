/** Tests offers of a vLAN: hosts of another owner can attach, see only their part, and are removed with the offer. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { failed } from '../../support/failures.ts'
import { apply, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2', 'h3')
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.6.0.0/24 }
  lan2: { subnet: 10.6.1.0/24 }
hosts:
  a: { lan: lan1, on: h1 }
  hidden: { lan: lan2, on: h1 }
`

/** Attaches a host; resolves when it is attached. */
async function attached(
  host = h2,
  lan = 'net/lan1'
): Promise<{ readonly child: ChildProcess; readonly ended: Promise<unknown[]> }> {
  const child = host.spawn(host.violinArgv('attach', lan, '--json'))
  const ended = once(child, 'exit')
  let complaint = ''
  child.stderr?.on('data', (chunk: Buffer) => (complaint += chunk.toString()))
  for await (const line of createInterface({ input: child.stdout as NodeJS.ReadableStream }))
    if ((JSON.parse(line) as { readonly kind: string }).kind === 'attached') return { child, ended }
  return assert.fail(`not attached: ${complaint}`)
}
const links = async (): Promise<string> => succeeded(await h2.run(['ip', '-brief', 'link'])).stdout
const names = async (): Promise<string[]> => (await show(h1, 'net')).entities.map(({ name }) => name)

test('another owner can attach its host and a vHost only to the offered vLAN', async () => {
  await apply(h1, topology)
  refused(
    await h2.runViolin(['attach', 'net/lan1']),
    /net belongs to h1, and lan1 is not offered to this host; run on h1 first: violin offer net\/lan1 --to h2$/
  )
  refused(
    await h2.runViolin(['attach', 'none/lan1']),
    /knows no VIOLIN none; .*: violin offer none\/lan1 --to h2; /
  )
  await h1.violin('offer', 'net/lan1', '--to', 'h2')
  assert.deepEqual((await show(h1, 'net')).offers, [{ lan: 'lan1', to: 'h2' }])
  refused(await h2.runViolin(['attach', 'net/lan2']), /no vLAN lan2|not offered/)
  refused(await h3.runViolin(['attach', 'net/lan1']), /run on h1 first: violin offer net\/lan1 --to h3$/)
  const { child, ended } = await attached()
  succeeded(await h2.run(['ping', '-c', '2', '-W', '5', '10.6.0.1']))
  await inside(h1, 'net/a', 'ping', '-c', '2', '-W', '5', 'h2')
  process.kill(-(child.pid as number), 'SIGINT')
  assert.deepEqual(await ended, [0, null])
  assert.deepEqual(await names(), ['a', 'hidden'])
  // Uses a new address, because others cache the old one for a while.
  await h2.violin('attach', 'net/lan1', '--vhost', 'web', '--driver', 'netns', '--ip', '10.6.0.9')
  await inside(h1, 'net/a', 'ping', '-c', '2', '-W', '5', 'web')
  const web = (await show(h1, 'net')).entities.find(({ name }) => name === 'web')
  assert.deepEqual([web?.by, web?.host, web?.state], ['h2', 'h2', 'running'])
})

test('another owner sees and manages only its own entities', async () => {
  const seen = await show(h2, 'net')
  assert.deepEqual(
    [seen.entities.map(({ name }) => name), seen.lans.map(({ name }) => name)],
    [['web'], ['lan1']]
  )
  assert.deepEqual(
    seen.lans.map(({ ports }) => ports.map(({ entity }) => entity)),
    [['web']]
  )
  assert.equal(await inside(h2, 'net/web', 'hostname'), 'web')
  const own = await show(h1, 'net')
  assert.deepEqual(
    own.lans.map(({ ports }) => ports.map(({ entity }) => entity)),
    [['a', 'web'], ['hidden']]
  )
  assert.match(await h1.violin('events', 'net'), /hidden/)
  const events = await h2.violin('events', 'net')
  assert.match(events, /web/)
  assert.doesNotMatch(events, /hidden|lan2/)
  assert.match(await h2.violin('list'), /^net .* 1\/1/m)
  refused(await h2.runViolin(['delete', 'net', '--yes']), /belongs to h1/)
  refused(
    await h2.runViolin(['attach', 'net/lan1', '--vhost', 'a', '--driver', 'netns']),
    /already uses the name a/
  )
  failed(await h2.runViolin(['exec', 'net/a', '--', 'true']), /h2 needs the role operator/)
  refused(
    await h2.runViolin(['attach', 'net/lan1', '--vhost', 'Bad_Name']),
    /"Bad_Name" is not a valid name for a vHost/
  )
  refused(await h2.runViolin(['offer', 'net/lan1', '--to', 'h3']), /belongs to h1/)
  const named = topology.replace('hidden:', 'web:')
  for (const verb of ['plan', 'apply'])
    refused(
      await h1.runViolin([verb, '-'], { input: named }),
      /web is already the name of a host attached to lan1/
    )
  // Applying the owner's file, which does not contain guests, keeps them.
  await apply(h1, topology)
  assert.deepEqual(await names(), ['a', 'hidden', 'web'])
})

test('an offered virtual machine uses an image that supports the vLAN', async () => {
  await apply(h1, topology.replace('{ subnet: 10.6.0.0/24 }', "{ subnet: 10.6.0.0/24, ipv6: 'fd00:6::/64' }"))
  const machine = ['attach', 'net/lan1', '--vhost', 'vm', '--ip', '10.6.0.20']
  refused(await h2.runViolin(machine), /lan1 has IPv6.*--driver netns/)
  await giveRouterImage(h2.folder)
  succeeded(await h2.runViolin(machine))
  await inside(h1, 'net/a', 'ping', '-6', '-c', '2', '-W', '5', 'vm')
  const bootId = (): Promise<string> => inside(h2, 'net/vm', 'cat', '/proc/sys/kernel/random/boot_id')
  const before = await bootId()
  // Its owner does not need the image.
  await apply(h1, topology.replace('{ subnet: 10.6.0.0/24 }', "{ subnet: 10.6.0.0/24, ipv6: 'fd00:6::/64' }"))
  assert.equal(await bootId(), before)
  await h2.violin('detach', 'net/vm')
})

test('withdrawing an offer removes its entities', async () => {
  const before = await links()
  const { ended } = await attached()
  await h1.violin('offer', 'net/lan1', '--to', 'h2', '--withdraw')
  assert.deepEqual(await ended, [1, null])
  await until('nothing left', links, (now) => now === before)
  assert.deepEqual(await names(), ['a', 'hidden'])
  assert.deepEqual((await show(h1, 'net')).offers, [])
  await until(
    'forgotten',
    () => h2.json('list'),
    (rows) => (rows as unknown[]).length === 0
  )
  refused(await h2.runViolin(['attach', 'net/lan1']), /net belongs to h1, and lan1 is not offered/)
  await remove(h1, 'net')
})

test('a VIOLIN can consist only of attached hosts', async () => {
  const vpn = join(import.meta.dirname, '../../../examples/vpn.yaml')
  await h1.violin('apply', vpn, '--timeout', '10s')
  await h1.violin('wait', 'vpn', '--for', 'running', '--timeout', '10s')
  await h1.violin('offer', 'vpn/home', '--to', 'h2')
  const first = await attached(h1, 'vpn/home')
  const second = await attached(h2, 'vpn/home')
  succeeded(await h2.run(['ping', '-c', '2', '-W', '5', '10.41.0.1']))
  for (const { child, ended } of [second, first]) {
    process.kill(-(child.pid as number), 'SIGINT')
    assert.deepEqual(await ended, [0, null])
  }
  await h1.violin('delete', 'vpn', '--yes', '--timeout', '10s')
  await h1.violin('wait', 'vpn', '--for', 'gone', '--timeout', '10s')
})
