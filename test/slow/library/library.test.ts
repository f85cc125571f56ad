/** Tests the library with real machines on two hosts, and compares all answers with the OpenAPI file. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import type { Method } from '#api/methods.ts'
import { Client, connect } from '#library/index.ts'
import { blockType, parseBlocks } from '#frame/pcapng.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { findMismatch, observed } from '../../library/answers.ts'
import { meshOf, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('here', 'there')
const work = mkdtempSync(join(tmpdir(), 'violin-e2e-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const here = lab.host('here')
const answers: (readonly [Method, unknown])[] = []
const api = observed((await connect({ dir: here.folder })).api, (...answer) => answers.push(answer))
const host = new Client(api, here.folder)
const topology = {
  name: 'net',
  lans: { lan1: { subnet: '10.0.0.0/24' }, lan2: { subnet: '10.0.1.0/24' } },
  hosts: { a: { lan: 'lan1', on: 'here', driver: 'netns' }, b: { lan: 'lan1', on: 'there', driver: 'uml' } },
  checks: { connected: { from: 'a', reachable: 'b' } }
} as const
const net = await host.apply(topology)

for (const entity of ['a', 'b'])
  test(`a background program in ${entity} gets input and signals, and stops with its children`, async () => {
    const script =
      'trap "echo signalled" USR1; sleep 601 & read word; echo $word; while :; do sleep 0.1; done'
    const child = await net.spawn(entity, script)
    child.stdin.write('ready\n')
    await child.waitForLine('ready')
    await child.kill('SIGUSR1')
    await child.waitForLine('signalled')
    const sleepers = async (): Promise<string> =>
      (await net.exec(entity, 'ps | grep -c "[s]leep 601"', { check: false })).stdout
    assert.notEqual(await sleepers(), '0\n')
    await child.stop()
    await until('the end of its child', sleepers, (count) => count === '0\n')
  })

test('a folder arrives unchanged after a copy in each direction', async () => {
  const bytes = randomBytes(100_000)
  mkdirSync(join(work, 'tree'))
  writeFileSync(join(work, 'tree/file'), bytes)
  await net.copyTo('b', join(work, 'tree'), '/tmp')
  await net.copyFrom('b', '/tmp/tree', join(work, 'back'))
  assert.ok(bytes.equals(readFileSync(join(work, 'back/file'))))
})

test('a capture has the frames between its start and its stop', async () => {
  const file = join(work, 'lan1.pcapng')
  const capture = await net.capture('lan1', file)
  await net.exec('a', 'ping -c 1 -W 30 -p 5a b')
  const { frames } = await capture.stop()
  const bytes = readFileSync(file)
  const blocks = parseBlocks(bytes.subarray(bytes.readUInt32LE(4)))
  assert.equal(blocks.filter(({ type }) => type === blockType.frame).length, frames)
  assert.equal(bytes.toString('latin1').match(/Z{40,}/g)?.length, 2)
})

test('a cut link is reported as a change, and reverses the checks', async () => {
  assert.equal((await net.check()).passed, true)
  await using changes = await net.watch()
  await net.linkDown('b')
  for await (const change of changes) if (change.kind === 'link' && change.entity === 'b') break
  assert.equal((await net.check(undefined, { maxDeadlineMs: 0 })).passed, false)
  assert.equal((await net.check({ cut: { from: 'a', unreachable: 'b' } })).passed, true)
  assert.notEqual((await net.trace('a', 'b', { timeoutMs: 1_000 })).drop, null)
  await net.linkUp('b')
  await net.exec('a', 'until ping -c 1 -W 1 b; do sleep 0.1; done', { timeoutMs: 60_000 })
})

test('Python captures, cuts a link and checks', async () => {
  const script = `
from violin import connect
net = connect().violin("net")
with net.watch() as changes, net.capture("a:eth0", "a.pcapng") as capture:
    with net.spawn("a", "ping b") as ping:
        ping.wait_for_line("bytes from")
    assert capture.stop()["frames"] >= 2
    net.link_down("a")
    assert next(row for row in changes if row["kind"] == "link")["entity"] == "a"
    assert not net.check(deadline=0)["passed"]
    net.link_up("a:eth0")
net.link("a:eth0", delay="1ms")
net.reset_link("a:eth0")
net.link_down("b:eth0")
net.link_up("b", "eth0")
with connect().apply({"name": "named", "lans": {"l": {"subnet": "10.1.0.0/24"}},
                      "hosts": {"c": {"driver": "netns", "command": "sleep 600", "run": "seq 2", "nics": [{"lan": "l", "name": "ens3"}]}}}) as named:
    assert [line["text"] for line in named.logs() + named.logs("c", tail=1)] == ["1", "2", "2"]
    named.link_down("c")
    assert not named.show()["entities"][0]["nics"][0]["up"]
    for action, state in [(named.pause, "paused"), (named.kill, "killed"), (named.resume, "running")]:
        action("c")
        assert named.show()["entities"][0]["program"]["state"] == state
net.clock("b", "-5s")
assert net.show()["entities"][1]["faults"] == {"clockOffsetS": -5}
assert net.check({"up": {"from": "a", "reachable": "b"}})["passed"]`
  const env = {
    PATH: process.env['PATH'] ?? '',
    PYTHONPATH: resolve(import.meta.dirname, '../../../python'),
    PYTHONDONTWRITEBYTECODE: '1',
    VIOLIN: here.violinArgv().join(' ')
  }
  succeeded(await here.run(['python3', '-c', script], { cwd: work, env }))
})

test('real answers match the schemas of the OpenAPI file', async () => {
  const violin = 'net'
  const name = 'net'
  const timeoutMs = 60_000
  const all = async (rows: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of rows);
  }
  for (const method of [
    'about',
    'folder',
    'hosts',
    'list',
    'images',
    'storedState',
    'restoredViolins',
    'reloadSettings'
  ] as const)
    await api[method]({})
  const { token } = await api.invite({ expiresMs: 600_000, uses: 1, role: 'member' })
  await api.invites({})
  await api.cancelInvite({ token })
  await all(api.share({ name, host: 'there', role: 'viewer' }))
  for (const method of ['topology', 'show', 'stats', 'config', 'roles'] as const) await api[method]({ name })
  await Promise.all([
    api.admins({}),
    api.ping({ host: 'there' }),
    api.revoke({ host: 'there', dryRun: true })
  ])
  await Promise.all([
    host.plan({ ...topology, hosts: { ...topology.hosts, c: { lan: 'lan2' } } }),
    net.wait(),
    net.events(),
    net.clock('b', '+1s'),
    net.trace('a', 'b')
  ])
  await api.choosePorts({ name: 'none', ports: [] })
  await api.missingFiles({ hashes: ['0'.repeat(64)] })
  await all(api.addNic({ violin, entity: 'a', lan: 'lan2', timeoutMs }))
  await lab.host('here').violin('settings', 'set', 'hostsFile', 'null')
  await all(api.createNetwork({ name: 'home', subnet: '10.70.1.0/24' }))
  await Promise.all([api.networks({}), api.network({ name: 'home' })])
  await net.stop('a')
  await net.delete()
  assert.deepEqual(
    answers.flatMap(([method, answer]) => findMismatch(method, answer) ?? []),
    []
  )
  assert.ok(new Set(answers.map(([method]) => method)).size >= 35)
})

test('disposal spares a later VIOLIN of the same name', async () => {
  const small = { name: 'twice', lans: {}, hosts: { a: { driver: 'netns', on: 'here' } } } as const
  const first = await host.apply(small)
  await host.violin('twice').delete()
  await using second = await host.apply(small)
  await first[Symbol.asyncDispose]()
  assert.equal((await second.show()).state, 'running')
})

test('`run` tries to build a missing image, and `apply` fetches it from a member', async () => {
  const file = join(work, 'tools.violin.yaml')
  writeFileSync(file, 'name: tools\ndriver: netns\nlans: {}\nhosts: { a: { image: router } }')
  writeFileSync(
    join(work, 'tools.yaml'),
    'name: tools\ntopology: tools.violin.yaml\nsteps: [{ exec: a, run: curl -V }]'
  )
  // Hosts of a lab have no Internet.
  assert.match(
    (await here.runViolin(['run', 'tools.yaml'], { cwd: work })).stderr,
    /cannot download the Debian packages/
  )
  await giveRouterImage(lab.host('there').folder)
  await using tools = await host.apply(file)
  await tools.exec('a', 'curl -V')
})
