/**
 * Plays the whole mission with the command line: four daemons on the loopback interface, two User-Mode Linux machines,
 * and a failover. mission.test.ts starts it as the first process of new namespaces.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import type { HostRow, Show } from '#api/results.ts'
import { until } from '../until.ts'

assert.equal(process.pid, 1, 'start it by `npm test -- test/smoke`')
const program = resolve(import.meta.dirname, '../../dist/violin.js')
const folder = process.argv[2] as string
const env = { ...process.env, HOME: folder }
const daemons = new Map<string, ChildProcess>()

const topology = `
name: net
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [s1, s2] }
hosts:
  a: { lan: lan1, on: founder, ip: 10.0.0.1 }
  b: { lan: lan1, on: member, ip: 10.0.0.2 }
`

async function violin(host: string, ...args: readonly string[]): Promise<string> {
  const argv = [program, '--dir', join(folder, host), ...args]
  return (await promisify(execFile)(process.execPath, argv, { env })).stdout
}

/** Gives a host its identity by `init` or `join`, and starts its daemon in a process namespace of its own. */
async function addHost(name: string, port: number, ...command: readonly string[]): Promise<void> {
  await violin(name, ...command, '--name', name, '--listen', `/ip4/127.0.0.1/tcp/${port}`)
  const unshare = ['--map-current-user', '--pid', '--kill-child', '--mount-proc']
  const argv = [...unshare, process.execPath, program, '--dir', join(folder, name), 'daemon']
  const daemon = spawn('unshare', argv, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  daemons.set(name, daemon)
  // It prints a line when it serves.
  await Promise.race([once(daemon.stdout, 'data'), once(daemon, 'exit')])
  assert.equal(daemon.exitCode, null, `the daemon of ${name} has exited`)
}

/** Pings in both directions. The machines forget their neighbours first, because only broadcast needs the vSwitch. */
async function pingEachOther(): Promise<void> {
  for (const [from, to] of [
    ['net/a', '10.0.0.2'],
    ['net/b', '10.0.0.1']
  ] as const) {
    const script = `ip neigh flush dev eth0 >/dev/null; ping -c 1 -W 1 ${to} >/dev/null && echo answered; true`
    const ping = (): Promise<string> => violin('member', 'exec', '-n', from, '--', 'sh', '-c', script)
    await until(`an answer of ${to}`, ping, (output) => output === 'answered\n')
  }
}

async function vswitch(): Promise<Show['lans'][number]['vswitch'] | undefined> {
  return (JSON.parse(await violin('member', 'show', 'net', '--json')) as Show).lans[0]?.vswitch
}

async function play(): Promise<void> {
  await addHost('founder', 4780, 'init')
  const { token } = JSON.parse(await violin('founder', 'invite', '--uses', '3', '--json')) as {
    token: string
  }
  for (const [index, name] of ['member', 's1', 's2'].entries())
    await addHost(name, 4781 + index, 'join', token)
  await until(
    'four living hosts',
    async () => JSON.parse(await violin('member', 'hosts', '--json')) as HostRow[],
    (rows) => rows.filter(({ state }) => state === 'alive').length === 4
  )

  writeFileSync(join(folder, 'net.yaml'), topology)
  await violin('member', 'apply', join(folder, 'net.yaml'))
  const processor = await violin('member', 'exec', '-n', 'net/a', '--', 'cat', '/proc/cpuinfo')
  assert.match(processor, /User Mode Linux/)
  await pingEachOther()

  const before = await until('a standby', vswitch, (one) => Boolean(one?.active && one.standby))
  daemons.get(before?.active ?? '')?.kill('SIGKILL')
  const after = await until('a takeover', vswitch, (one) => one?.active === before?.standby)
  assert.ok(Number(after?.term) > Number(before?.term))
  await pingEachOther()
  console.log('the machines ping each other again')
}

await play()
// The daemons end with this process.
process.exit()
