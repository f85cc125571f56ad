import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ShowEntity } from '#api/results.ts'
import { firstCommand } from '#cli/host/first-command.ts'

/** Returns a running machine; each vNIC is written as `LAN ADDRESS`. */
function machine(name: string, nics: readonly string[], rest: Partial<ShowEntity> = {}): ShowEntity {
  const parsed = nics.map((text) => text.split(' ')).map(([lan, ...ips]) => ({ lan, ips, up: true }))
  return {
    name,
    kind: 'host',
    driver: 'uml',
    state: 'running',
    reason: '',
    by: null,
    nics: parsed,
    ...rest
  } as never
}
const commandFor = (...entities: readonly ShowEntity[]): string | null =>
  firstCommand({ name: 'n', entities })
const a = machine('a', ['x 10.0.0.1/24'])

test('suggests an address if the machines do not know their names', () => {
  const entities = [a, machine('b', ['x 10.0.0.2/24'])]
  assert.equal(firstCommand({ name: 'n', entities }, false), 'exec n/a -- ping -c 3 10.0.0.2')
})

test('suggests a ping between hosts of one vLAN', () => {
  const router = machine('r', ['x 10.0.0.9/24', 'y 10.1.0.9/24'], { kind: 'router' })
  assert.equal(commandFor(router, a, machine('b', ['x 10.0.0.2/24'])), 'exec n/a -- ping -c 3 b')
  assert.equal(commandFor(router, a, machine('b', ['y 10.1.0.2/24'])), 'exec n/a -- ping -c 3 10.0.0.9')
})

test('suggests no ping that cannot be answered', () => {
  const others = [
    machine('b', ['x']),
    machine('b', ['x 10.9.0.2/24']),
    machine('b', ['y 10.0.0.2/24']),
    machine('b', ['x 10.0.0.2/24'], { state: 'stopped' })
  ]
  for (const other of others) assert.equal(commandFor(a, other), 'exec n/a -- ip addr')
  assert.equal(commandFor(machine('a', [], { state: 'booting' })), null)
})
