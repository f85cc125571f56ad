/** A lost host comes back from its recovery file, or another member succeeds it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import type { HostRow, ListRow } from '#api/results.ts'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, nearMs, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const h4 = lab.host('h4')
const stick = mkdtempSync(join(tmpdir(), 'violin-stick-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(stick, { recursive: true })
})
const file = join(stick, 'h1')
const secondFile = join(stick, 'h2')

/** Switches a host off, and empties its folder. */
async function wipe(host: LabHost): Promise<void> {
  await host.wipe()
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
}
const topology = (name: string, ...hosts: readonly LabHost[]): string =>
  JSON.stringify({
    name,
    lans: { lan: { subnet: '10.1.0.0/24', vswitch: [...new Set(hosts.map((host) => host.name))] } },
    hosts: Object.fromEntries(
      hosts.map((host, at) => [`m${at + 1}`, { lan: 'lan', driver: 'netns', on: host.name }])
    )
  })
const restore = (host: LabHost, input = 'secret\n'): Promise<Outcome> =>
  host.runViolin(['restore', file, '--passphrase-file', '-'], { input })
const owned = async (host: LabHost): Promise<string[]> =>
  ((await host.json('list')) as ListRow[]).filter(({ mine }) => mine).map(({ name }) => name)
const reaches = (host: LabHost, address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => host.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )

/** Starts a ping. The returned function waits for further answers, ends it, and returns the numbers of lost packets. */
async function keepPinging(host: LabHost, argv: readonly string[]): Promise<() => Promise<number[]>> {
  const child = host.spawn(argv)
  const lines = createInterface({ input: child.stdout as NodeJS.ReadableStream })[Symbol.asyncIterator]()
  const seen: number[] = []
  const read = async (): Promise<void> => {
    const line = await lines.next()
    assert.ok(line.done !== true, `${argv.join(' ')} ended`)
    const [, number] = /bytes from .*seq=(\d+)/.exec(line.value) ?? []
    if (number !== undefined) seen.push(Number(number))
  }
  while (seen.length === 0) await read()
  const startedAt = performance.now()
  return async () => {
    const sent = (performance.now() - startedAt) / 100
    while (seen.length < sent + 5) await read()
    child.kill()
    await once(child, 'exit')
    return seen.slice(1).filter((number, at) => number !== (seen[at] as number) + 1)
  }
}

for (const host of lab.hosts) await wipe(host)
const created = succeeded(
  await h1.runViolin(['network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24'])
)
const [, token = ''] = /^violin network join (\S+)$/m.exec(created.stdout) ?? []
for (const host of [h2, h3])
  await host.violin('network', 'join', token, '--name', host.name, '--via', h1.address)

test('a restored host has its networks again, and neither an old version nor a deleted VIOLIN', async () => {
  assert.match(created.stderr, /violin backup FILE/)
  for (const [name, host] of [
    ['solo', h1],
    ['gone', h1],
    ['far', h3]
  ] as const)
    await apply(h1, topology(name, host))
  await h1.violin('refuse', 'h3', '--yes')
  succeeded(await h1.runViolin(['backup', file, '--passphrase-file', '-'], { input: 'secret' }))
  await remove(h1, 'gone')
  await apply(h1, topology('far', h3, h3))
  await apply(h1, topology('later', h2, h3))
  const { version } = await show(h1, 'far')
  await wipe(h1)
  await h3.stopDaemon()
  refused(await restore(h1, 'other'), /the passphrase of .* is wrong/)
  assert.deepEqual(readdirSync(h1.folder), ['settings.json'])
  assert.match(succeeded(await restore(h1)).stderr, /^far waits until h3 confirms/m)
  assert.deepEqual(await owned(h1), ['home', 'later', 'solo'])
  await h3.startDaemon()
  await until(
    'the VIOLIN of h3',
    () => owned(h1),
    (names) => names.includes('far')
  )
  assert.equal((await show(h1, 'far')).version, version)
  await h1.violin('wait', 'solo', '--for', 'running')
  await reaches(h2, '10.84.3.1')
  assert.match(readFileSync(join(h1.folder, 'settings.json'), 'utf8'), /"refuse"/)
  refused(await restore(h1), /already contains h1/)
})

test('a successor retires the founder, and the networks lose no packet', async () => {
  await apply(h2, topology('own', h2))
  await apply(h1, topology('unseen', h3))
  await wipe(h1)
  assert.match(succeeded(await restore(h2)).stdout, /^retire h1: violin revoke h1$/m)
  assert.deepEqual(await owned(h2), ['far', 'home', 'later', 'own', 'solo', 'unseen'])
  await reaches(h3, '10.84.3.2')
  const pings = [
    await keepPinging(h3, ['ping', '-i', '0.1', '10.84.3.2']),
    await keepPinging(h2, h2.violinArgv('exec', 'later/m2', '--', 'ping', '-i', '0.1', 'm1'))
  ]
  await h2.violin('revoke', 'h1', '--yes')
  await until(
    'a network without h1',
    () => show(h3, 'home'),
    ({ entities }) => entities.length === 2
  )
  assert.deepEqual(await Promise.all(pings.map((stop) => stop())), [[], []])
  await apply(h2, topology('far', h3))
  assert.equal((await show(h3, 'far')).entities.length, 1)
  const { token: invite } = (await h2.json('invite')) as { token: string }
  await h4.violin('network', 'join', invite, '--name', 'h4', '--via', h2.address)
  await reaches(h4, '10.84.3.3')
})

test('the file of a revoked host, and that of another mesh, are refused', async () => {
  for (const host of [h1, h3]) refused(await restore(host), /the file of h1, which was revoked/)
  assert.ok(!existsSync(join(h1.folder, 'identity')))
  assert.match(await h1.violin('init'), /violin backup FILE/)
  await h1.violin('backup', file, '--force')
  refused(await h3.runViolin(['restore', file]), /is of another mesh/)
})

test('a file without the root key, written without a daemon, passes on all owner keys and the role', async () => {
  await h2.stopDaemon()
  rmSync(join(h2.folder, 'identity', 'root.key'))
  assert.match(await h2.violin('backup', secondFile), /the root key of the mesh is not in the file/)
  await wipe(h2)
  assert.match(await h3.violin('restore', secondFile), /an admin without its root key/)
  assert.deepEqual(await owned(h3), ['far', 'home', 'later', 'own', 'solo', 'unseen'])
  await h3.violin('revoke', 'h2', '--yes')
  const { token: invite } = (await h3.json('invite')) as { token: string }
  await wipe(h1)
  await h1.violin('network', 'join', invite, '--name', 'h5', '--via', h3.address)
  await reaches(h1, '10.84.3.3')
})

test('a restored host has the name that it got after its backup', async () => {
  await h1.violin('backup', file, '--force')
  await h1.violin('rename', 'five')
  const names = async (host: LabHost): Promise<string[]> =>
    ((await host.json('hosts')) as HostRow[]).map(({ name }) => name)
  await until(
    'the new name',
    () => names(h3),
    (all) => all.includes('five')
  )
  await wipe(h1)
  await h1.violin('restore', file)
  const hostFile = (): Promise<string> =>
    Promise.resolve(readFileSync(join(h1.folder, 'identity', 'host.json'), 'utf8'))
  await until('the stored name', hostFile, (text) => text.includes('"five"'))
  await until(
    'its own record',
    () => names(h1),
    (all) => all.includes('five')
  )
})
