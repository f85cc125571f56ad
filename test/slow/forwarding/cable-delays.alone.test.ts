/** Cables keep their delays on three hosts that are 10 ms apart, or `plan` and `run` name them. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Plan } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { changeLink } from '#test-mesh/links.ts'
import { readState } from '#test-mesh/plan.ts'
import { backboneCables, type Cable, randomBelow } from '../../support/backbone.ts'
import { apply, inside, remove, show, succeeded, until } from '../../support/world.ts'

const names = ['h0', 'h1', 'h2']
const lab = await Lab.create(names.map((name) => ({ name, delayMs: 5 })))
after(() => lab[Symbol.asyncDispose]())
await lab.foundMesh()
const home = lab.host('h0')
const cables = backboneCables(1)
const routers = Array.from({ length: 30 }, (_, router) => router)

function topologyOf(hostOf: (router: number) => string | undefined): string {
  const lans = cables.map(({ name, delayMs }, index) => [
    name,
    { subnet: `10.0.${index}.0/30`, cable: true, link: { send: { delay: `${delayMs}ms` } } }
  ])
  const nicsOf = (router: number) =>
    cables.flatMap(({ name, ends }, index) =>
      ends.includes(router) ? { lan: name, ip: `10.0.${index}.${ends.indexOf(router) + 1}` } : []
    )
  return JSON.stringify({
    name: 'backbone',
    driver: 'netns',
    lans: Object.fromEntries(lans),
    routers: Object.fromEntries(
      routers.map((router) => [`r${router}`, { on: hostOf(router), nics: nicsOf(router) }])
    )
  })
}

const toleranceMs = (cable: Cable): number => Math.max(1, (2 * cable.delayMs) / 10)

/** Returns the shortest round trip of up to 100 pings. A busy computer, and code that is not yet compiled, only ever add to it. */
async function roundTripMs(cable: Cable): Promise<number> {
  const ping = `ping -c 10 -i 0.02 -w 20 10.0.${cables.indexOf(cable)}.2`
  let shortestMs = Infinity
  for (let round = 0; round < 10 && shortestMs > 2 * cable.delayMs + toleranceMs(cable); round++) {
    const output = await inside(home, `backbone/r${cable.ends[0]}`, 'sh', '-c', ping)
    shortestMs = Math.min(shortestMs, Number(/min\/avg\/max = ([\d.]+)/.exec(output)?.[1]))
  }
  return shortestMs
}

/** Runs the backbone, and measures each cable that its plan does not name. Returns the number of the named ones. */
async function check(input: string, diagnostic: (text: string) => void): Promise<number> {
  const { notes = [] } = JSON.parse(
    succeeded(await home.runViolin(['plan', '--json', '-'], { input })).stdout
  ) as Plan
  const named: readonly string[] = notes.find((note) => note.includes('lengthens'))?.match(/\bc\d+\b/g) ?? []
  await apply(home, input)
  const hosts = new Map((await show(home, 'backbone')).entities.map(({ name, host }) => [name, host]))
  const crosses = ({ ends: [a, b] }: Cable): boolean => hosts.get(`r${a}`) !== hosts.get(`r${b}`)
  const short = cables.filter((cable) => crosses(cable) && cable.delayMs < 10)
  assert.deepEqual(named.toSorted(), short.map(({ name }) => name).toSorted())
  const others = cables.filter(({ name }) => !named.includes(name))
  const errorsMs: number[] = []
  for (const cable of others) {
    const statedMs = 2 * cable.delayMs
    const ms = await roundTripMs(cable)
    assert.ok(Math.abs(ms - statedMs) <= toleranceMs(cable), `${cable.name}: ${ms} ms instead of ${statedMs}`)
    errorsMs.push(Math.abs(ms - statedMs))
  }
  const used = new Set(hosts.values()).size
  diagnostic(
    `${used} hosts, ${named.length} named, ${others.filter(crosses).length} others cross, largest error ${Math.max(...errorsMs).toFixed(2)} ms`
  )
  await remove(home, 'backbone')
  return named.length
}

test('each cable of a backbone has its delay on one host', async (t) => {
  assert.equal(
    await check(
      topologyOf(() => 'h0'),
      (text) => t.diagnostic(text)
    ),
    0
  )
})

test('the automatic placement crosses hosts only on long cables, which keep their delays', async (t) => {
  const report = (text: string): void => {
    t.diagnostic(text)
    assert.match(text, /^3 hosts, 0 named, 6 others cross/)
  }
  await check(
    topologyOf(() => undefined),
    report
  )
})

