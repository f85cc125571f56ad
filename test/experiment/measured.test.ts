import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isMeasuring, meansOf, parseMeasurements } from '#experiment/measured.ts'

test('extracts round trips and rates from the output of ping and iperf3', () => {
  const line = (
    atMs: number,
    step: string,
    text: string
  ): Parameters<typeof parseMeasurements>[0][number] => ({
    atMs,
    step,
    text
  })
  const { roundTrips, rates } = parseMeasurements(
    [
      line(0, 'p', 'PING b (10.0.2.2): 56 data bytes'),
      line(500, 'p', '64 bytes from 10.0.2.2: seq=0 ttl=63 time=10.501 ms'),
      line(1_500, 'p', '64 bytes from 10.0.2.2: icmp_seq=2 ttl=63 time=11 ms'),
      line(9_000, 'i', '[  5]   0.00-1.00   sec  1.10 MBytes  9.20 Mbits/sec    0   56.6 KBytes'),
      line(9_001, 'i', '[  5]   1.00-2.00   sec  1.10 GBytes  1.50 Gbits/sec'),
      line(9_002, 'i', '[  5]   0.00-2.00   sec  2.20 MBytes  9.20 Mbits/sec                  receiver'),
      line(9_003, 'x', 'time=5 ms')
    ],
    new Map([['i', 7_000]])
  )
  assert.deepEqual(roundTrips, [
    {
      name: 'p',
      points: [
        [0.5, 10.501],
        [1.5, 11]
      ]
    }
  ])
  assert.deepEqual(rates, [
    {
      name: 'i',
      points: [
        [8, 9.2],
        [9, 1_500]
      ]
    }
  ])
})

const linesOf = (output: string) => output.split('\n').map((text) => ({ atMs: 0, step: 's', text }))
const valuesOf = (output: string) =>
  Object.fromEntries(
    meansOf(linesOf(output)).map(({ quantity, value }) => [quantity, Number(value.toFixed(2))])
  )

// Output of iperf3 3.12 on a link of 10 Mbit/s.
const twoStreams = `
[ ID] Interval           Transfer     Bitrate         Retr  Cwnd
[  5]   0.00-1.00   sec  1.56 MBytes  13.1 Mbits/sec  369    198 KBytes
[  7]   0.00-1.00   sec   663 KBytes  5.43 Mbits/sec  136   74.9 KBytes
[SUM]   0.00-1.00   sec  2.21 MBytes  18.5 Mbits/sec  505
- - - - - - - - - - - - - - - - - - - - - - - - -
[  5]   1.00-2.00   sec  1.12 MBytes  9.38 Mbits/sec  250   48.1 KBytes
[  7]   1.00-2.00   sec   191 KBytes  1.56 Mbits/sec   32   33.9 KBytes
[SUM]   1.00-2.00   sec  1.30 MBytes  10.9 Mbits/sec  282
- - - - - - - - - - - - - - - - - - - - - - - - -
[ ID] Interval           Transfer     Bitrate         Retr
[  5]   0.00-2.00   sec  2.68 MBytes  11.2 Mbits/sec  619             sender
[  5]   0.00-2.02   sec  1.79 MBytes  7.43 Mbits/sec                  receiver
[  7]   0.00-2.00   sec   854 KBytes  3.50 Mbits/sec  168             sender
[  7]   0.00-2.02   sec   471 KBytes  1.91 Mbits/sec                  receiver
[SUM]   0.00-2.00   sec  3.52 MBytes  14.7 Mbits/sec  787             sender
[SUM]   0.00-2.02   sec  2.25 MBytes  9.34 Mbits/sec                  receiver

iperf Done.
`
const bothWays = `
[ ID][Role] Interval           Transfer     Bitrate         Retr  Cwnd
[  5][TX-C]   0.00-1.00   sec   523 KBytes  4.29 Mbits/sec   27   87.7 KBytes
[  7][RX-C]   0.00-1.00   sec   949 KBytes  7.77 Mbits/sec
[  5][TX-C]   1.00-2.00   sec   954 KBytes  7.81 Mbits/sec   40   53.7 KBytes
[  7][RX-C]   1.00-2.00   sec   138 KBytes  1.13 Mbits/sec
- - - - - - - - - - - - - - - - - - - - - - - - -
[ ID][Role] Interval           Transfer     Bitrate         Retr
[  5][TX-C]   0.00-2.00   sec  1.44 MBytes  6.05 Mbits/sec   67             sender
[  5][TX-C]   0.00-2.04   sec   987 KBytes  3.97 Mbits/sec                  receiver
[  7][RX-C]   0.00-2.00   sec  1.81 MBytes  7.59 Mbits/sec  718             sender
[  7][RX-C]   0.00-2.04   sec  1.06 MBytes  4.38 Mbits/sec                  receiver

iperf Done.
`

test('the rate of several streams is the sum of the receiver, and the plot marks the rates of the sender', () => {
  assert.deepEqual(valuesOf(twoStreams), { 'rate, Mbit/s': 9.34 })
  assert.deepEqual(parseMeasurements(linesOf(twoStreams), new Map()).rates, [
    {
      name: 's, as sent',
      points: [
        [1, 18.5],
        [2, 10.9]
      ]
    }
  ])
})

