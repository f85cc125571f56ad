/** A run judges its programs and machines, and its results explain a failure. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { sharedMesh } from '../../support/world.ts'

const home = (await sharedMesh()).host('p1')
const sh = (script: string) => ({ command: ['sh', '-c', script] })

async function run(t: TestContext, hosts: Record<string, object>, scenario: object, words: object = {}) {
  const machines = Object.entries(hosts).map(([name, own]) => [
    name,
    { lan: 'l', driver: 'netns', on: 'p1', ...own }
  ])
  const topology = {
    name: 'judged',
    lans: { l: { subnet: '10.0.0.0/24' } },
    hosts: Object.fromEntries(machines),
    ...words
  }
  const cwd = writeFiles(scratchFolder(t), {
    'net.yaml': JSON.stringify(topology),
    's.yaml': JSON.stringify({ name: 's', topology: 'net.yaml', ...scenario })
  })
  const ran = await home.runViolin(['run', 's.yaml', '--json', '--junit', 'j.xml'], {
    cwd,
    timeoutMs: 180_000
  })
  const read = (path: string) => readFileSync(join(cwd, path), 'utf8')
  const timeline = (folder = 's.results') =>
    read(`${folder}/timeline.jsonl`)
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  return { ...ran, cwd, read, timeline, result: JSON.parse(ran.stdout || '{}') }
}

const untilBoom = 'until [ -e /tmp/boom ]; do sleep 0.1; done; rm /tmp/boom'

test('a program that dies fails the run, unless the scenario expects that', async (t) => {
  const hosts = {
    a: sh(`${untilBoom}; echo "panic: <b>"; kill -SEGV $$`),
    b: { ...sh(`${untilBoom}; exit 3`), respawn: 'never' },
    c: { ...sh(`${untilBoom}; exit 4`), respawn: 'never' }
  }
  const booms = ['a', 'b', 'c'].map((name) => ({ name, exec: name, run: 'touch /tmp/boom' }))
  const steps = [...booms, { after: ['a', 'b', 'c'], wait: '2s', exec: 'a', run: 'true' }]
  const { status, result, read, timeline } = await run(t, hosts, { 'may-fail': 'c', steps })
  assert.deepEqual([status, result.good], [1, 4])
  assert.deepEqual(result.failures.map(({ reason }: any) => reason).toSorted(), [
    'the program of a ended with status 139 (SIGSEGV)',
    'the program of b ended with status 3'
  ])
  assert.match(read('j.xml'), /failures="2"[^]*name="machine a"/)
  const ofA = timeline().filter(({ source, text }) => source === 'a' || text.includes('of a ended'))
  assert.deepEqual(
    ofA
      .filter(({ kind }) => kind !== 'step')
      .map(({ kind, isFailure }) => [kind, isFailure])
      .slice(0, 2),
    [
      ['log', undefined],
      ['event', true]
    ]
  )
  assert.match(
    read('s.results/index.html'),
    /href="#(moment-\d+)">the program of b[^]*id="\1" class="event bad"/
  )
  assert.doesNotMatch(read('s.results/index.html'), /<b>/)
})

test('the faults and restarts of steps are no failures, but a reset of a machine is one', async (t) => {
  const server = { command: 'httpd -f', driver: 'uml', keep: true }
  const actions = [
    { kill: 'db' },
    { resume: 'db' },
    { crash: 'db' },
    { heal: true },
    { restart: 'db1' },
    { exec: 'other', run: 'reboot -f', expect: 'any', timeout: '10s' }
  ]
  const steps = actions.map((action, index) => ({
    name: `s${index}`,
    ...(index > 0 && { after: `s${index - 1}` }),
    ...action
  }))
  const { result } = await run(t, { db: { ...server, count: 2 }, other: server }, { steps })
  assert.deepEqual(
    result.failed.filter(({ step }: any) => step !== 's5'),
    []
  )
  assert.deepEqual(
    result.failures.map(({ machine }: any) => machine),
    ['other']
  )
})

test('a program that fails after `resume` fails the run, and `gather` can follow the failed step', async (t) => {
  const db = sh('mkdir /tmp/lock || { echo stale lock; exit 1; }; exec httpd -f')
  const steps = [
    { name: 'kill', kill: 'db' },
    { name: 'back', after: 'kill', resume: 'db' },
    { name: 'check', after: 'back', wait: '1s', exec: 'db', run: 'false' },
    { name: 'later', after: 'check', exec: 'db', run: 'true' },
    { after: 'later', always: true, gather: 'db', files: ['/etc/hosts'] }
  ]
  const { result, read } = await run(t, { db }, { steps })
  assert.deepEqual(
    result.failures.map(({ machine }: any) => machine),
    ['db']
  )
  assert.deepEqual(result.failed, [
    { step: 'check', reason: 'status 1' },
    { step: 'later', reason: 'check failed' }
  ])
  assert.match(read('s.results/files/5-gather/db/etc/hosts'), /localhost/)
})

test('the logs of a VIOLIN that does not start are kept', async (t) => {
  const { status, cwd, timeline } = await run(
    t,
    { a: { run: 'echo no licence; false', restart: 'never' } },
    { steps: [{ heal: true }] }
  )
  assert.equal(status, 1)
  assert.ok(
    timeline('s.results.failed-start').some(({ kind, text }) => kind === 'log' && text === 'no licence')
  )
  assert.equal(existsSync(join(cwd, 's.results')), false)
})

test('the seed reaches the loss of `delays:`', async (t) => {
  const steps = [
    { name: 'reached', exec: 'a', run: 'ping -c 1 -W 1 b', retry: '100ms' },
    {
      name: 'pings',
      after: 'reached',
      exec: 'a',
      run: "ping -c 30 -i 0.05 -W 1 b | grep -o 'seq=[0-9]*' | xargs"
    }
  ]
  const delays = [{ from: 'a', to: 'b', delay: '1ms', loss: '30%' }]
  const { timeline } = await run(t, { a: {}, b: {} }, { seed: 5, repeat: 2, steps }, { delays })
  const [first, second] = [1, 2].map(
    (number) =>
      timeline(`s.results/runs/${number}`).find(({ kind, source }) => kind === 'output' && source === 'pings')
        .text
  )
  assert.equal(first, second)
  assert.ok(first.split(' ').length < 28)
})

test('a program that dies just before the end of the run, or before a restart, fails the run', async (t) => {
  const server = { command: ['httpd', '-f'] }
  const die = 'pid=$(pidof httpd); kill -SEGV $pid; while [ -e /proc/$pid ]; do sleep 0.01; done'
  const steps = [
    { name: 'a', exec: 'a', run: `${die}; sleep 0.1` },
    { name: 'restart', after: 'a', restart: 'a' },
    { after: 'restart', exec: 'b', run: die }
  ]
  for (let round = 0; round < 4; round++) {
    const { result } = await run(t, { a: server, b: server }, { steps })
    assert.deepEqual(result.failures.map(({ machine }: any) => machine).toSorted(), ['a', 'b'])
  }
})
