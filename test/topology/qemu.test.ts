/** Tests the words of the driver `qemu`, from a file to a record. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeCbor, encodeCbor } from '#core/base/cbor.ts'
import type { HostId } from '#core/base/ids.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import type { Spec } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

const host = '12D3KooWGoDm8BAexKgg8oVGn793ia6GfrvrRqvR3SwDdCsk4r54' as HostId
const placement = {
  entities: new Map([['a', { hosts: [host], pinned: false, away: false, why: '' }]]),
  lans: new Map([['lan1', { hosts: [host], why: '' }]])
}

function specOf(words: string): Spec {
  const text = `{ name: n, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { a: { lan: lan1, ${words} } } }`
  return resolveTopology(parseTopology(text, { file: 'f', readFile: () => assert.fail() }), placement, null)
}

test('its words reach the record, and their defaults add nothing', () => {
  const spec = specOf('driver: qemu, firmware: uefi, disk: ide, seed: none, nic: e1000, cpus: 2')
  assert.partialDeepStrictEqual(specFromWire(decodeCbor(encodeCbor(specToWire(spec)), Infinity)).entities, [
    {
      driver: 'qemu',
      firmware: 'uefi',
      disk: 'ide',
      seed: 'none',
      nicModel: 'e1000',
      cpus: 2,
      memoryMiB: 192
    }
  ])
  const defaults = 'firmware: bios, disk: virtio, seed: cloud-init, nic: virtio, cpus: 1'
  assert.deepEqual(specOf(`driver: qemu, ${defaults}`), specOf('driver: qemu'))
})

test('its words are refused for other drivers, and a script is refused without a seed', () => {
  assert.throws(() => specOf('cpus: 2'), /`cpus:` works only with `driver: qemu`/)
  assert.throws(
    () => specOf('driver: qemu, seed: none, run: "date\\n"'),
    /no files and no script reach the machine/
  )
})

test('`users:` changes only the record of a `netns` machine, because virtual machines always have users', () => {
  for (const driver of ['qemu', 'uml'])
    assert.deepEqual(specOf(`driver: ${driver}, users: true`), specOf(`driver: ${driver}`))
})
