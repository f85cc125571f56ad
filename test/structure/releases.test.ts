/** These tests fail when `oldestPeer` has made code needless, and when a new release has to raise it. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { test } from 'node:test'
import { hostCapabilities, oldestPeer } from '#core/spec/capabilities.ts'
import { compareVersions, isOlderRelease } from '#core/spec/releases.ts'
import { versions } from '../slow/upgrades/release.ts'

test('the oldest peer is the release before this one', () => assert.equal(oldestPeer, versions.at(-1)))

test('no folder serves a release before the oldest peer', () => {
  const folders = globSync('{src,sim,test}/**/release-*/', { cwd: resolve(import.meta.dirname, '../..') })
  const needless = folders.filter((folder) => isOlderRelease(basename(folder).replace('release-', '')))
  assert.deepEqual(needless, [])
})

test('no code can ask for a capability that every peer has', () => {
  const needless = Object.values<{ name: string; since?: string }>(hostCapabilities).filter(
    ({ since }) => since !== undefined && compareVersions(since, oldestPeer) <= 0
  )
  assert.deepEqual(needless, [])
})
