/** Tests link impairments by the topology file and by `violin link`, while machines and connections keep running. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Stats } from '#api/results.ts'
import { recordTime } from '../../support/time-limits.ts'
import { vmDriver } from '../../support/drivers.ts'
import { inside, sharedMesh, refused, succeeded } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-links-'))
const lab = await sharedMesh()
after(() => rmSync(work, { recursive: true, force: true }))
const home = lab.host('p1')
const file = join(work, 'net.violin.yaml')
writeFileSync(
  file,
  `name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan1, ip: 10.0.0.1, on: p1 }
  b: { lan: lan1, ip: 10.0.0.2, on: p2, link: { delay: 30ms } }
  m: { lan: lan1, ip: 10.0.0.3, on: p2, driver: ${vmDriver} }
`
)
succeeded(await home.runViolin(['apply', file]))

interface Pings {
  readonly answered: number
  readonly minMs: number
}

/** A standard input that never ends, since nc would close its connection at the end. */
const quiet = 'mkfifo /tmp/quiet; exec 3<>/tmp/quiet; rm /tmp/quiet;'

/** Pings b, or another address, from a. */
async function ping(count: number, ...options: readonly string[]): Promise<Pings> {
  const target = options.some((one) => one.includes('10.0.0.')) ? [] : ['10.0.0.2']
  const argv = ['exec', 'net/a', '--', 'ping', '-c', String(count), '-W', '1', ...options, ...target]
  const { stdout } = await home.runViolin(argv, { timeoutMs: 120_000 })
  const answered = /(\d+) packets received/.exec(stdout)?.[1]
  assert.ok(answered !== undefined, stdout)
  return { answered: Number(answered), minMs: Number(/= ([\d.]+)\//.exec(stdout)?.[1] ?? Infinity) }
}

async function link(...args: readonly string[]): Promise<string> {
  return succeeded(await home.runViolin(['link', ...args])).stdout
}

test('a delay in the file applies in both directions, and is shown', async () => {
  const { minMs, answered } = await ping(5)
  assert.equal(answered, 5)
  // 30 ms in each direction, and 1 ms of the underlay.
  assert.ok(minMs >= 60, `${minMs} ms`)
  recordTime('round trip of a link with a delay of 30 ms', minMs, 90)
  assert.deepEqual(await home.json('link', 'show', 'net/b:eth0'), [
    { entity: 'b', nic: 'eth0', lan: 'lan1', up: true, link: { delay: '30ms' } }
  ])
})

test('link set keeps omitted settings, and link reset removes all', async () => {
  await inside(home, 'net/b', 'touch', '/tmp/before')
  assert.match(
    await link('set', 'net/b:eth0', '--delay', '80ms', '--jitter', '1ms'),
    /^net\/b:eth0: delay 80ms, jitter 1ms \(version 2\)$/m
  )
  assert.ok((await ping(3)).minMs >= 158)
  assert.match(await link('set', 'net/b:eth0', '--jitter', '0'), /: delay 80ms \(version 3\)/)
  assert.match(await link('reset', 'net/b:eth0'), /: plain \(version 4\)/)
  const { minMs } = await ping(3)
  assert.ok(minMs < 158, 'the delay has stayed')
  recordTime('round trip after `link reset`', minMs, 30)
  await inside(home, 'net/b', 'ls', '/tmp/before')
})

test('a loss of 20% in each direction passes about two of three echoes', async () => {
  await link('set', 'net/b:eth0', '--loss', '20%')
  const { answered } = await ping(400, '-i', '0.02')
  // 0.8² of 400 is 256; six standard deviations are 58.
  assert.ok(answered >= 198 && answered <= 314, `${answered} of 400`)
  await link('set', 'net/b:eth0', '--loss', '0', '--duplicate', '100%')
  const twice = await home.runViolin(['exec', 'net/a', '--', 'ping', '-c', '4', '10.0.0.2'])
  assert.match(twice.stdout, /DUP!/)
  await link('reset', 'net/b:eth0')
})

test('a rate limits a transfer', async () => {
  await link('set', 'net/b:eth0', '--rate', '8mbit')
  const bytes = 2_000_000
  const receiver = home.runViolin(['exec', 'net/b', '--', 'sh', '-c', `${quiet} nc -l -p 7000 <&3 | wc -c`])
  await inside(home, 'net/b', 'sh', '-c', 'until netstat -ltn | grep -q :7000; do :; done')
  const began = performance.now()
  await inside(home, 'net/a', 'sh', '-c', `head -c ${bytes} /dev/zero | nc 10.0.0.2 7000`)
  assert.equal(succeeded(await receiver).stdout.trim(), String(bytes))
  const seconds = (performance.now() - began) / 1_000
  assert.ok(seconds >= 1.95, `${seconds} s`)
  recordTime('transfer of 2 MB at 8 Mb/s', 1_000 * seconds, 8_000)
  await link('reset', 'net/b:eth0')
})

test('a TCP connection survives link down and up', async () => {
  const bytes = 3_000_000
  const data = `seq 1 100000000 | head -c ${bytes}`
  await link('set', 'net/b:eth0', '--rate', '8mbit')
  const receiver = home.runViolin([
    'exec',
    'net/b',
    '--',
    'sh',
    '-c',
    `${quiet} nc -l -p 7001 <&3 > /tmp/got; sha256sum < /tmp/got`
  ])
  await inside(home, 'net/b', 'sh', '-c', 'until netstat -ltn | grep -q :7001; do :; done')
  const sender = home.runViolin(['exec', 'net/a', '--', 'sh', '-c', `${data} | nc 10.0.0.2 7001`])
  await inside(home, 'net/b', 'sh', '-c', 'until [ "$(wc -c < /tmp/got)" -gt 200000 ]; do :; done')
  assert.match(await link('down', 'net/b:eth0'), /: down, rate 8mbit/)
  assert.equal((await ping(2)).answered, 0)
  const [stood] = (await home.json('link', 'show', 'net/b:eth0')) as { up: boolean }[]
  assert.equal(stood?.up, false)
  const frozen = await inside(home, 'net/b', 'wc', '-c', '/tmp/got')
  assert.equal(await inside(home, 'net/b', 'wc', '-c', '/tmp/got'), frozen, 'nothing comes while it is out')
  await link('up', 'net/b:eth0')
  succeeded(await sender)
  const sent = createHash('sha256').update(sequence(bytes)).digest('hex')
  assert.ok(succeeded(await receiver).stdout.startsWith(sent))
})

test('the link of a running virtual machine can be changed and cut', async () => {
  await inside(home, 'net/m', 'touch', '/tmp/before')
  assert.equal((await ping(2, '10.0.0.3')).answered, 2)
  await link('set', 'net/m:eth0', '--delay', '60ms')
  const slow = await ping(3, '10.0.0.3')
  assert.ok(slow.answered === 3 && slow.minMs >= 120, `${slow.answered} of 3, ${slow.minMs} ms`)
  assert.match(await link('down', 'net/m:eth0'), /: down, delay 60ms/)
  assert.equal((await ping(2, '10.0.0.3')).answered, 0)
  const [out] = (await home.json('link', 'show', 'net/m:eth0')) as { up: boolean }[]
  assert.equal(out?.up, false)
  assert.match(await link('up', 'net/m:eth0'), /: delay 60ms/)
  await inside(home, 'net/m', 'ping', '-c', '1', '-W', '10', 'a')
  await link('reset', 'net/m:eth0')
  const plain = await ping(3, '10.0.0.3')
  assert.ok(plain.answered === 3 && plain.minMs < 120, `${plain.answered} of 3, ${plain.minMs} ms`)
  recordTime('round trip of a virtual machine after `link reset`', plain.minMs, 60)
  await inside(home, 'net/m', 'ls', '/tmp/before')
})

test('a trace above 64 KiB reaches another host, and limits one direction', async () => {
  const trace = join(work, 'slow.trace')
  writeFileSync(trace, Array.from({ length: 50_000 }, (_, line) => 50 * (line + 1)).join('\n'))
  const shown = await link('set', 'net/m:eth0', '--direction', 'receive', '--trace', trace, '--queue', '64kB')
  assert.match(shown, /: receive trace slow\.trace, receive queue 64kB /)
  // Five fragments need five lines of the trace.
  const { answered, minMs } = await ping(1, '-W', '20', '-s', '7000', '10.0.0.3')
  assert.ok(answered === 1 && minMs >= 200, `${answered} of 1, ${minMs} ms`)
  const { nics } = (await home.json('show', 'net', '--stats')) as Stats
  const queues = nics.find(({ entity }) => entity === 'm')?.queues ?? []
  assert.deepEqual(
    queues.map(({ direction, sentBytes }) => [direction, sentBytes > 7_000]),
    [['receive', true]]
  )
})

test('apply changes links without a restart', async () => {
  const planned = succeeded(await home.runViolin(['plan', file])).stdout
  assert.match(planned, /change.*b.*links/)
  succeeded(await home.runViolin(['apply', file]))
  assert.ok((await ping(2)).minMs >= 60)
  await inside(home, 'net/b', 'ls', '/tmp/before')
})

test('rejects unknown vNICs, invalid values and missing settings', async () => {
  refused(await home.runViolin(['link', 'down', 'net/b:eth7']), /b has no vNIC eth7; it has eth0/)
  refused(await home.runViolin(['link', 'down', 'net/c:eth0']), /net has no machine c; choose one of a, b, m/)
  const wrong = await home.runViolin(['link', 'set', 'net/b:eth0', '--delay', '20'])
  assert.equal(wrong.status, 2)
  assert.match(wrong.stderr, /"20" is not a valid delay: write it as 20ms, or 0/)
  assert.equal((await home.runViolin(['link', 'set', 'net/b:eth0'])).status, 2)
  assert.equal((await home.runViolin(['link', 'up', 'net/b:'])).status, 2)
  refused(await lab.host('p2').runViolin(['link', 'down', 'net/b:eth0']), /belongs to p1/)
})

// A corrupted ARP packet can mislead its receiver, so this test is the last one that needs the network.
test('the receiver notices corrupted frames', async () => {
  await link('set', 'net/b:eth0', '--corrupt', '100%')
  assert.equal((await ping(1)).answered, 0)
})

/** Returns the output of `seq 1 …`, cut to `bytes`. */
function sequence(bytes: number): string {
  let text = ''
  for (let number = 1; text.length < bytes; number++) text += `${number}\n`
  return text.slice(0, bytes)
}
