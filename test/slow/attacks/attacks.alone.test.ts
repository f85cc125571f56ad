/**
 * Attacks on real daemons in network namespaces by a compromised member and by a stranger. During each attack the
 * honest hosts keep working, and the attacked daemon stays within its memory.
 */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { HostRow, ListRow, Show } from '#api/results.ts'
import { removeControlGroup } from '#process/confinement/host-groups.ts'
import { controlGroupsOf } from '#test-mesh/control-groups.ts'
import { outcomeOf, type Outcome } from '#test-mesh/host.ts'
import { joinMesh } from '#test-mesh/lab.ts'
import {
  apply,
  exec,
  inside,
  jails,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until
} from '../../support/world.ts'
import { foundedNames } from './rogue/violins.ts'

const lab = await meshOf('victim', 'honest', 'member')
after(() => lab[Symbol.asyncDispose]())
const victim = lab.host('victim')
const honest = lab.host('honest')
const member = lab.host('member')

const program = fileURLToPath(new URL('rogue/main.ts', import.meta.url))
/** Duration of each attack, in seconds. */
const seconds = 3
/** Limit of the attacked daemon's additional memory, MiB. */
const maxGrowthMiB = 200

const topology = (name: string, change = ''): string => `
name: ${name}
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: victim }
  b: { lan: lan1, on: honest }
${change}`

const three = `
name: three
driver: netns
lans:
  lan1: { subnet: 10.0.3.0/24 }
hosts:
  a: { lan: lan1, on: victim }
  b: { lan: lan1, on: honest }
  c: { lan: lan1, on: member }
`

const alone = (name: string, ...hosts: readonly string[]): string => `
name: ${name}
driver: netns
lans:
  lan1: { subnet: 10.0.4.0/24 }
hosts:
${hosts.map((host) => `  ${host}: { lan: lan1, on: honest }`).join('\n')}
`

function daemonOf(host: typeof victim): number {
  const [daemon] = host.daemonProcesses()
  assert.ok(daemon !== undefined, `the daemon of ${host.name} is gone`)
  return daemon.pid
}

/** Returns the resident memory of a process in MiB: current, or the peak since {@link resetPeak}. */
function memoryMiB(pid: number, which: 'VmRSS' | 'VmHWM'): number {
  const line = new RegExp(`${which}:\\s+(\\d+) kB`).exec(readFileSync(`/proc/${pid}/status`, 'latin1'))
  return Number(line?.[1]) / 1024
}

function resetPeak(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, '5')
}

type Counts = Readonly<Record<string, number>>

/** Runs an attack while honest hosts work, and checks them; returns the attacker's counts. */
async function runAttack(t: TestContext, attack: string, ...more: readonly string[]): Promise<Counts> {
  const pid = daemonOf(victim)
  const before = memoryMiB(pid, 'VmRSS')
  resetPeak(pid)
  const hosts = await stateOfHonestHost()
  let over = false
  const attacking = attacker(attack, seconds, ...more).finally(() => (over = true))
  let served = 0
  do {
    // Uses the attacked host's daemon, and the trunk between the two honest hosts.
    assert.equal(await inside(honest, 'net/a', 'hostname'), 'a')
    const ping = await exec(honest, 'net/a', 'ping', '-c', '1', '-W', '3', '10.0.0.2')
    assert.equal(ping.status, 0, ping.stdout + ping.stderr)
    served++
  } while (!over)
  const outcome = succeeded(await attacking)
  const growth = memoryMiB(pid, 'VmHWM') - before
  t.diagnostic(
    `${attack}: ${outcome.stdout.trim()}, ${served} rounds served, ${growth.toFixed(0)} MiB at its height`
  )
  assert.equal(daemonOf(victim), pid, 'the daemon has restarted')
  assert.ok(growth < maxGrowthMiB, `${growth} MiB`)
  // Both hosts still accept a change.
  await apply(honest, topology('after'))
  assert.equal(await inside(honest, 'after/a', 'hostname'), 'a')
  await remove(honest, 'after')
  assert.deepEqual(await stateOfHonestHost(), hosts)
  return JSON.parse(outcome.stdout) as Counts
}

/** Runs an attack on the member's host until it ends. */
function attacker(attack: string, forSeconds: number, ...words: readonly string[]): Promise<Outcome> {
  return member.run(argvOf(attack, forSeconds, words), { timeoutMs: 60_000 })
}

/** Starts an attack on the member's host; resolves when all its members are connected. */
async function startAttack(
  attack: string,
  forSeconds: number,
  ...words: readonly string[]
): Promise<ChildProcess> {
  const child = member.spawn(argvOf(attack, forSeconds, words))
  const placed = Promise.withResolvers<ChildProcess>()
  let output = ''
  child.stderr?.on('data', (chunk: Buffer) => {
    output += chunk.toString()
    if (output.includes('in place')) placed.resolve(child)
  })
  child.once('close', (status) =>
    placed.reject(new Error(`${attack} ended with status ${status}: ${output}`))
  )
  return placed.promise
}

