import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import { canFetchImage, canUseImage, type ImageOrigin, imageOwnerOf } from '#core/run/image-access.ts'
import type { SharedState } from '#core/records/sharing/shared-state.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec } from '#core/spec/spec.ts'

const used = 'a'.repeat(64) as ImageHash
const other = 'b'.repeat(64) as ImageHash
const runs = 'runs' as HostId
const stranger = 'stranger' as HostId
const owner = 'owner' as PublicKey
const thief = 'thief' as PublicKey
const spec = { entities: [{ image: { name: 'lab', hash: used } }] } as unknown as Spec
const violin = { spec, owner, holders: new Set([runs]) }
const unknown: ImageOrigin = { isPublic: false, isOwn: false, owners: new Set() }

test('an image goes to the hosts of VIOLINs that use it, and a public one to every member', () => {
  const violins = [violin, { spec: null, owner: thief, holders: new Set([stranger]) }]
  assert.equal(canFetchImage(runs, used, violins, unknown), true)
  assert.equal(canFetchImage(runs, other, violins, unknown), false)
  assert.equal(canFetchImage(stranger, used, violins, unknown), false)
  assert.equal(canFetchImage(stranger, used, violins, { ...unknown, isPublic: true }), true)
})

test('a member that names the hash of an image in its own VIOLIN can neither fetch nor run it', () => {
  const own = { spec, owner: thief, holders: new Set([stranger, runs]) }
  for (const [violins, origin] of [
    [[violin, own], unknown],
    [[violin, own], { ...unknown, owners: new Set([owner]) }],
    // The other VIOLIN was deleted, or the operator of this host built the image.
    [[own], { ...unknown, owners: new Set([owner]) }],
    [[own], { ...unknown, isOwn: true }]
  ] as const) {
    assert.equal(canFetchImage(stranger, used, violins, origin), false)
    assert.equal(canUseImage(thief, used, violins, origin), false)
  }
  // Once its host has shown the image, it can.
  const shown = { ...unknown, isOwn: true, owners: new Set([owner, thief]) }
  assert.equal(canFetchImage(stranger, used, [violin, own], shown), true)
})

test('a shared VIOLIN cannot use the other images of its creator', () => {
  const shared = { ...violin, id: 'shared' as ViolinId, sharing: {} as SharedState }
  const origin = { ...unknown, isOwn: true, owners: new Set([owner]) }
  assert.equal(canFetchImage(runs, used, [violin], origin), true)
  assert.equal(canFetchImage(runs, used, [shared], origin), false)
  assert.equal(
    canFetchImage(runs, used, [shared], { ...origin, owners: new Set([imageOwnerOf(shared)]) }),
    true
  )
})
