/** Validation of scenario files. */
import assert from 'node:assert/strict'
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkScenario, readScenario } from '../../../sim/program/scenario-file.ts'
import { Random } from '../../../sim/random.ts'
import type { Scenario } from '../../../sim/scenario.ts'
import { families } from '../../../sim/scenarios/list.ts'
import { randomScenario } from '../../../sim/swarm.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { folder, type Run, run } from './run-sim.ts'

const found = new URL('found/', import.meta.url)

function runText(text: string, ...args: string[]): Run & { file: string } {
  const file = join(folder, 'scenario.json')
  writeFileSync(file, text)
  return { ...run(file, ...args), file }
}

const entities = { lan: 0, count: 1, bootMs: [100, 200], failures: 0 }
const violin = { owner: 0, hosts: [1], entities }
const machines = {
  hosts: 4,
  liveness: true,
  lans: [{ hosts: [1, 2], candidates: [1] }],
  violins: [violin]
}

const kill = (change: object): object => ({
  hosts: 4,
  steps: [{ atMs: 1_000, fault: { kind: 'kill', host: 1, forMs: 1_000, ...change } }]
})

const step = (fault: object): object => ({
  hosts: 4,
  steps: [{ atMs: 1_000, fault: { forMs: 1_000, ...fault } }]
})

test('accepts all stored, named and random scenarios', () => {
  for (const name of nonEmpty(readdirSync(found))) {
    const text = readFileSync(new URL(name, found), 'utf8')
    const written = JSON.parse(text) as Partial<Scenario>
    assert.deepEqual(readScenario(text, name, null), { liveness: false, ...written })
  }
  for (const family of families) {
    const { name, hosts, least = 2 } = family
    for (const count of new Set([least, least + 1, hosts]))
      for (const seed of [1, 2, 3]) {
        const made = family.make(count, new Random(seed, 'scenario'))
        assert.doesNotThrow(() => checkScenario(made), `${name} --hosts ${count}`)
      }
  }
  for (const hosts of [2, 3, 6, 12, 24])
    for (let seed = 1; seed <= 100; seed++) {
      const made = randomScenario(seed, hosts)
      assert.deepEqual(readScenario(JSON.stringify(made), '', null), made)
    }
})

