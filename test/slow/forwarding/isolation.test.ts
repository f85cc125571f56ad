/** Checks that two VIOLINs with equal addresses on the same hosts cannot reach each other or the hosts. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readlinkSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { apply, exec, inside, meshOf, remove, show, workload } from '../../support/world.ts'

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

const received = async (target: string): Promise<number> =>
  Number(await inside(h1, target, 'cat', '/sys/class/net/eth0/statistics/rx_packets'))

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
  const before = await inside(h2, 'blue/b', 'cat', '/sys/class/net/eth0/statistics/rx_packets')
  const flooded = await received('red/b')
  await inside(
    h1,
    'red/a',
    'sh',
    '-c',
    'ping -c 200 -i 0.005 -W 1 10.0.0.2; ping -c 200 -i 0.005 -W 1 10.0.0.255; arping -c 3 -I eth0 10.0.0.77; :'
  )
  assert.ok((await received('red/b')) - flooded >= 400, 'the red one hears its own pings and broadcasts')
  const packets =
    Number(await inside(h2, 'blue/b', 'cat', '/sys/class/net/eth0/statistics/rx_packets')) - Number(before)
  // Neighbour entries are confirmed some seconds after their use, by one request and one answer of blue/a.
  assert.ok(packets <= 4, `blue/b received ${packets} packets of others`)
})

test('entities and the underlay cannot reach each other', async () => {
  for (const address of ['10.77.0.1', '10.77.0.2'])
    assert.notEqual((await exec(h1, 'red/a', 'sh', '-c', `ping -c 1 -W 1 ${address}`)).status, 0, address)
  for (const port of ['4780', '4790', '4791'])
    assert.notEqual((await exec(h1, 'red/a', 'nc', '-w', '1', '127.0.0.1', port)).status, 0, port)
  for (const host of [h1, h2])
    assert.notEqual((await host.run(['ping', '-c', '1', '-W', '1', '10.0.0.1'])).status, 0)
  // Its root user can add a route, but it leads nowhere.
  const script = 'ip route add default via 10.0.0.2; ping -c 1 -W 1 10.77.0.2'
  assert.notEqual((await exec(h1, 'red/a', 'sh', '-c', script)).status, 0)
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
  assert.equal((await exec(h1, 'green/c', 'sh', '-c', script)).stdout, '/bin/ls\n')
})

test('a namespace reaches no socket of its host, and no system call that concerns the whole machine', async () => {
  const listen = `const { createServer } = require('net')
createServer((one) => one.end()).listen(18080, '127.0.0.1', () => createServer().listen('\\0violin-test', () => console.log('up')))`
  const service = h1.spawn([process.execPath, '-e', listen])
  await once(service.stdout as Readable, 'data')
  const probe =
    'busybox nc -w 1 127.0.0.1 18080 </dev/null && echo loopback; grep -o @violin-test /proc/net/unix'
  assert.equal((await h1.run(['sh', '-c', `${probe}; true`])).stdout, 'loopback\n@violin-test\n')
  const sockets = "find / -type s -not -path '/proc/*'"
  const { stdout, stderr } = await exec(h1, 'green/c', 'sh', '-c', `${probe}; ${sockets}; dmesg`)
  assert.equal(stdout, '')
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
