import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTopology } from '#topology/parse.ts'
import { parseScenario } from '#topology/scenario/scenario.ts'
import { withDrawnSteps } from '#topology/scenario/write-drawn.ts'

const topology = parseTopology(
  'name: net\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { db: { lan: l, count: 3 } }',
  { file: 'net.yaml', readFile: () => assert.fail() }
)
const read = (text: string, repetition = 1, variables = new Map([['size', '010']])) =>
  parseScenario(text, {
    file: 's.yaml',
    repetition,
    variables,
    readTopology: () => ({ topology, variables })
  })
const scenario = (words: string) => `name: s
topology: net.yaml
matrix: { size: [010, 20] }
repeat: 3
steps:
  # The load.
  - { name: load, exec: db1, run: 'echo \${size}' }
  - { name: chaos, after: load, wait: 1s, ${words} }
  - { after: [load, chaos], heal: true }
`
const text = scenario('random: [partition, kill, pause], among: db, every: 2s, for: 9s')

test('a random step becomes a fault and a `heal` for each interval, and each repetition draws others', () => {
  const { steps } = read(text)
  assert.deepEqual(
    steps.slice(-4, -1).map(({ name }) => name),
    ['chaos-4', 'chaos-4-heal', 'chaos']
  )
  const waitMs = steps.reduce((sum, { when }) => sum + (when.kind === 'after' ? when.waitMs : 0), 0)
  assert.equal(waitMs, 10_000)
  assert.deepEqual(steps, read(text).steps)
  assert.notDeepEqual(steps, read(text, 2).steps)
})

for (const lineEnd of ['\n', '\r\n'])
  test(`a written run has the same steps, comments and variables: ${JSON.stringify(lineEnd)}`, () => {
    const { steps, drawn } = read(text, 2)
    const run = { variables: new Map([['size', '010']]), repetition: 2 }
    const written = withDrawnSteps(text.replaceAll('\n', lineEnd), drawn, drawn[0]?.rounds ?? [], run)
    const again = read(written)
    // The name of an unnamed step has its place.
    assert.deepEqual(again.steps.slice(0, -1), steps.slice(0, -1))
    assert.deepEqual(again.env, { REPETITION: '2' })
    assert.match(written, /size: \[ ?010 ?\][^]*# The load/)
    assert.doesNotMatch(written, /repeat|random/)
  })

for (const [words, problem] of [
  ['random: [kill], every: 1s, for: 2s', /s.yaml:8:.*`random:` needs `among:`/],
  ['random: [partition], among: db1, every: 1s, for: 2s', /a partition needs two machines/],
  ['random: [crash], among: db, every: 1s, for: 2s', /db1 has its files only in memory/],
  ['random: [kill], among: db, every: 0s, for: 2s', /1 to 400 times/],
  ['random: [kill], among: bd, every: 1s, for: 2s', /has no machine bd/]
] as const)
  test(`a mistake names its place: ${words}`, () => assert.throws(() => read(scenario(words)), problem))
