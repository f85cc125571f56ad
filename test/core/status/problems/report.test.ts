import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Facts, HostFacts, ViolinFacts } from '#core/status/problems/facts.ts'
import { problemOf } from '#core/status/problems/problem.ts'
import type { ProgramStatus } from '#core/status/program.ts'
import { reportProblems } from '#core/status/problems/report.ts'

function host(name: string, rest: Partial<HostFacts> = {}): HostFacts {
  return {
    name,
    self: name === 'here',
    state: 'alive',
    role: 'admin',
    version: '0.6.0',
    draining: false,
    clockAheadMs: 0,
    membershipEndsAt: '2030-01-01T00:00:00Z',
    hasBackup: true,
    isAbsent: false,
    ...rest
  }
}

const healthy: Facts = {
  self: 'here',
  isRevoked: false,
  id: 'ID',
  lendsByDefault: false,
  sentRequests: [],
  hosts: [host('here'), host('there')],
  keyMismatch: null,
  networks: [],
  firewalls: [],
  pages: [],
  exit: null,
  violins: []
}
const network = { id: 'x', name: 'home', address: '10.0.0.1', detached: null }
const diagnosis = { detail: 'one; two', remedy: 'first; second' }
const violin = (...entities: ViolinFacts['entities']): ViolinFacts => ({
  id: 'x',
  name: 'n',
  entities,
  jetways: [],
  lost: null
})
const failed = violin({ name: 'b', state: 'failed', reason: 'status 3' })
const problemsWith = (facts: Partial<Facts>) => reportProblems({ ...healthy, ...facts }).problems
const codesWith = (facts: Partial<Facts>): string[] => problemsWith(facts).map(({ code }) => code)

test('a healthy host has checks, but no problems', () => {
  const { problems, checks } = reportProblems({ ...healthy, networks: [network] })
  assert.deepEqual(problems, [])
  assert.deepEqual(
    checks.map(({ name }) => name),
    ['membership', 'admins', 'clock in the mesh', 'private network home']
  )
})

test('a clock that differs from those of most neighbours is a problem', () => {
  const aheadBy = (clockAheadMs: number) =>
    problemsWith({ hosts: [host('here', { clockAheadMs }), host('there')] })
  assert.deepEqual(aheadBy(1_000), [])
  assert.match(aheadBy(-360_000)[0]?.detail ?? '', /^360\.0 s behind/)
})

test('failed machines and lost hosts are problems, but stopped machines and hosts that left are not', () => {
  const stopped = { name: 'a', state: 'stopped', reason: 'stopped by its owner' }
  const hosts = [host('here'), host('h1', { state: 'dead' }), host('h2', { state: 'left' })]
  assert.deepEqual(problemsWith({ hosts, violins: [violin(stopped, ...failed.entities)] }), [
    {
      name: 'mesh',
      detail: 'no contact with h1',
      remedy: 'violin ping h1',
      code: 'members-lost',
      severity: 'warning'
    },
    {
      name: 'n',
      detail: 'b has failed: status 3',
      remedy: 'violin show n',
      code: 'violin-degraded',
      severity: 'error'
    }
  ])
})

test('a machine that waits or warns is no error', () => {
  const waiting = { name: 'a', state: 'booting', reason: 'waits for other machines to boot' }
  const warning = { name: 'b', state: 'running', reason: '', warnings: ['FRR refused a line'] }
  assert.deepEqual(codesWith({ violins: [violin(waiting, warning)] }), ['violin-warning'])
})

test('an error fails its check, a warning limits it, and both keep their semicolons', () => {
  const failures = [problemOf('router-silent', 'private network home', diagnosis)]
  const networks = [{ ...network, diagnoses: { trouble: diagnosis, failures } }]
  const name = 'private network home'
  assert.deepEqual(reportProblems({ ...healthy, networks }).checks.slice(-2), [
    { name, ok: false, ...diagnosis, code: 'network-without-vswitch' },
    { name, ok: true, limited: true, ...diagnosis, code: 'router-silent' }
  ])
})

test('a VIOLIN is not listed if a revocation or a missing vSwitch explains it', () => {
  const violins = [failed]
  const hosts = [host('here', { state: 'revoked' })]
  assert.deepEqual(codesWith({ violins, hosts, isRevoked: true }), ['host-revoked'])
  const networks = [{ ...network, diagnoses: { trouble: diagnosis } }]
  assert.deepEqual(codesWith({ violins, networks }), ['network-without-vswitch'])
})

test('a rejected network key counts only while no member is connected', () => {
  assert.deepEqual(codesWith({ keyMismatch: diagnosis }), [])
  const hosts = [host('here'), host('there', { state: 'unknown' })]
  assert.deepEqual(codesWith({ keyMismatch: diagnosis, hosts }), ['network-key-mismatch'])
})

test('a program needs attention after a failure or a restart, but not after its work is done', () => {
  const codesOf = (program: ProgramStatus, state = 'running'): string[] =>
    codesWith({ violins: [violin({ name: 'a', state, reason: '', program })] })
  assert.deepEqual(codesOf({ state: 'exited', exitStatus: 0, restarts: 0 }), [])
  assert.deepEqual(codesOf({ state: 'running', exitStatus: 1, restarts: 9 }), [])
  assert.deepEqual(codesOf({ state: 'restarting', exitStatus: 1, restarts: 0 }, 'booting'), [])
  assert.deepEqual(codesOf({ state: 'exited', exitStatus: 3, restarts: 0 }), ['program-failed'])
  assert.deepEqual(codesOf({ state: 'restarting', exitStatus: 0, restarts: 0 }), ['program-restarted'])
  const restarted = { state: 'running', exitStatus: 1, restarts: 9 } as const
  assert.deepEqual(codesOf({ ...restarted, recentRestarts: 2 }), ['program-restarted'])
  assert.deepEqual(codesOf({ ...restarted, recentRestarts: 3 }), ['program-looping'])
})
