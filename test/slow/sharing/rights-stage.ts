/** The mesh for the tests of rights. One host takes each role of the threat model in turn. */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { InviteRequest, Service } from '#api/contract.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { runHere } from '../../support/rights/command-line.ts'
import { commandAttempts } from '../../support/rights/commands.ts'
import { methodAttempts } from '../../support/rights/methods.ts'
import {
  type Attempt,
  fillTrash,
  labTopology,
  outcomeOf,
  type Scene,
  smallTopology,
  untilActorHas
} from '../../support/rights/scene.ts'
import { type Column, type HostRole, hostRoles, isAllowed, ownColumns } from '../../support/rights/table.ts'
import { wipe } from '../../support/joining.ts'
import { apply, clientOf, meshOf, until } from '../../support/world.ts'

const lab = await meshOf('admin', 'creator', 'actor', 'closed')
after(() => lab[Symbol.asyncDispose]())
export const [admin, creator, actor] = lab.hosts as [LabHost, LabHost, LabHost]
export const [api, creatorApi, adminApi] = [actor, creator, admin].map((host) => clientOf(host).api) as [
  Service,
  Service,
  Service
]
const work = join(actor.folder, '../work')
mkdirSync(work)
process.chdir(work)

for (const host of lab.hosts) await host.violin('settings', 'set', 'hostsFile', join(host.folder, 'hosts'))
// A host that runs a part of a VIOLIN sees its topology, whatever its role is.
await actor.violin('settings', 'set', 'vms', '0')
await lab.host('closed').violin('network', 'create', 'visitors', '--subnet', '10.84.5.0/24', '--no-lend')
await runHere(admin, 'jetway allow creator')
await fillTrash(creator)
for (const topology of [labTopology, smallTopology('spare'), smallTopology('draft')])
  await apply(creator, topology)
await creator.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
await admin.violin('network', 'join', 'home')
for (const one of ['home', 'lab']) await runHere(admin, `network portal open ${one}`)
await runHere(creator, 'network device add lab/lan1 tablet --portal admin')
const { token } = await adminApi.invite({ expiresMs: 3_600_000, uses: 1, role: 'member' })
const { id: adminId } = await adminApi.about({})

const shared = ['lab', 'spare', 'draft', 'home']

async function give(role: string): Promise<void> {
  for (const one of shared) {
    await runHere(creator, `share ${one} --with actor --role ${role}`)
    await untilActorHas(one, { api, creator })
  }
}

async function answer(flag: '--accept' | '--decline'): Promise<void> {
  for (const one of shared) await runHere(actor, `share ${one} ${flag}`)
}

const ownsAll = (host: Service): Promise<unknown> =>
  until(
    'the role owner in all VIOLINs',
    () => host.list({}),
    (rows) => rows.filter(({ role }) => role === 'owner').length === shared.length
  )

/** Replaces the actor with a new host of the same name. */
async function joinAgain(kind: Partial<InviteRequest>, ...command: readonly string[]): Promise<void> {
  const invite = await adminApi.invite({ expiresMs: 600_000, uses: 1, role: 'member', ...kind })
  await actor.violin('leave', '--yes')
  await wipe(actor)
  actor.presetSettings({ vms: 0 })
  await actor.violin(...command, invite.token, '--name', 'actor')
  if (kind.network === undefined) await actor.startDaemon()
  for (const host of lab.hosts)
    await until(
      'contact between all hosts',
      () => clientOf(host).api.hosts({}),
      (rows) => rows.filter(({ state }) => state === 'alive').length === lab.hosts.length
    )
}

/** How the actor gets each role, from the one before. */
const takeRole: Record<HostRole, () => Promise<unknown>> = {
  'member of a network only': () => joinAgain({ network: 'visitors@closed' }, 'network', 'join'),
  'ephemeral member': () => joinAgain({ ephemeralMs: 600_000 }, 'join'),
  member: () => joinAgain({}, 'join'),
  guest: () =>
    runHere(creator, 'offer lab/lan2 --to actor').then(() => untilActorHas('lab', { api, creator })),
  viewer: () => runHere(creator, 'offer lab/lan2 --to actor --withdraw').then(() => give('viewer')),
  operator: () => give('operator').then(() => answer('--accept')),
  'pending owner': () => give('viewer').then(() => give('owner')),
  'co-owner': () => answer('--accept'),
  async 'holder of a recovery file'() {
    await answer('--decline')
    await creator.violin('backup', join(creator.folder, 'recovery'))
    await actor.violin('restore', join(creator.folder, 'recovery'))
    await ownsAll(api)
  },
  async 'revoked host'() {
    await ownsAll(api)
    await admin.violin('revoke', 'actor', '--yes')
    await until(
      'the revocation',
      () => api.about({}),
      ({ isRevoked }) => isRevoked === true
    )
    await until(
      'the new signatures',
      () => creatorApi.list({}),
      (rows) => shared.every((one) => rows.some(({ name }) => name === one))
    )
  },
  async stranger() {
    await wipe(actor)
    await actor.violin('init', '--name', 'actor')
    await actor.startDaemon()
  }
}

/** Returns the latest version of a VIOLIN on any host, because a version can still be on its way to the others. */
async function versionOf(name: string): Promise<number> {
  const { id, version } = await creatorApi.show({ name, here: true })
  const others = [adminApi, api].map((host) => host.show({ name: id, here: true }).catch(() => ({ version })))
  return Math.max(version, ...(await Promise.all(others)).map((one) => one.version))
}

async function state(): Promise<unknown> {
  const admins = adminApi.admins({}).then(({ length }) => length)
  return Promise.all([...shared.map(versionOf), admins, adminApi.about({})])
}

function attemptsIn(column: Column): (readonly [string, Attempt])[] {
  const commands = commandAttempts[column].map(([line, attempt]) => [`violin ${line}`, attempt] as const)
  return [...Object.entries(methodAttempts[column] as Record<string, Attempt>), ...commands]
}

/** Adds a test for each role, which tries every method and command of these columns. */
export function testEachRole(columns: readonly Column[]): void {
  for (const role of hostRoles)
    test(`as ${role}, a host can do what the table says, and nothing else`, async () => {
      await takeRole[role]()
      const scene: Scene = { role, actor, api, creator, admin, adminId, token }
      const wrong: string[] = []
      for (const column of columns) {
        // A stranger is the admin of its own mesh, which the state below does not show.
        const isOwnMesh = role === 'stranger' && column === 'admit, revoke'
        const expected = isAllowed(role, column) ? 'allowed' : 'denied'
        const changesNothing = expected === 'denied' || ownColumns.includes(column)
        const before = changesNothing ? await state() : undefined
        for (const [title, attempt] of attemptsIn(column)) {
          const outcome = await outcomeOf(attempt, scene)
          if (outcome !== expected && !isOwnMesh) wrong.push(`${title}: ${outcome}`)
        }
        if (before !== undefined) assert.deepEqual(await state(), before, column)
      }
      assert.deepEqual(wrong, [])
    })
}
