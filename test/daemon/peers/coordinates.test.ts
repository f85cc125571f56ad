import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import { type Coordinate, distanceMs } from '#core/layout/placement/coordinate.ts'
import { Coordinates } from '#daemon/peers/coordinates.ts'
import { FakeNetwork } from '../fake-mesh.ts'

const purdue = 'purdue' as HostId
const athens = 'athens' as HostId

test('hosts learn their distance from the shortest of recent round trips', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const network = new FakeNetwork()
  const all = [purdue, athens].map((self) => {
    let pings = 0
    const ping = (): Promise<number> => Promise.resolve(++pings % 3 === 0 ? 900 : 60)
    return new Coordinates(Object.assign(network.join(self), { ping }).asMesh, () => false)
  })
  for (let second = 0; second < 30; second++) {
    t.mock.timers.tick(1_000)
    for (let turn = 0; turn < 10; turn++) await setImmediate()
  }
  const [own, other] = await Promise.all([purdue, athens].map((host) => (all[0] as Coordinates).of(host)))
  const ms = distanceMs(own as Coordinate, other as Coordinate)
  assert.ok(Math.abs(ms - 60) < 6, `${ms} ms`)
  network.nodes.get(athens)?.served.clear()
  assert.equal(await all[0]?.of(athens), null)
  for (const one of all) one.close()
})
