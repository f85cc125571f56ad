/** Tests the import of GNS3 projects and CORE scenarios, and what labs need of kernels and images. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listZip } from '#archive/zip.ts'
import { kernelNeedsOf } from '#core/run/kernel-needs.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { imagesOf } from '#importer/container.ts'
import { type ForeignLab, Notes } from '#importer/foreign.ts'
import { readContainerlab } from '#importer/formats/containerlab/containerlab.ts'
import { readCoreImn } from '#importer/formats/core/imn.ts'
import { readCoreXml } from '#importer/formats/core/xml.ts'
import { readGns3 } from '#importer/formats/gns3/gns3.ts'
import { readKathara } from '#importer/formats/kathara.ts'
import { vpcsCommands } from '#importer/formats/gns3/vpcs.ts'
import { writeTopology } from '#importer/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { coreImn, coreXml, gns3, zipOf } from './drawn-samples.ts'
import { folderOf } from './samples.ts'

function imported(read: (notes: Notes) => ForeignLab, hasImages = false) {
  const notes = new Notes()
  const lab = read(notes)
  const missingImages = new Map(hasImages ? [] : imagesOf(lab).map((image) => [image, 'gone']))
  const { yaml, files } = writeTopology(lab, notes, { filesFolder: 'f', missingImages, driver: 'netns' })
  const topology = parseTopology(yaml, {
    file: 'x',
    readFile: (path) => files.get(path) ?? assert.fail(path)
  })
  const entity = (name: string): TopologyEntity =>
    topology.entities.find((one) => one.name === name) ?? assert.fail(name)
  const wiring = Object.fromEntries(
    topology.entities.map(({ name, nics }) => [name, nics.map(({ lan }) => lan).join(' ')])
  )
  return {
    topology,
    entity,
    wiring,
    notes: notes.all.map(({ text }) => text).filter((text) => !text.includes('renamed'))
  }
}

const project = gns3['project.gns3'] as string
const campus = (text = project, hasImages = false) =>
  imported((notes) => readGns3(text, 'p.gns3', folderOf(gns3), '.', notes), hasImages)
const textOf = ({ files }: TopologyEntity, path: string): string =>
  new TextDecoder().decode(files.find((file) => file.path === path)?.data)

test('GNS3: access VLANs are separate vLANs, a hub floods, and a switch with a trunk port is a machine', () => {
  const { wiring, topology, entity } = campus()
  assert.deepEqual(wiring, {
    pc1: 'sw',
    pc2: 'hub',
    pc3: 'sw-vlan7',
    pc4: 'trunk-pc4',
    trunk: 'gw-trunk trunk-pc4',
    gw: 'sw hub gw-trunk',
    ios: 'hub cloud'
  })
  assert.deepEqual(
    topology.lans.flatMap(({ name, switching }) => (switching === 'hub' ? [name] : [])),
    ['hub']
  )
  assert.match(entity('trunk').run ?? '', /bridge vlan add dev eth1 vid 30 pvid untagged/)
  assert.deepEqual(
    [entity('pc1').nics[0]?.link, entity('ios').nics[0]?.link],
    [{ delayUs: 20_000 }, { down: true }]
  )
})

test('GNS3: a private file that loses its mode is a note', () => {
  const network = 'project-files/docker/gw/etc/network'
  const files = {
    ...gns3,
    [`${network}/key`]: 'secret\n',
    [`${network}/.gns3_perms`]: '600:0:0:/etc/network/key\n'
  }
  const { notes } = imported((found) => readGns3(project, 'p.gns3', folderOf(files), '.', found))
  assert.ok(
    notes.includes('/etc/network/key of GW is readable for all users, instead of mode 600'),
    notes.join('\n')
  )
})

test('GNS3: a container keeps its image, command, variables and persisted files', () => {
  const gw = campus(project, true).entity('gw')
  assert.equal(gw.image, 'example/gateway')
  assert.deepEqual(gw.container?.command, ['sh', '-c', 'sleep 1000'])
  assert.deepEqual(gw.env, { SITE: 'north', WHERE: 'north wing' })
  assert.equal(gw.files.find(({ path }) => path.endsWith('/mark'))?.mode, 0o755)
  assert.deepEqual(gw.assigns, ['eth0=10.1.0.1/24', 'eth1=10.2.0.1/16'])
})

test('GNS3: each part that is not imported has a note', () => {
  assert.deepEqual(
    campus().notes.map((text) => text.replace(/[:,] .*/, '')),
    [
      'the filter corrupt of the link is not imported',
      'GW lacks its unused adapters',
      'is not imported',
      'IOS is of type dynamips',
      'CLOUD is not imported',
      'an image of VIOLIN replaces example/gateway',
      'the start command of gw does not run without its image'
    ]
  )
  assert.throws(
    () => campus('{"name":"old","topology":{"nodes":[{"id":1}]}}'),
    /p\.gns3 is not a project of GNS3 2/
  )
})

