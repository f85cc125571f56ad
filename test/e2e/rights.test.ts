/**
 * Generated from the table of roles in the threat model. One host takes each role in turn, and calls every method of the
 * API that can affect others. Students and devices have no daemon; the threat model names their tests.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { methods } from '#api/methods.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { LabHost } from '#lab/host.ts'
import { wipe } from './joining.ts'
import { apply, clientOf, exec, meshOf, until } from './world.ts'

const lab = await meshOf('admin', 'creator', 'actor')
after(() => lab[Symbol.asyncDispose]())
const [admin, creator, actor] = lab.hosts as [LabHost, LabHost, LabHost]
for (const host of lab.hosts) await host.violin('settings', 'set', 'hostsFile', join(host.folder, 'hosts'))
// A host that runs a part of a VIOLIN sees its topology, whatever its role is.
await actor.violin('settings', 'set', 'vms', '0')
const [api, creatorApi, adminApi] = [actor, creator, admin].map((host) => clientOf(host).api) as [
  Service,
  Service,
  Service
]

const topology = (name: string): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [admin, creator] }, lan2: { subnet: 10.0.1.0/24, vswitch: [admin, creator] } }
hosts: { a: { lan: lan1, on: admin, keep: true }, b: { lan: lan1, on: admin }, c: { lan: lan1 } }
jetways: { out: { lan: lan1, mode: nat, on: admin } }
`
const [name, violin, timeoutMs] = ['lab', 'lab', 60_000]
const entity = { violin, entity: 'a', timeoutMs }
const device = { violin: 'home', name: 'phone' }
const adminId = (await adminApi.about({})).id

async function first(rows: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of rows) break
}

async function all(rows: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of rows) continue
}

async function enter(): Promise<void> {
  const { status, stderr } = await exec(actor, 'lab/a', 'true')
  if (status !== 0)
    throw new ViolinError(/role|knows no|revoked/.test(stderr) ? 'not-owner' : 'internal', stderr, '')
}

type Calls = { readonly [M in keyof Service]?: () => Promise<unknown> | AsyncIterable<unknown> }

/** The calls for each column of the table. In this order, they leave the VIOLINs as they were. */
const columns: Record<string, Calls> = {
  'see it': {
    show: () => api.show({ name, here: true }),
    watch: () => first(api.watch({ name })),
    stats: () => api.stats({ name }),
    config: () => api.config({ name }),
    wait: () => api.wait({ name, for: 'running', timeoutMs }),
    roles: () => api.roles({ name }),
    devices: () => api.devices({ violin }),
    captureHosts: () => first(api.captureHosts({ violin, what: { lan: 'lan1' } }))
  },
  'list checkpoints': { checkpoints: () => api.checkpoints({ violin }) },
  'enter, capture': {
    session: enter,
    trace: () => api.trace({ violin, from: 'a', to: 'b' }),
    async check() {
      const checks = [{ name: 'enters', kind: 'reachable', from: 'a', to: 'b' }] as const
      assert.ok((await api.check({ violin, checks })).passed)
    }
  },
  'export it': { topology: () => api.topology({ name }) },
  'change links': { link: () => api.link({ ...entity, nic: 'eth0', reset: true }) },
  'change, share, delete': {
    power: () => api.power({ ...entity, on: true }),
    addNic: () => api.addNic({ ...entity, lan: 'lan2' }),
    removeNic: () => api.removeNic({ ...entity, nic: 'eth1' }),
    migrate: () => api.migrate({ violin, lan: 'lan1' }),
    async move() {
      const { entities } = await adminApi.show({ name, here: true })
      const to = entities.some((one) => one.name === 'c' && one.host === 'admin') ? 'creator' : 'admin'
      await all(api.move({ violin, entity: 'c', to, timeoutMs }))
    },
    jetway: () => api.jetway({ violin, jetway: 'out', open: false, timeoutMs }),
    checkpoint: () => api.checkpoint({ violin, name: 'saved', timeoutMs }),
    rollback: () => api.rollback({ violin, name: 'saved', timeoutMs }),
    deleteCheckpoint: () => api.deleteCheckpoint({ violin, name: 'saved' }),
    offer: () => api.offer({ violin, lan: 'lan2', to: adminId }),
    share: () => api.share({ name, host: 'admin', role: 'viewer' }),
    enableNetworkIpv6: () => api.enableNetworkIpv6({ name: 'home' }),
    allowExit: () => api.allowExit({ name: 'home', member: 'admin' }),
    addDevice: () =>
      api.addDevice({ ...device, publicKey: Buffer.alloc(32, 8).toString('base64'), portals: ['admin'] }),
    changeDevice: () => api.changeDevice({ ...device, portals: ['admin'] }),
    removeDevice: () => api.removeDevice(device),
    async delete() {
      await all(api.delete({ name: 'spare', timeoutMs }))
      await apply(creator, topology('spare'))
    }
  },
  'admit, revoke': {
    invite: () => api.invite({ expiresMs: 60_000, uses: 1, role: 'member' }),
    cancelInvite: () => api.cancelInvite({ token }),
    admins: () => api.admins({ add: 'creator' }),
    revoke: () => api.revoke({ host: adminId }),
    refuse: () => api.refuse({ owner: adminId, everywhere: true })
  }
}

