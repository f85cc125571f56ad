/** Partitions and delays on three hosts of an ordinary user, as machines that send to each other without a pause see them. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import type { Violin } from '#library/violin.ts'
import { Lab } from '#test-mesh/lab.ts'
import { giveRouterImage, routerImage } from '../../images/router-image.ts'
import { fileNeeds, program } from '../../support/abilities.ts'
import { asUserOfHost, ordinaryUser } from '../../support/limited-rights.ts'
import { seed } from '../../support/seed.ts'
import { clientOf, nearMs, refused, succeeded, until } from '../../support/world.ts'
import { describeNetwork, names, type Network, networks, targetsOf, topologyOf } from './networks.ts'

await fileNeeds(program('gcc'))
await routerImage()

const hostNames = ['p1', 'p2', 'p3']
const lab = await Lab.create(hostNames.map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const first = lab.host('p1')
const { folder } = lab.plan
execFileSync('gcc', ['-s', '-static', '-o', join(folder, 'probe'), join(import.meta.dirname, 'probe.c')])
for (const host of lab.hosts) {
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  await giveRouterImage(host.folder)
  // The files of the image are links to those of other tests.
  execFileSync('find', [
    host.folder,
    '-type',
    'd',
    '-exec',
    'chown',
    `${ordinaryUser}:${ordinaryUser}`,
    '{}',
    '+'
  ])
  const violin = async (...args: string[]) =>
    succeeded(await host.run([...asUserOfHost, ...host.violinArgv(...args)]))
  await violin(...(host === first ? ['init'] : ['join', await lab.invite(1)]), '--name', host.name)
  await violin('settings', 'set', 'netns', 'true')
  await violin('daemon', '--detach')
}
await lab.waitUntilConverged()
const client = clientOf(first)

/** All delays are multiples of this. */
const stepMs = 120

interface Fault {
  readonly from: readonly string[]
  readonly to: readonly string[]
  readonly oneWay: boolean
  /** 0: a partition. */
  readonly steps: number
}

function start(network: Network, more = {}): Promise<Violin> {
  writeFileSync(join(folder, 'net.yaml'), JSON.stringify({ ...topologyOf(network), ...more }))
  return client.apply(join(folder, 'net.yaml'))
}

/** Returns a line for each sender and target address that works, with its delay in steps. */
async function measure(net: Violin, { machines }: Network): Promise<string[]> {
  const heard = names.slice(0, machines.length).map(async (receiver) => {
    const lines = (await net.exec(receiver, '/probe')).stdout.split('\n').filter(Boolean)
    return lines.map((line) => {
      const [sender, address, delayMs] = line.split(' ')
      return `${sender} to ${receiver} at ${address}: ${Math.round(Number(delayMs) / stepMs)}`
    })
  })
  return (await Promise.all(heard)).flat().toSorted()
}

function predict(network: Network, faults: readonly Fault[]): string[] {
  return names
    .slice(0, network.machines.length)
    .flatMap((a, index) =>
      targetsOf(network, index).flatMap(({ receiver: b, address }) => {
        const applying = faults.filter(
          ({ from, to, oneWay }) =>
            (from.includes(a) && to.includes(b)) || (!oneWay && from.includes(b) && to.includes(a))
        )
        const steps = applying.reduce((sum, fault) => sum + fault.steps, 0)
        return applying.some((fault) => fault.steps === 0) ? [] : `${a} to ${b} at ${address}: ${steps}`
      })
    )
    .toSorted()
}

function settle(net: Violin, network: Network, faults: readonly Fault[] = []): Promise<unknown> {
  const expected = predict(network, faults).join()
  return until(
    'the expected paths',
    () => measure(net, network),
    (lines) => lines.join() === expected
  )
}

const fault = fc
  .record({
    order: fc.shuffledSubarray([...names], { minLength: 2 }),
    cut: fc.nat(),
    oneWay: fc.boolean(),
    steps: fc.constantFrom(0, 0, 1, 2)
  })
  .map(({ order, cut, ...words }): Fault => {
    const at = 1 + (cut % (order.length - 1))
    return { from: order.slice(0, at), to: order.slice(at), ...words }
  })
