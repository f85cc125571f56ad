/** The library against a daemon in memory, whose entities are programs of this computer. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Readable, Writable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { after, describe, it } from 'node:test'
import { maxCollectedBytes } from '#library/exec.ts'
import { connect, type TopologyObject } from '#library/index.ts'
import { maxUnreadBytes } from '#library/output.ts'
import { startBench } from '../cli/violin.ts'
import { until } from '../support/world.ts'
import { findMismatch } from './answers.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const host = await connect({ dir: bench.dir })
const net = host.violin('net')

const pair: TopologyObject = {
  name: 'pair',
  lans: { lan1: { subnet: '10.0.0.0/24' } },
  hosts: { a: { lan: 'lan1' }, b: { nics: ['lan1'] } }
}
const names = async (): Promise<string[]> => (await host.list()).map(({ name }) => name)
const noPrograms = (): Promise<unknown> =>
  until(
    'the end of all programs',
    async () => bench.service.programs,
    (count) => count === 0
  )

it('connect fails without a daemon', async () => {
  await assert.rejects(connect({ dir: join(bench.dir, 'none') }), {
    name: 'ViolinError',
    code: 'not-running'
  })
})

describe('apply', () => {
  it('runs an object until its disposal, which also ends its programs', async () => {
    const kinds: string[] = []
    let pid = 0
    {
      await using applied = await host.apply(pair, { onProgress: ({ kind }) => kinds.push(kind) })
      assert.deepEqual(await names(), ['net', 'pair'])
      pid = (await applied.spawn('a', ['cat'])).pid
      assert.ok(existsSync(`/proc/${pid}/exe`))
    }
    assert.deepEqual(kinds, ['plan', 'warning', 'done'])
    assert.deepEqual(await names(), ['net'])
    assert.ok(!existsSync(`/proc/${pid}/exe`))
  })

  it('does not delete a successor of the same name at disposal', async () => {
    const first = await host.apply(pair)
    await first.delete()
    await using _second = await host.apply(pair)
    await first[Symbol.asyncDispose]()
    assert.deepEqual(await names(), ['net', 'pair'])
  })

  it('keeps a VIOLIN of another client at disposal, ends its own programs there, and deletes it on request', async () => {
    await using other = await connect({ dir: bench.dir })
    await using _own = await other.apply({ ...pair, name: 'own' })
    await host.apply(pair)
    for (const found of [other.violin('pair'), await other.apply(pair)]) {
      const child = await found.spawn('a', ['cat'])
      await found[Symbol.asyncDispose]()
      assert.deepEqual([await names(), await child.wait()], [['net', 'own', 'pair'], 129])
    }
    await other.violin('pair').delete()
    assert.deepEqual(await names(), ['net', 'own'])
  })

  it('deletes a VIOLIN of its client at the disposal of any object for it', async () => {
    await host.apply(pair)
    await host.violin('pair')[Symbol.asyncDispose]()
    assert.deepEqual(await names(), ['net'])
  })

  it('reads files from `folder`, and replaces variables and the name', async () => {
    writeFileSync(join(bench.dir, 'motd'), 'welcome')
    const hosts = { a: { lan: 'lan1', env: { N: '${n}' }, files: { '/etc/motd': 'motd' } } }
    const options = { folder: bench.dir, name: 'other', variables: { n: 2 } }
    await using _ = await host.apply({ ...pair, vars: { n: 1 }, hosts }, options)
    const [a] = (await host.api.topology({ name: 'other' })).entities
    assert.deepEqual([a?.env, Buffer.from(a?.files[0]?.data ?? []).toString()], [{ N: '2' }, 'welcome'])
  })

  it('names the property of a mistake in an object, and the line in a text', async () => {
    await assert.rejects(host.apply({ ...pair, hosts: { a: { nics: ['lan1', { lan: 'lan2' }] } } }), {
      code: 'topology-invalid',
      message: /^topology\.hosts\.a\.nics\.1\.lan: .*lan2/
    })
    await assert.rejects(host.plan({ yaml: 'lans: {}\nname: No', file: 'mine' }), { message: /^mine:2:7: / })
    await assert.rejects(net.check({ up: { from: 'a', reachable: 'b', tcp: 0 } }), {
      message: /^topology\.checks\.up\.tcp: /
    })
  })

  it('plans a file', async () => {
    assert.deepEqual(
      (await host.plan(bench.file)).steps.map(({ kind }) => kind),
      ['keep', 'keep']
    )
  })
})

describe('exec', () => {
  it('returns both streams, and throws for a status unless `check` is off', async () => {
    const command = 'cat; echo $GREETING >&2; exit 3'
    assert.deepEqual(await net.exec('a', command, { input: 'ä', check: false }), {
      status: 3,
      stdout: 'ä',
      stderr: 'hello\n'
    })
    await assert.rejects(net.exec('a', command), { message: /in a ended with status 3: hello$/ })
    await assert.rejects(net.exec('a', []), { code: 'usage' })
    await assert.rejects(net.exec('nobody', 'true'), { code: 'unknown-entity' })
  })

  it('passes bytes through streams', async () => {
    const bytes = randomBytes(2 ** 20)
    const stdout = new PassThrough()
    const received = buffer(stdout)
    await net.exec('a', ['cat'], { input: Readable.from(bytes), stdout })
    stdout.end()
    assert.ok(bytes.equals(await received))
  })

  it('ends the program at its time-out, at a signal, and at too much output', async () => {
    await assert.rejects(net.exec('a', ['sleep', '600'], { timeoutMs: 0 }), { code: 'timeout' })
    const stop = new AbortController()
    const stalled = new Writable({ write: () => stop.abort(new Error('enough')), highWaterMark: 1 })
    await assert.rejects(net.exec('a', ['yes'], { stdout: stalled, signal: stop.signal }), /enough/)
    await assert.rejects(net.exec('a', ['head', '-c', `${maxCollectedBytes + 1}`, '/dev/zero']), {
      code: 'too-large'
    })
    await noPrograms()
  })
})

describe('a background program', () => {
  it('answers its input line by line, and leaves the rest of its output to the stream', async () => {
    await using child = await net.spawn('a', 'cat; printf "one\\ntwo\\nthree\\nrest"; exit 4')
    child.stdin.write('first\nsecond\n')
    assert.equal(await child.waitForLine(/sec/), 'second')
    child.stdin.end()
    assert.equal(await child.wait(), 4)
    assert.equal(await child.waitForLine('two'), 'two')
    assert.equal(await text(child.stdout), 'three\nrest')
  })

  it('explains a line that does not come', async () => {
    await using failing = await net.spawn('a', 'printf bro >&2; sleep 0.2; echo ken >&2; exit 2')
    await assert.rejects(failing.waitForLine('ready'), {
      message: /"ready", and ended with status 2: broken$/
    })
    await using silent = await net.spawn('a', ['cat'])
    await assert.rejects(silent.waitForLine('ready', { timeoutMs: 1 }), { code: 'timeout' })
    await assert.rejects(net.spawn('nobody', 'true'), { code: 'unknown-entity' })
  })

  it('gets a signal', async () => {
    await using child = await net.spawn('a', 'trap "exit 7" USR1; echo ready; while sleep 0.05; do :; done')
    await child.waitForLine('ready')
    await child.kill('SIGUSR1')
    assert.equal(await child.wait(), 7)
  })

  it('pauses while its output is unread, and can be stopped then', async () => {
    const child = await net.spawn('a', ['yes'])
    await until(
      'a full buffer',
      async () => child.stdout.readableLength,
      (bytes) => bytes >= maxUnreadBytes
    )
    await child.stop()
    assert.equal(await child.wait(), 129)
    assert.ok((await buffer(child.stdout)).length < maxUnreadBytes + 2 ** 20)
  })
})

it('a client ends its programs and subscriptions at disposal, but not its VIOLINs', async () => {
  bench.service.note('first')
  const client = await connect({ dir: bench.dir })
  const child = await client.violin('net').spawn('a', ['cat'])
  const events = client.events({ follow: true })
  assert.equal((await events.next()).value?.text, 'first')
  const pending = events.next()
  await client[Symbol.asyncDispose]()
  assert.deepEqual([(await pending).done, await child.wait(), await names()], [true, 129, ['net']])
  await bench.service.unfollowed()
})

it('a failed copy quotes the message of the entity', async () => {
  mkdirSync(join(bench.dir, 'folder'))
  for (const local of [bench.file, join(bench.dir, 'folder')])
    await assert.rejects(net.copyTo('a', local, join(bench.file, 'below')), {
      message: /^copying failed in a .*net\.violin\.yaml/
    })
})

it('a link takes the words of a file, and rejects others', async () => {
  assert.deepEqual(await net.setLink('a', { delay: '20 ms', loss: '1%' }), { delay: '20ms', loss: '1%' })
  assert.deepEqual(await net.setLink('a:eth0', { loss: 0 }), { delay: '20ms' })
  assert.deepEqual(await net.setLink('a', { send: { rate: '1mbit' } }), {
    delay: '20ms',
    'send rate': '1mbit'
  })
  assert.deepEqual(await net.resetLink('a'), {})
  for (const settings of [{ delay: 20 }, { dealy: '1ms' }, {}])
    await assert.rejects(net.setLink('a', settings), { code: 'usage' })
})

it('the schema of an answer rejects missing, mistyped and unknown fields', async () => {
  const show = await net.show()
  assert.equal(findMismatch('show', show), null)
  const [entity] = show.entities
  for (const change of [
    { name: undefined },
    { version: '1' },
    { more: 1 },
    { entities: [{ ...entity, state: 'off' }] }
  ])
    assert.notEqual(findMismatch('show', { ...show, ...change }), null)
  assert.notEqual(findMismatch('apply', { kind: 'done' }), null)
})
