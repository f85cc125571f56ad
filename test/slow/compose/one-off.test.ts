/** The ends of `violin one-off`, and the jobs that must not run twice. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test } from 'node:test'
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

test('a move waits for an unfinished job, and moves nothing after its time-out', async (t) => {
  const script = 'echo begun; until [ -e /tmp/go ]; do sleep 0.1; done'
  const folder = writeFiles(scratchFolder(t), {
    'compose.yaml': `name: slow
services:
  job: { ${image}, command: [sh, -c, '${script}'], x-violin: { restart: failover } }
  web: { ${image}, command: sleep 999, depends_on: { job: { condition: service_completed_successfully } } }`
  })
  await h1.violin('up', folder, '--no-wait')
  const job = async () => (await show(h1, 'slow')).entities.find(({ name }) => name === 'job')
  const hostOfJob = async () => (await job())?.host
  await until('the start of the job', job, (one) => one?.state === 'running')
  const first = await hostOfJob()
  const move = ['migrate', 'slow/job', '--to', first === 'h1' ? 'h2' : 'h1']
  refused(
    await h1.runViolin([...move, '--timeout', '2s']),
    /job has not moved, because the job job still runs/
  )
  assert.equal(await hostOfJob(), first)
  const moving = h1.violin(...move)
  await h1.violin('exec', 'slow/job', '--', 'sh', '-c', 'sleep 2; touch /tmp/go')
  await moving
  assert.notEqual(await hostOfJob(), first)
  assert.equal((await h1.violin('logs', 'slow/job')).match(/begun/g)?.length, 1)
  await h1.violin('down', 'slow', '--yes')
})
