import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  type GroupPlan,
  type GroupSupport,
  hostGroups,
  planGroups,
  planUnits,
  limitsProcessorTime
} from '#core/run/control-groups.ts'
import { missingLimits } from '#core/run/missing-limits.ts'
import { ownerPath, ownerPathIn } from '#core/run/owner-groups.ts'

const ids = {
  host: '12D3KooWSelfabcdefghijkl' as HostId,
  violin: 'a1'.repeat(32) as ViolinId,
  owner: [],
  all: []
}
const limits = { violins: 3, cpus: 1.5, memoryMiB: 1_024, ownerMemoryMiB: 512 }
const none: GroupSupport = {
  isRoot: true,
  version1: [],
  version2: null,
  hasSystemd: false,
  hasQuota: true,
  memoryMiB: 8_192,
  tasks: 80_000
}
const all = ['cpu', 'memory', 'pids'] as const

/** Returns the missing limits with their remedies, one a line. */
function explained(support: GroupSupport, commandLine = '', hasUncountedSwap = false): string {
  const missing = missingLimits(support, { commandLine, hasUncountedSwap })
  return missing.map(({ detail, remedy }) => `${detail}; ${remedy}`).join('\n')
}

/** Returns what a plan writes, in order. */
function written(plan: GroupPlan | null): string[] {
  return (plan?.groups ?? []).flatMap(({ files }) => files.map(({ path, value }) => `${path} = ${value}`))
}

test('version 1: a VIOLIN has a group in the hierarchy of each controller', () => {
  const support: GroupSupport = { ...none, version1: ['cpu', 'memory', 'pids'] }
  const plan = planGroups(support, ids, limits)
  const host = 'violin-abcdefghijkl'
  const violin = 'a1a1a1a1a1a1a1a1'
  assert.deepEqual(written(plan), [
    `cpu/${host}/cpu.shares = 3072`,
    `cpu/${host}/cpu.cfs_quota_us = 150000`,
    `memory/${host}/memory.limit_in_bytes = 1073741824`,
    `memory/${host}/${violin}/memory.limit_in_bytes = 872415232`,
    `memory/${host}/${violin}/memory.swappiness = 0`,
    `pids/${host}/${violin}/pids.max = 16384`
  ])
  // The forwarder does not share the processor time of its machines.
  assert.deepEqual(plan?.enter, [`cpu/${host}`, `memory/${host}/${violin}`, `pids/${host}/${violin}`])
  assert.equal(planGroups(support, ids, { ...limits, cpus: null })?.enter.length, 2)
  assert.deepEqual([...plan.machines.values()], [`cpu/${host}/${violin}`, `memory/${host}/${violin}`])
})

test('version 2: systemd creates a scope for each VIOLIN, in a slice with the limits of the operator', () => {
  const support = { ...none, version2: all, hasSystemd: true }
  const slice = 'violin-abcdefghijkl.slice'
  const scope = 'violin-abcdefghijkl-a1a1a1a1a1a1a1a1.scope'
  assert.deepEqual(planUnits(support, ids, limits), {
    slices: [{ name: slice, properties: ['CPUQuota=150%', 'MemoryMax=1073741824'] }],
    scope: { name: scope, properties: ['MemoryMax=872415232', 'MemorySwapMax=0', 'TasksMax=16384'] },
    folder: `violin.slice/${slice}/${scope}`
  })
  const unlimited = planUnits(support, ids, { ...limits, cpus: null, memoryMiB: null })
  assert.deepEqual(unlimited?.slices[0]?.properties, ['CPUQuota=', 'MemoryMax=infinity'])
  assert.equal(planGroups(support, ids, limits), null)
  assert.equal(planUnits({ ...support, version1: ['cpu'] }, ids, limits), null)
})

