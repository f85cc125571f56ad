/** Tests machines with disk images. The image is a boot sector, which counts its boots on the disk and echoes its console. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import type { HostRow, ImageRow } from '#api/results.ts'
import { readPcapng } from '../../frame/pcapng-reader.ts'
import { bootsOf, importCounter } from '../../support/boot-sectors.ts'
import { apply, exec, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const name of ['counter', 'other']) await importCounter(home, name)

const topology = (name: string, words: string): string => `
name: ${name}
lans: { a: { subnet: 10.0.1.0/24 } }
hosts: { vm: { lan: a, driver: qemu, seed: none, memory: 32M, ${words} } }
`

async function move(name: string): Promise<void> {
  const [vm] = (await show(home, name)).entities
  await home.violin('migrate', `${name}/vm`, '--to', vm?.host === 'p1' ? 'p2' : 'p1')
}

test('a disk moves with its machine, and a restart discards its changes', async () => {
  await apply(home, topology('plain', 'image: counter, disk: ide, nic: e1000'))
  assert.equal(await bootsOf(home, 'plain'), 1)
  await move('plain')
  assert.equal(await bootsOf(home, 'plain'), 2)
  await home.violin('restart', 'plain/vm')
  assert.equal(await bootsOf(home, 'plain'), 1)
})

test('the other host has the disk without its holes', async () => {
  const images = (await lab.host('p2').json('image', 'list')) as ImageRow[]
  assert.deepEqual(
    images.map(({ disk, bytes }) => [disk, bytes]),
    [['raw', 256 * 1024]]
  )
})

test('exec says that the guest agent is missing', async () => {
  const { status, stderr } = await exec(home, 'plain/vm', 'true')
  assert.equal(status, 125)
  assert.match(stderr, /no guest agent runs in vm; install qemu-guest-agent in its disk image/)
  await remove(home, 'plain')
})

test('a kept disk survives a move, and is never put over another image', async () => {
  await apply(home, topology('kept', 'image: counter, keep: true'))
  assert.equal(await bootsOf(home, 'kept'), 1)
  await move('kept')
  assert.equal(await bootsOf(home, 'kept'), 2)
  const input = topology('kept', 'image: other, keep: true')
  refused(await home.runViolin(['apply', '-', '--yes'], { input }), /keeps need `image: counter`/)
  const [before] = (await lab.host('p2').json('image', 'list')) as ImageRow[]
  await home.violin('image', 'import', join(home.folder, 'other'), '--as', 'counter')
  await apply(home, topology('kept', 'image: counter, keep: true'))
  assert.equal(await bootsOf(home, 'kept'), 2)
  refused(await home.runViolin(['image', 'remove', before?.hash.slice(0, 12) ?? '']), /kept/)
  await home.violin('restart', 'kept/vm')
  assert.equal(await bootsOf(home, 'kept'), 3)
  await home.violin('image', 'import', join(home.folder, 'counter'), '--as', 'counter')
})

test('another driver refuses a disk image', async () => {
  const input = 'name: wrong\nlans: { a: {} }\nhosts: { vm: { lan: a, image: counter } }'
  const outcome = await home.runViolin(['apply', '-'], { input })
  refused(outcome, /vm has the disk image counter, which the driver uml cannot boot/)
})

test('a QEMU node of GNS3 boots its disk', async () => {
  const properties = { hda_disk_image: 'Counter.img', adapters: 2, ram: 64 }
  const nodes = [{ name: 'vm', node_id: 'vm', node_type: 'qemu', properties }]
  const input = join(home.folder, 'lab/edge.gns3')
  mkdirSync(dirname(input))
  writeFileSync(input, JSON.stringify({ name: 'edge', topology: { nodes } }))
  const { stderr } = succeeded(await home.runViolin(['apply', input]))
  assert.match(stderr, /we\s+cannot\s+test\s+the\s+images\s+of\s+vendors/)
  assert.equal(await bootsOf(home, 'edge'), 1)
  await remove(home, 'edge')
})

test('hosts state their architecture and that they emulate', async () => {
  const rows = (await home.json('hosts')) as HostRow[]
  assert.deepEqual(
    rows.map(({ architecture, acceleration }) => `${architecture} ${acceleration}`),
    ['amd64 tcg', 'amd64 tcg']
  )
  assert.match(await home.violin('hosts', '--wide'), /^p2 +amd64 +emulated +yes$/m)
})

/** Resolves when a stream has had the text. */
async function shows(stream: Readable | null, text: string): Promise<void> {
  let all = ''
  for await (const chunk of stream?.iterator({ destroyOnReturn: false }) ?? [])
    if ((all += String(chunk)).includes(text)) return
  assert.fail(`no ${text} in ${all}`)
}

test('an e1000 has the delay of its link, is captured, and loses its carrier with its cable', async () => {
  await apply(
    home,
    `name: cards
lans: { wire: { subnet: 10.0.0.0/24, cable: true } }
hosts:
  vm: { lan: wire, on: p1, driver: qemu, nic: e1000, link: { delay: 100ms } }
  far: { lan: wire, on: p2, driver: netns }`
  )
  assert.match(await inside(home, 'cards/vm', 'readlink', '/sys/class/net/eth0/device/driver'), /e1000$/)
  const ping = (): ReturnType<typeof exec> => exec(home, 'cards/far', 'ping', '-c', '1', '-s', '1000', 'vm')
  await until('an answer', ping, ({ status }) => status === 0)
  const capture = home.spawn(home.violinArgv('capture', 'cards/vm:eth0', '-w', '-'))
  const output = capture.stdout?.toArray()
  await shows(capture.stderr, 'apturing')
  assert.ok(Number(/time=([\d.]+)/.exec(succeeded(await ping()).stdout)?.[1]) >= 200)
  capture.kill('SIGINT')
  const { frames } = readPcapng(Buffer.concat((await output) ?? []))
  const echoes = frames.filter(({ data }) => data.length === 14 + 20 + 8 + 1000)
  assert.deepEqual(
    echoes.map(({ direction }) => direction),
    ['inbound', 'outbound']
  )
  for (const [state, carrier] of [
    ['down', '0'],
    ['up', '1']
  ] as const) {
    await inside(home, 'cards/far', 'ip', 'link', 'set', 'eth0', state)
    await until(
      'the carrier',
      () => inside(home, 'cards/vm', 'cat', '/sys/class/net/eth0/carrier'),
      (seen) => seen === carrier
    )
  }
})
