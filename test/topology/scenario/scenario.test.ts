import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { stringify } from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import { parseTopology } from '#topology/parse.ts'
import { parseScenario, type ReadTopology, type Scenario } from '#topology/scenario/scenario.ts'

const examples = resolve(import.meta.dirname, '../../../examples/experiment')

function readTopology(path: string): ReadTopology {
  const readFile = (): never => assert.fail('no file beside it')
  const topology = parseTopology(readFileSync(join(examples, path), 'utf8'), { file: path, readFile })
  return { topology, variables: new Map([['delay', '5ms']]) }
}

function parse(text: string, variables: ReadonlyMap<string, string> = new Map()): Scenario {
  return parseScenario(text, { file: 's.yaml', readTopology, variables })
}

const head = 'name: x\ntopology: line.violin.yaml\nsteps:\n'

function refusal(steps: string): string {
  try {
    parse(`${head}${steps}`)
  } catch (error: unknown) {
    assert.ok(error instanceof ViolinError, String(error))
    return `${error.message}; ${error.remedy}`
  }
  return 'it was taken'
}

describe('a scenario', () => {
  it('is valid in the example', () => {
    const { name, seed, steps, topology } = parse(readFileSync(join(examples, 'cut.yaml'), 'utf8'))
    assert.deepEqual([name, seed, topology.name, steps.length], ['cut', 1, 'line', 8])
    assert.deepEqual(steps[3], {
      name: 'slower',
      when: { kind: 'after', steps: ['frames'], waitMs: 3_000 },
      action: {
        kind: 'link',
        entity: 'a',
        nic: 'eth0',
        reset: false,
        set: { delayUs: 20_000, jitterUs: 2_000, seed: 2 },
        down: null
      },
      timeoutMs: 300_000
    })
    assert.deepEqual(steps[1]?.action, { kind: 'capture', target: 'a:eth0', forMs: null })
    assert.deepEqual(steps[6]?.action, { kind: 'power', entity: 'r', turns: [false, true] })
  })

  it('uses the variables of its topology and of its run', () => {
    const text = `${head}  - { link: 'a:eth0', set: { delay: "\${delay}" } }\n  - { exec: a, run: "\${word} \${HOME}" }\n`
    const { steps } = parse(text, new Map([['word', 'echo']]))
    assert.deepEqual(
      steps.map(({ action }) => (action.kind === 'link' ? action.set : action.kind === 'exec' && action.run)),
      [{ delayUs: 5_000 }, 'echo ${HOME}']
    )
    assert.throws(() => parse(text, new Map([['wrod', 'echo']])), {
      message: 's.yaml does not use the variable "wrod"'
    })
  })

  it('is rejected with its place and remedy', () => {
    for (const [steps, what] of [
      ['  - { at: 1s }', /^s.yaml:4:5: a step without an action; use one of exec, link/],
      ['  - { exec: a, run: x, stop: a }', /a step with several actions: exec, stop/],
      ['  - { exec: z, run: x }', /s.yaml:4:13: line has no machine z; /],
      ['  - { exec: a }', /`exec:` needs `run:`/],
      ['  - { exec: a, run: x, down: true }', /`down:` does not apply to `exec:`/],
      ['  - { exec: a, run: x, at: 5 }', /`at`: /],
      ['  - { exec: a, run: x, at: 1s, after: y }', /`at:` and `after:` exclude each other/],
      ['  - { exec: a, run: x, wait: 1s }', /`wait:` needs `after:`/],
      ['  - { exec: a, run: x, after: y }', /no step y; /],
      [
        '  - { exec: a, run: x, name: one, after: two }\n  - { exec: a, run: x, name: two, after: one }',
        /waits for itself/
      ],
      ['  - { exec: a, run: x, name: A B }', /"A B" is not a valid name of a step/],
      ['  - { exec: a, run: x, name: s }\n  - { exec: a, run: x, name: s }', /duplicate step s/],
      ['  - { link: "a:eth9", down: true }', /a has no vNIC eth9; write it as a:eth0/],
      ['  - { link: a, down: true }', /a has no vNIC/],
      ['  - { link: "a:eth0" }', /`link:` needs `set:`/],
      ['  - { link: "a:eth0", set: { delay: 5 } }', /5 is not a valid delay; write it as 20ms, or 0/],
      ['  - { link: "a:eth0", set: { dellay: 5ms } }', /unknown key `dellay`; did you mean `delay`\?/],
      ['  - { gather: a, files: [x] }', /"x" is not an absolute path/],
      ['  - { capture: "a:eth7" }', /line has no vNIC or vLAN a:eth7; did you mean a:eth0\?/],
      ['  - { capture: lefd, for: 1s }', /did you mean left\?/],
      ['  - { gather: a, files: [/x], for: 1s }', /`for:` does not apply to `gather:`/],
      ['  - { partition: [a] }', /:4:\d+: `partition:` needs two groups; write them as/],
      ['  - { partition: [[a], []] }', /needs two groups/],
      ['  - { delay: 5ms }', /`delay:` needs two groups/],
      ['  - { partition: [[a], [lefd]] }', /no machine or vLAN "lefd"; did you mean left\?/],
      ['  - { partition: [a, b], by: 1s }', /`by:` does not apply to `partition:`/],
      ['  - { delay: [a, b] }', /`delay:` needs `by:`/],
      ['  - { delay: [a, b], by: 40 }', /"40" is not a valid delay/],
      ['  - { link: "a:eth0", delay: 5ms }', /`delay:` does not apply to `link:`; move it into `set:`/],
      ['  - { heal: false }', /write `heal: true`/],
      ['  - { kill: left }', /has no machine left/],
      ['  - { clock: a, by: soon }', /"soon" is not a clock offset; write a time/],
      ['  - { disk: a, mode: full }', /a shares the disk of its host/],
      ['  - { name: cut, heal: cut }', /cut is no step with a fault/],
      ['  - { migrate: a }', /`migrate:` needs `to:`/],
      ['  - { exce: a }', /unknown key `exce`; did you mean `exec`\?/]
    ] as const)
      assert.match(refusal(steps), what, steps)
  })

  it('reads faults, whose words stay free as names of steps and in `set:`', () => {
    const { steps } = parse(`${head}  - { name: heal, partition: [a, [b, left]], one-way: true }
  - { name: delay, after: heal, link: "a:eth0", set: { delay: 5ms } }
  - { delay: [a, others], by: 5ms, loss: 1%, port: 80, for: 2s }
  - { heal: heal }
`)
    const [partition, link, delay, heal] = steps.map(({ action }) => action)
    assert.deepEqual(partition, {
      kind: 'fault',
      fault: { rule: { from: ['a'], to: ['b', 'left'], oneWay: true } }
    })
    assert.equal(link?.kind, 'link')
    const rule = { from: ['a'], to: ['others'], delay: '5ms', loss: '1%', port: 80 }
    assert.deepEqual(delay, { kind: 'fault', fault: { rule, forMs: 2_000 } })
    assert.deepEqual(heal, { kind: 'heal', steps: ['heal'] })
  })

  it('passes environment variables as typed', () => {
    const { env, seed, steps } = parse(
      `${head.replace('steps:', 'seed: 7\nenv: { SITE: 0123, REL: 1.10 }\nsteps:')}  - { exec: a, run: ls, expect: 2 }\n`
    )
    assert.deepEqual([env, seed], [{ SITE: '0123', REL: '1.10' }, 7])
    assert.deepEqual(steps[0]?.action, { kind: 'exec', entity: 'a', run: 'ls', expect: 2, retryMs: null })
  })

  it('with any content is parsed or rejected with a ViolinError', async () => {
    const word = fc.constantFrom(
      'name',
      'at',
      'after',
      'exec',
      'run',
      'link',
      'set',
      'down',
      'stop',
      'to',
      '__proto__',
      'gather',
      'files'
    )
    const value = fc.oneof(
      fc.constantFrom('a', 'a:eth0', '1s', 'x', true, 1, null),
      fc.array(fc.constantFrom('/x', '..')),
      fc.dictionary(fc.constantFrom('delay', 'loss', 'toString'), fc.constantFrom('1ms', 0))
    )
    await fc.assert(
      fc.property(
        fc.array(fc.array(fc.tuple(word, value), { maxLength: 5 }), { minLength: 1, maxLength: 4 }),
        (steps) => {
          refusal(stringify(steps.map((one) => Object.fromEntries(one))).replaceAll(/^/gm, '  '))
        }
      )
    )
  })
})
