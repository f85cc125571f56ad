import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { problemOf } from '#core/status/problems/problem.ts'
import { noTiming } from '#core/status/timing.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { MetricsServer } from '#daemon/metrics-server.ts'
import { formatMetrics, type HostMetrics } from '#daemon/metrics.ts'
import type { Slices } from '#daemon/slices/slices.ts'
import { collect, meshOf, oneLan, type TestHost } from './hosts.ts'

const self = 'A' as HostId
const peer = 'B' as HostId
const traffic = { rxFrames: 1, txFrames: 2, rxBytes: 100, txBytes: 200 }
const drops = [{ reason: 'no-receiver', frames: 3 }]

const lostMember = problemOf('members-lost', 'mesh', { detail: 'no contact with "b"', remedy: '' })

const host: HostMetrics = {
  self,
  version: '0.1.0',
  members: new Map([['alive', 2]]),
  membershipEndsAt: 1_800_000_000_000,
  dependsOnOneHost: true,
  connections: 1,
  problems: [lostMember, lostMember],
  traffic: {
    inbound: 1,
    outbound: 0,
    protocols: [{ protocol: 'sync/1', streams: 1, receivedBytes: 10, sentBytes: 20 }]
  },
  cpuSeconds: 1.5,
  memoryBytes: 1_000,
  violins: [
    {
      id: 'x' as ViolinId,
      name: 'a "net"',
      entities: [
        {
          name: 'v1',
          state: 'running',
          reason: '',
          claim: 1,
          superseded: null,
          again: false,
          bootMs: 1,
          nics: []
        }
      ],
      switches: [{ lan: 'lan1', active: self, standby: peer, term: 4 }],
      counters: {
        nics: [{ entity: 'v1', nic: 'eth0', lan: 'lan1', ...traffic, drops }],
        lans: [{ lan: 'lan1', drops }],
        trunks: [
          {
            peer,
            up: true,
            rttMs: 20,
            jitterMs: null,
            loss: null,
            rate: null,
            address: null,
            rejected: 5,
            ...traffic
          }
        ],
        threadsCpuMs: [1_500],
        timing: { total: { ...noTiming, lateMs: 250 }, recent: noTiming }
      }
    }
  ],
  nameOf: () => 'purdue'
}

test('metrics have the format of Prometheus, with escaped labels', () => {
  const lines = formatMetrics(host).split('\n')
  assert.equal(lines.at(-1), '')
  for (const line of lines.slice(0, -1))
    assert.match(line, /^(# (HELP|TYPE) \w+ .+|\w+(\{(\w+="([^"\\]|\\.)*",?)+\})? [\d.]+)$/)
  const nic = 'violin="a \\"net\\"",lan="lan1",entity="v1",nic="eth0"'
  assert.ok(lines.includes(`violin_nic_transmit_bytes_total{${nic}} 200`))
  assert.ok(lines.includes(`violin_nic_dropped_frames_total{${nic},reason="no-receiver"} 3`))
  assert.ok(lines.includes('violin_vswitch_active{violin="a \\"net\\"",lan="lan1"} 1'))
  assert.ok(lines.includes('violin_link_late_seconds_total{violin="a \\"net\\""} 0.25'))
  assert.ok(lines.includes('violin_forwarding_cpu_seconds_total{violin="a \\"net\\"",thread="0"} 1.5'))
  assert.ok(lines.includes('violin_trunk_round_trip_seconds{violin="a \\"net\\"",peer="purdue"} 0.02'))
})

test('docs/reference/metrics.md lists every metric, and the Grafana dashboard uses no others', () => {
  const read = (path: string): string => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
  const names = [...formatMetrics(host).matchAll(/^# TYPE (\w+) (\w+)$/gm)].map(([, name, type]) => [
    name,
    type
  ])
  const documented = [...read('docs/reference/metrics.md').matchAll(/^\| `(\w+)` \| (\w+) \|/gm)]
  assert.deepEqual(
    documented.map(([, name, type]) => [name, type]),
    names
  )
  const known = new Set(names.map(([name]) => name))
  const used = read('config/grafana-dashboard.json').match(/\b(violin_\w+|libp2p_\w+|process_\w+)\b/g) ?? []
  assert.deepEqual(
    used.filter((name) => !known.has(name)),
    []
  )
})

test('problems are counted by code, and are left out while they are unknown', () => {
  const text = formatMetrics(host)
  assert.match(text, /^violin_problems\{code="members-lost",severity="warning"\} 2$/m)
  assert.match(text, /^violin_problems\{code="clock-wrong",severity="error"\} 0$/m)
  assert.doesNotMatch(text, /daemon-absent|no contact/)
  assert.doesNotMatch(formatMetrics({ ...host, problems: null }), /violin_problems/)
})

test(
  'a host serves metrics on the address in its settings, and on no other',
  { timeout: 60_000 },
  async () => {
    await using stack = new AsyncDisposableStack()
    const [a] = (await meshOf(['a'], stack)) as [TestHost]
    await collect(a.topologies.apply(oneLan('net', ['a']), true, 20_000))
    const problems = () => Promise.resolve({ problems: [], checks: [] })
    const server = new MetricsServer({ ...a, slices: a.slices as unknown as Slices, problems })
    stack.defer(() => server.close())
    const address = `127.0.0.1:${await freePort()}`
    const set = async (settings: object): Promise<void> => {
      await writeFile(join(a.dir, 'settings.json'), JSON.stringify(settings))
      await a.settings.reload()
      await server.update()
    }
    await assert.rejects(fetch(`http://${address}/metrics`), /fetch failed/)
    await set({ metrics: address })
    const text = await (await fetch(`http://${address}/metrics`)).text()
    assert.match(text, /^violin_entities\{violin="net",state="running"\} 1$/m)
    assert.match(
      text,
      /^violin_nic_transmit_bytes_total\{violin="net",lan="lan1",entity="vhost1",nic="eth0"\} 200$/m
    )
    await set({})
    await assert.rejects(fetch(`http://${address}/metrics`), /fetch failed/)
  }
)

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}
