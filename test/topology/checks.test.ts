import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checks as requestSchema } from '#api/checks.ts'
import { errorData } from '#core/base/errors.ts'
import { parseChecks } from '#topology/checks/read.ts'
import { readerOf } from '#topology/files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'

const head = 'name: net\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l }, web: { lan: l } }\n'
const common = { data: Buffer.from('checks: { shared: { from: a, run: "true" } }'), mode: 0o644 }
const options = { file: 'f', ...readerOf(new Map([['common.yaml', common]]), 'no such file') }

const allKinds = `checks:
  Task 1 (web): { from: a, reachable: 'web:eth0', tcp: 80, path: [], points: 0.5, hint: Start it, deadline: 1.5s }
  closed: { from: web, unreachable: 'fd00::1', unsent: true }
  gateway: { from: a, route: default, via: web, protocol: static }
  bgp: { from: a, bgp: web }
  ospf: { from: a, ospf: 1.1.1.1, ipv6: true }
  dns: { from: a, dns: www.example.org, server: web, answer: 10.0.0.1 }
  run: { from: a, run: cat x, status: any, contains: 007, matches: ^a, json: { a: [1, null] } }
`

test('checks are the same in a topology and in a file of their own, and change nothing else', () => {
  const { checks, ...rest } = parseTopology(`${head}${allKinds}`, options)
  assert.deepEqual(rest, parseTopology(head, options))
  assert.deepEqual(parseChecks(allKinds, options), checks)
  assert.deepEqual(requestSchema.parse(checks), checks)
  const web = { kind: 'reachable', to: 'web:eth0', tcp: 80, path: [], points: 0.5, hint: 'Start it' }
  assert.deepEqual(checks?.[0], { name: 'Task 1 (web)', from: 'a', ...web, deadlineMs: 1_500 })
})

test('the text of a running VIOLIN keeps its checks', () => {
  const topology = parseTopology(`${head}${allKinds}`, options)
  assert.deepEqual(parseTopology(writeTopologyText(topology, '').yaml, options), topology)
})

test('a file of checks has includes and variables', () => {
  const text = 'include: common.yaml\nvars: { n: 1 }\nchecks: { own: { from: "pc${n}", run: id } }'
  const checks = parseChecks(text, { ...options, variables: new Map([['n', '7']]) })
  assert.deepEqual(
    checks.map(({ name, from }) => `${name} ${from}`),
    ['shared a', 'own pc7']
  )
})

function refusal(read: () => unknown): string {
  try {
    read()
  } catch (error: unknown) {
    return `${errorData(error).message}; ${errorData(error).remedy}`
  }
  return assert.fail('accepted')
}

for (const [keys, message] of Object.entries({
  'from: a': /^f:5:3: the check has no condition/,
  'reachable: web': /`from:` is missing/,
  'from: a, reachable: wep': /^f:5:28: no machine wep; did you mean web\?$/,
  'from: a, reachable: web, path: [r]': /^f:5:39: no machine r;/,
  'from: a, reachable: a': /a is both ends/,
  'from: a, unreachable: 10.0.0.256': /neither a machine nor an address/,
  'from: a, reachble: web': /did you mean `reachable`/,
  'from: a, reachable: web, run: id': /write two checks/,
  'from: a, unreachable: web, path: []': /`path:` does not go with `unreachable:`/,
  'from: a, route: 10.0.0/8': /^f:5:24: .* is not a network/,
  'from: a, dns: -x': /is not a DNS name/,
  'from: a, run: id, status: any': /cannot fail/,
  'from: a, run: id, matches: "(a"': /missing closing \)/,
  'from: a, run: id, matches: "a{1000}"': /over 150 steps/,
  'from: a, run: id, deadline: 11m': /from 0s to 10m/,
  'from: a, run: id, points: -1': /below the minimum/
}))
  test(`refuses the check { ${keys} }`, () => {
    assert.match(
      refusal(() => parseTopology(`${head}checks:\n  c: { ${keys} }`, options)),
      message
    )
  })

test('refuses a file without checks, with too many, or with an invalid name', () => {
  const many = Array.from({ length: 201 }, (_, at) => `  c${at}: { from: a, run: id }`).join('\n')
  for (const [text, message] of [
    ...['', head, 'checks: {}', '- a'].map((one) => [one, /has no checks/] as const),
    [`checks:\n${many}`, /more than 200 checks/],
    ['checks: { "a\\e[2J": { from: a, run: id } }', /not a valid name/],
    ['checks: [{ from: a, run: id }]', /without `-`/]
  ] as const)
    assert.match(
      refusal(() => parseChecks(text, options)),
      message
    )
})
