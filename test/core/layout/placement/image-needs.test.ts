/** Entities are placed only on hosts that can run their images. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { announceArchitecture, type ImageNeeds, imageSupportOf } from '#core/layout/placement/image-needs.ts'
import { announcements } from '#core/spec/capabilities.ts'
import { layeredFormat } from '#core/spec/image.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { entity, host, id, lan, rank, topology } from '../../topologies.ts'

const records = {
  pc: [...announcements(), announceArchitecture('amd64')],
  pi: [...announcements(), announceArchitecture('arm64')]
}
const hosts = Object.entries(records).map(([name, protocols]) =>
  host(name, { images: imageSupportOf({ protocols }) })
)

/** Returns all hosts of an entity, also those for failover. */
function hostsFor(needs: ImageNeeds, more: { on?: string } = {}, all = hosts): Set<string> {
  const wanted = topology([lan('a', '10.0.0.0/24')], [entity('web', ['a'], { image: 'web:1', ...more })])
  return new Set(
    placeEntities(wanted, all, null, rank, new Map([['web:1', needs]])).entities.get('web')?.hosts
  )
}

test('an entity gets only hosts of its architecture', () => {
  assert.deepEqual(hostsFor({ architecture: 'amd64', format: 2 }), new Set([id('pc')]))
  assert.deepEqual(hostsFor({ architecture: 'arm64', format: 2 }), new Set([id('pi')]))
})

test('a refusal names the architectures', () => {
  const needs = { architecture: 'amd64', format: 2 } as const
  const remedy = 'use a host that is amd64, or run `violin up FILE` on one that is arm64'
  assert.throws(() => hostsFor(needs, { on: 'pi' }), {
    message: 'web cannot run on pi, which is arm64, but the image is for amd64',
    remedy
  })
  assert.throws(() => hostsFor(needs, {}, hosts.slice(1)), {
    message: /^no host can run web \(pi is arm64, /,
    remedy
  })
})

test('a host of release 0.6.0 gets no machine with a layered image', () => {
  const protocols = records.pc.map((one) => (one.name === 'image' ? { ...one, versions: [3] } : one))
  const both = [host('old', { images: imageSupportOf({ protocols }) }), ...hosts]
  const layered = { architecture: 'amd64', format: layeredFormat } as const
  assert.deepEqual(hostsFor({ ...layered, format: 2 }, { on: 'old' }, both), new Set([id('old')]))
  assert.deepEqual(hostsFor(layered, {}, both), new Set([id('pc')]))
  assert.throws(() => hostsFor(layered, { on: 'old' }, both), {
    message: /old, which runs release 0\.6\.0/,
    remedy: /^upgrade VIOLIN there/
  })
})

const disk = { architecture: null, format: 3 } as const
const withQemu = (name: string, acceleration: 'kvm' | 'tcg', more: Parameters<typeof host>[1] = {}) =>
  host(name, {
    drivers: ['netns', 'qemu'],
    acceleration,
    images: imageSupportOf({ protocols: records.pc }),
    ...more
  })

function place(entities: Parameters<typeof topology>[1], all: typeof hosts) {
  const wanted = topology([lan('a', '10.0.0.0/24')], entities)
  return placeEntities(wanted, all, null, rank, new Map([['debian', disk]])).entities
}

test('only the driver qemu gets a disk image', () => {
  assert.throws(() => place([entity('web', ['a'], { image: 'debian' })], hosts), {
    message: 'web has the disk image debian, which the driver netns cannot boot',
    remedy: 'give web `driver: qemu`'
  })
})

test('a qemu machine gets a host with KVM while one has room, and other machines do not prefer it', () => {
  const all = [withQemu('slow', 'tcg'), withQemu('fast', 'kvm', { load: 9, freeMemoryMiB: 1300 })]
  const machines = ['m1', 'm2', 'm3'].map((name) => entity(name, ['a'], { driver: 'qemu', memoryMiB: 512 }))
  const placed = place([entity('small', ['a']), ...machines], all)
  assert.deepEqual(
    Array.from(placed.values(), (one) => one.hosts[0]),
    ['slow', 'fast', 'fast', 'slow'].map(id)
  )
})

test('`near:` takes no machine from KVM', () => {
  const near = entity('vm', ['a'], { driver: 'qemu', near: ['other'] })
  const pinned = entity('other', ['a'], { on: 'slow' })
  const firstHost = (fast: 'kvm' | 'tcg') =>
    place([pinned, near], [withQemu('slow', 'tcg'), withQemu('fast', fast)]).get('vm')?.hosts[0]
  assert.deepEqual([firstHost('tcg'), firstHost('kvm')], ['slow', 'fast'].map(id))
})

test('QEMU on arm64 gets only disk images', () => {
  const pi = [withQemu('pi', 'tcg', { images: imageSupportOf({ protocols: records.pi }) })]
  assert.equal(place([entity('vm', ['a'], { driver: 'qemu', image: 'debian' })], pi).size, 1)
  assert.throws(
    () => place([entity('vm', ['a'], { driver: 'qemu' })], pi),
    /pi is arm64, where QEMU boots only disk/
  )
})
