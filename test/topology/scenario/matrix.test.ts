import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readRuns } from '#topology/scenario/matrix.ts'

const scenario = 'matrix: { delay: [10ms, 50ms], n: [1, 2] }\nrepeat: 2\n'

test('an experiment runs all combinations, and then all of them again', () => {
  const runs = readRuns(scenario, 's.yaml')
  assert.deepEqual(
    runs.map(({ variables, repetition }) => `${[...variables.values()].join(' ')} ${repetition}`),
    ['10ms 1 1', '10ms 2 1', '50ms 1 1', '50ms 2 1', '10ms 1 2', '10ms 2 2', '50ms 1 2', '50ms 2 2']
  )
})

test('a given value replaces those of the matrix', () => {
  const runs = readRuns(scenario, 's.yaml', new Map([['delay', '7ms']]))
  assert.deepEqual([...new Set(runs.map(({ variables }) => variables.get('delay')))], ['7ms'])
  assert.equal(runs.length, 4)
})

test('a scenario without a matrix has one run, and too many runs are refused', () => {
  assert.deepEqual(readRuns('name: x\n', 's.yaml'), [{ variables: new Map(), repetition: 1 }])
  const many = `matrix: { a: [${Array.from({ length: 40 }, (_, n) => n).join(', ')}] }\nrepeat: 26\n`
  assert.throws(() => readRuns(many, 's.yaml'), {
    message: /^s\.yaml:1:9: 1040 runs exceed the limit of 1000/
  })
})