/** Methods that change only the calling host, or the VIOLINs that it creates. Other files test the rules for joins and guests. */
const ownMethods =
  `about hosts checkNetwork ping finishJoin invites previewSetting reloadSettings storedState succeed
  restoredViolins missingFiles putFiles plan apply list images pullImage removeImage setJetwayPermission attach detach
  networks network networkRules explainAccess createNetwork joinNetwork leaveNetwork openPortal closePortal exit useExit
  stopExit offerExit rename answerRole drain events leave`.split(/\s+/)

const shared = ['lab', 'spare', 'home']
async function give(role: string): Promise<void> {
  for (const one of shared) await creator.violin('share', one, '--with', 'actor', '--role', role)
}
async function accept(): Promise<void> {
  for (const one of shared) await actor.violin('share', one, '--accept')
}
const knows = (count: number): Promise<unknown> =>
  until(
    `${count} VIOLINs`,
    () => api.list({}),
    (rows) => rows.filter(({ role }) => role === 'owner').length === count
  )

/** How the actor gets each role, from the one before. */
const roles: Record<string, () => Promise<unknown>> = {
  member: () => Promise.resolve(),
  guest: () => creator.violin('offer', 'lab/lan2', '--to', 'actor'),
  viewer: () => give('viewer'),
  operator: () => give('operator').then(accept),
  'pending owner': () => give('owner'),
  'co-owner': accept,
  async 'holder of a recovery file'() {
    for (const one of ['lab', 'home']) await actor.violin('share', one, '--decline')
    await creator.violin('backup', join(creator.folder, 'recovery'))
    await actor.violin('restore', join(creator.folder, 'recovery'))
    await knows(shared.length)
  },
  async 'revoked host'() {
    await knows(shared.length)
    await admin.violin('revoke', 'actor', '--yes')
    await until(
      'the revocation',
      () => api.about({}),
      ({ isRevoked }) => isRevoked === true
    )
    await until(
      'the new signatures',
      () => creatorApi.list({}),
      (rows) => rows.length === shared.length
    )
  },
  async stranger() {
    await wipe(actor)
    await actor.violin('init', '--name', 'actor')
    await actor.startDaemon()
  }
}

/** Returns the columns with `yes` for each role in the threat model. */
function readTable(): { readonly header: string[]; readonly allowed: Map<string, string[]> } {
  const text = readFileSync(new URL('../../docs/design/threat-model.md', import.meta.url), 'utf8')
  const [header = [], , ...rows] = (/^\| role \|[^]*?\n\n/m.exec(text)?.[0] ?? '')
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim())
    )
  const allowedIn = (row: string[]): string[] => header.filter((_, index) => row[index]?.startsWith('yes'))
  return { header: header.slice(1), allowed: new Map(rows.map((row) => [row[0] as string, allowedIn(row)])) }
}

async function outcomeOf(call: NonNullable<Calls['show']>): Promise<string> {
  try {
    const result = call()
    if (Symbol.asyncIterator in result) await all(result)
    else await result
    return 'allowed'
  } catch (error: unknown) {
    const { code, message } = errorData(error)
    const lacksRight =
      ['not-owner', 'unknown-violin', 'unknown-host', 'revoked'].includes(code) ||
      /only an admin|was revoked/.test(message)
    return lacksRight ? 'denied' : `${code}: ${message}`
  }
}

async function state(): Promise<unknown> {
  const versions = shared.map(async (one) => (await adminApi.show({ name: one, here: true })).version)
  return Promise.all([...versions, adminApi.admins({}).then(({ length }) => length), adminApi.about({})])
}

const table = readTable()
const { token } = await adminApi.invite({ expiresMs: 3_600_000, uses: 1, role: 'member' })
await admin.violin('jetway', 'allow', 'creator')
for (const one of ['lab', 'spare']) await apply(creator, topology(one))
await creator.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
await admin.violin('network', 'join', 'home')
await admin.violin('network', 'portal', 'open', 'home')

test('each method and each role has a place in the table', () => {
  const listed = [...Object.values(columns).flatMap((calls) => Object.keys(calls)), ...ownMethods]
  assert.deepEqual(listed.toSorted(), [...Object.keys(methods), 'session'].toSorted())
  assert.deepEqual(table.header, Object.keys(columns))
  assert.deepEqual(
    [...table.allowed.keys()].toSorted(),
    [...Object.keys(roles), 'student', 'device'].toSorted()
  )
})

for (const [role, take] of Object.entries(roles))
  test(`as ${role}, a host can do what the table says, and nothing else`, async () => {
    await take()
    const wrong: string[] = []
    for (const [column, calls] of Object.entries(columns)) {
      // A stranger is the admin of its own mesh, which the state below does not show.
      const isOwnMesh = role === 'stranger' && column === 'admit, revoke'
      const expected = table.allowed.get(role)?.includes(column) === true ? 'allowed' : 'denied'
      const before = expected === 'denied' ? await state() : undefined
      for (const [method, call] of Object.entries(calls)) {
        const outcome = await outcomeOf(call)
        if (outcome !== expected && !isOwnMesh) wrong.push(`${method}: ${outcome}`)
      }
      if (before !== undefined) assert.deepEqual(await state(), before, column)
    }
    assert.deepEqual(wrong, [])
  })