test('reports each error with its location and a remedy', () => {
  for (const [written, expected] of [
    [{ hosts: 4, step: [] }, /^step is an unknown key; did you mean steps\?/],
    [{ hosts: '4' }, /^hosts is not a valid number/],
    [{ hosts: 2.5 }, /^hosts is not a valid int/],
    [{ hosts: 1 }, /^hosts is below the minimum of 2/],
    [{ hosts: 99_999_999 }, /^hosts is above the maximum of 20000/],
    [
      kill({ host: 9 }),
      /^steps\[0\]\.fault\.host refers to host 9, which does not exist; valid numbers: 0 to 3/
    ],
    [kill({ host: 'activ' }), /^steps\[0\]\.fault\.host is not a host: .*active/],
    [kill({ host: 'runner' }), /^steps\[0\]\.fault\.host needs a VIOLIN with entities/],
    [{ ...kill({ host: 'active' }), lans: [] }, /^steps\[0\]\.fault\.host needs a vLAN/],
    [kill({ forMs: undefined }), /^steps\[0\]\.fault\.forMs is missing/],
    [kill({ forMs: -1 }), /^steps\[0\]\.fault\.forMs is below the minimum of 0/],
    [kill({ fromMs: 1 }), /^steps\[0\]\.fault\.fromMs is an unknown key; did you mean forMs\?/],
    [kill({ kind: 'kil' }), /^steps\[0\]\.fault\.kind is an unknown kind of fault; did you mean kill\?/],
    [step({ kind: 'cut', from: [0], to: [0], both: true }), /^steps\[0\]\.fault cuts no path/],
    [step({ kind: 'cut', from: [], to: null, both: true }), /^steps\[0\]\.fault cuts no path/],
    [
      step({ kind: 'partition', hosts: [0, 1, 2, 3] }),
      /^steps\[0\]\.fault\.hosts has every host on one side/
    ],
    [step({ kind: 'partition', hosts: [] }), /^steps\[0\]\.fault\.hosts has no host on one side/],
    [
      { hosts: 4, steps: [{ atMs: 1, fault: { kind: 'lie', host: 1, lie: 'foreign-claim' } }] },
      /^steps\[0\]\.fault\.lie needs a VIOLIN/
    ],
    [
      kill({ kind: 'stall', part: 'deamon' }),
      /^steps\[0\]\.fault\.part is an unknown value; did you mean daemon\?/
    ],
    [
      { network: { delayMs: [[1]], jitterMs: 0, los: 0 } },
      /^network\.los is an unknown key; did you mean loss\?/
    ],
    [{ network: { delayMs: [[1]], jitterMs: 0, loss: 5 } }, /^network\.loss is above the maximum of 0.9/],
    [{ network: { delayMs: [[1]], jitterMs: 0, loss: 'some' } }, /^network\.loss is not a loss rate/],
    [{ network: { delayMs: [[1, 2]], jitterMs: 0, loss: 0 } }, /^network\.delayMs is not square/],
    [{ traffic: { kind: 'ring', everyMs: 0 } }, /^traffic\.everyMs is below the minimum of 1/],
    [{ hosts: 4, lans: [{ hosts: [0, 7], candidates: [0] }] }, /^lans\[0\]\.hosts refers to host 7/],
    [{ hosts: 4, lans: [{ hosts: [0, 1], candidates: [2] }] }, /^lans\[0\]\.candidates host 2 has no port/],
    [{ hosts: 4, lans: [{ hosts: [0, 0], candidates: [0] }] }, /^lans\[0\]\.hosts contains 0 twice/],
    [
      { steps: [{ atMs: 0, fault: { kind: 'refuse', violin: 0 } }] },
      /violin refers to VIOLIN 0, which does not exist; the scenario has none/
    ],
    [
      { steps: [{ atMs: 0, fault: { kind: 'join', host: 1, invite: 0, via: 0 } }], invites: [1] },
      /host 1 is already a member/
    ],
    [{ steps: [{ atMs: 0, fault: { kind: 'revoke', host: 0 } }] }, /fault\.host is below the minimum of 1/],
    [{ ...machines, liveness: false }, /^violins\[0\]\.entities cannot fail over/],
    [
      { ...machines, violins: [{ ...violin, entities: { ...entities, failures: 1 } }] },
      /failures is above the maximum of 0.2/
    ],
    [
      {
        hosts: 4,
        violins: [
          { owner: 0, copies: [1], hosts: [2] },
          { owner: 1, hosts: [3] }
        ]
      },
      /^violins\[0\]\.copies includes host 1, which has another owner key/
    ],
    [
      { records: false, violins: [], steps: [{ atMs: 0, fault: { kind: 'publish', host: 0 } }] },
      /^steps\[0\]\.fault publish has no effect without records/
    ]
  ] as const) {
    const text = JSON.stringify(written)
    assert.throws(
      () => readScenario(text, 'x', null),
      (error: Error & { path: string; remedy: string }) => {
        assert.match(`${error.path} ${error.message}; ${error.remedy}`, expected, text)
        return true
      },
      text
    )
  }
})

test('reports an invalid file in one line with status 2, and with --json as a document', () => {
  const bad = runText(JSON.stringify(kill({ host: 9 })), '--json')
  assert.equal(bad.status, 2)
  assert.equal(
    bad.err,
    `violin-sim: ${bad.file}: steps[0].fault.host refers to host 9, which does not exist; valid numbers: 0 to 3\n`
  )
  const { error } = JSON.parse(bad.out) as { error: Record<string, string> }
  assert.equal(error['code'], 'usage')
  assert.equal(error['remedy'], 'valid numbers: 0 to 3')
  for (const one of [runText('{ "hosts": 4,'), runText('[]'), run(join(folder, 'none.json'))]) {
    assert.equal(one.status, 2)
    assert.equal(one.out, '')
    assert.match(one.err, /^violin-sim: \/.*\.json.*\n$/)
  }
})

test('applies --hosts to files, within the limits of the scenario', () => {
  assert.match(run('kill-active', '--hosts', '99999999').err, /from 2 to 20000/)
  const two = run('kill-active', '--hosts', '2')
  assert.equal(two.status, 2)
  assert.match(two.err, /kill-active needs at least 3 hosts, not 2/)
  const file = JSON.stringify(kill({ host: 3 }))
  assert.equal(runText(file, '--hosts', '5').status, 0)
  assert.match(runText(file, '--hosts', '3').err, /refers to host 3/)
})
