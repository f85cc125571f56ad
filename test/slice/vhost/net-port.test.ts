import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Report } from '#slice/forwarder/base/contract.ts'
import { fileNeeds, forMachines } from '../../support/abilities.ts'
import { Machines } from './machines.ts'
import { macOf, Network } from './network.ts'

await fileNeeds(...forMachines)

type PortReport = Extract<Report, { kind: 'port' }>

const setUp = (number: number): string =>
  `cat /sys/class/net/eth0/address
ip link set eth0 up
ip addr add 192.168.7.${number}/24 dev eth0
`

test(
  'two User-Mode Linux machines reach each other through the forwarder',
  { timeout: 120_000 },
  async () => {
    await using network = new Network()
    await using machines = new Machines()
    const [first, second] = [1, 2].map((number) => network.port(machines.folder, number)) as [string, string]
    const left = machines.boot({
      script: `${setUp(1)}truncate -s 8M /tmp/file
httpd -h /tmp
echo is up
sleep 1000
`,
      devices: [first]
    })
    await left.line(/is up/)
    const right = machines.boot({
      script: `${setUp(2)}ping -c 20 -i 0.05 -W 5 192.168.7.1
ping -c 3 -s 1472 -W 5 192.168.7.1 | sed s/^/large:/
wget -O - http://192.168.7.1/file | wc -c | sed s/^/bytes:/
poweroff -f\n`,
      devices: [second]
    })
    await right.line(/20 packets transmitted, (19|20) packets received/)
    await right.line(/large:3 packets transmitted, 3 packets received/)
    await right.line(/bytes:8388608/)
    network.forwarder.post({ kind: 'status', id: 1 })
    const { ports } = await network.report((report) => report.kind === 'status')
    const server = ports.find(({ mac }) => mac === macOf(1))
    const meanBytes = (server?.txBytes ?? 0) / (server?.txFrames ?? 0)
    assert.ok(meanBytes > 3_000, `frames of ${meanBytes} bytes on average: offload is off`)
    assert.match(left.console, new RegExp(macOf(1)))
    assert.match(right.console, new RegExp(macOf(2)))
    await right.ended
    const gone = await network.report((report): report is PortReport => {
      return report.kind === 'port' && report.port === 2 && !report.up
    })
    assert.match(gone.reason, /closed the device/)
    assert.ok(network.reports.some((report) => report.kind === 'port' && report.port === 1 && report.up))
    assert.ok(!network.reports.some((report) => report.kind === 'port' && report.port === 1 && !report.up))
  }
)
