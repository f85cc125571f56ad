/** A QEMU machine with vNICs of both models, and a User-Mode Linux machine on their vLAN. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { nicModels } from '#core/spec/words.ts'
import { carrierCommand, nicArguments, plugCommands, unplugCommands } from '#slice/machines/qemu/nics.ts'
import { Machines } from '../../slice/vhost/machines.ts'
import { macOf, Network } from '../../slice/vhost/network.ts'
import { QemuMachine } from '../../slice/vhost/qemu-machines.ts'

const resources = new AsyncDisposableStack()
const network = resources.use(new Network())
const machines = resources.use(new Machines())
const peer = '192.168.7.1'
const nics = nicModels.map((model, i) => network.qemuPort(machines.folder, 8 + i, { model, slot: 8 + i }))
const server = machines.boot({
  script: `ip link set eth0 up
ip addr add ${peer}/24 dev eth0
head -c 4000000 /dev/urandom >/tmp/file
httpd -h /tmp
nc -ll -p 9 -e md5sum &
echo "serves $(md5sum </tmp/file)"
sleep 1000
`,
  devices: [network.port(machines.folder, 1)]
})
const qemu = resources.use(new QemuMachine({ nics: nics.flatMap((nic) => nicArguments(nic, 'tcg')) }))

before(() => Promise.all([qemu.booted(), server.line(/serves/)]))
after(() => resources.disposeAsync())

/** Waits for the interface of a port, gives it the only address, and sets the shell's `nic` to its name. */
async function use(port: number): Promise<void> {
  await qemu.run(`[ -z "$nic" ] || { ip addr flush dev $nic; ip link set $nic down; }
    until path=$(grep -l ${macOf(port)} /sys/class/net/*/address); do usleep 50000; done
    nic=$(basename $(dirname $path)); ip link set $nic up; ip addr add 192.168.7.${port}/24 dev $nic`)
  await carrierIs(1)
}

function carrierIs(value: 0 | 1): Promise<string> {
  return qemu.run(`until grep -q ${value} /sys/class/net/$nic/carrier; do usleep 50000; done`)
}

/** Checks a file in both directions. */
async function transfer(): Promise<void> {
  const [, sum = ''] = await server.line(/serves (\w{32})/)
  const sums = await qemu.run(
    `wget -qO /tmp/file http://${peer}/file; md5sum /tmp/file; nc ${peer} 9 </tmp/file`
  )
  assert.deepEqual(sums.match(/\w{32}/g), [sum, sum], sums)
}

for (const nic of nics) {
  const port = nic.slot

  test(`${nic.model} transfers a file in both directions`, async () => {
    await use(port)
    await transfer()
  })

  test(`${nic.model} loses and regains its carrier`, async () => {
    for (const up of [false, true]) {
      network.forwarder.post({ kind: 'port-link', port, link: up ? null : { carrier: false } })
      await network.report(
        (report): report is typeof report =>
          report.kind === 'carrier' && report.port === port && report.up === up
      )
      await qemu.qmp([carrierCommand(nic, up)])
      await carrierIs(up ? 1 : 0)
    }
    await transfer()
  })

  test(`${nic.model} works after the guest has reset it`, async () => {
    const driver = nic.model === 'virtio' ? 'virtio_net' : nic.model
    await qemu.run(`nic=; rmmod ${driver}; insmod /${driver}.ko`)
    await use(port)
    await transfer()
  })

  test(`${nic.model} is added to a running machine and removed, twice in one slot`, async () => {
    for (const added of [10 + port, 20 + port]) {
      const plugged = network.qemuPort(machines.folder, added, { model: nic.model, slot: 31 })
      await qemu.qmp(plugCommands(plugged, 'tcg'))
      await use(added)
      await transfer()
      const { request, device, release } = unplugCommands(plugged)
      await qemu.qmp([request], (data) => data.device === device)
      await qemu.qmp([release])
      await network.report(
        (report): report is typeof report => report.kind === 'port' && report.port === added && !report.up
      )
      await qemu.run('nic=')
    }
  })
}

test('both models work after a reboot of the guest', async () => {
  await qemu.qmp([{ execute: 'system_reset', arguments: {} }])
  await qemu.booted()
  for (const { slot } of nics) {
    await use(slot)
    await transfer()
  }
  assert.deepEqual(
    network.reports.filter((report) => report.kind === 'port' && report.port < 10 && !report.up),
    []
  )
  assert.doesNotMatch(qemu.console, /qemu-system/)
})
