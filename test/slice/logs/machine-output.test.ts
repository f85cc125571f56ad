import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MachineOutput } from '#slice/logs/machine-output.ts'
import { specEntity } from '../../core/topologies.ts'

function printed(): MachineOutput {
  const output = new MachineOutput(specEntity('a', { env: { PASSWORD: 'hunter2' } }), null, () => undefined)
  output.write('script', Buffer.from('one\nviolin: marked\nthree\nfour\u001B\n'))
  output.write('program', Buffer.from('bad option\n'))
  output.write('service', Buffer.from('ZEBRA: starts\n'))
  return output
}

test('a failure quotes only the output of what has failed', () => {
  const explain = (reason: string): string => printed().explain(reason).slice(reason.length)
  assert.equal(explain('run ended with status 3'), String.raw`: violin: marked | three | four\x1b`)
  assert.equal(explain('its init ended with status 1'), ': bad option')
  assert.equal(explain('ready ended with status 1: the check has not succeeded in 120 s'), '')
})

test('marked lines of `run:` and a program that has failed for good are warnings', () => {
  const warnings = (state: 'exited' | 'restarting', exitStatus: number): string[] =>
    printed().warnings({ state, exitStatus, restarts: 0 })
  assert.deepEqual(warnings('exited', 127), [
    'the program of its image ended with status 127: bad option',
    'marked'
  ])
  assert.deepEqual(warnings('exited', 0), ['marked'])
  assert.deepEqual(warnings('restarting', 1), ['marked'])
})

test('no quoted output has the value of a variable', () => {
  const output = printed()
  output.write('script', Buffer.from('violin: hunter2\n'))
  output.write('program', Buffer.from('wrong password hunter2\n'))
  const warnings = output.warnings({ state: 'exited', exitStatus: 1, restarts: 0 })
  assert.equal(
    [...warnings, output.explain('run ended with status 1')]
      .join()
      .match(/hunter2|\[secret]/g)
      ?.join(),
    '[secret],[secret],[secret]'
  )
})
