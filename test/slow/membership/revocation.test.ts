/** Revokes a member, and checks that all hosts close its connections and trunks and delete its records. */
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { EventRow, HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

/** Counted from the start of the command. */
const goalMs = 2_000
/** A trunk that is silent for this long while another one answers is closed. */
const silenceMs = 3_000

const lab = await meshOf('founder', 'good', 'other', 'bad')
after(() => lab[Symbol.asyncDispose]())
const founder = lab.host('founder')
const good = lab.host('good')
const other = lab.host('other')
const bad = lab.host('bad')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: good, ip: 10.0.0.1 }
  b: { lan: lan1, on: bad, ip: 10.0.0.2 }
  c: { lan: lan1, on: other, ip: 10.0.0.3 }
`

/** Pings continuously; `last` is the time of the last answer by this machine's clock. */
function pinging(host: LabHost, from: string, to: string): { readonly seen: { last: number }; end(): void } {
  const seen = { last: 0 }
  const child = host.spawn(host.violinArgv('exec', from, '--', 'ping', '-i', '0.02', to))
  child.stdin?.end()
  createInterface({ input: child.stdout as Readable }).on('line', (line) => {
    if (/seq=\d+/.test(line)) seen.last = Date.now()
  })
  return { seen, end: () => void child.kill('SIGKILL') }
}

/** Returns the time of an event of this kind about the revoked host. */
async function noted(host: LabHost, kind: string): Promise<number | null> {
  const events = (await host.violin('events', '--json')).trim().split('\n')
  const row = events.map((line) => JSON.parse(line) as EventRow).findLast((one) => one.kind === kind)
  return row === undefined ? null : Date.parse(row.at)
}

test('revoking a host closes its connections and trunks everywhere', async () => {
  await apply(founder, topology)
  const toBad = pinging(good, 'net/a', '10.0.0.2')
  const toOther = pinging(good, 'net/a', '10.0.0.3')
  try {
    // Checked between answers, so that none is missed.
    const now = (): Promise<number> => setTimeout(20).then(() => Date.now())
    const answered = (seen: { last: number }) => (at: number) => at - seen.last < 200
    await until('answers of both', now, (at) => answered(toBad.seen)(at) && answered(toOther.seen)(at))
    refused(
      await other.runViolin(['revoke', 'bad', '--yes']),
      /only an admin can revoke bad; run this on founder/
    )
    const from = Date.now()
    succeeded(await founder.runViolin(['revoke', 'bad', '--yes']))
    for (const host of [founder, good, other]) {
      const lost = await until(
        `${host.name} without a connection to bad`,
        () => noted(host, 'host-revoked'),
        (at) => at !== null && at >= from
      )
      recordTime('connection to a revoked host', (lost as number) - from, goalMs)
      const rows = (await host.json('hosts')) as HostRow[]
      assert.ok(!rows.some(({ name }) => name === 'bad'), `${host.name} still has its record`)
    }
    await until(
      'answers of the others, but none through the trunk to bad',
      now,
      () => toOther.seen.last > Math.max(toBad.seen.last, from) + silenceMs
    )
    recordTime('frames of a revoked host', toBad.seen.last - from, goalMs)
  } finally {
    toBad.end()
    toOther.end()
  }
  // It cannot rejoin, and admits no other host.
  await bad.stopDaemon()
  await bad.startDaemon()
  const rows = (await founder.json('hosts')) as HostRow[]
  assert.deepEqual(
    rows.map(({ name }) => name).toSorted((a, b) => (a < b ? -1 : 1)),
    ['founder', 'good', 'other']
  )
})

test('a machine of a revoked host reports that it has lost its files', async () => {
  await remove(founder, 'net')
  await apply(
    founder,
    '{ name: one, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { m: { lan: lan1 } } }'
  )
  // The host that takes it over has run it before.
  for (const host of ['founder', 'good', 'other']) await founder.violin('migrate', 'one/m', '--to', host)
  await founder.violin('revoke', 'other', '--yes')
  const [machine] = await until(
    'm on another host',
    async () => setTimeout(200, (await show(founder, 'one')).entities),
    ([row]) => row?.state === 'running' && row.host !== 'other'
  )
  assert.match(machine?.warnings?.join() ?? '', /^it started without the files that it had on other/)
})
