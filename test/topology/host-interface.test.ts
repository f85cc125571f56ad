import assert from 'node:assert/strict'
import { test } from 'node:test'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'

const options = { file: 'x.yaml', readFile: () => assert.fail() }
const parse = (words: string) =>
  parseTopology(
    `name: x
lans: { a: {}, b: {} }
hosts: { pc: { nics: [{ lan: a }, { lan: b }] } }
jetways:
  first: { lan: a, mode: bridge, interface: Lab_0 }
  second: { lan: b, ${words} }
`,
    options
  )

test('a jetway keeps its interface when its topology is written', () => {
  const topology = parse('mode: bridge, interface: lab1, optional: true')
  assert.deepEqual(parseTopology(writeTopologyText(topology, 'x').yaml, options), topology)
})

test('`interface:` needs a free name, and excludes the words of other jetways', () => {
  for (const [words, message] of [
    ['mode: bridge, interface: Lab_0', /duplicate interface/],
    ['mode: bridge, interface: "a b"', /not a valid interface name/],
    ['mode: bridge, interface: violin0', /not a valid interface name/],
    ['mode: bridge, bridge: vj.host, on: p1', /not a valid interface name/],
    ['mode: bridge, interface: lab1, on: p1', /does not use `on:`/],
    ['mode: bridge, interface: lab1, optional: true, enabled: false', /replaces `enabled:`/],
    ['mode: nat, interface: lab1', /does not use `interface:`/]
  ] as const)
    assert.throws(() => parse(words), message)
})
