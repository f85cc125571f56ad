/** Tests the emulated boot of Linux that `violin doctor` omits by default. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Check } from '#api/results.ts'
import { meshOf } from '../../support/world.ts'

test('doctor --full boots Linux in QEMU, and pings from it', async () => {
  await using lab = await meshOf('p1')
  const { checks } = (await lab.host('p1').json('doctor', '--full')) as { checks: readonly Check[] }
  const detailOf = (name: string): string => checks.find((check) => check.name === name)?.detail ?? ''
  assert.match(
    detailOf('qemu driver'),
    /^a machine booted in .* s and ran a program; slow software emulation/
  )
  assert.equal(detailOf('vLAN'), 'the machines pinged each other')
})
