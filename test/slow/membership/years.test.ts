/** A mesh loses its founder in the first week, and runs for five more years, of which all hosts are off for 400 days. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { HostRow, NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { restartOn, setDay } from '../../support/calendar.ts'
import { apply, exec, nearMs, refused, show, until } from '../../support/world.ts'

type Hosts = Record<'founder' | 'ada' | 'bob' | 'late', LabHost>

const lastDay = 5 * 365
const topology = `
name: lab
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan, on: ada }, b: { lan: lan, on: bob } }
`
const passes = (what: string, ping: () => Promise<{ status: number }>): Promise<unknown> =>
  until(what, ping, ({ status }) => status === 0)
const warningsOf = async (host: LabHost): Promise<string> =>
  ((await host.json('network', 'show', 'home')) as NetworkShow).warnings?.join('\n') ?? ''

/** Plays the years. `prepare` runs before the founder is lost, and `recover` after the 400 days. */
async function play(
  lab: Lab,
  { prepare, recover }: Partial<Record<'prepare' | 'recover', (hosts: Hosts) => Promise<void>>>
): Promise<Hosts> {
  const hosts = Object.fromEntries(lab.hosts.map((host) => [host.name, host])) as Hosts
  const { founder, ada, bob } = hosts
  for (const host of lab.hosts) {
    mkdirSync(host.folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await founder.violin(
    'network',
    'create',
    'home',
    '--name',
    'founder',
    '--subnet',
    '10.84.3.0/24'
  )
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  for (const host of [ada, bob])
    await host.violin('network', 'join', token, '--name', host.name, '--via', founder.address)
  await apply(founder, topology)
  await prepare?.(hosts)
  await founder.killAll()
  for (const day of [45, 445, lastDay]) {
    await restartOn(day, [ada, bob], day === 445)
    if (day === 445) await recover?.(hosts)
    await passes(`a ping in the private network on day ${day}`, () =>
      bob.run(['ping', '-c', '1', '-W', '1', '10.84.3.2'])
    )
    await passes(`a ping in the VIOLIN on day ${day}`, () =>
      exec(ada, 'lab/a', 'ping', '-c', '1', '-W', '1', 'b')
    )
  }
  const [event] = (await ada.violin('events', '--json')).trim().split('\n').slice(-1)
  assert.ok(
    Date.parse((JSON.parse(event ?? '') as { at: string }).at) > Date.now() + (lastDay - 1) * 24 * 3600_000
  )
  return hosts
}

async function admitsNewHost({ ada, bob, late }: Hosts): Promise<void> {
  setDay(late, lastDay)
  const { token } = (await ada.json('invite')) as { token: string }
  await late.violin('network', 'join', token, '--name', 'late', '--via', bob.address)
  await passes('a ping of the new host', () => late.run(['ping', '-c', '1', '-W', '1', '10.84.3.3']))
  const rows = (await bob.json('hosts')) as HostRow[]
  assert.deepEqual(
    rows.map(({ name }) => name),
    ['bob', 'ada', 'late']
  )
}

const createLab = (): Promise<Lab> =>
  Lab.create(['founder', 'ada', 'bob', 'late'].map((name) => ({ name, delayMs: nearMs })))

test('with nothing prepared, the networks keep running, and commands name the missing host', async () => {
  await using lab = await createLab()
  const { ada, bob } = await play(lab, {})
  assert.match(await warningsOf(bob), /^only founder can invite.*\nonly founder can change home/)
  refused(
    await ada.runViolin(['invite']),
    /only an admin can invite; run this on founder; if it is lost, run `violin restore/
  )
  refused(
    await ada.runViolin(['delete', 'lab', '--yes']),
    /belongs to founder \(unreachable\).*violin restore/
  )
})

test('with a recovery file, a member succeeds the founder after 400 days, and admits a host after five years', async () => {
  await using lab = await createLab()
  const file = join(lab.host('late').folder, '..', 'recovery')
  const hosts = await play(lab, {
    async prepare({ founder }) {
      await founder.violin('backup', file)
      assert.equal(await warningsOf(founder), '')
    },
    async recover({ ada }) {
      await ada.violin('restore', file)
      await ada.violin('revoke', 'founder', '--yes')
    }
  })
  await admitsNewHost(hosts)
  assert.equal((await show(hosts.bob, 'lab')).owner, 'ada')
})

test('with two admins, the second retires the founder, and admits a host after five years', async () => {
  await using lab = await createLab()
  const hosts = await play(lab, {
    async prepare({ founder, ada }) {
      await founder.violin('admin', 'ada', '--yes')
      for (const name of ['home', 'lab']) {
        await founder.violin('share', name, '--with', 'ada', '--role', 'owner')
        await ada.violin('share', name, '--accept')
      }
      assert.equal(await warningsOf(founder), '')
    },
    async recover({ ada }) {
      assert.match(await warningsOf(ada), /^only ada can invite.*\nonly ada can change home/)
      await ada.violin('revoke', 'founder', '--yes')
    }
  })
  await admitsNewHost(hosts)
  // The successor of the second admin keeps the network that was only shared with that admin.
  const { ada, bob, late } = hosts
  const file = join(late.folder, '..', 'recovery')
  await ada.violin('backup', file)
  await ada.killAll()
  await bob.violin('restore', file)
  await bob.violin('revoke', 'ada', '--yes')
  const owner = async (): Promise<string> =>
    ((await late.json('network', 'show', 'home')) as NetworkShow).owner
  await until('the new owner', owner, (name) => name === 'bob')
  await passes('a ping after that', () => late.run(['ping', '-c', '1', '-W', '1', '10.84.3.3']))
})