const keyOf = ({ from, to }: Fault): string => [...from, ...to].toSorted().join()
const cases = fc.record({
  network: networks(hostNames),
  faults: fc.uniqueArray(fault, { minLength: 3, maxLength: 3, selector: keyOf })
})

const samples = await fc.sample(fc.noBias(cases), { seed, numRuns: Number(process.env['TEST_RUNS'] ?? 3) })

for (const [number, { network, ...drawn }] of samples.entries())
  test(`exactly the stated pairs are cut or delayed until \`heal\`: case ${number}, ${describeNetwork(network)}`, async () => {
    const faults = [{ from: ['a'], to: ['f'], oneWay: true, steps: 0 }, ...drawn.faults]
    await using net = await start(network)
    await settle(net, network)
    for (const [index, { from, to, oneWay, steps }] of faults.entries()) {
      if (steps === 0) await net.partition(from, to, { oneWay })
      else await net.delay(from, to, `${steps * stepMs}ms`, { oneWay })
      assert.deepEqual(await measure(net, network), predict(network, faults.slice(0, index + 1)))
    }
    await net.heal()
    assert.deepEqual(await measure(net, network), predict(network, []))
  })

test('a fault follows a virtual machine to another host, shows everywhere, and leaves `delays:`', async () => {
  const region = { from: ['a'], to: ['c'], oneWay: false, steps: 1 }
  const cut = { from: ['a'], to: ['b'], oneWay: true, steps: 0 }
  const network = {
    machines: [
      { lans: [1], on: 'p1' },
      { lans: [3], driver: 'uml', image: 'router' },
      { lans: [1], on: 'p2' }
    ],
    routers: [{ parent: 1 }, { parent: 2 }]
  }
  await using net = await start(network, { delays: [{ from: 'a', to: 'c', delay: `${stepMs}ms` }] })
  await settle(net, network, [region])
  const text = 'partition from a to l3'
  assert.equal((await first.violin('fault', 'partition', 'net', 'a', 'l3', '--one-way')).trim(), text)
  assert.deepEqual(await measure(net, network), predict(network, [region, cut]))
  for (const command of [['show', 'net'], ['status'], ['events', 'net']])
    assert.match((await first.runViolin(command)).stdout.replaceAll(/\s+/g, ' '), new RegExp(text))
  assert.equal((await net.trace('a', 'b')).drop?.reason, 'partition')
  assert.match(await first.violin('trace', 'net/a', 'c'), /^active: delay 120ms between a and c$/m)

  const former = (await net.show()).entities.find(({ name }) => name === 'b')?.host
  await first.violin('migrate', 'net/b', '--to', former === 'p3' ? 'p2' : 'p3')
  await settle(net, network, [region, cut])
  await first.violin('fault', 'heal', 'net')
  assert.deepEqual(await measure(net, network), predict(network, [region]))

  await net.pause('a')
  await net.kill('c')
  await net.clock('b', '+1h')
  await net.heal()
  const clockS = Number((await net.exec('b', 'date +%s')).stdout)
  assert.ok(Math.abs(clockS - Date.now() / 1_000) < 60)
  // A clock that was stepped is too inexact to measure a delay.
  await until(
    'both programs',
    () => measure(net, network),
    (lines) => lines.includes('c to a at 10.0.1.10: 1')
  )
})

test('TCP crosses a delay with loss, and a fault names the host that does not answer', async () => {
  await using net = await start({ machines: ['p1', 'p3'].map((on) => ({ lans: [1], on })), routers: [] })
  await net.delay('a', 'b', '5ms', { jitter: '1ms', loss: '0.5%' })
  const sum = (await net.exec('a', 'head -c 2000000 /dev/urandom >/data; httpd -h /; md5sum </data')).stdout
  assert.equal((await net.exec('b', 'wget -q -O - a/data | md5sum')).stdout, sum)
  await lab.host('p3').violin('daemon', '--stop')
  refused(
    await first.runViolin(['fault', 'partition', 'net', 'a', 'b', '--timeout', '3s']),
    /p3 did not apply the change within 3 s/
  )
})
