import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { stringify } from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import { parseTopology } from '#topology/parse.ts'
import { Source } from '#topology/yaml/source.ts'

/** Topology, or the refusal; whatever else is thrown fails the test. */
function outcome(text: string): 'taken' | 'refused' {
  try {
    parseTopology(text, {
      file: 't.yaml',
      readFile: () => ({ data: new Uint8Array(3), mode: 0o644 })
    })
    return 'taken'
  } catch (error: unknown) {
    if (!(error instanceof ViolinError)) throw error
    assert.equal(error.code, 'topology-invalid')
    assert.match(error.message, /^t\.yaml[: ]/)
    assert.doesNotMatch(error.message, /\n/)
    return 'refused'
  }
}

const word = fc.constantFrom(
  'name',
  'lans',
  'hosts',
  'routers',
  'driver',
  'defaults',
  'lan',
  'ip',
  'nics',
  'on',
  'count',
  'files',
  'run',
  'env',
  'memory',
  'subnet',
  'vswitch',
  'gateway',
  'ipv6',
  '__proto__',
  'constructor',
  'toString',
  '1',
  '',
  'lan1',
  'r'
)
const leaf = fc.oneof(
  word,
  fc.constantFrom(
    '10.0.0.0/24',
    '10.0.0.1',
    '10.0.0.256',
    'uml',
    'netns',
    '64M',
    '/etc/motd',
    '0',
    '.nan',
    '~'
  ),
  fc.string({ maxLength: 12 }),
  fc.integer(),
  fc.double(),
  fc.boolean(),
  fc.constant(null)
)
const { tree } = fc.letrec<{ tree: unknown }>((tie) => ({
  tree: fc.oneof(
    { maxDepth: 4 },
    leaf,
    fc.array(tie('tree'), { maxLength: 4 }),
    fc.dictionary(word, tie('tree'), { maxKeys: 6 })
  )
}))

test('any text is parsed or rejected with a ViolinError', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 200, size: 'max' }), (text) => void outcome(text))
  )
})

test('any YAML with valid keys is parsed or rejected with a ViolinError', async () => {
  await fc.assert(
    fc.property(tree, (value) => void outcome(stringify(value))),
    { numRuns: 300 }
  )
})

test('any values are parsed or rejected with a ViolinError', async () => {
  const entity = fc.dictionary(word, tree, { maxKeys: 5 })
  const entities = fc.dictionary(word, entity, { maxKeys: 4 })
  const file = fc.record(
    {
      name: fc.oneof(fc.constant('net'), leaf),
      lans: entities,
      hosts: entities,
      routers: entities,
      driver: leaf
    },
    { requiredKeys: ['name', 'lans'] }
  )
  await fc.assert(
    fc.property(file, (value) => void outcome(stringify(value))),
    { numRuns: 500 }
  )
})

test('a valid file with random edits is parsed or rejected with a ViolinError', async () => {
  const good = 'name: net\nlans:\n  lan1: { subnet: 10.0.0.0/24 }\nhosts:\n  a: { lan: lan1, ip: 10.0.0.2 }\n'
  assert.equal(outcome(good), 'taken')
  const cut = fc.tuple(fc.nat(good.length), fc.nat(6), fc.string({ unit: 'binary', maxLength: 6 }))
  await fc.assert(
    fc.property(cut, ([at, gone, put]) => void outcome(good.slice(0, at) + put + good.slice(at + gone))),
    { numRuns: 500 }
  )
})

test('a file that is nested too deeply is rejected', () => {
  for (const text of ['['.repeat(100_000), `name: ${'{ a: '.repeat(50_000)}`, '- '.repeat(100_000)])
    assert.equal(outcome(text), 'refused')
})

test('brackets and aliases count as values before a file is parsed', () => {
  for (const text of ['['.repeat(400_000), `[${'*a,'.repeat(200_000)}]`])
    assert.throws(() => new Source(text, 't.yaml'), /more than 100000 keys and values/)
})

test('merges and the lines of all keys take about as long as parsing', () => {
  const names = Array.from({ length: 3_000 }, (_, index) => `h${index}`)
  const parse = (value: string): Source =>
    new Source(`a: &a { lan: l }\n${names.map((name) => `${name}: ${value}\n`).join('')}`, 't.yaml')
  const start = process.cpuUsage()
  parse('{ lan: l }').value()
  const plain = process.cpuUsage(start).user
  const source = parse('{ <<: *a }')
  assert.deepEqual(Object.values(source.value() as object).at(-1), { lan: 'l' })
  for (const name of names) assert.equal(source.lineOf([name, 'lan']), 1)
  // A search of the document for each alias takes over 100 times as long.
  assert.ok(process.cpuUsage(start).user < 20 * plain)
})
