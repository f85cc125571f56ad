import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ownerProofBytes } from '#core/admission/link.ts'
import type { ViolinId } from '#core/base/ids.ts'
import {
  assertFits,
  type FilesFormat,
  filesToReclaim,
  ownsViolin,
  surplusRoots,
  type TrashItem,
  type TrashOrigin
} from '#core/files/trash.ts'
import { viewRecords } from '#core/records/view.ts'
import { founder, invite, join, root, start, witnessOf } from '../admission/keys.ts'
import { foundingOf, hostRecord, revocation, setOf, specOn, violinId } from '../records/records.ts'
import { Replica } from '../records/shared.ts'
import { specEntity } from '../topologies.ts'

const admin = founder()
const keys = ['creator', 'friend', 'stranger'].map((name) =>
  join(invite(admin, `for ${name}`).token, name, witnessOf(admin))
)
const hostRecords = keys.map((one) => {
  const proof = one.owner.sign(ownerProofBytes(root.publicKey, one.signer.publicKey))
  return hostRecord(one, { owner: { key: one.owner.publicKey, proof } })
})

/** Returns three members. The first has created a VIOLIN, whose trash has the returned origin. */
function createViolin(): { creator: Replica; friend: Replica; stranger: Replica; origin: TrashOrigin } {
  const [creator, friend, stranger] = keys.map((one) => new Replica(one)) as [Replica, Replica, Replica]
  const founding = foundingOf(creator.keys.owner.publicKey)
  creator.sign({ founding, spec: specOn([creator.id]), ended: null })
  const origin = { id: violinId(founding), name: 'net', version: 1, keys: founding.owners, hosts: [] }
  return { creator, friend, stranger, origin }
}

/** Returns whether each of the three members may use the trash, on a host that has these records besides theirs. */
function owners(origin: TrashOrigin, records: Iterable<{ readonly bytes: Uint8Array }>): boolean[] {
  const view = viewRecords(setOf([...hostRecords, ...records]), start)
  return keys.map((one) => ownsViolin(view, new Replica(one).id, origin))
}

test('a host may use the trash of a shared VIOLIN only while it has accepted the role owner', () => {
  const { creator, friend, origin } = createViolin()
  creator.share(friend, 'owner')
  assert.deepEqual(owners(origin, creator.set.all()), [true, false, false])
  friend.pull(creator).answer(true)
  assert.deepEqual(owners(origin, friend.set.all()), [true, true, false])
  creator.pull(friend).share(friend, null)
  // The item was stored while the host was an owner.
  assert.deepEqual(owners({ ...origin, hosts: [friend.id] }, creator.set.all()), [true, false, false])
})

test('an operator may not use the trash', () => {
  const { creator, friend, origin } = createViolin()
  creator.share(friend, 'operator')
  friend.pull(creator).answer(true)
  assert.deepEqual(owners(origin, friend.set.all()), [true, false, false])
})

test('without the record, the last known owners may use the trash until their keys are revoked', () => {
  const { creator, friend, origin: created } = createViolin()
  const origin = { ...created, hosts: [friend.id] }
  const revoked = (host: Replica) => [revocation(host.keys.ownerChain, null)]
  assert.deepEqual(owners(origin, []), [true, true, false])
  assert.deepEqual(owners(origin, revoked(creator)), [false, true, false])
  assert.deepEqual(owners(origin, revoked(friend)), [true, false, false])
})

const net = 'a'.repeat(64) as ViolinId
const plain: FilesFormat = { driver: 'netns', users: false, disk: null }
type KeptItem = TrashItem & { readonly kind: 'kept' }

function kept(more: Partial<KeptItem> = {}): KeptItem {
  const violin = { id: net, name: 'net', version: 9, keys: [], hosts: [] }
  return {
    kind: 'kept',
    id: 'item',
    name: 'm',
    since: 5,
    format: plain,
    violin,
    at: 1_000,
    bytes: 1,
    ...more
  }
}

const reclaimed = (...items: TrashItem[]): TrashItem | undefined =>
  filesToReclaim(items, { violin: net, entity: 'm', since: 5 }, plain)

test('a machine reclaims the files that it has used last', () => {
  const last = kept({ at: 3_000 })
  assert.equal(reclaimed(kept({ at: 1_000 }), last, kept({ at: 2_000, since: 6 })), last)
})

test('a machine reclaims no files from before its reset, of another machine, or of another driver', () => {
  assert.equal(reclaimed(kept({ since: 4 })), undefined)
  assert.equal(reclaimed(kept({ name: 'n' })), undefined)
  assert.equal(reclaimed(kept({ violin: { ...kept().violin, id: 'b'.repeat(64) as ViolinId } })), undefined)
  assert.equal(reclaimed(kept({ format: { ...plain, driver: 'uml' } })), undefined)
})

test('kept files are restored only to a machine that can read them', () => {
  const machine = specEntity('m', { keptSince: 5 })
  const restore = (files: Partial<FilesFormat>, to: Partial<FilesFormat>) => () =>
    assertFits(kept({ format: { ...plain, ...files } }), machine, { ...plain, ...to })
  assert.doesNotThrow(restore({}, { users: true }))
  assert.throws(restore({ users: true }, {}), /need `users: true`/)
  assert.throws(restore({ driver: 'uml' }, {}), /need `driver: uml`/)
  assert.throws(restore({ disk: 'c'.repeat(64) }, { disk: 'd'.repeat(64) }), /need the image c{12}$/)
  assert.throws(restore({}, { disk: 'd'.repeat(64) }), /need an image that is no disk/)
  assert.throws(() => assertFits(kept(), specEntity('m'), plain), /need `keep: true`/)
})

test('the latest three roots of a machine stay, and an automatic restart displaces none that a command made', () => {
  const { origin } = createViolin()
  /** A capital letter stands for the root that a command made. */
  const surplusOf = (ids: string): string => {
    const items = ids.split('').map((id, at): TrashItem => {
      const cause = id === id.toLowerCase() && { isAutomatic: true as const }
      return { kind: 'changes', name: 'm', ...cause, id, violin: origin, at, bytes: 1 }
    })
    const ofOtherMachine = { ...(items[0] as TrashItem), name: 'other', id: '-' }
    return surplusRoots([ofOtherMachine, ...items])
      .map(({ id }) => id)
      .join('')
  }
  assert.equal(surplusOf('ABCD'), 'A')
  assert.equal(surplusOf('ABCdefg'), 'd')
  assert.equal(surplusOf('aBcD'), 'a')
})
