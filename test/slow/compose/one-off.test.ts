/** The ends of `violin one-off`, and the jobs that must not run twice. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test, type TestContext } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { meshOf, refused, show, succeeded, until } from '../../support/world.ts'
import { imageArchives } from './beside-docker/engines.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const [input = ''] = await imageArchives()
succeeded(await h1.runViolin(['image', 'import', '-'], { input }))

const image = "image: 'violin-plain:test', stop_signal: KILL"

test('a signal or a closed pipe leaves neither a machine nor trash', async (t) => {
  const folder = writeFiles(scratchFolder(t), {
    'compose.yaml': `name: ends\nservices: { a: { ${image}, command: sleep 999 } }`
  })
  await h1.violin('up', folder)
  for (const [end, expected] of [
    ['SIGTERM', 3],
    ['SIGHUP', 130],
    ['pipe', 130]
  ] as const) {
    const script = 'trap "exit 3" TERM; while :; do echo runs; sleep 0.1; done'
    const child = h1.spawn(h1.violinArgv('one-off', '-f', folder, 'a', 'sh', '-c', script))
    const signal = AbortSignal.timeout(60_000)
    await once(child.stdout as NodeJS.ReadableStream, 'data', { signal })
    if (end === 'pipe') child.stdout?.destroy()
    else child.kill(end)
    assert.deepEqual(await once(child, 'exit', { signal }), [expected, null], end)
    assert.deepEqual(
      (await show(h1, 'ends')).entities.map(({ name }) => name),
      ['a']
    )
  }
  assert.deepEqual(JSON.parse(await h1.violin('trash', 'list', '--json')).items, [])
  await h1.violin('down', folder, '--profile', 'any', '--no-trash')
})

for (const words of [
  ', x-violin: { restart: failover }',
  ', read_only: true, x-violin: { restart: failover }'
])
  test(`a move does not repeat a finished job${words}`, async (t) => {
    const name = `job${words.length}`
    const folder = writeFiles(scratchFolder(t), {
      'compose.yaml': `name: ${name}\nservices: { job: { ${image}, command: echo done${words} } }`
    })
    await h1.violin('up', folder)
    await h1.violin('wait', `${name}/job`, '--for', 'exit')
    const [{ host } = assert.fail()] = (await show(h1, name)).entities
    await h1.violin('migrate', `${name}/job`, '--to', host === 'h1' ? 'h2' : 'h1')
    await h1.violin('wait', `${name}/job`, '--for', 'exit')
    assert.equal((await h1.violin('logs', `${name}/job`)).match(/done/g)?.length, 1)
    await h1.violin('down', name, '--yes')
  })

const jobOf = async (name: string) => (await show(h1, name)).entities.find((one) => one.name === 'job')

/** Starts a job that ends when it finds /tmp/go. */
async function startJob(t: TestContext, name: string): Promise<void> {
  const script = 'echo begun; until [ -e /tmp/go ]; do sleep 0.1; done'
  const folder = writeFiles(scratchFolder(t), {
    'compose.yaml': `name: ${name}
services:
  job: { ${image}, command: [sh, -c, '${script}'], x-violin: { restart: failover } }
  web: { ${image}, command: sleep 999, depends_on: { job: { condition: service_completed_successfully } } }`
  })
  await h1.violin('up', folder, '--no-wait')
  await until(
    'the start of the job',
    () => jobOf(name),
    (job) => job?.state === 'running'
  )
}

const endJobSoon = (name: string) =>
  h1.violin('exec', `${name}/job`, '--', 'sh', '-c', 'sleep 4; touch /tmp/go')

/** Ends the job during a command that moves it, and expects that the new host does not start it again. */
async function assertOneRun(name: string, moving: Promise<unknown>, formerHost: unknown): Promise<void> {
  await Promise.all([moving, endJobSoon(name)])
  assert.notEqual((await jobOf(name))?.host, formerHost)
  assert.equal((await h1.violin('logs', `${name}/job`)).match(/begun/g)?.length, 1)
  await h1.violin('down', name, '--yes')
}

test('a move waits for an unfinished job, and moves nothing after its time-out', async (t) => {
  await startJob(t, 'slow')
  const first = (await jobOf('slow'))?.host
  const move = ['migrate', 'slow/job', '--to', first === 'h1' ? 'h2' : 'h1']
  refused(
    await h1.runViolin([...move, '--timeout', '2s']),
    /job has not moved, because the job job still runs/
  )
  assert.equal((await jobOf('slow'))?.host, first)
  await assertOneRun('slow', h1.violin(...move), first)
})

test('a drain waits for an unfinished job, and moves nothing after its time-out', async (t) => {
  await startJob(t, 'drained')
  const first = (await jobOf('drained'))?.host ?? assert.fail()
  const host = lab.host(first)
  t.after(() => host.violin('drain', '--off'))
  await h1.violin('fault', 'pause', 'drained/job')
  refused(
    await host.runViolin(['drain', '--timeout', '2s']),
    /no machine has moved, because the job job still runs/
  )
  assert.doesNotMatch(await host.violin('hosts'), /draining/)
  await h1.violin('fault', 'resume', 'drained/job')
  await assertOneRun('drained', host.violin('drain'), first)
})

test('a host leaves after the end of its job', async (t) => {
  await startJob(t, 'left')
  await Promise.all([h1.violin('migrate', 'left/job', '--to', 'h2'), endJobSoon('left')])
  await h1.violin('restart', 'left/job')
  await until(
    'the second run',
    () => jobOf('left'),
    (job) => job?.state === 'running' && job.program?.state === 'running'
  )
  const [{ stderr }] = await Promise.all([lab.host('h2').runViolin(['leave', '--yes']), endJobSoon('left')])
  assert.match(stderr, /waits until the job job has ended[^]*moved left\/job/)
  await h1.violin('wait', 'left/job', '--for', 'exit')
})
