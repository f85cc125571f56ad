/** A host with a changed program has no filter of its own, and sends any frame into its trunks. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { needs } from '../../support/abilities.ts'
import { inNamespace } from '../../slice/forwarder/underlay.ts'
import { type TestHost, World } from '../../slice/forwarder/world.ts'

function ping(from: TestHost, to: TestHost, seconds: number): Promise<boolean> {
  const argv = ['netns', 'exec', from.machine, 'ping', '-c', '1', '-i', '0.2', '-w', String(seconds), to.ip]
  return new Promise((resolve) => execFile('ip', argv, (error) => resolve(error === null)))
}

function echoRequestsAt({ machine }: TestHost): number {
  const [names = [], values = []] = inNamespace(machine, 'grep', '^Icmp:', '/proc/net/snmp')
    .split('\n')
    .map((line) => line.split(' '))
  return Number(values[names.indexOf('InEchos')])
}

test(
  'a host cannot send from the port of a member that is off, unless it runs the vSwitch',
  needs('TAP devices'),
  async () => {
    await using world = new World('va-')
    const vswitch = world.add()
    const server = world.add()
    const forger = world.add()
    const admin = world.add()
    world.connect(vswitch, server)
    world.connect(vswitch, forger)
    world.connect(server, forger)
    const access = world.access([{ from: ['m1', 'm4'], to: ['m2'] }])
    const members = [vswitch, server, forger].map(({ key }) => key)
    const trust = (candidate: TestHost): void =>
      world.configure((host) => ({
        candidates: [candidate.key],
        members,
        ...(host === forger ? {} : { access })
      }))
    trust(vswitch)
    await world.follow(vswitch, [vswitch, server, forger])
    assert.ok(await ping(vswitch, server, 30))
    const ip = (...args: string[]): string => inNamespace(forger.machine, 'ip', ...args)
    ip('address', 'flush', 'dev', 'eth0')
    ip('address', 'add', `${admin.ip}/24`, 'dev', 'eth0')
    const before = echoRequestsAt(server)
    for (const mac of [forger.mac, admin.mac]) {
      ip('link', 'set', 'eth0', 'address', mac)
      ip('neighbour', 'replace', server.ip, 'lladdr', server.mac, 'dev', 'eth0')
      await ping(forger, server, 2)
      assert.equal(echoRequestsAt(server), before)
    }
    trust(forger)
    await world.follow(forger, [server, forger])
    assert.ok(await ping(forger, server, 30))
  }
)