test('GNS3: a virtual PC takes the mask and the gateway in any order', () => {
  const commands = (line: string): string[] => vpcsCommands(line, 'x', new Notes()).map(({ text }) => text)
  for (const words of ['/26 10.0.0.1', ' 10.0.0.1 26', ' 10.0.0.1 /26', ' 255.255.255.192 10.0.0.1'])
    assert.deepEqual(commands(`ip 10.0.0.2${words}`), [
      'ip address add 10.0.0.2/26 dev eth0',
      'ip route replace default via 10.0.0.1'
    ])
  assert.deepEqual(commands('ip 10.0.0.2 0.0.0.0\r\nip 2001:db8::2/48'), [
    'ip address add 10.0.0.2/24 dev eth0',
    'ip address add 2001:db8::2/48 dev eth0'
  ])
})

test('a ZIP archive returns its files, and rejects one with a wrong checksum', () => {
  const list = (zip: Buffer) => listZip((at, length) => zip.subarray(at, at + length), zip.length)
  const zip = zipOf(gns3)
  assert.deepEqual(Object.fromEntries(list(zip).map(({ path, read }) => [path, read().toString()])), gns3)
  zip.writeUInt32LE(0, zip.indexOf('PK\x01\x02') + 16)
  assert.throws(() => list(zip)[0]?.read(), /damaged/)
})

const line = (text = coreXml) => imported((notes) => readCoreXml(text, 'line.xml', notes))

test('CORE: nodes get their addresses, link conditions, and the services of their models', () => {
  const { entity, wiring, notes } = line()
  assert.deepEqual(wiring, { left: 'desk', right: 'r2-right', r1: 'r1-r2 desk', r2: 'r1-r2 r2-right' })
  assert.deepEqual(
    [entity('r1').nics[0]?.link, entity('r2').nics[0]?.link],
    [{ delayUs: 25_000, rateBps: 10_000_000 }, undefined]
  )
  const frr = textOf(entity('r1'), '/etc/frr/frr.conf')
  assert.match(
    frr,
    /router-id 10\.0\.0\.1\n network 10\.0\.0\.1\/24 area 0\n network 10\.0\.1\.1\/24 area 0\n/
  )
  assert.deepEqual(frr.match(/interface .*\n ip ospf \S+/g), [
    'interface eth0\n ip ospf network',
    'interface eth1\n ip ospf hello-interval'
  ])
  assert.match(entity('right').run ?? '', /default via 10\.0\.2\.1\nip -6 route add default via 2001:2::1\n/)
  assert.equal(textOf(entity('right'), '/root/words'), 'good & well\n')
  assert.deepEqual(
    notes.map((text) => text.replace(/[:;] .*/, '')),
    ['SSH of left is not started', 'plug of type RJ45 is not imported']
  )
})

test('CORE: both formats of a scenario give the same topology, also with the line ends of Windows', () => {
  for (const text of [coreImn, coreImn.replaceAll('\n', '\r\n')])
    assert.deepEqual(imported((notes) => readCoreImn(text, 'line.imn', notes)).topology, line().topology)
  assert.throws(() => readCoreImn('\nnode n1 {\n', 'x.imn', new Notes()), /x\.imn:2: a brace has no partner/)
})

test('CORE: a custom configuration replaces the generated one, unless it is a template', () => {
  const withCustom = (text: string) =>
    line(
      coreXml.replace(
        '</service_configurations>',
        `<service name="zebra" node="1"><templates><template name="/usr/local/etc/quagga/Quagga.conf">${text}</template></templates></service>$&`
      )
    )
  assert.equal(textOf(withCustom('router rip').entity('r1'), '/etc/frr/frr.conf'), 'router rip\n')
  assert.match(
    withCustom('% for iface in ifaces:').notes[0] ?? '',
    /Quagga\.conf is not imported: it is a Mako template/
  )
})

test('the needs of a lab have their places in its own files, and choose the image with full tools', () => {
  const files = {
    'lab.conf': 'a[0]=w',
    'a.startup': '#!/bin/sh\n\nip link add b0 type bond\nnginx && echo "python3 x"\n'
  }
  const { entity, notes } = imported((all) => readKathara(folderOf(files), 'lab', all))
  assert.deepEqual([...kernelNeedsOf({ run: '', ...entity('a') })], [['bond', 'a.startup:3']])
  assert.deepEqual(notes.join().match(/runs \w+/g), ['runs nginx'])
  // netlab writes an empty group.
  const stp =
    'name: x\ntopology:\n  nodes:\n    sw: { kind: linux, group: , exec: [ip link add br0 type bridge stp_state 1] }'
  const sw = imported((all) => readContainerlab(stp, 'x', folderOf({}), all)).entity('sw')
  assert.deepEqual(
    [...kernelNeedsOf({ run: '', ...sw }).values()],
    ['`ip link add br0 type bridge stp_state 1`']
  )
  assert.equal(sw.image, 'router')
})

