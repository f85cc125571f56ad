/** Hosts with public addresses, and with addresses that do not answer, in an Internet of namespaces. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { HostPing } from '#api/results.ts'
import { parseToken, type Token } from '#core/admission/token.ts'
import { crypto, publicKeyOfSeed } from '#daemon/local/crypto.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { succeeded, until } from '../../support/world.ts'
import { applyPair, firstPing } from '../../support/nat/pairs.ts'
import { Sites } from '../../support/nat/sites.ts'

const sites = await Sites.create([
  { nat: 'public', hosts: ['server'], hasDeadAddresses: true },
  { nat: 'cone', hosts: ['desktop', 'laptop'], hasDeadAddresses: true }
])
after(() => sites[Symbol.asyncDispose]())
const [server, desktop, laptop] = sites.lab.hosts as [LabHost, LabHost, LabHost]
before(() => sites.lab.foundMesh())

function directConnection(from: LabHost, to: LabHost): Promise<unknown> {
  const path = async (): Promise<HostPing> =>
    JSON.parse((await from.runViolin(['ping', to.name, '--json'])).stdout) as HostPing
  return until('a direct connection', path, (ping) => ping.path === 'direct')
}

test('an invite has the public IPv4 and IPv6 address of its host', async () => {
  const { addresses } = parseToken(await sites.lab.invite(1), crypto, publicKeyOfSeed) as Token
  const [ipv4, ipv6] = addresses.map((address) => address.split('/')[2])
  assert.deepEqual([ipv4, ipv6], [sites.outsideAddress(server), '2a02:44:1::2'])
})

test('hosts with eight dead addresses before the good one find each other, also after both restart', async () => {
  await directConnection(desktop, laptop)
  await Promise.all(sites.lab.hosts.map((host) => host.stopDaemon()))
  await Promise.all([desktop, laptop].map((host) => host.startDaemon()))
  await directConnection(desktop, laptop)
})

test('frames pass between these hosts, and no trunk uses the port of RoCEv2', async () => {
  succeeded(await applyPair(desktop, laptop))
  succeeded(await applyPair(laptop, desktop))
  assert.notEqual(await firstPing(laptop, 'laptop-desktop'), null)
  const { stdout } = await desktop.run(['ss', '-Hlun'])
  assert.deepEqual(stdout.match(/(?<=:)479\d\b/g)?.toSorted(), ['4790', '4792'])
})
