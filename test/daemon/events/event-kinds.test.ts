import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventKinds } from '#daemon/events/event-kinds.ts'

test('every kind of event has a one-line description', () => {
  for (const [kind, meaning] of Object.entries(eventKinds)) {
    assert.match(kind, /^[a-z-]{1,64}$/)
    assert.match(meaning, /^[A-Z][^\n]{10,130}\.$/, kind)
  }
})
