import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkNeighbourTables, judgeNeighbourTables } from '#daemon/doctor/neighbour-tables.ts'
import { needs, program } from '../../support/abilities.ts'

const withIp = needs(program('ip', 'iproute2'))

function table(title: string, limit: number, entries: number, overflows: number): string {
  return `${title} 
    thresh1 128 thresh2 512 thresh3 ${limit} gc_int 30000 
    config key_len 4 entry_size 336 entries ${entries} 
    periodic_gc_runs 145 forced_gc_runs 0 
    table_fulls ${overflows} 

${title} 
    dev lo 
    refcnt 1 reachable 24136 base_reachable 30000 retrans 1000 

`
}

function judge(limit: number, entries: number, overflows: number) {
  return judgeNeighbourTables(
    table('inet arp_cache', 262_144, 7, 0) + table('inet6 ndisc_cache', limit, entries, overflows)
  )
}

test('reads the neighbour tables of this kernel', withIp, async () => {
  assert.match((await checkNeighbourTables()).detail, /share \d+ entries/)
})

test('a neighbour table of the default size is a limitation', () => {
  const { ok, limited, detail, remedy } = judge(1_024, 7, 0)
  assert.deepEqual([ok, limited], [true, true])
  assert.match(detail, /enough for 32 machines/)
  assert.equal(remedy, 'sudo sysctl net.ipv6.neigh.default.gc_thresh3=262144')
})

test('an overflow fails the check until the table is larger', () => {
  assert.equal(judge(1_024, 7, 90).ok, false)
  assert.match(judge(1_024, 7, 90).detail, /^90 packets were dropped/)
  assert.deepEqual([judge(262_144, 2_000, 90).ok, judge(262_144, 2_000, 90).remedy], [true, ''])
  assert.match(judge(262_144, 262_000, 90).remedy, /=524288$/)
})
