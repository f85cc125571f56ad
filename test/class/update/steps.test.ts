import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { ownPlace, withSteps } from '#class/update/steps.ts'
import { correctorPath } from '#core/files/corrections.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'

test('the corrector keeps its bytes, because other ones restart each machine with earlier steps', () => {
  const machine = { name: 'pc', files: [] } as unknown as TopologyEntity
  const steps = [{ path: 'a.step', mode: 0o644, data: new Uint8Array() }]
  const places = new Map([
    [ownPlace, steps],
    ['/shared', steps]
  ])
  const corrector = withSteps(machine, places).files.find(({ path }) => path === correctorPath)
  assert.equal(
    hash('sha256', corrector?.data ?? ''),
    '8132ab63009a49ff8754a275beace93a1570b18297fa05d5e13bca47385fe087'
  )
})