for (const seed of [1, 2, 3, 4, 5])
  test(`in the random placement ${seed}, each cable has its delay, or the plan names it`, async (t) => {
    const random = randomBelow(seed)
    assert.ok(
      (await check(
        topologyOf(() => names[random(3)]),
        (text) => t.diagnostic(text)
      )) > 0
    )
  })

test('a run with a link that its path lengthens is not faithful, and its results have the paths', async () => {
  const folder = join(home.folder, '..')
  const lans = { short: { subnet: '10.0.0.0/30', cable: true }, long: { subnet: '10.0.1.0/30', cable: true } }
  const nics = [
    { lan: 'short', link: { delay: '2ms' } },
    { lan: 'long', link: { delay: '50ms' } }
  ]
  const hosts = { a: { on: 'h0', nics }, b: { on: 'h1', nics: nics.map(({ lan }) => ({ lan })) } }
  writeFileSync(
    join(folder, 'far.violin.yaml'),
    JSON.stringify({ name: 'far', driver: 'netns', lans, hosts })
  )
  const steps = [{ name: 'pings', exec: 'a', run: 'ping -i 0.2 -c 5 10.0.0.2' }]
  writeFileSync(join(folder, 'far.yaml'), JSON.stringify({ name: 'far', topology: 'far.violin.yaml', steps }))
  assert.equal((await home.runViolin(['run', '--strict', 'far.yaml'], { cwd: folder })).status, 1)
  const read = (file: string) => JSON.parse(readFileSync(join(folder, 'far.results', file), 'utf8'))
  const { faithful, longLinks, steps: verdicts } = read('timing.json')
  assert.deepEqual([faithful, verdicts], [false, { pings: false }])
  assert.partialDeepStrictEqual(longLinks, [{ lan: 'short', statedMs: 4 }])
  const [path] = read('environment.json').paths
  assert.deepEqual(path.hosts.toSorted(), ['h0', 'h1'])
  assert.ok(path.rttMs >= 20)
})

test('a plan judges a central vLAN by the host that is its vSwitch now', async () => {
  const lans = { wan: { subnet: '10.0.0.0/24', switching: 'central', vswitch: ['h0', 'h2'] } }
  const hosts = {
    a: { on: 'h0', nics: [{ lan: 'wan', link: { delay: '160ms' } }] },
    b: { on: 'h1', lan: 'wan' }
  }
  const input = JSON.stringify({ name: 'central', driver: 'netns', lans, hosts })
  const plan = async (): Promise<string> =>
    succeeded(await home.runViolin(['plan', '--json', '-'], { input })).stdout
  await apply(home, input)
  assert.doesNotMatch(await plan(), /lengthens/)
  await home.violin('migrate', 'central/wan', '--to', 'h2')
  assert.match(await plan(), /lengthens the round trip of wan/)
  await remove(home, 'central')
})

// This test stands last, because it changes a path.
test('a run is not faithful if a path becomes shorter and shortens a cable', async () => {
  const folder = join(home.folder, '..')
  const lans = { long: { subnet: '10.0.0.0/30', cable: true, link: { send: { delay: '15ms' } } } }
  const hosts = { a: { on: 'h0', lan: 'long' }, b: { on: 'h1', lan: 'long' } }
  const topology = { name: 'near', driver: 'netns', lans, hosts }
  writeFileSync(join(folder, 'near.violin.yaml'), JSON.stringify(topology))
  const steps = [{ name: 'pings', exec: 'a', run: 'ping -c 9 10.0.0.2' }]
  writeFileSync(
    join(folder, 'near.yaml'),
    JSON.stringify({ name: 'near', topology: 'near.violin.yaml', steps })
  )
  const run = home.runViolin(['run', '--strict', 'near.yaml'], { cwd: folder })
  const read = (file: string): string => {
    const path = join(folder, 'near.results', file)
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  }
  await until(
    'the fourth ping',
    () => read('results.jsonl'),
    (text) => text.includes('seq=3')
  )
  changeLink(readState(lab.plan.name)!, 'h1', { delayUs: 0 })
  assert.equal((await run).status, 1)
  const { shortCables, warnings } = JSON.parse(read('timing.json'))
  assert.partialDeepStrictEqual(shortCables, [{ lan: 'long' }])
  assert.match(warnings.join(), /shortened the delay of long/)
})