function argvOf(attack: string, forSeconds: number, words: readonly string[]): string[] {
  return [process.execPath, program, attack, String(forSeconds), member.folder, victim.address, ...words]
}

function hostsAt(host: typeof victim): Promise<HostRow[]> {
  return host.json('hosts') as Promise<HostRow[]>
}

/** Returns the hosts and VIOLINs that the honest host knows, without fields that change by themselves. */
async function stateOfHonestHost(): Promise<unknown> {
  const hosts = (await hostsAt(honest)).filter(({ name }) => lab.hosts.some((host) => host.name === name))
  const violins = ((await honest.json('list')) as ListRow[]).filter(({ mine }) => mine)
  return [hosts.map(({ name, id }) => [name, id]), violins.map(({ name, id }) => [name, id])]
}

// The attacks use the member's identity instead of its daemon.
before(async () => {
  await apply(honest, topology('net'))
  await apply(honest, three)
  await member.stopDaemon()
})

test('forged, replayed, truncated, oversized and future records change nothing on any host', async (t) => {
  const did = await runAttack(t, 'records')
  assert.ok((did['wrong'] ?? 0) > 20)
  assert.equal(did['genuine'], 1)
  const rows = await hostsAt(victim)
  assert.deepEqual(rows.map(({ name }) => name).toSorted(), ['honest', 'member', 'victim'])
  assert.equal((await show(honest, 'net')).entities.length, 2)
})

test("a host that lies about a VIOLIN's other hosts starts, stops and changes nothing there", async (t) => {
  const whole = async (): Promise<unknown> =>
    (await show(honest, 'three')).entities.slice(0, 2).map(({ name, host, state }) => [name, host, state])
  const parts = [
    ['a', 'victim', 'running'],
    ['b', 'honest', 'running']
  ]
  assert.deepEqual(await whole(), parts)
  const { id, version } = await show(honest, 'three')
  for (const host of [victim, honest]) await host.violin('refuse', 'member')
  const before = [jails(victim), jails(honest)]
  const did = await runAttack(t, 'violins', id)
  assert.ok((did['wrong'] ?? 0) > 10)
  assert.equal(did['versions'], 0)
  assert.deepEqual(await whole(), parts)
  assert.deepEqual(
    [(await show(honest, 'three')).version, (await show(victim, 'three')).version],
    [version, version]
  )
  assert.deepEqual([jails(victim), jails(honest)], before)
  for (const host of [victim, honest]) {
    const rows = ((await host.json('list')) as ListRow[]).filter(({ name }) =>
      foundedNames.some((one) => one === name)
    )
    // The hosts accepted the records of these VIOLINs, but run nothing of them.
    assert.deepEqual(
      rows.map(({ name, running, mine }) => [name, running, mine]),
      foundedNames.map((name) => [name, 0, false]).toReversed()
    )
  }
  const [, shared] = foundedNames
  const { stdout } = await honest.runViolin(['plan', '-'], { input: topology(shared) })
  assert.match(stdout, /this is a new VIOLIN beside that of another owner/)
})

for (const [attack, what] of Object.entries({
  topics: 'subscriptions to topics without end',
  messages: 'messages of all topics as fast as they go out',
  controls: 'control messages with ids without end and measure',
  streams: 'requests that begin and never end',
  junk: 'bytes that mean nothing, on every protocol'
})) {
  test(`other hosts keep working while a member sends ${what}`, async (t) => {
    const did = await runAttack(t, attack)
    assert.ok(Object.values(did).some((count) => count > 0))
  })
}

test('the DHT stores no forged pointer, and no pointer under the key of another VIOLIN', async (t) => {
  const violins = await Promise.all(['net', 'three'].map((name) => show(honest, name)))
  const did = await runAttack(t, 'pointers', honest.address, ...violins.map(({ id }) => `id/${id}`))
  assert.equal(did['taken'], 0)
  // The host accepts a genuine pointer from any member, so it did understand the others.
  assert.ok((did['genuine'] ?? 0) > 0)
})

test('false accusations of a single member declare no host dead', async (t) => {
  let sampling = true
  const dead: string[] = []
  const sampled = (async () => {
    while (sampling)
      for (const at of [honest, victim])
        for (const { name, state } of await hostsAt(at))
          if (name !== 'member' && state === 'dead') dead.push(`${name} at ${at.name}`)
  })()
  try {
    await runAttack(t, 'deaths')
  } finally {
    sampling = false
    await sampled
  }
  assert.deepEqual(dead, [])
})

test('thousands of half-open connections do not block other hosts', async (t) => {
  const did = await runAttack(t, 'half-open')
  assert.ok((did['opened'] ?? 0) > 100)
})

test('a member that keeps an invite cannot replay joins, or join after its end', async (t) => {
  const { token } = (await victim.json('invite', '--expires', '10s')) as { token: string }
  const did = await runAttack(t, 'joins', token)
  assert.deepEqual(did, { replayed: 40, refused: 40 })
})

