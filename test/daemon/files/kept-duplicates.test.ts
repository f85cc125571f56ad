/** Each test is a race in which a host could give up the only or the newest files of a machine. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { KeptCopy } from '#core/files/kept-copies.ts'
import type { KeptState } from '#core/files/kept-files.ts'
import { KeptDuplicates } from '#daemon/files/kept-duplicates.ts'
import type { KeptId, KeptNote } from '#daemon/files/kept-store.ts'
import { id as hostId, specEntity } from '../../core/topologies.ts'

const self = hostId('A')
const other = hostId('B')
const files: KeptId = { violin: 'a'.repeat(64) as ViolinId, entity: 'm', since: 1 }

type Parts = ConstructorParameters<typeof KeptDuplicates>[0]

/** This host has created a machine's files with claim 1. The other host has run the machine later, and has files, too. */
class Host {
  readonly runs = new Map<HostId, unknown>()
  readonly discarded: KeptId[] = []
  note: KeptNote = { kind: 'here', claim: 1 }
  isConnected = true
  hasLeft = false
  newestCopy: Pick<KeptCopy, 'host' | 'claim'> | undefined
  machine = specEntity('m', { hosts: [self, other], keptSince: 1 })
  stateOfOther = (): Promise<KeptState> => Promise.resolve({ kind: 'here', bytes: 1 })
  sync = (): Promise<void> => Promise.resolve()
  isUnused = (): Promise<boolean> => Promise.resolve(true)
  readonly duplicates = new KeptDuplicates({
    self,
    log: silentLog,
    records: {
      view: { violins: new Map([[files.violin, { version: 1, runs: this.runs }]]) },
      sync: { run: () => this.sync() }
    } as unknown as Parts['records'],
    store: {
      noteOf: () => this.note,
      inTurn: (_: KeptId, work: () => Promise<void>) => work()
    } as unknown as Parts['store'],
    handover: { stateOn: () => this.stateOfOther() } as unknown as Parts['handover'],
    isConnected: () => this.isConnected,
    isLost: () => !this.isConnected,
    claimOf: () => 0,
    nameOf: String,
    eventLog: { add: () => undefined } as never,
    keptCopies: { findNewest: async () => this.newestCopy } as never,
    hasLeft: () => this.hasLeft,
    isUnused: () => this.isUnused(),
    machineOf: () => this.machine,
    discard: async (id) => {
      this.discarded.push(id)
      this.note = { kind: 'none' }
    },
    onChange: () => {}
  })

  constructor() {
    this.publishRun(self, 1)
    this.publishRun(other, 2)
  }

  publishRun(host: HostId, claim: number): void {
    this.runs.set(host, { body: { entities: [{ name: 'm', claim, state: 'running' }] } })
  }

  /** Whether the machine must not start with the files of this host. */
  get waits(): boolean {
    return this.duplicates.rivalOf(files) !== undefined
  }

  async check(): Promise<void> {
    this.duplicates.check(files)
    await settle()
  }
}

test('a host gives up its files if the host that ran the machine later has a set', async () => {
  const host = new Host()
  assert.equal(host.waits, true)
  await host.check()
  assert.deepEqual([host.discarded, host.waits], [[files], false])
})

test('a host keeps and uses the only complete set, until the other host runs the machine again', async () => {
  const states: KeptState[] = [
    { kind: 'none' },
    { kind: 'received', from: self },
    { kind: 'moved', to: self }
  ]
  for (const state of states) {
    const host = new Host()
    host.stateOfOther = () => Promise.resolve(state)
    await host.check()
    assert.deepEqual([host.discarded, host.waits], [[], false], state.kind)
    host.publishRun(other, 3)
    assert.equal(host.waits, true, state.kind)
  }
})

test('a host keeps its files, and the machine waits, while the other host cannot be asked', async () => {
  const fail = (): Promise<never> => Promise.reject(new Error('no answer'))
  const faults: Partial<Host>[] = [{ isConnected: false }, { stateOfOther: fail }, { sync: fail }]
  for (const fault of faults) {
    const host = Object.assign(new Host(), fault)
    await host.check()
    assert.deepEqual([host.discarded, host.waits], [[], true], Object.keys(fault).join())
  }
})

test('a machine does not wait for a host that has left the mesh', async () => {
  const host = new Host()
  host.hasLeft = true
  await host.check()
  assert.deepEqual([host.discarded, host.waits], [[], false])
})

test('a host keeps its files if the current records show that it ran the machine last', async () => {
  const host = new Host()
  host.sync = async () => host.publishRun(self, 3)
  await host.check()
  assert.deepEqual([host.discarded, host.waits], [[], false])
})

test('a host keeps files that a machine uses', async () => {
  const host = new Host()
  host.isUnused = () => Promise.resolve(false)
  await host.check()
  assert.deepEqual(host.discarded, [])
})

test('a host keeps files that a move has brought during the check', async () => {
  const host = new Host()
  host.isUnused = async () => {
    host.note = { kind: 'here' }
    return true
  }
  await host.check()
  assert.deepEqual(host.discarded, [])
})

test('a machine cannot start with files that its host is giving up', async () => {
  const host = new Host()
  const unused = Promise.withResolvers<boolean>()
  host.isUnused = () => unused.promise
  await host.check()
  host.publishRun(self, 3)
  assert.equal(host.waits, true)
  unused.resolve(true)
  await settle()
  assert.deepEqual([host.discarded, host.waits], [[files], false])
})

test('if the later host is lost, only a copy of its run replaces the files of a machine with `snapshot:`', async () => {
  for (const [newestCopy, discarded] of [
    [undefined, []],
    [{ host: self, claim: 1 }, []],
    [{ host: other, claim: 2 }, [files]]
  ] as const) {
    const host = new Host()
    Object.assign(host, { isConnected: false, newestCopy, machine: { ...host.machine, snapshotSeconds: 10 } })
    await host.check()
    assert.deepEqual([host.discarded, host.waits], [discarded, discarded.length === 0])
  }
})

test('files from a failover do not wait for the lost host that the record still names', () => {
  const host = new Host()
  host.runs.clear()
  Object.assign(host, { isConnected: false, machine: { ...host.machine, keptOn: other } })
  assert.equal(host.waits, true)
  host.note = { kind: 'here', claim: 3, replaces: other }
  assert.equal(host.waits, false)
})
