/** Tests failover of entities: after a failure exactly one other host starts the entity, and its owner can move it. */
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { chmodSync, globSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { criuProblem } from '#daemon/slices/frozen-machine.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { RunningPing } from '#test-mesh/gap.ts'
import { lacking } from '../../support/abilities.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, inside, meshOf, show, succeeded, until } from '../../support/world.ts'

/** Longest interruption when an entity moves between living hosts. */
const maxMoveGapMs = 1_000
/** The same for a machine whose programs continue. */
const maxMemoryMoveGapMs = 300
/** Time until a host is considered lost, and its entities run elsewhere. */
const takeoverMs = 40_000

const lab = await meshOf('p1', 'p2', 'p3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  w: { lan: lan1, on: p1, ip: 10.0.0.1 }
  x: { lan: lan1, ip: 10.0.0.2, snapshot: 10s }
`

/** Returns the host that runs x according to its owner; null: none. */
async function whereX(at: LabHost = home): Promise<string | null> {
  const x = (await show(at, 'net')).entities.find(({ name }) => name === 'x')
  return x?.state === 'running' ? x.host : null
}

async function answers(): Promise<void> {
  assert.equal(await inside(home, 'net/x', 'hostname'), 'x')
  await inside(home, 'net/w', 'sh', '-c', 'until ping -c 1 -W 1 10.0.0.2; do :; done')
}

test('a migrated entity keeps its files and runs only on its new host', async (t) => {
  await apply(home, topology)
  await inside(home, 'net/x', 'sh', '-c', 'echo kept > /root/file && ln -s file /root/link')
  for (const to of ['p3', 'p2']) {
    if ((await whereX()) === to) continue
    await answers()
    // The start of another slice links busybox, which changes its ctime like this.
    for (const path of nonEmpty(globSync(join(lab.plan.folder, '*/slices/*/tiny/current/busybox'))))
      chmodSync(path, statSync(path).mode)
    const pinging = new RunningPing(home, 'net/w', '10.0.0.2')
    await pinging.waitForReplies(30)
    succeeded(await home.runViolin(['migrate', 'net/x', '--to', to]))
    const { gapMs, lost } = await pinging.finish()
    t.diagnostic(`moved to ${to}: ${gapMs} ms of silence, ${lost} pings lost`)
    assert.equal(await whereX(), to)
    recordTime('silence of a migrated entity', gapMs, maxMoveGapMs)
    await answers()
    assert.equal(await inside(home, 'net/x', 'cat', '/root/link'), 'kept')
  }
})

/** Resolves when all hosts that can take over have a copy of x that is younger than `since`. */
async function copied(dead: LabHost, since: number): Promise<void> {
  const others = lab.hosts.filter((host) => host !== dead)
  await until(
    'copies of the files of x',
    async () => {
      await setTimeout(100)
      return others.map(({ folder }) =>
        globSync(join(folder, 'snapshots', '*', 'x.*')).some((path) => statSync(path).mtimeMs > since)
      )
    },
    (found) => found.every(Boolean)
  )
}

test('programs of a migrated entity keep their memory and TCP connections', async (t) => {
  const problem = await criuProblem()
  if (problem !== null) return t.skip(lacking('criu', problem).skip)
  // A restart applies the settings at once; otherwise this can take a minute.
  for (const host of lab.hosts) {
    writeFileSync(join(host.folder, 'settings.json'), '{"moveMemory": true}')
    await host.stopDaemon()
    await host.startDaemon()
  }
  await lab.waitUntilConverged()
  const script = 'n=0; while read line; do n=$((n + 1)); echo $n; done'
  const serve = 'setsid nc -l -p 5000 -e sh /root/count < /dev/null > /dev/null 2>&1 &'
  await inside(home, 'net/x', 'sh', '-c', `echo '${script}' > /root/count; ${serve}`)
  const client = home.spawn(home.violinArgv('exec', 'net/w', '--', 'nc', '10.0.0.2', '5000'))
  const replies = createInterface({ input: client.stdout as Readable })[Symbol.asyncIterator]()
  const ask = async (): Promise<unknown> => {
    client.stdin?.write('next\n')
    return (await replies.next()).value
  }
  assert.equal(await ask(), '1')
  for (const [index, to] of ['p3', 'p2'].entries()) {
    const pinging = new RunningPing(home, 'net/w', '10.0.0.2')
    await pinging.waitForReplies(30)
    succeeded(await home.runViolin(['migrate', 'net/x', '--to', to]))
    const askedAt = performance.now()
    assert.equal(await ask(), String(index + 2))
    const replyMs = Math.round(performance.now() - askedAt)
    const { gapMs } = await pinging.finish()
    t.diagnostic(`moved to ${to}: ${gapMs} ms of silence, answer of the program after ${replyMs} ms`)
    recordTime('silence of an entity that migrates with its memory', gapMs, maxMemoryMoveGapMs)
  }
  client.kill()
})

test('an entity fails over to the next host with the last copy of its files, and stays there', async (t) => {
  const dead = lab.host((await whereX()) as string)
  assert.equal(dead.name, 'p2')
  await inside(home, 'net/x', 'sh', '-c', 'echo work > /root/work')
  await copied(dead, Date.now() + 1)
  const killedAt = performance.now()
  await dead.killAll()
  const next = await until(
    'x on another host',
    whereX,
    (host) => host !== null && host !== dead.name,
    takeoverMs
  )
  t.diagnostic(`x ran on ${next} ${Math.round((performance.now() - killedAt) / 100) / 10} s after the kill`)
  await answers()
  assert.equal(await inside(home, 'net/x', 'cat', '/root/work', '/root/file'), 'work\nkept')
  const lost = ((await home.json('hosts')) as HostRow[]).find(({ name }) => name === dead.name)
  const silentMs = Date.now() - Date.parse(lost?.lastSeenAt ?? '')
  assert.ok(silentMs >= 10_000 && silentMs < performance.now() - killedAt + 10_000, `seen ${silentMs} ms ago`)
  assert.deepEqual(lost?.addresses?.slice(0, 1), [dead.address])
  await dead.startDaemon()
  await until(
    'the host is back',
    () => home.json('hosts') as Promise<{ name: string; state: string }[]>,
    (hosts) => hosts.some(({ name, state }) => name === dead.name && state === 'alive')
  )
  // It has all records, and only the claim keeps it from starting x.
  assert.equal(
    await until(
      'it sees x',
      () => whereX(dead),
      (host) => host !== null
    ),
    next
  )
  await home.violin('wait', 'net', '--for', 'running')
  assert.equal(await whereX(), next)
  await answers()
  // The entity also stays there when its former host restarts.
  succeeded(await home.runViolin(['restart', 'net/x']))
  assert.equal(await whereX(), next)
  succeeded(await home.runViolin(['stop', 'net/x']))
  const moved = succeeded(await home.runViolin(['migrate', 'net/x', '--to', dead.name]))
  assert.match(moved.stdout + moved.stderr, /x is stopped; it will start on p2/)
  succeeded(await home.runViolin(['start', 'net/x']))
  assert.equal(await whereX(), dead.name)
  await answers()
})

test('an entity does not fail over while other hosts reach its host', async () => {
  if ((await whereX()) !== 'p2') succeeded(await home.runViolin(['migrate', 'net/x', '--to', 'p2']))
  await inside(home, 'net/x', 'touch', '/tmp/mark')
  const x = (await show(home, 'net')).entities.find(({ name }) => name === 'x')
  const runs = lab.host('p2')
  const next = lab.host(x?.hosts[1] as string)
  const third = lab.hosts.find((host) => host !== runs && host !== next) as LabHost
  // Uses a path that is not cut.
  succeeded(await home.runViolin(['migrate', 'net/lan1', '--to', third.name]))
  const countEvents = async (what: string): Promise<number> =>
    (await next.violin('events')).split(what).length - 1
  const boots = await countEvents('x is booting')
  const connections = async (): Promise<string> =>
    succeeded(await next.run(['ss', '-Htn', 'state', 'established', 'dst', runs.address])).stdout
  await until('a direct connection', connections, (text) => text !== '')
  const way = ['blackhole', `${runs.address}/32`]
  succeeded(await next.run(['ip', 'route', 'replace', ...way]))
  // No event is certain: a relayed connection can replace it before the host is suspected.
  await until('its end', connections, (text) => text === '')
  // Longer than the timeout for lost hosts.
  const pings = home.runViolin(['exec', 'net/w', '--', 'ping', '-i', '0.1', '-c', '120', '10.0.0.2'])
  await pings.finally(() => next.run(['ip', 'route', 'del', ...way]))
  assert.match(succeeded(await pings).stdout, / 0% packet loss/)
  assert.equal(await countEvents('x is booting'), boots)
  assert.equal(await whereX(), 'p2')
  await inside(home, 'net/x', 'cat', '/tmp/mark')
})

test('a move waits for the daemon of the former host, and delivers every file beside vanishing ones', async () => {
  const former = lab.host('p2')
  const target = lab.host('p3')
  if ((await whereX()) !== 'p2') succeeded(await home.runViolin(['migrate', 'net/x', '--to', 'p2']))
  const files =
    'for i in $(seq 40) "space "; do echo $i >"f$i"; done; ln f1 hard; head -c 3000000 /dev/urandom >big'
  const churn = 'i=0; while :; do i=$((i + 1)); : >/tmp/t$i; rm -f /tmp/t$((i - 3)); done'
  await inside(home, 'net/x', 'sh', '-c', `mkdir /root/many && cd /root/many && ${files}`)
  const sums = (): Promise<string> =>
    inside(home, 'net/x', 'sh', '-c', 'cd /root/many && md5sum * && stat -c %h hard')
  const before = await sums()
  await inside(home, 'net/x', 'sh', '-c', `setsid timeout 120 sh -c '${churn}' </dev/null >/dev/null 2>&1 &`)
  await former.killDaemon()
  const moving = home.runViolin(['migrate', 'net/x', '--to', target.name])
  await until(
    'the wait for the files',
    () => target.violin('show', 'net', '--json'),
    (text) => text.includes('cannot fetch its files from p2')
  )
  await former.startDaemon()
  succeeded(await moving)
  assert.equal(await whereX(), target.name)
  assert.equal(await sums(), before)
  // Ends the loop, which has moved with the memory of the machine.
  succeeded(await home.runViolin(['restart', 'net/x']))
})

test('after a partition only one copy of an entity keeps running', async (t) => {
  if ((await whereX()) !== 'p2') succeeded(await home.runViolin(['migrate', 'net/x', '--to', 'p2']))
  const lost = lab.host('p2')
  lost.disconnect()
  const next = await until(
    'x on another host',
    whereX,
    (host) => host !== null && host !== lost.name,
    takeoverMs
  )
  // The entity also continues on the other side of the partition.
  assert.equal(await inside(lost, 'net/x', 'hostname'), 'x')
  lost.reconnect()
  const events = await until(
    'the lower port is shut',
    () => lost.violin('events'),
    (text) => text.includes('the ports of x are shut') || text.includes('x is stopped')
  )
  t.diagnostic(
    events
      .split('\n')
      .filter((line) => / x /.test(line))
      .slice(-4)
      .join('\n')
  )
  const pings = await inside(home, 'net/w', 'ping', '-i', '0.02', '-c', '100', '10.0.0.2')
  assert.doesNotMatch(pings, /DUP/)
  assert.match(pings, / 0% packet loss/)
  await until(
    'one of them',
    async () => (await show(lost, 'net')).entities,
    (entities) => entities.every(({ state }) => state === 'running')
  )
  assert.equal(await whereX(), next)
  await until(
    'it stops',
    () => lost.violin('events'),
    (text) => text.includes('x is stopped')
  )
  await answers()
})

test('a machine reports its lost files after its host has refused it, and after a failover', async () => {
  await apply(home, `${topology}  v: { lan: lan1 }\n`)
  const v = async () => (await show(home, 'net')).entities.find(({ name }) => name === 'v')
  const runsBeside = (former: LabHost) =>
    until('v on another host', v, (row) => row?.state === 'running' && row.host !== former.name, takeoverMs)
  const refuses = lab.host('p2')
  const dies = lab.host('p3')
  const restartWith = async (settings: string): Promise<void> => {
    writeFileSync(join(refuses.folder, 'settings.json'), settings)
    await refuses.stopDaemon()
    await refuses.startDaemon()
  }
  await home.violin('migrate', 'net/v', '--to', refuses.name)
  await restartWith('{ "vms": 0 }')
  assert.deepEqual((await runsBeside(refuses))?.warnings, [
    'it started without the files that it had on p2, which no longer runs it'
  ])
  await restartWith('{}')
  if ((await v())?.host !== dies.name) await home.violin('migrate', 'net/v', '--to', dies.name)
  await dies.killAll()
  assert.deepEqual((await runsBeside(dies))?.warnings, [
    'it started without the files that it had on p3, which is lost'
  ])
  await dies.startDaemon()
  await lab.waitUntilConverged()
  await apply(home, topology)
})

test('entities with `restart: on-failure` or `never` do not fail over', async () => {
  await apply(
    home,
    `${topology}  y: { lan: lan1, restart: on-failure }\n  z: { lan: lan1, restart: never }\n`
  )
  const drained = lab.host('p2')
  const dies = lab.host('p3')
  // So the killed host is the second in their lists.
  for (const to of [dies, drained])
    for (const name of ['x', 'y', 'z'])
      succeeded(await home.runViolin(['migrate', `net/${name}`, '--to', to.name]))
  succeeded(await drained.runViolin(['drain']))
  succeeded(await drained.runViolin(['drain', '--off']))
  const rows = async (): Promise<string[]> =>
    (await show(home, 'net')).entities.slice(1).map(({ name, host, state }) => `${name} ${host} ${state}`)
  assert.deepEqual(await rows(), ['x p3 running', 'y p3 running', 'z p3 running'])
  await dies.killAll()
  await until('x on another host', whereX, (host) => host !== null && host !== dies.name, takeoverMs)
  assert.deepEqual((await rows()).slice(1), ['y p3 unreachable', 'z p3 unreachable'])
  await dies.startDaemon()
  await until('y where it ran', rows, ([, y, z]) => y === 'y p3 running' && z === 'z p3 failed')
  await apply(home, topology)
})

test('drain and leave move the entities of a host first', async () => {
  if ((await whereX()) !== 'p2') succeeded(await home.runViolin(['migrate', 'net/x', '--to', 'p2']))
  const busy = lab.host('p2')
  const drained = succeeded(await busy.runViolin(['drain']))
  assert.match(drained.stdout + drained.stderr, /moved net\/x/)
  assert.notEqual(await whereX(), 'p2')
  await answers()
  // Pinned entities stay, and are listed.
  const stays = succeeded(await home.runViolin(['drain']))
  assert.match(stays.stdout + stays.stderr, /net\/w cannot move: the topology file pins it to this host/)
  await home.violin('drain', '--off')
  await busy.violin('drain', '--off')
  if ((await whereX()) !== 'p2') succeeded(await home.runViolin(['migrate', 'net/x', '--to', 'p2']))
  succeeded(await busy.runViolin(['leave', '--yes']))
  const host = await until('x elsewhere', whereX, (one) => one !== null)
  assert.notEqual(host, 'p2')
  await answers()
})
