/**
 * Plays the whole mission with the command line: four hosts on loopback ports, two User-Mode Linux machines, and a
 * failover. It needs no rights: where jails are not possible, the machines run without.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Show } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { onLoopbackPorts } from '#test-mesh/loopback-ports.ts'
import { findJailGap } from '#process/confinement/jail-gap.ts'
import { isAlive } from '#process/process-id.ts'
import { needs } from '../support/abilities.ts'
import { until } from '../support/until.ts'

const sites = ['founder', 'member', 's1', 's2'].map((name) => ({ name }))
const topology = `
name: net
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [s1, s2] }
hosts:
  a: { lan: lan1, on: founder, ip: 10.0.0.1 }
  b: { lan: lan1, on: member, ip: 10.0.0.2 }
`

test(
  'hosts join by invite, a member creates a VIOLIN, and its machines outlast the host of their vSwitch',
  needs('the guest system'),
  async () => {
    await using lab = await Lab.create(await onLoopbackPorts(sites))
    const member = lab.host('member')
    if (findJailGap() !== null) await lab.permitWithoutJail(member)
    await lab.foundMesh()

    const { status, stderr } = await member.runViolin(['apply', '-'], { input: topology })
    assert.equal(status, 0, stderr)
    assert.match(await member.violin('exec', 'net/a', '--', 'cat', '/proc/cpuinfo'), /User Mode Linux/)
    await pingEachOther(member)

    const processes = lab.hosts.flatMap((host) => host.processes())
    const vswitch = async () => ((await member.json('show', 'net')) as Show).lans[0]?.vswitch
    const before = await until('a standby', vswitch, (one) => Boolean(one?.active && one.standby))
    await lab.host(before?.active ?? '').killAll()
    const after = await until('a takeover', vswitch, (one) => one?.active === before?.standby)
    assert.ok(Number(after?.term) > Number(before?.term))
    await pingEachOther(member)

    // A slice whose daemon has ended still belongs to its host.
    await member.killDaemon()
    await lab[Symbol.asyncDispose]()
    assert.deepEqual([...lab.leftovers(), ...processes.filter(isAlive)], [])
  }
)

/** Pings in both directions. The machines forget their neighbours first, because only broadcast needs the vSwitch. */
async function pingEachOther(host: LabHost): Promise<void> {
  for (const [from, to] of [
    ['net/a', '10.0.0.2'],
    ['net/b', '10.0.0.1']
  ] as const) {
    const script = `ip neigh flush dev eth0 >/dev/null; ping -c 1 -W 1 ${to} >/dev/null && echo answered; true`
    const ping = (): Promise<string> => host.violin('exec', from, '--', 'sh', '-c', script)
    await until(`an answer of ${to}`, ping, (output) => output === 'answered\n')
  }
}