test('version 2: each owner has a slice unit, and other owners leave the host a reserve', () => {
  const support = { ...none, version2: all, hasSystemd: true }
  const own = ownerPath(ids.host, ids.host)
  const owner = ownerPath(ids.host, 'Member' as HostId)
  const host = 'violin-abcdefghijkl'
  const unset = { ...limits, memoryMiB: null }
  const plan = planUnits(
    support,
    { ...ids, owner, all: [own, owner, owner] },
    { ...unset, isOwnerMemorySet: true }
  )
  assert.deepEqual(
    plan?.slices.slice(1).map(({ name, properties }) => [name, ...properties]),
    [
      [`${host}-others.slice`, 'CPUWeight=200', `MemoryMax=${7_168 * 2 ** 20}`, 'TasksMax=70000'],
      [`${host}-others-Member.slice`, 'CPUWeight=200', `MemoryMax=${896 * 2 ** 20}`, 'TasksMax=60000']
    ]
  )
  assert.equal(
    plan.folder,
    ['violin.slice', ...plan.slices.map(({ name }) => name), plan.scope.name].join('/')
  )
  for (const path of [own, owner, []]) {
    const alone = planUnits(support, { ...ids, owner: path, all: [path] }, unset)
    assert.deepEqual(ownerPathIn(`0::/${alone?.folder}/slice\n`, host), path)
    assert.ok(alone?.slices.every(({ properties }) => properties.includes('MemoryMax=infinity')))
  }
})

test('version 2 without systemd: only the limits of the operator are enforced', () => {
  const support: GroupSupport = { ...none, version2: all }
  assert.match(explained(support), /without systemd/)
  assert.deepEqual(written(planGroups(support, ids, limits)), [
    'violin-abcdefghijkl/cpu.max = 150000 100000',
    'violin-abcdefghijkl/memory.max = 1073741824',
    'violin-abcdefghijkl/memory.swap.max = 0'
  ])
  assert.equal(planGroups(support, ids, { ...limits, cpus: null, memoryMiB: null }), null)
})

test('nothing is written without control groups or privileges', () => {
  const cases: readonly (readonly [GroupSupport, RegExp])[] = [
    [none, /no control groups are mounted/],
    [
      { ...none, isRoot: false, version1: ['cpu', 'memory', 'pids'], version2: all, hasSystemd: true },
      /only root/
    ]
  ]
  for (const [support, why] of cases) {
    assert.match(explained(support), why)
    assert.equal(planGroups(support, ids, limits), null)
    assert.deepEqual(hostGroups(support, ids.host), [])
  }
})

test('a missing controller is reported alone, with its cause', () => {
  const systemd: GroupSupport = { ...none, version2: all, hasSystemd: true }
  const cases: readonly (readonly [string, RegExp])[] = [
    [explained(systemd), /^$/],
    [explained({ ...none, version1: all }, '', true), /^$/],
    [
      explained({ ...systemd, version2: ['cpu', 'pids'] }, 'quiet cgroup_disable=io,memory\n'),
      /^memory is not limited: .* cgroup_disable=io,memory; .*cgroup_enable=memory.*$/
    ],
    [
      explained({ ...systemd, version2: ['cpu', 'memory'] }, 'cgroup_disable=cpuset'),
      /^the number of processes .*CONFIG_CGROUP_PIDS.*$/
    ],
    [explained({ ...none, version1: ['memory', 'pids'] }), /^processor time .*cgroup\/cpu is not mounted.*$/],
    [explained({ ...none, version2: ['cpu', 'pids'] }), /^memory is not limited: .*echo \+memory/],
    [explained({ ...systemd, hasQuota: false }), /^.*CONFIG_CFS_BANDWIDTH.*$/],
    [explained(systemd, '', true), /^.*no swap accounting.*swapaccount=1.*$/]
  ]
  for (const [text, expected] of cases) assert.match(text, expected)
})

test('groups enforce `cpus` only with the controller and its quota', () => {
  assert.equal(limitsProcessorTime({ ...none, version1: all }), true)
  assert.equal(limitsProcessorTime({ ...none, version1: all, hasQuota: false }), false)
  assert.equal(limitsProcessorTime({ ...none, version2: ['memory'], hasSystemd: true }), false)
})