const appliance = (properties: object, hasImages = true) => {
  const end = (id: string, adapter: number) => ({ node_id: id, adapter_number: adapter, port_number: 0 })
  const nodes = [
    { name: 'fw', node_id: 'fw', node_type: 'qemu', properties },
    { name: 'pc', node_id: 'pc', node_type: 'vpcs', properties: { startup_script: 'ip 10.0.0.2/24' } }
  ]
  const links = [{ nodes: [end('fw', 1), end('pc', 0)] }]
  return campus(JSON.stringify({ name: 'edge', topology: { nodes, links } }), hasImages)
}

test('GNS3: a QEMU node boots its disk with the defaults of GNS3, and has its adapters in order', () => {
  const { entity, wiring, notes } = appliance({ hda_disk_image: 'OpenWrt-23.05.0.img', adapters: 3 })
  const { driver, image, memoryMiB, nicModel, disk, seed, nics } = entity('fw')
  assert.deepEqual(
    { driver, image, memoryMiB, nicModel, disk, seed },
    { driver: 'qemu', image: 'openwrt-23-05-0', memoryMiB: 256, nicModel: 'e1000', disk: 'ide', seed: 'none' }
  )
  assert.equal(wiring['fw'], `fw-eth0 ${wiring['pc']} fw-eth2`)
  assert.deepEqual(
    nics.map(({ link }) => link?.carrier),
    [false, undefined, false]
  )
  assert.match(textOf(entity('pc'), '/etc/violin/lab.sh'), /^run\(\)/m)
  assert.deepEqual(
    notes.map((text) => text.split(';')[0]),
    ['fw boots its own system, and we cannot test the images of vendors']
  )
})

test('GNS3: the settings of a QEMU node are kept, or have a note', () => {
  const own = { hda_disk_image: 'a.qcow2', ram: 2048, cpus: 2, uefi: true }
  const kept = appliance({
    ...own,
    adapter_type: 'virtio-net-pci',
    hda_disk_interface: 'virtio',
    options: '-nographic'
  })
  const { memoryMiB, cpus, firmware, nicModel, disk } = kept.entity('fw')
  assert.deepEqual(
    [memoryMiB, cpus, firmware, nicModel, disk, kept.notes.length],
    [2048, 2, 'uefi', undefined, undefined, 1]
  )
  const other = {
    adapter_type: 'vmxnet3',
    hda_disk_interface: 'sata',
    hdb_disk_image: 'b',
    options: '-cpu host'
  }
  assert.deepEqual(appliance({ ...own, ...other }).notes.slice(1), [
    'fw runs without its hdb_disk_image, options',
    'fw has e1000 cards instead of vmxnet3',
    'fw has an IDE disk instead of sata'
  ])
  assert.match(
    appliance({ ...own, platform: 'arm' }).notes.join(),
    /^fw is of type qemu and boots no disk of a PC/
  )
})

test('a node whose disk is missing stays a plain entity, and the note has the command', () => {
  const { entity, notes } = appliance({ hda_disk_image: 'router.qcow2', adapters: 3 }, false)
  assert.deepEqual([entity('fw').driver, entity('fw').nics.length], ['netns', 1])
  assert.match(notes.join(), /; import router\.qcow2: violin image import FILE --as router-\w+$/)
})

test('containerlab: a generic_vm boots the disk of its image, and gets its user and management address', () => {
  const text = `name: vms
topology:
  nodes:
    vm: { kind: generic_vm, image: "registry:5000/vrnetlab/vr-ubuntu:22.04", env: { QEMU_SMP: "2", PASSWORD: "it's" }, exec: [date] }
    pc: { kind: linux }
  links: [{ endpoints: ["vm:eth1", "pc:eth1"] }]`
  const { entity, notes } = imported(
    (found) => readContainerlab(text, 'l.clab.yml', folderOf({}), found),
    true
  )
  const { driver, image, memoryMiB, cpus, seed, run = '', nics } = entity('vm')
  assert.deepEqual([driver, image, memoryMiB, cpus, seed], ['qemu', 'vr-ubuntu-22-04', 512, 2, undefined])
  assert.deepEqual(
    nics.map(({ name }) => name),
    ['eth0', 'eth1']
  )
  assert.ok(run.includes(String.raw`'clab:it'\''s' | chpasswd`) && !run.includes('run date'), run)
  assert.deepEqual(notes, ['vm runs without its `exec`, which belong to the container around the machine'])
})
