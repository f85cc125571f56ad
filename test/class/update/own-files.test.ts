import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Correcting } from '#class/update/machine.ts'
import { planOwnFiles } from '#class/update/own-files.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

const fileOf = (path: string, text: string): EntityFile => ({ path, mode: 0o644, data: Buffer.from(text) })

test("a student's file in the record of a copy survives a correction, although its machine does not run", async () => {
  const exercise = parseTopology('{ name: ex, lans: {}, hosts: { pc: {} } }', {
    file: 'ex.violin.yaml',
    readFile: () => assert.fail()
  })
  const withFiles = (...files: EntityFile[]): TopologyEntity => ({
    ...(exercise.entities[0] ?? assert.fail()),
    files
  })
  const task = fileOf('/root/task', 'first')
  const answer = fileOf('/root/answer', 'mine')
  const parts = {
    service: { show: async () => ({ entities: [] }), config: async () => [] },
    copy: { id: 'copy', version: 2, entities: [{ name: 'pc', state: 'failed' }] },
    former: { ...exercise, entities: [withFiles(task)] },
    applied: { ...exercise, entities: [withFiles(task, answer)] },
    staying: new Set(['pc']),
    isUnfinished: false
  } as unknown as Correcting
  const corrected = fileOf('/root/task', 'second')
  const { files, steps } = await planOwnFiles(parts, withFiles(corrected))
  assert.deepEqual(files, [corrected, answer])
  assert.match(Buffer.from(steps[0]?.data ?? []).toString(), /^take_over '?\/root\/answer/m)
})