test('a member that relays trunk keys cannot replay them', async (t) => {
  // Without slices of the member nothing relays datagrams, so the two hosts request new sessions.
  await member.killAll()
  const relaying = await startAttack('relay', 60, honest.address)
  const route = async (verb: 'add' | 'del'): Promise<void> => {
    for (const [host, other] of [
      [victim, honest],
      [honest, victim]
    ] as const)
      succeeded(await host.run(['/usr/sbin/ip', 'route', verb, 'blackhole', `${other.address}/32`]))
  }
  await route('add')
  const did = JSON.parse(succeeded(await outcomeOf(relaying, '')).stdout) as Counts
  t.diagnostic(JSON.stringify(did))
  await route('del')
  assert.ok((did['agreed'] ?? 0) > 0 && (did['replayed'] ?? 0) >= 20)
  assert.equal(did['accepted'], 0)
  await until(
    'the way between the two',
    () => exec(honest, 'net/a', 'ping', '-c', '1', '-W', '1', '10.0.0.2'),
    ({ status }) => status === 0
  )
})

/** Host id of the member once it is an admin. */
let admin = ''

test('hundreds of members minted by an admin cause limited load and no false deaths', async (t) => {
  const { token } = (await victim.json('invite', '--role', 'admin')) as { token: string }
  await member.killAll()
  // Without its identity the lab does not find the groups of the former member.
  await Promise.all(controlGroupsOf(member).map(removeControlGroup))
  await member.run(['rm', '-rf', member.folder])
  await joinMesh(member, token)
  await lab.waitUntilConverged([victim, honest])
  admin = (await hostsAt(member)).find(({ self }) => self)?.id ?? ''
  await member.stopDaemon()
  const did = await runAttack(t, 'mint')
  assert.equal(did['refused'], 0)
  for (const host of [victim, honest]) {
    const rows = await until(
      'the minted',
      () => hostsAt(host),
      (known) => known.filter(({ name }) => name.startsWith('minted')).length === did['minted']
    )
    const living = rows.filter(({ name }) => name === 'victim' || name === 'honest')
    assert.deepEqual(new Set(living.map(({ state }) => state)), new Set(['alive']))
  }
})

test('members around a DHT key that lie or stay silent cannot hide a VIOLIN', async (t) => {
  await apply(honest, alone('here', 'a'))
  const { id: owner } = (await hostsAt(honest)).find(({ name }) => name === 'honest') as HostRow
  const keys = ['hidden', 'here'].map((name) => `name/${owner}/${name}`)
  const surrounding = await startAttack('eclipse', 100, ...keys.toSpliced(1, 0, honest.address))
  const near = ({ name }: HostRow): boolean => name.startsWith('near')
  await until(
    'the surrounding members',
    () => hostsAt(victim),
    (rows) => rows.filter(near).length === 24
  )
  await apply(honest, alone('here', 'a', 'b'))
  await apply(honest, alone('hidden', 'a'))
  const { id } = await show(honest, 'hidden')
  const showViolin = (wanted: string): Promise<Show> => victim.json('show', wanted) as Promise<Show>
  const [byName, byId, changed] = await Promise.all(['hidden@honest', id, 'here@honest'].map(showViolin))
  for (const shown of [byName, byId])
    assert.deepEqual([shown?.id, shown?.version, shown?.state, shown?.hosts], [id, 1, 'running', ['honest']])
  assert.equal(changed?.version, 2)
  refused(await victim.runViolin(['show', 'nothing@honest']), /nothing@honest/)
  const did = JSON.parse(succeeded(await outcomeOf(surrounding, '')).stdout) as Counts
  t.diagnostic(JSON.stringify(did))
  assert.ok((did['surrounded'] ?? 0) > 0 && (did['old'] ?? 0) > 0)
  for (const name of ['here', 'hidden']) await remove(honest, name)
})

test('one revocation removes an admin and all that it admitted from every host, permanently', async (t) => {
  const sitting = outcomeOf(await startAttack('sit', 30, honest.address), '')
  await until(
    'members of the admin',
    () => hostsAt(honest),
    (rows) => rows.filter(({ name }) => name.startsWith('sitting')).length === 3
  )
  const at = performance.now()
  await victim.violin('revoke', admin, '--and-below', '--yes')
  for (const host of [victim, honest])
    await until(
      'the end of all',
      () => hostsAt(host),
      (rows) => rows.every(({ name, id }) => id !== admin && !/\d$/.test(name)),
      10_000
    )
  t.diagnostic(`out on every host after ${Math.round(performance.now() - at)} ms`)
  const did = JSON.parse(succeeded(await sitting).stdout) as Counts
  assert.deepEqual(did, { sitting: 6, cut: 6, again: 0 })
  assert.ok((await hostsAt(victim)).length <= 3)
  assert.equal(await inside(honest, 'net/a', 'hostname'), 'a')
})
