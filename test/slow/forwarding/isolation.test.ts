/** Checks that two VIOLINs with equal addresses on the same hosts cannot reach each other or the hosts. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readlinkSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { failed, unanswered } from '../../support/failures.ts'
import { apply, exec, inside, meshOf, remove, show, succeeded, workload } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')

const topology = (name: string): string => `
name: ${name}
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1 }
  b: { lan: lan1, on: h2, ip: 10.0.0.2 }
`

const ping = (address: string): string[] => ['ping', '-c', '1', '-W', '2', address]
const received = async (host: LabHost, target: string): Promise<number> =>
  Number(await inside(host, target, 'cat', '/sys/class/net/eth0/statistics/rx_packets'))

test('two VIOLINs with the same addresses are isolated', async () => {
  await apply(h1, topology('red'))
  await apply(h2, topology('blue'))
  // Neighbour entries exist now, so the blue one sends nothing by itself.
  await inside(h1, 'red/a', 'ping', '-c', '2', '-W', '5', '10.0.0.2')
  await inside(h2, 'blue/a', 'ping', '-c', '2', '-W', '5', '10.0.0.2')
  for (const [host, name] of [
    [h1, 'red'],
    [h2, 'blue']
  ] as const) {
    const mac = (await show(host, name)).entities.find((entity) => entity.name === 'b')?.nics[0]?.mac
    assert.match(await inside(host, `${name}/a`, 'ip', 'neigh'), new RegExp(`10\\.0\\.0\\.2 .*${mac}`))
  }
  const before = await received(h2, 'blue/b')
  const flooded = await received(h1, 'red/b')
  await inside(
    h1,
    'red/a',
    'sh',
    '-c',
    'ping -c 200 -i 0.005 -W 1 10.0.0.2; ping -c 200 -i 0.005 -W 1 10.0.0.255; arping -c 3 -I eth0 10.0.0.77; :'
  )
  assert.ok((await received(h1, 'red/b')) - flooded >= 400, 'the red one hears its own pings and broadcasts')
  const packets = (await received(h2, 'blue/b')) - before
  // Neighbour entries are confirmed some seconds after their use, by one request and one answer of blue/a.
  assert.ok(packets <= 4, `blue/b received ${packets} packets of others`)
  await inside(h2, 'blue/a', 'ping', '-c', '10', '-i', '0.05', '-W', '5', '10.0.0.2')
  assert.ok((await received(h2, 'blue/b')) - before >= packets + 10, 'blue/b counts the pings of blue/a')
})

test('a machine cannot reach the hosts, even with a route', async () => {
  succeeded(await h1.run(ping(h2.address)))
  succeeded(await h2.run(ping(h1.address)))
  await inside(h1, 'red/a', ...ping('10.0.0.2'))
  for (const { address } of [h1, h2])
    failed(await exec(h1, 'red/a', ...ping(address)), /Network is unreachable/)
  await inside(h1, 'red/a', 'ip', 'route', 'add', 'default', 'via', '10.0.0.2')
  for (const { address } of [h1, h2]) failed(await exec(h1, 'red/a', ...ping(address)), / 100% packet loss/)
})

test('the loopback interface of a machine does not lead to the daemon of its host', async () => {
  const connect = ['sh', '-c', 'busybox nc -w 1 127.0.0.1 4780 </dev/null']
  succeeded(await h1.run(connect))
  failed(await exec(h1, 'red/a', ...connect), /Connection refused/)
})

test('the hosts cannot reach a machine', async () => {
  await inside(h1, 'red/b', ...ping('10.0.0.1'))
  for (const host of [h1, h2]) unanswered(await host.run(ping('10.0.0.1')))
})

test('slices and machines have no file of the host open except the log', async () => {
  await apply(
    h1,
    'name: green\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { c: { lan: lan1, driver: netns } }\n'
  )
  const session = h1.spawn(h1.violinArgv('exec', 'green/c', '--', 'sh', '-c', 'echo up; exec sleep 1000'))
  await once(session.stdout as Readable, 'data')
  const files = workload(h1).flatMap((pid) => openFiles(pid).filter((path) => path.startsWith(h1.folder)))
  assert.ok(files.length > 0, 'a slice writes its log')
  assert.deepEqual(
    files.filter((path) => !path.endsWith('/slice.log')),
    []
  )
  session.kill()
})

test('a namespace cannot change the commands that it shares with the other machines of its host', async () => {
  const script = 'mount -o remount,rw,bind /bin; ln -s /usr/bin/busybox /bin/planted; ls /bin/planted /bin/ls'
  const { stdout, stderr } = await exec(h1, 'green/c', 'sh', '-c', script)
  assert.equal(stdout, '/bin/ls\n')
  assert.match(stderr, /^mount: permission denied.*\nln: .*Read-only file system/)
})

test('a namespace reaches no socket of its host, and no system call that concerns the whole machine', async () => {
  const listen = `const { createServer } = require('net')
createServer((one) => one.end()).listen(18080, '127.0.0.1', () => createServer().listen('\\0violin-test', () => console.log('up')))`
  const service = h1.spawn([process.execPath, '-e', listen])
  await once(service.stdout as Readable, 'data')
  const probe =
    'busybox nc -w 1 127.0.0.1 18080 </dev/null && echo loopback; grep -o @violin-test /proc/net/unix'
  assert.equal((await h1.run(['sh', '-c', `${probe}; true`])).stdout, 'loopback\n@violin-test\n')
  // The line /bin/ls shows that `find` has run.
  const sockets = "find / -type s -not -path '/proc/*' -o -path /bin/ls"
  const { stdout, stderr } = await exec(h1, 'green/c', 'sh', '-c', `${probe}; ${sockets}; dmesg`)
  assert.equal(stdout, '/bin/ls\n')
  assert.match(stderr, /^nc: .*Connection refused/)
  assert.doesNotMatch(stderr, /grep/)
  assert.match(stderr, /dmesg: .*Function not implemented/)
  service.kill()
  await remove(h1, 'green')
})

/** Returns the open files of a process as the host names them; none if it has ended. */
function openFiles(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`))
  } catch (error: unknown) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

test('deleting one VIOLIN does not affect another', async () => {
  await remove(h1, 'red')
  await inside(h2, 'blue/a', 'ping', '-c', '2', '-W', '5', '10.0.0.2')
  await remove(h2, 'blue')
})
