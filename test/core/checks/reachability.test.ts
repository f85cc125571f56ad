import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { judgeReachable, judgeUnreachable, probeTimeoutMs } from '#core/checks/reachability.ts'
import type { Verdict } from '#core/checks/report.ts'
import type { Sighting } from '#core/trace/sighting.ts'
import type { Observation } from '#core/trace/trace.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import { back, hop, networkWith, reply, request, Seen, toB, toR1, toR2 } from '../trace/traces.ts'

function observed(sightings: readonly Sighting[], changes: Partial<Observation> = {}): Observation {
  const probe = { from: 'a', to: 'b', address: '10.0.3.1', complaint: '', isAnswered: false }
  return { ...probe, network: networkWith(), sightings, ...changes }
}

const text = ({ isPassed, detail }: Verdict): string => `${isPassed ? 'pass' : 'fail'}: ${detail}`
const fromRouter = [...toR1, ...hop(reply(64), 'r1:eth0', 'a:eth0')]
const arp = (address: string): Sighting[] => [
  new Seen({ kind: 'solicitation', address }, 'a:eth0', 'all').sent()
]

describe('a reachable check', () => {
  const judged = (
    sightings: readonly Sighting[],
    changes: Partial<Observation> = {},
    path?: string[]
  ): string =>
    text(
      judgeReachable(
        path === undefined ? {} : { path },
        observed(sightings, { isAnswered: true, ...changes })
      )
    )

  it('passes on the named path only', () => {
    assert.equal(judged([...toB, ...back], {}, ['r1', 'r2']), 'pass: answered: a > r1 > r2 > b')
    for (const path of [[], ['r1'], ['r2', 'r1'], ['r1', 'r3']])
      assert.match(judged([...toB, ...back], {}, path), /^fail: the probe took another path/)
  })

  it('does not believe a sender that reports an answer', () => {
    assert.match(judged([]), /^fail: .* no probe for 10\.0\.3\.1 left it/)
    assert.match(judged(toB), /^fail: .* none reached it/)
    assert.match(judged([...toB, ...back.slice(0, -1)]), /^fail: .* none reached it/)
    assert.match(judged([...toB, ...back], { to: null, address: '10.0.9.9' }), /^fail: .* no probe for/)
  })

  it('fails if another machine has taken the address of the target', () => {
    assert.equal(judged(fromRouter), 'fail: r1 answered for 10.0.3.1, not b')
    assert.equal(judged(fromRouter, { to: null }), 'pass: answered: a > r1')
  })

  it('takes neither a reset nor another connection for an open port', () => {
    const handshake = (port: number, isReset: boolean): Sighting[] => [
      ...hop(request(64, { stamp: `${port}`, tcp: { port, isReset: false } }), 'a:eth0', 'r1:eth0'),
      ...hop(reply(64, { stamp: `${port}`, tcp: { port, isReset } }), 'r1:eth0', 'a:eth0')
    ]
    const both = [...handshake(22, false), ...handshake(80, true)]
    assert.match(judged(both, { to: null, tcp: 22 }), /^pass/)
    assert.match(judged(both, { to: null, tcp: 80 }), /^fail: .* r1 sent a TCP reset/)
    assert.match(judged(both, { to: null, tcp: 443 }), /^fail: .* no probe/)
  })
})

describe('an unreachable check', () => {
  const judged = (sightings: readonly Sighting[], changes: Partial<Observation> = {}): string =>
    text(judgeUnreachable({}, observed(sightings, changes)))

  it('passes if a router or the target drops the probe', () => {
    assert.equal(judged(toR2), 'pass: blocked: it entered r2 and did not leave')
    assert.equal(judged(toB), 'pass: blocked: it entered b, and no reply left')
  })

  it('fails if the target answers, whatever the sender reports', () => {
    assert.match(judged([...toB, ...back]), /^fail: b answered/)
    assert.match(judged([...toB, ...hop(reply(64), 'b:eth0', 'r3:eth1')]), /^fail: b answered/)
    assert.match(judged([], { isAnswered: true }), /^fail: 10\.0\.3\.1 answered/)
  })

  it('takes no accident for a block', () => {
    const second = new Seen(request(63), 'r1:eth1', 'r2:eth0')
    for (const outcome of [
      judged([...toR1, second.sent()]),
      judged([...toR1, second.sent(), second.dropped('r1:eth1', 'link-loss')]),
      judged(toR2, { network: networkWith({}, ['p3']) }),
      judged(toR2, { network: networkWith({ 'b:eth0': { state: 'stopped' } }) })
    ])
      assert.match(outcome, /^fail: not proven: /)
    assert.match(judged([...toR1, second.sent(), second.dropped('r1:eth1', 'link-down')]), /^pass/)
  })

  it('takes no effect of a link for a block', () => {
    const withLink = (port: string, link: LinkSettings) => ({ network: networkWith({ [port]: { link } }) })
    const notProven = /^fail: not proven: the link of /
    assert.match(judged(toB, withLink('a:eth0', { send: { corruptPpm: 1 } })), notProven)
    assert.match(judged(arp('10.0.3.1'), withLink('a:eth0', { send: { delayUs: 4e6 } })), notProven)
    assert.match(judged(toR2, withLink('a:eth0', { delayUs: 4e6 })), /^pass/)
  })

  it('needs a valid probe from the sender, unless the check trusts it', () => {
    for (const sightings of [
      [],
      arp('10.0.1.99'),
      hop(request(1), 'a:eth0', 'r1:eth0'),
      hop(request(64, { destination: '10.9.9.9' }), 'a:eth0', 'r1:eth0')
    ]) {
      assert.match(judged(sightings), /^fail: not proven without `unsent: true`/)
      assert.ok(judgeUnreachable({ unsent: true }, observed(sightings)).isPassed)
    }
  })

  it('needs no probe if ARP for the target fails, or no link leads to it', () => {
    assert.match(judged(arp('10.0.3.1')), /^pass: blocked: a got no answer to ARP/)
    assert.match(judged([], { network: networkWith({ 'r1:eth1': { isCut: true } }) }), /^pass/)
    assert.match(judged([], { network: networkWith({ 'r2:eth0': { isCut: true } }) }), /^fail/)
  })
})

it('a probe waits longer on links with a delay', () => {
  const timeoutWith = (delayUs: number): number =>
    probeTimeoutMs([{ nics: [{ name: 'eth0', lan: 'l', ips: [], link: { delayUs } }] }])
  assert.deepEqual([5_000, 1_000_000, 50_000_000].map(timeoutWith), [3_000, 7_000, 60_000])
  const link = { receive: { delayUs: 4e6 } }
  assert.equal(probeTimeoutMs([{ nics: [{ name: 'eth0', lan: 'l', ips: [], link }] }]), 19_000)
})
