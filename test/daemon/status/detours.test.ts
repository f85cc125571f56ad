import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ShowLan, ShowPath } from '#api/results.ts'
import { withDetours } from '#daemon/status/paths.ts'

function detourOf(path: ShowPath['path'], active: string): string | null | undefined {
  const ports = ['a', 'b'].map((host) => ({ entity: host, nic: 'eth0', mac: '', host }))
  const vswitch = { active, standby: null, term: 1 }
  const lan: ShowLan = { name: 'lan', subnet: null, ipv6: null, vswitch, ports }
  return withDetours([{ hosts: ['a', 'b'], path, via: null, rttMs: 1, datagramBytes: null }], [lan])[0]
    ?.vswitch
}

test('frames pass the vSwitch of a third host if their hosts have no path', () => {
  assert.equal(detourOf('none', 'c'), 'c')
  assert.equal(detourOf('relayed', 'c'), null)
  assert.equal(detourOf('direct', 'c'), null)
  assert.equal(detourOf('relayed', 'a'), null)
})
