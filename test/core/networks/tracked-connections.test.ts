import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasOpenConnection } from '#core/networks/tracked-connections.ts'

const own = '10.84.3.1'
const flow = (source: string, between = '', translated = source): string =>
  `src=${source} dst=192.168.70.9 sport=4 dport=22 ${between} src=192.168.70.9 dst=${translated} sport=22 dport=4 mark=0 use=1`

test('only an open connection with an own address uses a route', () => {
  for (const [line, expected] of [
    [`tcp      6 431999 ESTABLISHED ${flow(own)}`, true],
    [`tcp      6 59 CLOSE_WAIT ${flow(own)}`, true],
    [`udp      17 29 ${flow('172.17.0.2', '', own)}`, true],
    [`tcp      6 431999 ESTABLISHED ${flow('10.84.3.10')}`, false],
    [`tcp      6 119 TIME_WAIT ${flow(own)}`, false],
    [`tcp      6 9 CLOSE ${flow(own)}`, false],
    [`tcp      6 119 SYN_SENT ${flow(own, '[UNREPLIED]')}`, false],
    [`icmp     1 29 ${flow(own)}`, false],
    ['', false]
  ] as const)
    assert.equal(
      hasOpenConnection(`\n${line}\n`, (address) => address === own),
      expected,
      line
    )
})
