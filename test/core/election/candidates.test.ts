import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostKey, Instant } from '#core/base/ids.ts'
import { Election } from '#core/election/election.ts'
import type { Tag } from '#core/election/types.ts'

const hosts = Array.from({ length: 12 }, (_, index) => index.toString(16).padStart(16, '0') as HostKey)

/** Returns to how many hosts the last one wants trunks after a time in which none came up. */
function trunksAfter(untilMs: number, connected: readonly HostKey[]): number {
  const tags = { allocate: () => 1 as Tag, release: () => undefined }
  const election = new Election({ self: hosts[11] as HostKey, tags, random: () => 0.5, now: 0 as Instant })
  const effects = [
    ...election.handle({ kind: 'configure', eligible: hosts, members: hosts, connected }, 0 as Instant)
  ]
  for (let at = election.deadline?.at; at !== undefined && at <= untilMs; at = election.deadline?.at)
    effects.push(...election.handle({ kind: 'tick' }, at))
  return effects.findLast((effect) => effect.kind === 'candidates')?.peers.length ?? 0
}

test('a host waits a minute for the trunk of a candidate whose daemon is connected', () => {
  assert.equal(trunksAfter(10_000, []), 11)
  assert.equal(trunksAfter(59_000, hosts.slice(0, 1)), 3)
  assert.equal(trunksAfter(61_000, hosts.slice(0, 1)), 4)
})
