/** The interface of a private network outlives its daemon, but only within a lease. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { connectApi } from '#api/client.ts'
import { doorLeaseMs, leaseVariable } from '#daemon/doors/lease.ts'
import { type LabHost, outcomeOf } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { kill, type ProcessId } from '#process/process-id.ts'
import { killSlices, nearMs, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const hostsFile = (host: LabHost): string => join(host.folder, 'hosts')
function writeSettings(host: LabHost, more: object = {}): void {
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: hostsFile(host), ...more }))
}
for (const host of lab.hosts) writeSettings(host)
const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
for (const host of [h2, h3])
  await host.violin('network', 'join', token, '--name', host.name, '--via', h1.address)

/** Returns the interface with its index and addresses, its routes, and its rules with their handles. */
async function doorOf(host: LabHost): Promise<string> {
  const script =
    'ip -oneline address | grep violin; ip link | grep violin; ip route | grep violin; nft -a list ruleset'
  // The kernel checks a new link-local address for a moment.
  return (await host.run(['sh', '-c', script])).stdout.replace(' tentative', '')
}
/** Returns the processes that keep the rules and the lease of the interface. */
const guardsOf = (host: LabHost): ProcessId[] =>
  host.processes().filter(({ pid }) => /\bviolin0$|\/nft -i$/.test(argumentsOf(pid).join(' ')))
const nftOf = (host: LabHost): ProcessId =>
  guardsOf(host).find(({ pid }) => argumentsOf(pid).at(-1) === '-i') ?? assert.fail('no nft')
const leasesOf = (host: LabHost): string[] => readdirSync(join(host.folder, 'doors'))
/** Returns all parts of the door that exist; empty: it is closed. */
const partsOf = async (host: LabHost): Promise<string> =>
  [await doorOf(host), ...guardsOf(host).map(({ pid }) => pid), ...leasesOf(host)].join('')
/** Waits for less than the lease, whose end would also close the door. */
const closes = (host: LabHost, look = partsOf): Promise<string> =>
  until(
    'a closed door',
    () => look(host),
    (parts) => parts === '',
    doorLeaseMs / 2
  )
const reaches = (host: LabHost, address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => host.run(['ping', '-c', '1', '-W', '2', address]),
    ({ status }) => status === 0
  )

/** Pings an address every 20 ms during `work`. Returns the number of requests, and those without an answer. */
async function pingDuring(
  host: LabHost,
  address: string,
  work: () => Promise<void>
): Promise<{ readonly sent: number; readonly lost: readonly number[] }> {
  const child = host.spawn(['ping', '-n', '-O', '-i', '0.02', address])
  const ended = outcomeOf(child, '')
  let output = ''
  child.stdout?.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const answered = (): number[] => Array.from(output.matchAll(/icmp_seq=(\d+) ttl/g), ([, n]) => Number(n))
  const moreAnswers = (): Promise<number> => {
    const wanted = answered().length + 50
    return until(
      'answers',
      () => Promise.resolve(answered().length),
      (count) => count >= wanted
    )
  }
  try {
    await moreAnswers()
    await work()
    await moreAnswers()
    const sent = Math.max(...answered())
    // An answer can overtake another when the path changes.
    await moreAnswers()
    const all = new Set(answered())
    return { sent, lost: Array.from({ length: sent }, (_, index) => index + 1).filter((n) => !all.has(n)) }
  } finally {
    child.kill('SIGKILL')
    await ended
  }
}

test('no ping is lost while daemons are killed, stopped and started', async (context) => {
  await reaches(h2, '10.84.3.1')
  const stateOf = async (host: LabHost): Promise<string> =>
    (await doorOf(host)) + readFileSync(hostsFile(host), 'utf8')
  const former = await Promise.all([h1, h2].map(stateOf))
  assert.match(former[1] ?? '', /10\.84\.3\.2\/24.*table inet violin_violin0.*h1\.home\.violin/s)
  const { sent, lost } = await pingDuring(h2, '10.84.3.1', async () => {
    // The second end of each daemon leaves a door that it had adopted itself.
    for (const [host, end] of [
      [h2, 'killDaemon'],
      [h1, 'stopDaemon'],
      [h2, 'stopDaemon'],
      [h1, 'killDaemon']
    ] as const) {
      await host[end]()
      await pause(1_000)
      await host.startDaemon()
      await host.violin('wait', 'home', '--for', 'running')
    }
  })
  context.diagnostic(`${lost.length} of ${sent} pings lost`)
  assert.deepEqual(lost, [])
  assert.deepEqual(await Promise.all([h1, h2].map(stateOf)), former)
  assert.match(await h2.violin('events'), /h2 stayed open without a daemon/)
})

/** Replaces the door of a host by one with a lease of this length. */
async function reopenDoor(host: LabHost, leaseMs: number): Promise<void> {
  await host.stopDaemon()
  for (const guard of guardsOf(host)) kill(guard, 'SIGTERM')
  await closes(host)
  await host.startDaemon({ [leaseVariable]: String(leaseMs / 1_000) })
  await reaches(host, '10.84.3.1')
}

