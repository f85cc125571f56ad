import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withDiagnoses } from '#api/diagnoses.ts'
import type { Show } from '#api/results.ts'
import { guestView } from '#daemon/status/show.ts'

test('a guest does not learn of the trouble of other vLANs', () => {
  const empty = { offers: [], entities: [], lans: [], jetways: [], hosts: [], stale: [] } as unknown as Show
  const show = withDiagnoses(empty, { trouble: { detail: 'secret has no vSwitch', remedy: 'start h1' } })
  assert.doesNotMatch(JSON.stringify(guestView(show, 'guest')), /secret/)
})
