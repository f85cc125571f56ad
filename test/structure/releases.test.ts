/** These tests fail when a new release has to raise the numbers of the gate. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { version } from '#client/base/version.ts'
import { oldestPeer, releaseNumber } from '#core/spec/capabilities.ts'
import { previousRelease } from '../slow/upgrades/release.ts'

test('the oldest peer is the release before this one', () => {
  assert.equal(oldestPeer, previousRelease.version)
  assert.equal(oldestPeer, `0.${releaseNumber - 1}.0`)
})

test('hosts and slices announce the minor version', () => {
  assert.equal(version.split('.')[1], String(releaseNumber))
})