test('a test in both directions has a rate for each', () => {
  assert.deepEqual(valuesOf(bothWays), { 'rate, Mbit/s': 3.97, 'reverse rate, Mbit/s': 4.38 })
  const { rates } = parseMeasurements(linesOf(bothWays), new Map())
  assert.deepEqual(
    rates.map(({ name }) => name),
    ['s, as sent', 's, reverse']
  )
})

test('reads the receiver of UDP, rates in bytes, and lines with a title', () => {
  const udp = `[  5]   0.00-3.00   sec  10.7 MBytes  30.0 Mbits/sec  0.000 ms  0/7768 (0%)  sender
[  5]   0.00-3.08   sec  3.52 MBytes  9.59 Mbits/sec  0.812 ms  5216/7765 (67%)  receiver`
  assert.deepEqual(valuesOf(udp), { 'rate, Mbit/s': 9.59 })
  const bytes = 'x:  [  5]   0.00-2.00   sec  2.15 MBytes  1102 KBytes/sec                  receiver'
  assert.deepEqual(valuesOf(bytes), { 'rate, Mbit/s': 9.03 })
})

test('an interrupted iperf3 has no rate', () => {
  const interrupted = `[  5]   0.00-1.00   sec  1.81 MBytes  15.2 Mbits/sec  734   79.2 KBytes
[  5]   0.00-1.50   sec  2.93 MBytes  12.3 Mbits/sec  787             sender
[  5]   0.00-1.50   sec  0.00 Bytes  0.00 bits/sec                  receiver`
  assert.deepEqual(valuesOf(interrupted), {})
})

test('reads the JSON of iperf3, whole and as a stream', () => {
  const sum = (mbps: number) => ({ end: 2, bits_per_second: mbps * 1e6, sender: true })
  const end = { sum_sent: sum(15), sum_received: sum(9), sum_received_bidir_reverse: sum(5) }
  const expected = { 'rate, Mbit/s': 9, 'reverse rate, Mbit/s': 5 }
  const whole = { intervals: [{ sum: sum(19) }], end }
  assert.deepEqual(valuesOf(JSON.stringify(whole, null, '\t')), expected)
  assert.deepEqual(valuesOf(JSON.stringify({ event: 'end', data: end })), expected)
  assert.deepEqual(valuesOf(JSON.stringify({ ...whole, error: 'interrupt' }, null, '\t')), {})
})

test('a command measures if it ends with ping or a client of iperf3 whose output is kept', () => {
  for (const command of ['ping -c 3 b', 'sleep 1; iperf3 -u -c b -t 3\n', '/usr/bin/iperf3 --client b'])
    assert.ok(isMeasuring(command), command)
  for (const command of ['ping -c 1 b >/dev/null', 'iperf3 -s -D', 'ping b | wc -l', 'echo sleeping now'])
    assert.ok(!isMeasuring(command), command)
})

test('a command also measures through `tee`, and with its errors redirected', () => {
  for (const command of ['iperf3 -c b | tee /tmp/x', 'ping b 2>&1', 'ping b 2>/dev/null', 'ping b # a -> b'])
    assert.ok(isMeasuring(command), command)
  for (const command of ['ping b >/dev/null 2>&1', 'ping b | tee x >/dev/null', 'ping b | tee x | wc -l'])
    assert.ok(!isMeasuring(command), command)
})

test('a rate that its unit rounds to 0 follows from the transferred bytes', () => {
  const coarse = '[  5]   0.00-2.06   sec  2.31 MBytes  0.00 GBytes/sec      receiver\niperf Done.'
  assert.deepEqual(valuesOf(coarse), { 'rate, Mbit/s': 9.41 })
})

test('the JSON of a server has no rate for what it sent', () => {
  const start = { accepted_connection: { port: 1 } }
  const end = {
    sum_received: { end: 1, bits_per_second: 9e6, sender: false },
    sum_received_bidir_reverse: { end: 1, bits_per_second: 0, sender: true }
  }
  const events = Object.entries({ start, end }).map(([event, data]) => JSON.stringify({ event, data }))
  for (const output of [JSON.stringify({ start, intervals: [], end }), events.join('\n')])
    assert.deepEqual(valuesOf(output), { 'rate, Mbit/s': 9 })
})

test('each of several tests in a step counts, and they follow each other in the plot', () => {
  const filtered = `[  5]   0.00-2.00   sec  1.19 MBytes  5.00 Mbits/sec    receiver
[  5]   0.00-2.00   sec  1.19 MBytes  5.00 Mbits/sec    receiver
[  7]   0.00-2.00   sec   977 KBytes  4.00 Mbits/sec    receiver
[SUM]   0.00-2.00   sec  2.15 MBytes  9.00 Mbits/sec    receiver`
  assert.deepEqual(valuesOf(filtered), { 'rate, Mbit/s': 7 })
  const [series] = parseMeasurements(linesOf(twoStreams + twoStreams), new Map()).rates
  assert.deepEqual(
    series?.points.map(([seconds]) => seconds),
    [1, 2, 3, 4]
  )
})

test('reads numbers as bc, awk and Python print them', () => {
  for (const text of ['.5', '1e-05', '1.5e+06', '0.30000000000000004'])
    assert.equal(meansOf(linesOf(text))[0]?.value, Number(text))
  assert.deepEqual(valuesOf('12e34\n10.0.0.1\n.'), {})
})
