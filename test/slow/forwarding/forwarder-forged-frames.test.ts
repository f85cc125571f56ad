import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { needs } from '../../support/abilities.ts'
import { Cluster, type ClusterHost, machineOf } from '../../slice/forwarder/cluster.ts'
import { Flow, type FlowResult } from '../../slice/forwarder/flow.ts'

const options = { ...needs('TAP devices'), timeout: 60_000 }

/** Returns a forging edge and two other hosts, the second one active or not. */
function parts(cluster: Cluster, withActive: boolean): [ClusterHost, ClusterHost, ClusterHost] {
  const edges = cluster.living.filter(
    (host) => host !== cluster.active && host.key !== cluster.active?.report?.standby
  )
  const [forger, one, other] = withActive
    ? [edges[0], edges[1], cluster.active]
    : [edges[0], edges[1], edges[2]]
  return [forger, one, other] as [ClusterHost, ClusterHost, ClusterHost]
}

/** Returns how many answers the forger's machine receives to its forged pings. */
async function answered(forger: ClusterHost, towards: ClusterHost): Promise<number> {
  const argv = ['netns', 'exec', forger.site.machine, 'ping', '-q', '-c', '100', '-i', '0.005', '-W', '1']
  const ping = spawn('ip', [...argv, towards.site.ip], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  ping.stdout.on('data', (text: Buffer) => (output += text.toString()))
  await once(ping, 'close')
  const received = /(\d+) received/.exec(output)
  assert.ok(received !== null, output)
  return Number(received[1])
}

/** Measures the traffic of two machines while a third host forges the port of one of them. */
async function measureForgery(
  cluster: Cluster,
  [forger, one, other]: readonly [ClusterHost, ClusterHost, ClusterHost]
): Promise<FlowResult & { readonly stolen: number }> {
  await using flow = await Flow.start(machineOf(one), machineOf(other))
  await cluster.forge(forger, other, one)
  const stolen = await answered(forger, one)
  return { ...(await flow.stop()), stolen }
}

for (const [what, withActive] of [
  ['another edge', false],
  ['the active', true]
] as const) {
  test(
    `a host that announces the port of ${what} and forges its MAC receives and interrupts nothing`,
    options,
    async () => {
      await using cluster = await Cluster.start('vl-', 5)
      const [forger, one, other] = parts(cluster, withActive)
      const { active } = cluster
      const { lost, doubled, stolen } = await measureForgery(cluster, [forger, one, other])
      assert.deepEqual([lost, doubled, stolen], [0, 0, 0])
      assert.ok(other.ports.has(1), 'its port is still open')
      assert.equal(cluster.active, active)
    }
  )
}

test('control: without listed owners, the forged announcement takes the port', options, async () => {
  await using cluster = await Cluster.start('vl-', 5, { listed: false })
  const [forger, one, other] = parts(cluster, false)
  const { lost, stolen } = await measureForgery(cluster, [forger, one, other])
  assert.ok(lost > 0 && stolen > 0, `${lost} lost, ${stolen} answers`)
  assert.ok(!other.ports.has(1), 'it was asked to close its port')
})
