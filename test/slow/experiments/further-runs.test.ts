/** A further run of a scenario keeps the processes of its hosts, and nothing else of the former run. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { readJson } from '#test-mesh/files.ts'
import { writeFiles } from '../../daemon/up.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { meshOf, succeeded } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')

const fresh = [
  { exec: 'a', run: '[ ! -e /mark ] && [ ! -e /rows/mark ] && touch /mark /rows/mark' },
  {
    exec: 'b',
    run: `[ ! -e /mark ] && touch /mark && [ $(date +%s) -lt ${Math.round(Date.now() / 1_000) + 3_600} ]`
  },
  { exec: 'a', run: 'ping -c 1 -W 2 b && ping -c 1 -W 2 c' }
]
const faults = [
  { partition: [['a'], ['b']] },
  { link: 'c:eth0', down: true },
  { clock: 'b', by: '+2h' },
  { pause: 'c' }
]

/** Runs the scenario three times. Returns the number of slices that the two hosts have started, and the last timeline. */
async function runThrice(t: TestContext, words: object) {
  const machine = (own: object) => ({
    lan: 'l',
    driver: 'netns',
    command: ['sh', '-c', 'echo began; exec sleep 600'],
    ...words,
    ...own
  })
  const hosts = {
    a: machine({ on: 'h1', keep: true, volumes: ['/rows'] }),
    b: machine({ on: 'h2', driver: 'uml' }),
    c: machine({ on: 'h2' })
  }
  const steps = [...fresh, ...faults].map((step, index) => ({
    name: `s${index}`,
    ...(index > 0 && { after: `s${index - 1}` }),
    ...step
  }))
  const cwd = writeFiles(scratchFolder(t), {
    'net.yaml': JSON.stringify({ name: 'again', lans: { l: { subnet: '10.0.0.0/24' } }, hosts }),
    's.yaml': JSON.stringify({ name: 's', topology: 'net.yaml', repeat: 3, steps })
  })
  const slices = new Set()
  using _looking = setInterval(() => {
    for (const path of globSync(lab.hosts.map(({ folder }) => join(folder, 'slices/*/jail.json'))))
      slices.add((readJson(path) as any)?.pid)
  }, 50)
  succeeded(await home.runViolin(['run', 's.yaml'], { cwd, timeoutMs: 180_000 }))
  assert.deepEqual(await home.json('list'), [])
  slices.delete(undefined)
  return { slices: slices.size, timeline: readFileSync(join(cwd, 's.results/runs/3/timeline.jsonl'), 'utf8') }
}

test('machines with `keep:` get fresh files and no faults in the same slices', async (t) => {
  const { slices, timeline } = await runThrice(t, { keep: true })
  assert.equal(slices, 2)
  assert.equal(timeline.match(/"source":"a","text":"began"/g)?.length, 1)
  assert.equal(timeline.match(/"text":"a is running"/g)?.length, 1)
})

test('the changed files of machines without `keep:` are not copied to the trash', async (t) => {
  await runThrice(t, {})
  const { items } = (await lab.host('h2').json('trash')) as any
  assert.deepEqual(
    items.filter(({ kind }: any) => kind === 'changes'),
    []
  )
})