describe('at the end of the lease', { concurrency: true }, () => {
  const leaseMs = 15_000
  before(() => Promise.all([h2, h3].map((host) => reopenDoor(host, leaseMs))))
  after(() => Promise.all([h2, h3].map((host) => reopenDoor(host, doorLeaseMs))))

  test('a host without a daemon has closed its door, and the next daemon opens it', async () => {
    const began = performance.now()
    await h3.killDaemon()
    await closes(h3)
    assert.ok(performance.now() - began >= leaseMs)
    const monitors = (): ProcessId[] =>
      h3.processes().filter(({ pid }) => argumentsOf(pid).includes('monitor'))
    await until(
      'no monitor of addresses',
      () => Promise.resolve(monitors()),
      ({ length }) => length === 0
    )
    await h3.startDaemon()
    await reaches(h3, '10.84.3.1')
  })

  test('an adopted door is still open', async () => {
    const former = await doorOf(h2)
    await h2.killDaemon()
    await h2.startDaemon()
    await pause(leaseMs)
    assert.equal(await doorOf(h2), former)
  })
})

test('the slice closes the interface if the processes that guard it are killed with the daemon', async () => {
  await h3.killDaemon()
  for (const guard of guardsOf(h3)) kill(guard, 'SIGKILL')
  await closes(h3, doorOf)
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test('an adopted door opens again after its rules or its slice were lost', async () => {
  await h3.killDaemon()
  await h3.startDaemon()
  const former = await doorOf(h3)
  kill(nftOf(h3), 'SIGKILL')
  await until(
    'new rules',
    () => doorOf(h3),
    (door) => door !== former && /10\.84\.3\.3\/24.*table inet/s.test(door)
  )
  await reaches(h3, '10.84.3.1')
  await h3.killDaemon()
  killSlices(h3)
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
  assert.deepEqual(leasesOf(h3), ['violin0'])
})

test('the next daemon replaces a door that has other rules than it would load', async () => {
  const former = await doorOf(h3)
  await h3.stopDaemon()
  const path = join(h3.folder, 'doors/violin0/lease.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace('drop', 'accept'))
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
  assert.notEqual(await doorOf(h3), former)
})

test('a restart of the daemon restores an address that another program removed', async () => {
  await h3.stopDaemon()
  succeeded(await h3.run(['ip', 'address', 'flush', 'dev', 'violin0']))
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test('restores a MAC address that another program changed, also while no daemon ran', async () => {
  const link = async (): Promise<string> => (await h3.run(['ip', '-brief', 'link', 'show', 'violin0'])).stdout
  const former = await link()
  for (const isStopped of [false, true]) {
    if (isStopped) await h3.stopDaemon()
    succeeded(await h3.run(['ip', 'link', 'set', 'violin0', 'address', '02:00:5e:00:53:07']))
    if (isStopped) await h3.startDaemon()
    await until('the former MAC address', link, (now) => now === former)
    await reaches(h3, '10.84.3.1')
  }
  assert.match(await h3.violin('events'), /changed the MAC address of violin0/)
})

test('the vSwitch leaves a host whose lease has ended, so that a member can attach again', async () => {
  await h1.violin('migrate', 'home/lan', '--to', 'h3')
  await h3.stopDaemon()
  for (const guard of guardsOf(h3)) kill(guard, 'SIGTERM')
  await closes(h3)
  killSlices(h2)
  await reaches(h2, '10.84.3.1')
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test('SIGTERM, as at a shutdown, ends the lease; the interface is disabled before its rules are removed', async () => {
  await h3.stopDaemon()
  const guards = guardsOf(h3)
  // The rules stay while nft is stopped, so the order of the steps is visible.
  kill(nftOf(h3), 'SIGSTOP')
  for (const guard of guards) kill(guard, 'SIGTERM')
  await until(
    'a disabled interface with rules',
    () => doorOf(h3),
    (door) => /state DOWN.*table inet/s.test(door),
    doorLeaseMs / 2
  )
  kill(nftOf(h3), 'SIGCONT')
  await closes(h3)
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test("the package's removal ends the lease", async () => {
  const prerm = readFileSync(join(import.meta.dirname, '../../../config/debian/prerm'), 'utf8')
  const [loop = ''] = /for lease in .*?done/s.exec(prerm) ?? []
  await h3.stopDaemon()
  succeeded(await h3.run(['sh', '-ec', loop.replace('/var/lib/violin', h3.folder)]))
  await closes(h3)
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test('the next daemon closes a door that the settings no longer permit', async () => {
  await h3.killDaemon()
  const { id } = await connectApi(h1.api).about({})
  writeSettings(h3, { refuse: [id] })
  await h3.startDaemon()
  await closes(h3)
  await h3.stopDaemon()
  writeSettings(h3)
  await h3.startDaemon()
  await reaches(h3, '10.84.3.1')
})

test('the next daemon of a revoked host closes the door', async () => {
  await h3.killDaemon()
  await h1.violin('revoke', 'h3', '--yes')
  await h3.startDaemon()
  await closes(h3)
  await until(
    'no names',
    () => Promise.resolve(readFileSync(hostsFile(h3), 'utf8')),
    (text) => text === ''
  )
})

test('an adopted door closes when the host leaves the network, or the network was deleted', async () => {
  await h2.violin('network', 'leave', 'home')
  assert.equal(await partsOf(h2), '')
  await h2.violin('network', 'join', 'home')
  await h2.killDaemon()
  await h1.runViolin(['delete', 'home', '--yes', '--timeout', '5s'])
  await closes(h1)
  await h2.startDaemon()
  await closes(h2)
})
