import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTopology } from '#topology/parse.ts'

const head = 'name: t\nlans: { l: { subnet: 10.0.0.0/24, ipv6: "fd00::/64" } }\n'
const parse = (words: string) =>
  parseTopology(`${head}hosts: { a: { lan: l, ${words} }, b: { lan: l, ip: 10.0.0.2 } }`, {
    file: 't.yaml',
    readFile: () => assert.fail()
  })

test('an address can have the prefix length of its vLAN', () => {
  assert.deepEqual(parse('ip: 10.0.0.1/24, ipv6: "fd00::1/64"'), parse('ip: 10.0.0.1, ipv6: "fd00::1"'))
  assert.throws(() => parse('ip: 10.0.0.2/24'), /used twice/)
})

test('an address with another prefix length is refused', () => {
  assert.throws(() => parse('ip: 10.0.0.1/4'), {
    message: 't.yaml:3:27: 10.0.0.1/4 has another prefix length than 10.0.0.0/24 (l)'
  })
  assert.throws(() => parse('ipv6: "fd00::1/48"'), /another prefix length than fd00::\/64/)
  assert.throws(() => parse('ip: none/24'), /not an IPv4 address/)
})
