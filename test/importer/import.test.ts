import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { frrDaemons } from '#core/routing/frr.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import { packSpec } from '#core/records/format/packed-spec.ts'
import { maxLargeRecordBytes, maxRecordBytes } from '#core/records/record.ts'
import { specToWire } from '#core/records/format/spec-body.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import type { Topology } from '#core/spec/spec.ts'
import { imagesOf, isRouting, memoryMiBOf } from '#importer/container.ts'
import { readContainerlab } from '#importer/formats/containerlab/containerlab.ts'
import { type ForeignLab, Notes } from '#importer/foreign.ts'
import { readerOf } from '#topology/files.ts'
import { readGraphml } from '#importer/formats/graphml.ts'
import { readKathara } from '#importer/formats/kathara.ts'
import { readTopotest } from '#importer/formats/topotest.ts'
import { writeTopology } from '#importer/output/write.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import type { FileEntity } from '#topology/schema.ts'
import { nobody } from '../core/topologies.ts'
import { chainOf, containerlab, containerlabFiles, folderOf, graphml, kathara } from './samples.ts'

interface Imported {
  /** The YAML as data. */
  readonly file: {
    readonly name: string
    readonly lans: Readonly<Record<string, unknown>>
    readonly defaults?: { readonly routing?: string }
    readonly hosts: Readonly<Record<string, FileEntity>>
    readonly routers: Readonly<Record<string, FileEntity>>
    readonly jetways?: Readonly<Record<string, unknown>>
  }
  readonly topology: Topology
  readonly notes: readonly string[]
  readonly scripts: Readonly<Record<string, string>>
}

/** Reads and writes a lab, and has our own language take what came out. */
function imported(
  read: (notes: Notes) => ForeignLab,
  missing: (images: readonly string[]) => readonly string[] = (images) => images,
  options: { readonly driver?: 'netns' | 'qemu' } = {}
): Imported {
  const notes = new Notes()
  const lab = read(notes)
  const missingImages = new Map(missing(imagesOf(lab)).map((image) => [image, 'no registry; import it']))
  const { yaml, files } = writeTopology(lab, notes, { filesFolder: 'lab.files', missingImages, ...options })
  const topology = parseTopology(yaml, {
    file: 'lab.violin.yaml',
    ...readerOf(files, 'no such file')
  })
  return {
    file: parse(yaml) as Imported['file'],
    topology,
    notes: notes.all
      .map(({ file, line, text }) => `${file}:${line}: ${text}`)
      // Devices of Kathará have this image if the lab names none.
      .filter((note) => !/:0: an image of VIOLIN replaces kathara\/base: /.test(note)),
    scripts: Object.fromEntries(
      Array.from(files, ([path, { data }]) => [
        path,
        new TextDecoder().decode(data).replace(/^! joined from .*\n/m, '')
      ])
    )
  }
}

function noted(notes: readonly string[], wanted: readonly RegExp[]): void {
  for (const one of wanted)
    assert.ok(
      notes.some((note) => one.test(note)),
      `${one} in\n${notes.join('\n')}`
    )
  assert.equal(notes.length, wanted.length, notes.join('\n'))
}

describe('a Kathará lab', () => {
  const { file, notes, scripts } = imported((reported) =>
    readKathara(folderOf(kathara), 'labs/shop', reported)
  )

  it('has a hub for a collision domain with several devices', () => {
    const lab = folderOf({ 'lab.conf': 'a[0]=wire\nb[0]=wire\nc[0]=wire\na[1]=pair\nb[1]=pair\n' })
    const { lans } = imported((all) => readKathara(lab, 'lab', all)).file
    assert.deepEqual(lans, { wire: { switching: 'hub' }, pair: { switching: 'hub' } })
  })

  it('keeps the entry point and the arguments of a device', () => {
    const lab = folderOf({ 'lab.conf': 'a[entrypoint]=/sbin/init\na[args]="--unit x.target"\na[image]=os\n' })
    const startOf = (read: (notes: Notes) => ForeignLab) =>
      imported(read, () => []).topology.entities[0]?.container
    assert.deepEqual(
      startOf((all) => readKathara(lab, 'lab', all)),
      { entrypoint: ['/sbin/init'], command: ['--unit', 'x.target'], services: 'none' }
    )
  })

  it('keeps its devices, its collision domains and their addresses', () => {
    assert.equal(file.name, 'shop')
    assert.deepEqual(file.lans, {
      a: { subnet: '195.11.14.0/24', switching: 'hub', gateway: 'none' },
      b: { subnet: '100.0.0.8/30', switching: 'hub', gateway: 'none' },
      c: { subnet: '200.1.1.0/24', switching: 'hub', gateway: 'none' },
      mgmt: { subnet: '10.128.0.0/24' }
    })
    assert.deepEqual(Object.keys(file.hosts), ['pc1', 'pc2'])
    assert.deepEqual(file.hosts['pc1']?.nics?.at(-1), { lan: 'mgmt' })
    assert.deepEqual(file.jetways, { ports: { lan: 'mgmt', mode: 'ports', ports: ['8080:pc1:80'] } })
    assert.deepEqual(file.routers['r1']?.nics, [
      { lan: 'a', ip: 'none' },
      { lan: 'b', ip: 'none' }
    ])
    assert.deepEqual(file.routers['r2']?.nics, [
      { lan: 'c', ip: 'none' },
      { lan: 'b', ip: 'none' }
    ])
    assert.deepEqual(file.routers['r2']?.assigns, ['eth0=200.1.1.1/24', 'eth1=100.0.0.10/30'])
    assert.equal(file.hosts['pc1']?.memory, '128M')
    assert.deepEqual(file.hosts['pc1']?.env, { GREETING: 'hello there' })
    assert.deepEqual(file.hosts['pc2']?.after, ['pc1'])
  })

  it('keeps its scripts whole, after its kernel settings and before its `exec` lines', () => {
    const script = scripts['lab.files/pc2/startup.sh'] ?? ''
    const parts = [
      'tcp_syncookies=1',
      kathara['shared.startup'],
      kathara['pc2.startup'],
      'echo ready > /ready'
    ]
    const places = parts.map((part = '') => script.indexOf(part))
    assert.ok(
      places.every((place, index) => place > (places[index - 1] ?? 0)),
      script
    )
  })

  it('imports its files', () => {
    assert.deepEqual(file.hosts['pc1']?.files, {
      '/etc/hosts': 'lab.files/pc1/etc/hosts',
      '/etc/motd': 'lab.files/pc1/etc/motd',
      '/root/run.sh': 'lab.files/pc1/root/run.sh'
    })
    assert.equal(scripts['lab.files/pc1/etc/motd'], 'welcome\n')
  })

  it('merges the files of its routing daemons, and adds no other routes', () => {
    assert.equal(file.routers['r2']?.frr, 'lab.files/r2/frr.conf')
    assert.deepEqual(Object.keys(file.routers['r2']?.files ?? {}), [
      '/etc/quagga/daemons',
      '/etc/quagga/ospfd.conf',
      '/etc/quagga/zebra.conf',
      '/etc/hosts'
    ])
    assert.equal(
      scripts['lab.files/r2/frr.conf'],
      'hostname r2\npassword zebra\n!\nrouter ospf\n network 0.0.0.0/0 area 0\n!\n! daemons: ospfd\n'
    )
    assert.equal(file.defaults?.routing, 'none')
  })

  it('lists unsupported settings with their lines', () => {
    noted(notes, [
      /^labs\/shop\/lab.conf:8: an image of VIOLIN replaces kathara\/quagga: no registry; import it$/,
      /^labs\/shop\/lab.conf:18: is not a valid line of lab.conf: "what is this"/,
      /^labs\/shop\/lab.dep:1: lab.conf has no device pc9$/,
      /^labs\/shop\/shared:0: \/shared is a copy of shared on each host; only `violin up` /
    ])
  })

  it('uses an image with bash if it needs bash', () => {
    const lab = {
      'lab.conf': ['called', 'piped', 'written', 'laid', 'plain'].map((name) => `${name}[0]=A\n`).join(''),
      'called.startup': '#!/bin/sh\n/usr/bin/bash -c "echo bash > /name"\n',
      'piped.startup': 'echo all | bash\n',
      'written.startup': 'cat > /root/y.sh <<EOF\n#!/usr/bin/env bash\nEOF\n',
      'laid/root/x.sh': '#!/bin/bash -e\necho x\n',
      'plain.startup': '#!/bin/bash\n# run it with bash\ncat /etc/bash.bashrc\n',
      'plain/root/w.sh': '#!/bin/sh\nbash\n'
    }
    const { file, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    noted(notes, [])
    assert.deepEqual(
      Object.entries(file.hosts).map(([name, host]) => [name, host?.image]),
      [
        ['called', 'router'],
        ['piped', 'router'],
        ['written', 'router'],
        ['laid', 'router'],
        ['plain', undefined]
      ]
    )
  })

  it('with a switch gives no address to the switch', () => {
    const lab = {
      'lab.conf': 'pc1[0]=A\npc2[0]=B\nsw[0]=A\nsw[1]=B\npc3[0]=A\n',
      'pc1.startup': 'ip addr add 10.0.0.1/24 dev eth0\n',
      'pc2.startup': 'ip addr add 10.0.0.254/24 dev eth0\n',
      'pc3/etc/hosts': '10.0.0.2 elsewhere\n',
      'sw.startup': 'ip link add name br0 type bridge\nip link set dev eth0 master br0\n'
    }
    const { file, topology } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(file.routers['sw']?.nics, [{ lan: 'a', ip: 'none' }, { lan: 'b' }])
    assert.deepEqual(file.hosts['pc3']?.nics, [{ lan: 'a', ip: 'none' }])
    assert.deepEqual(
      topology.lans.map(({ subnet }) => subnet),
      ['10.0.0.0/24', undefined]
    )
  })

  it('with IPv6 keeps its addresses and prefixes', () => {
    const lab = {
      'lab.conf': 'pc1[0]=A\nr1[0]=A\nr1[1]=B\npc2[0]=B\npc3[0]=C\npc4[0]=D\n',
      'pc1.startup':
        'ip address add 2001:DB8:1::1/64 dev eth0\nip -6 route add default via 2001:db8:1::ff dev eth0\n',
      'r1.startup': 'ip -6 addr add 2001:db8:1::ff/64 dev eth0\nifconfig eth1 inet6 add 2001:db8:2::ff/64\n',
      'pc2.startup': 'ip address add 2001:db8:2::1/64 dev eth0\nip address add 2001:db8:2::7/64 dev eth0\n',
      'pc3.startup': 'ip address add fe80::7/64 dev eth0\n',
      'pc4.startup': 'ip address add 2001:db8:2::9/64 dev eth0\n'
    }
    const { file, topology, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(
      topology.lans.map(({ ipv6 }) => ipv6),
      ['2001:db8:1::/64', '2001:db8:2::/64', undefined, undefined]
    )
    assert.deepEqual(
      topology.lans.map(({ subnet }) => subnet !== undefined),
      [false, false, false, false]
    )
    assert.deepEqual(file.hosts['pc1']?.nics, [{ lan: 'a', ipv6: 'none' }])
    assert.deepEqual(file.routers['r1']?.assigns, ['eth0=2001:db8:1::ff/64', 'eth1=2001:db8:2::ff/64'])
    assert.equal(file.hosts['pc3']?.image, 'router')
    noted(notes, [])
  })

  it('starts its devices in any order if they wait for each other', () => {
    const lab = { 'lab.conf': 'a[0]=A\nb[0]=A\nc[0]=A\n', 'lab.dep': 'a: c\nb: c\nc: b\n' }
    const { file, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.equal(file.hosts['a']?.after, undefined)
    noted(notes, [/lab.conf:\d: the start order is not imported: \w never starts, because nodes wait/])
  })

  it('gets only the routes that it defines', () => {
    const lab = {
      'lab.conf': 'a[0]=A\nr[0]=A\nr[1]=B\nb[0]=B\n',
      'a.startup': 'ip addr add 10.1.0.2/24 dev eth0\n',
      'r.startup': 'ip addr add 10.1.0.1/24 dev eth0\nip addr add 10.2.0.1/24 dev eth1\n',
      'b.startup': 'ip addr add 10.2.0.2/24 dev eth0\nip route add default via 10.2.0.1\n'
    }
    const { topology } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(
      resolveTopology(topology, nobody, null).entities.map(({ name, routes }) => [name, routes]),
      [
        ['a', []],
        ['b', []],
        ['r', []]
      ]
    )
  })

  it('keeps its MAC addresses, and the link-local addresses that follow from them', () => {
    const lab = {
      'lab.conf':
        'r1[0]="A/00:00:00:00:00:11"\nr2[0]="A/00-1B-44-11-3A-B7"\nr3[0]="B/02:00:00:00:00:13"\nr3[1]="B/01:00:00:00:00:00"\n',
      'r1.startup': 'ip addr add 2001:db8:1::1/64 dev eth0\n'
    }
    const { scripts, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.ok(
      scripts['lab.files/r1/startup.sh']?.includes(`run ip link set dev eth0 address 00:00:00:00:00:11
run ip -6 addr flush dev eth0 scope link
run ip -6 addr add fe80::200:ff:fe00:11/64 dev eth0
`)
    )
    assert.match(scripts['lab.files/r2/startup.sh'] ?? '', /address 00:1b:44:11:3a:b7\ntrue/)
    noted(notes, [
      /^lab\/lab.conf:4: 01:00:00:00:00:00 is not imported: it is not a valid MAC address of a device$/
    ])
  })

  it('uses an image with the services and programs that it needs', () => {
    const lab = {
      'lab.conf': 'q[0]=A\ngw[0]=A\nns[0]=A\nfw[0]=A\nweb[0]=A\n',
      'q.startup': 'tc qdisc add dev eth0 root pfifo\n',
      'gw.startup': 'systemctl start radvd.service\n',
      'gw/etc/radvd.conf': 'interface eth0 { AdvSendAdvert on; };\n',
      'ns.startup': '/etc/init.d/dnsmasq restart\n',
      'ns/etc/dnsmasq.conf': 'domain=lab\n',
      'fw.startup': '# no tcpdump here\nif true; then iptables -P FORWARD DROP; fi\n',
      'web.startup': '# iptables\necho tcpdump\nservice apache2 start\n'
    }
    const { topology, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(
      topology.entities.map(({ name, image }) => [name, image]),
      [
        ['q', 'router'],
        ['gw', 'router'],
        ['ns', 'router'],
        ['fw', 'router'],
        ['web', 'tiny']
      ]
    )
    noted(notes, [/^lab\/web.startup:3: apache2 is not started: no image has such a service$/])
  })

  it('configures interfaces by /etc/network/interfaces when it starts the network', () => {
    const interfaces = `# comment
auto lo eth0
iface lo inet loopback
iface eth0 inet static
    hwaddress ether ce:4e:ec:a4:b3:25
    address 11.0.0.10
    netmask 255.255.255.128
    gateway 11.0.0.1
    up echo ready > /ready
iface eth0 inet6 static
    address 2001:db8::10
    netmask 64
iface eth1 inet static
    address 12.0.0.1/24
`
    const files = {
      'lab.conf': 'pc1[0]=A\npc1[1]=B\npc2[0]=A\npc2[1]=B\n',
      'pc1.startup': 'systemctl restart networking\n',
      'pc1/etc/network/interfaces': interfaces,
      'pc2.startup': 'ifup eth1\n',
      'pc2/etc/network/interfaces': interfaces
    }
    const { file, scripts } = imported((told) => readKathara(folderOf(files), 'lab', told))
    assert.deepEqual(file.routers['pc1']?.assigns, ['eth0=11.0.0.10/25', 'eth0=2001:db8::10/64'])
    assert.match(
      scripts['lab.files/pc1/startup.sh'] ?? '',
      /networking'\) s=0\nip link set dev eth0 address ce:4e:ec:a4:b3:25\n/
    )
    assert.deepEqual(file.routers['pc2']?.assigns, ['eth1=12.0.0.1/24'])
  })

  it('chooses the image `router` for scripts that busybox cannot run', () => {
    const scripts = {
      group: 'ip link set group default up',
      options: 'ip link add br0 type bridge stp_state 1',
      bash: 'cat <<< text',
      called: '/root/queues.sh',
      path: '/usr/sbin/route add default gw 10.0.0.1',
      plain: '# source brctl\nip link set eth0 up'
    }
    const lab = {
      'lab.conf': Object.keys(scripts)
        .map((name) => `${name}[0]=A\n`)
        .join(''),
      ...Object.fromEntries(Object.entries(scripts).map(([name, text]) => [`${name}.startup`, text])),
      'called/root/queues.sh': 'tc qdisc add dev eth0 root htb\n'
    }
    const { topology } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(
      topology.entities.filter(({ image }) => image !== 'router').map(({ name }) => name),
      ['plain']
    )
  })

  it('translates the debug topics of Quagga', () => {
    const lab = { 'lab.conf': 'r[0]=A\n', 'r/etc/quagga/bgpd.conf': 'debug bgp fsm\ndebug bgp keepalives\n' }
    const read = (all: Notes): ForeignLab => readKathara(folderOf(lab), 'lab', all)
    assert.equal(
      imported(read).scripts['lab.files/r/frr.conf'],
      'debug bgp neighbor-events\ndebug bgp keepalives\n'
    )
  })

  it('has no note about files and settings without effect in Kathará', () => {
    const conf = 'a[0]=A\na[bridged]=false\na[num_terms]=0\n'
    const lab = folderOf({ 'lab.conf': conf, 'images/a.png': '', 'b.startup': '', 'a.shutdown': '' })
    noted(imported((all) => readKathara(lab, 'lab', all)).notes, [])
  })

  it('notes a name only if commands cannot use it', () => {
    const lab = folderOf({ 'lab.conf': 'PC_1[0]=A\npc_1[0]=A\n' })
    noted(imported((all) => readKathara(lab, 'lab', all)).notes, [/"pc_1" is renamed to pc-1-2/])
  })

  it('has less than 64 MiB for its programs only without FRR', () => {
    const lab = folderOf({
      'lab.conf': 'a[mem]=24\na[0]=A\nr[mem]=24\nr[0]=A\n',
      'r.startup': 'service frr start\n'
    })
    const memory = (options: Parameters<typeof imported>[2]): unknown[] => {
      const { topology, notes } = imported((all) => readKathara(lab, 'lab', all), undefined, options)
      return [...topology.entities.map(({ memoryMiB }) => memoryMiB).toSorted((a, b) => a - b), notes.length]
    }
    assert.deepEqual(memory({ driver: 'netns' }), [24, 64, 1])
    assert.deepEqual(memory({}), [64, 88, 1])
  })

  it('keeps the BGP defaults of Quagga or FRR', () => {
    const lab = {
      'lab.conf': 'q[0]=A\nf[0]=A\n',
      'q/etc/quagga/bgpd.conf': '! gr\u00fcezi\r\nrouter bgp 1\r\n neighbor 10.1.0.2 remote-as 2\r\n',
      'f/etc/frr/frr.conf': 'router bgp 2\n neighbor 10.1.0.1 remote-as 1\n'
    }
    const { scripts } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.equal(
      scripts['lab.files/q/frr.conf'],
      '! gr\u00fcezi\nrouter bgp 1\n no bgp ebgp-requires-policy\n no bgp network import-check\n neighbor 10.1.0.2 remote-as 2\n'
    )
    assert.equal(scripts['lab.files/f/frr.conf'], lab['f/etc/frr/frr.conf'])
  })

  it('keeps the bytes of its files, which only `apply` converts', () => {
    const lab = { 'lab.conf': 'pc[0]=A\n', 'pc/etc/motd': 'hi\r\n', 'pc/srv/reply': 'hi\r\n' }
    const { topology } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    const [pc] = topology.entities
    assert.deepEqual(
      pc?.files.slice(1, 3).map(({ data }) => Buffer.from(data).toString()),
      ['hi\n', 'hi\r\n']
    )
    assert.deepEqual(
      pc?.written?.files?.map(({ path }) => path),
      ['/etc/motd']
    )
  })

  it('is read in the encodings of its files, or rejected with the name of an unknown one', () => {
    const utf16 = Buffer.from('\ufeffip addr add 10.5.0.2/24 dev eth0\r\necho gr\u00fcezi\r\n', 'utf16le')
    const files = {
      'lab.conf': Buffer.from('\ufeffLAB_AUTHOR="Zo\u00eb"\r\npc[0]="A"\r\n'),
      'pc.startup': utf16
    }
    const read = (data: Readonly<Record<string, Uint8Array>>): ReturnType<typeof imported> => {
      const folder = { ...folderOf({}), files: Object.keys(data) }
      const open = (path: string): LocalFile => ({ data: data[path] as Uint8Array, mode: 0o644 })
      return imported((all) => readKathara({ ...folder, read: open }, 'lab', all))
    }
    const { file, notes, scripts } = read(files)
    assert.deepEqual(file.hosts['pc']?.assigns, ['eth0=10.5.0.2/24'])
    assert.match(scripts['lab.files/pc/startup.sh'] ?? '', /dev eth0\necho gr\u00fcezi\n/)
    noted(notes, [])
    assert.throws(() => read({ ...files, 'pc.startup': Buffer.from('echo\necho \u00fc\n', 'latin1') }), {
      code: 'topology-invalid',
      message: 'lab/pc.startup:2 is not UTF-8, but probably Windows-1252 or another code page'
    })
  })

  it('has the files of all FRR daemons in its configuration', () => {
    const lab = {
      'lab.conf': 'r[0]=A\n',
      'r.startup': 'systemctl start frr\n',
      'r/etc/frr/zebra.conf': 'hostname r\n',
      'r/etc/frr/ldpd.conf': 'mpls ldp\n'
    }
    const { scripts, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.equal(scripts['lab.files/r/frr.conf'], 'hostname r\n!\nmpls ldp\n')
    noted(notes, [])
  })

  it('keeps large files, many files and long scripts', () => {
    const pages = Array.from({ length: 100 }, (_, page) => [`web/var/www/${page}.html`, `${page}\n`] as const)
    const lab = {
      'lab.conf': 'big[0]=A\nweb[0]=A\n',
      'big/srv/data': 'x'.repeat(300 * 1024),
      'big.startup': `echo ${'y'.repeat(50_000)}\n`,
      ...Object.fromEntries(pages)
    }
    const { topology, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    noted(notes, [])
    const [big, web] = topology.entities
    assert.equal(big?.files.find(({ path }) => path === '/srv/data')?.data.length, 300 * 1024)
    assert.ok(big?.run?.includes(lab['big.startup']))
    assert.equal(web?.files.filter(({ path }) => path.startsWith('/var/www/')).length, 100)
  })

  it('has /shared in all devices if it has files there or mentions it', () => {
    const sharedOf = (files: Record<string, string>): unknown[] =>
      imported((all) =>
        readKathara(folderOf({ 'lab.conf': 'a[0]=A\nb[0]=A\n', ...files }), 'lab', all)
      ).topology.entities.map(({ shared }) =>
        shared?.map((one) => [one.path, one.files.map(({ path }) => path)])
      )
    assert.deepEqual(sharedOf({ 'shared/d/x': 'x' }), [[['/shared', ['/d/x']]], [['/shared', ['/d/x']]]])
    assert.deepEqual(sharedOf({ 'a.startup': 'date >/shared/a\n' }), [[['/shared', []]], [['/shared', []]]])
    assert.deepEqual(sharedOf({ 'a.startup': 'ls /usr/shared\n' }), [undefined, undefined])
  })

  it('of 60 devices keeps all scripts and files, which run as written', () => {
    const lab = chainOf(60, 300)
    const { topology, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    noted(notes, [])
    assert.equal(topology.entities.length, 60)
    for (const { name, run, files } of topology.entities) {
      assert.ok(run?.includes(lab[`${name}.startup`] as string), name)
      assert.equal(Buffer.from(files[1]?.data ?? []).toString(), lab[`${name}/etc/motd`])
    }
    const spec = resolveTopology(topology, nobody, null)
    assert.ok(encodeCbor(packSpec(specToWire(spec))).length < maxRecordBytes)
    const { yaml, files } = writeTopologyText(topology, 'saved')
    const readFile = (path: string): LocalFile => files.get(path) ?? assert.fail(path)
    assert.equal(parseTopology(yaml, { file: 'saved', readFile }).entities.length, 60)
  })

  it('of 300 devices runs its scripts as written', () => {
    const lab = chainOf(300, 640)
    const { topology, notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    noted(notes, [])
    for (const { name, run } of topology.entities)
      assert.ok(run?.includes(lab[`${name}.startup`] as string), name)
  })

  it('has as many interfaces as the driver of a device allows', () => {
    const lab = { 'lab.conf': Array.from({ length: 65 }, (_, nic) => `sw[${nic}]=n${nic}\n`).join('') }
    const { notes } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    noted(notes, [/eth64 of sw is not imported: a machine has at most 64 vNICs/])
  })

  it('without a device is rejected', () => {
    assert.throws(() => readKathara(folderOf({ 'lab.conf': '# nothing\n' }), 'x', new Notes()), {
      code: 'topology-invalid'
    })
  })
})

describe('a containerlab file', () => {
  const read =
    (text: string) =>
    (reported: Notes): ForeignLab =>
      readContainerlab(text, 'frr01.clab.yml', folderOf(containerlabFiles), reported)
  const { file, notes, scripts } = imported(read(containerlab))

  it('shares a folder that several nodes bind for writing, and copies other binds', () => {
    const text = `name: x
topology:
  nodes:
    a: { binds: ['data:/data', 'own:/own', 'conf:/etc/app'] }
    b: { binds: ['./data/:/mnt/data', 'conf:/etc/app'] }
    c: { binds: ['data:/data:ro'] }
`
    const folder = folderOf({ 'data/x': 'x', 'own/y': 'y', 'conf/z': 'z' })
    const { topology, notes } = imported((all) => readContainerlab(text, 'x.clab.yml', folder, all))
    assert.deepEqual(
      topology.entities.map(({ files, shared = [] }) =>
        [...files.slice(1), ...shared].map(({ path }) => path)
      ),
      [['/own/y', '/etc/app/z', '/data'], ['/etc/app/z', '/mnt/data'], ['/data/x']]
    )
    assert.equal(
      new Set(topology.entities.flatMap(({ shared = [] }) => shared.map(({ source }) => source))).size,
      1
    )
    noted(notes, [/its own copy of \/etc\/app/, /\/data is a copy of data /])
  })

  it('keeps nodes, links and bridges', () => {
    assert.equal(file.name, 'frr01')
    assert.deepEqual(file.lans, {
      mgmt: { subnet: '172.20.20.0/24', gateway: 'none' },
      'router1-router2': { subnet: '192.168.1.0/24', mtu: 9500, cable: true, gateway: 'none' },
      'pc1-router1': { subnet: '192.168.11.0/24', mtu: 9500, cable: true, gateway: 'none' },
      switch: { subnet: '192.168.12.0/24', mtu: 9000, gateway: 'none' },
      'router1-router2-5': { mtu: 9500, cable: true },
      'pc2-host': {},
      'pc2-host-7': {}
    })
    assert.deepEqual(file.routers['router1']?.nics, [
      { lan: 'mgmt', ip: '172.20.20.2' },
      { lan: 'router1-router2', ip: 'none' },
      { lan: 'pc1-router1', ip: 'none' },
      { lan: 'router1-router2-5' }
    ])
    assert.deepEqual(file.hosts['pc2']?.nics?.slice(1), [
      { lan: 'switch', ip: 'none' },
      { name: 'eth9', lan: 'pc2-host' },
      { name: 'eth8', lan: 'pc2-host-7' }
    ])
    assert.deepEqual(file.routers['srl']?.nics?.[1], { name: 'ethernet-1-1', lan: 'switch', ip: 'none' })
  })

  /** Returns the commands of a script, without those for the names of containers and the default route. */
  const commandsOf = (script = ''): string =>
    script
      .replace(/^[^]*?^hosts=.* clab-(?:frr01|x)-.*\nrun ip route add default .*\n/m, '')
      .replace(/^_n=0\n|true\n$/gm, '')

  it('inherits settings from the group, the kind and the defaults', () => {
    assert.deepEqual(file.routers['router1']?.env, { SITE: 'north' })
    assert.deepEqual(file.hosts['pc1']?.env, { SITE: 'south', N: '1' })
    assert.equal(file.hosts['pc1']?.memory, '512M')
    assert.deepEqual(Object.keys(file.routers['router1']?.files ?? {}), ['/etc/frr/daemons'])
    assert.equal(file.routers['router1']?.frr, 'lab.files/router1/frr.conf')
    assert.equal(file.defaults?.routing, 'none')
    assert.equal(
      commandsOf(scripts['lab.files/pc1/startup.sh']),
      "run ip addr add 192.168.11.2/24 dev eth1\nrun ip route replace default via 192.168.11.1\nrun bash -c 'echo hello > /hello'\n"
    )
  })

  it('lists unsupported settings with their lines', () => {
    noted(notes, [
      /yml:10: an image of VIOLIN replaces alpine:3: /,
      /yml:13: an image of VIOLIN replaces quay.io\/frrouting\/frr:8.4.1: /,
      /yml:21: \/lib\/modules:\/lib\/modules:ro is not imported: it is outside/,
      /yml:42: srl is of kind nokia_srlinux, whose image we cannot test/,
      /yml:43: the `startup-config` of srl is not imported/,
      /yml:49: ethernet-1\/1 of srl is renamed to ethernet-1-1/
    ])
  })

  it('writes a health check as `ready:`, with the commands of the stage `healthy` after it', () => {
    const text = `name: x
topology:
  nodes:
    a:
      kind: linux
      exec: [echo first]
      healthcheck: { test: [CMD-SHELL, test -e up], interval: 2, timeout: 5 }
      stages: { healthy: { exec: [{ command: "echo 'a b'" }] } }
`
    const { scripts, topology } = imported((all) =>
      readContainerlab(text, 'x.clab.yml', folderOf({}), all, {})
    )
    assert.equal(commandsOf(scripts['lab.files/a/startup.sh']), 'run echo first\n')
    assert.deepEqual(topology.entities[0]?.container, {
      ready: "cd /; timeout 5 sh -c 'test -e up'",
      readyLimitSeconds: 6,
      afterReady: ["cd /; echo 'a b'"]
    })
  })

  it('keeps variables, files of variables, kernel settings and the start order', () => {
    const text = `name: x
topology:
  defaults: { kind: linux, env-files: [common.env] }
  nodes:
    a:
      env: { SITE: north }
      binds: ['__clabNodeDir__/x:/x', 'other:/x']
      sysctls: { net.ipv4.ip_forward: 1 }
      exec: ['echo \${GREETING:=hello} $$HOME __clabNodeName__\${MISSING}']
    b:
      startup-delay: 3
      stages:
        create: { wait-for: [{ node: a, stage: healthy }] }
        configure: { exec: [{ command: echo b }, { command: ls, target: host }] }
    c: { kind: host, exec: [ip link] }
    d: { kind: frr, startup-config: d.conf }
  links:
    - { endpoints: ["a:eth1", "b:eth1"], ipv4: [10.1.0.1/24, 10.1.0.2/24], mtu: 9600 }
    - { type: dummy, endpoint: { node: a, interface: eth2 } }
    - { endpoints: ["a:eth3", "c:eth7"], ipv4: [10.2.0.1/24, 10.2.0.9/24] }
    - endpoints: ["b:eth2", "d:eth1"]
`
    const folder = folderOf({
      'common.env': '# both\nSITE=south\nexport WORD="two words"  # said\n',
      'clab-x/a/x': 'first',
      other: 'last',
      'd.conf': 'hostname d\n'
    })
    const { file, scripts, notes, topology } = imported((all) =>
      readContainerlab(text, 'x.clab.yml', folder, all, { GREETING: '' })
    )
    assert.deepEqual(file.routers['a']?.env, { SITE: 'north', WORD: 'two words' })
    assert.equal(scripts['lab.files/a/x'], 'last')
    assert.equal(
      commandsOf(scripts['lab.files/a/startup.sh']),
      "run ip address add 10.1.0.1/24 dev eth1\nrun ip address add 10.2.0.1/24 dev eth3\nrun sysctl -w net.ipv4.ip_forward='1'\nrun echo hello '$HOME' 'a${MISSING}'\n"
    )
    assert.deepEqual(file.routers['b']?.after, ['a'])
    assert.equal(
      commandsOf(scripts['lab.files/b/startup.sh']),
      'run ip address add 10.1.0.2/24 dev eth1\nrun echo b\n'
    )
    assert.equal(topology.entities.find(({ name }) => name === 'b')?.waitSeconds, 3)
    assert.match(scripts['lab.files/d/frr.conf'] ?? '', /^hostname d\n/)
    assert.deepEqual(file.lans['a-b'], { subnet: '10.1.0.0/24', mtu: 9500, cable: true, gateway: 'none' })
    noted(notes, [
      /yml:14: a command of b for the host is not imported/,
      /yml:15: the commands of c are for this host/,
      /yml:18: the MTU 9600 is not imported/,
      /yml:20: x\/a-c is connected .* `violin attach x\/a-c --ip 10.2.0.9`/
    ])
  })

  it('reads quoted lines and references in an env file, and names a bad line without its value', () => {
    const text = 'name: x\ntopology:\n  nodes:\n    a: { kind: linux, env-files: [a.env, bad.env] }\n'
    const folder = folderOf({
      'a.env': '\uFEFFKEY="one\r\ntwo=2"\r\n\r\nSITE=north\t# said\nURL=${SITE}/\\$SITE\nWORD=pa$$word',
      'bad.env': 'A=1\nB="secret\n'
    })
    const { topology, notes } = imported((all) => readContainerlab(text, 'x.clab.yml', folder, all, {}))
    assert.deepEqual(topology.entities[0]?.env, {
      KEY: 'one\ntwo=2',
      SITE: 'north',
      URL: 'north/$SITE',
      WORD: 'pa$$word'
    })
    noted(notes, [/yml:4: bad.env is not imported: line 2: a quote is not closed; close it$/])
  })

  it('gives the host an interface for each link to it, and notes those that cannot have one', () => {
    const text = `name: x
topology:
  nodes: { a: {}, br: { kind: bridge } }
  links:
    - { type: host, host-interface: A_1, endpoint: { node: a, interface: eth1 } }
    - endpoints: [a:eth2, host:A_1]
    - endpoints: [a:eth3, host:violin0]
    - endpoints: [a:eth4, br:p1]
    - endpoints: [br:p2, host:first]
    - endpoints: [br:p3, host:second]
`
    const read = (all: Notes): ForeignLab => readContainerlab(text, 'x.clab.yml', folderOf({}), all)
    const { file, notes } = imported(read)
    assert.deepEqual(file.jetways, {
      'a-1': { lan: 'a-host', mode: 'bridge', interface: 'A_1', optional: true },
      first: { lan: 'br', mode: 'bridge', interface: 'first', optional: true }
    })
    noted(notes, [/yml:6: .*violin attach/, /yml:7: .*violin attach/, /yml:10: .*violin attach/])
  })

  it('names a variable of an image that is not set, and the flag for a file above its folder', () => {
    const text = `# $schema=lab.json
name: x
topology:
  nodes:
    a:
      kind: linux
      image: example/tool:\${TOOL_TAG}
      binds: [../configs/motd:/etc/motd]
`
    noted(imported(read(text)).notes, [
      /yml:7: the environment variable TOOL_TAG is not set$/,
      /yml:7: an image of VIOLIN replaces/,
      /yml:8: .* --lab-root FOLDER$/
    ])
  })

  it('joins linked bridges, and starts the daemons of FRR without a configuration', () => {
    const text = `name: x
topology:
  nodes:
    a: { kind: linux }
    r: { kind: frr }
    s: { kind: frr, binds: ['daemons:/etc/frr/daemons'] }
    b1: { kind: ovs-bridge }
    b2: { kind: bridge }
    b3: { kind: bridge }
  links:
    - endpoints: ["a:eth1", "b1:p1"]
    - endpoints: ["b3:p1", "b2:p1"]
    - endpoints: ["b1:p2", "b2:p2"]
    - endpoints: ["r:eth1", "b3:p2"]
    - endpoints: ["s:eth1", "r:eth2"]
`
    const folder = folderOf({ daemons: 'zebra=yes\nospfd=yes\nbgpd=no\nripd="yes"\n' })
    const { file, scripts, notes } = imported((all) => readContainerlab(text, 'x.clab.yml', folder, all))
    assert.deepEqual(Object.keys(file.lans), ['mgmt', 'b1', 's-r'])
    assert.equal(file.routers['r']?.nics?.[1]?.lan, 'b1')
    assert.match(scripts['lab.files/s/frr.conf'] ?? '', /^! daemons: ospfd ripd\n/m)
    assert.deepEqual(frrDaemons(scripts['lab.files/s/frr.conf'] ?? ''), ['zebra', 'ospfd', 'ripd'])
    assert.equal(frrDaemons(scripts['lab.files/r/frr.conf'] ?? '').length, 19)
    noted(notes, [/yml:12: b3 and b2 become one vLAN/, /yml:13: b1 and b3 become one vLAN/])
  })

  it('gives every node eth0 with an address and the default route, as Docker does', () => {
    const read = (management: string, count: number, first = '') => {
      const nodes = Array.from({ length: count }, (_, at) => `    n${at}: { ${at === 0 ? first : ''} }\n`)
      const text = `name: x\nmgmt: { ${management} }\ntopology:\n  nodes:\n${nodes.join('')}`
      const { file, scripts } = imported((all) => readContainerlab(text, 'x.clab.yml', folderOf({}), all))
      const addresses = Object.values(file.hosts).map(({ nics }) => nics?.[0]?.ip)
      const gateway = /default via (\S+) dev eth0/.exec(Object.values(scripts).join())?.[1]
      return [...Object.values(file.lans['mgmt'] ?? {}), gateway, ...addresses.slice(0, 3)].join(' ')
    }
    assert.equal(read('', 2), '172.20.20.0/24 172.20.20.1 172.20.20.2 172.20.20.3')
    assert.equal(read('', 2, 'network-mode: none'), '172.20.20.0/24 172.20.20.1  172.20.20.2')
    assert.equal(read('', 2, 'mgmt-ipv4: 10.9.0.2'), '10.9.0.0/24 10.9.0.1 10.9.0.2 10.9.0.3')
    assert.equal(read('ipv4-subnet: 10.9.0.0/29, ipv4-gw: 10.9.0.6', 1), '10.9.0.0/29 10.9.0.6 10.9.0.1')
    assert.equal(read('', 300), '172.20.0.0/16 172.20.0.1 172.20.0.2 172.20.0.3 172.20.0.4')
    assert.throws(() => read('ipv4-subnet: 10.9.0.0/29', 6), /yml:2:7: has too few addresses/)
  })

  it('has IPv6 on its management network if it mentions IPv6, unless it states only an IPv4 subnet', () => {
    const read = (management: string, settings: string): unknown[] => {
      const text = `name: x\nmgmt: { ${management} }\ntopology:\n  nodes: { a: {}, b: { ${settings} } }\n`
      const { file, scripts } = imported((all) => readContainerlab(text, 'x.clab.yml', folderOf({}), all))
      const gateway = /-6 route add default via (\S+)/.exec(Object.values(scripts).join())?.[1]
      return [gateway, ...Object.values(file.hosts).map(({ nics }) => nics?.[0]?.ipv6)].filter(Boolean)
    }
    const command = 'exec: [ip -6 route del default]'
    assert.deepEqual(read('', command), ['3fff:172:20:20::1', '3fff:172:20:20::2', '3fff:172:20:20::3'])
    assert.deepEqual(read('ipv6-subnet: "fd00::/64"', 'mgmt-ipv6: "fd00::2"'), [
      'fd00::1',
      'fd00::3',
      'fd00::2'
    ])
    assert.deepEqual(read('ipv4-subnet: 10.9.0.0/24', command), [])
    assert.deepEqual(read('', ''), [])
  })

  it('gives no address to a link to its management network', () => {
    const text = 'name: x\ntopology:\n  nodes: { a: {} }\n  links: [endpoints: [a:eth1, mgmt-net:a]]\n'
    const { file } = imported((all) => readContainerlab(text, 'x.clab.yml', folderOf({}), all))
    assert.deepEqual(file.routers['a']?.nics?.[1], { lan: 'mgmt', ip: 'none' })
  })

  it('keeps the management addresses that it states', () => {
    const text = `name: x
mgmt: { network: net, ipv4_subnet: 172.100.100.0/24 }
topology:
  defaults: { kind: linux }
  nodes:
    a: { mgmt_ipv4: 172.100.100.11 }
    b:
  links: [endpoints: ["a:eth1", "b:eth1"]]
`
    const { file, notes } = imported((all) => readContainerlab(text, 'x.clab.yml', folderOf({}), all))
    assert.deepEqual(file.lans['mgmt'], { subnet: '172.100.100.0/24' })
    assert.deepEqual(Object.keys(file.hosts), ['a', 'b'])
    assert.deepEqual(file.hosts['a']?.nics, [{ lan: 'mgmt', ip: '172.100.100.11' }, { lan: 'a-b' }])
    noted(notes, [])
  })

  it('publishes the ports of its nodes, and reports those that it cannot publish', () => {
    const text = `name: x
topology:
  defaults: { kind: linux, group: none }
  groups: { some: { memory: 1g } }
  nodes:
    a: { ports: ['127.0.0.1:8000-8001:80-81/tcp', '[::1]:53:53/udp'] }
    b: { ports: ['80', '8001:80', '9:9/sctp', '70000:1'] }
  links: [endpoints: ["b:eth1", "mgmt-net:b"]]
`
    const { file, notes } = imported((all) => readContainerlab(text, 'x.clab.yml', folderOf({}), all))
    assert.deepEqual(file.jetways, {
      ports: {
        lan: 'mgmt',
        mode: 'ports',
        ports: ['127.0.0.1:8000:a:80', '127.0.0.1:8001:a:81', '[::1]:53:a:53/udp']
      }
    })
    assert.deepEqual(
      file.hosts['b']?.nics?.map(({ lan }) => lan),
      ['mgmt', 'mgmt']
    )
    noted(notes, [
      /yml:3: a has a group without entry/,
      /yml:3: b has a group without entry/,
      /port 80 of b is not published: write it as 8080:80/,
      /port 8001:80 of b is not published: another node has the same port/,
      /port 9:9\/sctp of b is not published: only TCP and UDP/,
      /port 70000:1 of b is not published: only TCP and UDP/
    ])
    // The jetway needs an address beside those of two nodes.
    const small = text.replace(/^ {2}links.*\n/m, '')
    const { lans } = imported((all) => readContainerlab(small, 'x.clab.yml', folderOf({}), all)).file
    assert.deepEqual(lans['mgmt'], { subnet: '172.20.20.0/24' })
  })

  it('with an error is rejected with its place', () => {
    const refuses = (text: string, what: RegExp): void => {
      assert.throws(
        () => imported(read(text)),
        (error) =>
          error instanceof ViolinError && error.code === 'topology-invalid' && what.test(error.message),
        text
      )
    }
    refuses('topology: { nodes: { a: } }', /^frr01.clab.yml:1:1: is not a containerlab file/)
    refuses('name: x\ntopology:\n  nodes:\n    a: { exec: 7 }', /^frr01.clab.yml:4:16: /)
    refuses(
      'name: x\ntopology:\n  nodes: { a: }\n  links:\n    - endpoints: ["a:eth1", "b:eth1"]',
      /^frr01.clab.yml:5:\d+: no node "b"/
    )
    refuses('name: x\ntopology: { nodes: { } }', /has no node/)
    refuses('a: [', /^frr01.clab.yml:/)
  })
})

describe('addresses in the configuration of FRR', () => {
  const conf = `hostname r1
interface eth0
 description to the hosts
 ip address 10.1.0.2/24
exit
!
interface eth1
 ip address 10.2.0.1/30
 ip address 10.3.0.1/24
 ipv6 address fd00::1/64
interface eth7 vrf red
 ip address 10.7.0.1/24
interface lo
 ip address 10.255.0.1/32
router ospf
 ospf router-id 10.255.0.1
`
  const other = 'interface eth1\nip address 10.2.0.2/30\n!\ninterface eth0\n ip address 10.9.0.1/31\n'

  it('are shown for a Kathará lab', () => {
    const lab = {
      'lab.conf': 'r1[0]=A\nr1[1]=B\nr2[1]=B\nr2[0]=C\npc[0]=A\n',
      'pc.startup': 'ip addr add 10.1.0.9/24 dev eth0\nip route add default via 10.1.0.2\n',
      'r1/etc/frr/frr.conf': conf,
      'r2/etc/quagga/zebra.conf': other
    }
    const { file } = imported((all) => readKathara(folderOf(lab), 'lab', all))
    assert.deepEqual(file.lans, {
      a: { subnet: '10.1.0.0/24', switching: 'hub', gateway: 'none' },
      b: { subnet: '10.2.0.0/30', ipv6: 'fd00::/64', switching: 'hub', gateway: 'none' },
      c: {}
    })
    assert.deepEqual(file.routers['r1']?.assigns, ['eth0=10.1.0.2/24', 'eth1=10.2.0.1/30', 'eth1=fd00::1/64'])
  })

  it('are shown for containerlab nodes, unless a command sets another', () => {
    const text = `name: x
topology:
  defaults: { kind: linux, image: frrouting/frr }
  nodes:
    r1: { binds: ['r1.conf:/etc/frr/frr.conf'] }
    r2: { binds: ['r2.conf:/etc/frr/frr.conf'], exec: [ip addr add 10.1.0.3/24 dev eth0] }
  links:
    - endpoints: ["r1:eth0", "r2:eth0"]
    - endpoints: ["r1:eth1", "r2:eth1"]
`
    const same = 'interface eth0\n ip address 10.1.0.2/24\ninterface eth1\n ip address 10.2.0.1/30\n'
    const folder = folderOf({ 'r1.conf': same, 'r2.conf': same })
    const { file } = imported((all) => readContainerlab(text, 'x.clab.yml', folder, all))
    assert.deepEqual(file.routers['r2']?.assigns, ['eth0=10.1.0.3/24', 'eth1=10.2.0.1/30'])
  })
})

describe('a lab whose container images this host has', () => {
  const withImages = (
    files: Record<string, string>,
    options: { readonly driver?: 'netns' | 'qemu' } = {}
  ): Imported =>
    imported(
      (all) => readKathara(folderOf(files), 'lab', all),
      () => [],
      options
    )

  it('sets a host name with an underscore, which the program of Debian refuses', () => {
    const { scripts } = withImages({ 'lab.conf': 'pc_1[0]=A\n' })
    assert.match(scripts['lab.files/pc-1/startup.sh'] ?? '', /violin\/busybox hostname pc_1$/m)
  })

  it('limits the programs of a small virtual machine, and adds memory for its files', () => {
    const { file, scripts, notes } = withImages({
      'lab.conf': 'a[0]=A\na[mem]=24\n',
      'a/data': 'x'.repeat(2_000_000)
    })
    assert.equal(file.hosts['a']?.memory, '92M')
    assert.match(scripts['lab.files/a/startup.sh'] ?? '', /! grep -q cgroup [^]*echo 24M >lab\/memory\.max/)
    noted(notes, [])
  })

  it('of containerlab keeps them with their programs, and the files that these read', () => {
    const text = `name: own
topology:
  kinds: { linux: { image: frrouting/frr:10.2 } }
  nodes:
    r1:
      kind: linux
      binds: [daemons:/etc/frr/daemons, r1.conf:/etc/frr/frr.conf]
      exec: [vtysh -c "show version"]
    pc:
      kind: linux
      image: alpine
      entrypoint: /bin/sh -c
      cmd: 'sleep "1 d"'
      user: 1000
      exec: [ip -6 address add fe80::5/64 dev eth1, ip address add 10.1.0.5/24 dev eth1]
    old: { kind: linux, image: gone.example/old:1 }
  links:
    - endpoints: ["r1:eth1", "pc:eth1"]
    - endpoints: ["r1:eth2", "old:eth1"]
`
    const folder = folderOf({
      daemons: '# comment\nbgpd=no\n\nospfd=yes\n',
      'r1.conf': 'interface eth1\n ip address 10.1.0.1/24\nrouter ospf\n'
    })
    const { file, notes, scripts, topology } = imported(
      (all) => readContainerlab(text, 'own.clab.yml', folder, all),
      (images) => images.filter((image) => image.startsWith('gone'))
    )
    noted(notes, [/yml:16: an image of VIOLIN replaces gone.example\/old:1: no registry; import it$/])
    const { r1 } = file.routers
    assert.deepEqual(
      [r1?.image, r1?.services, r1?.frr, r1?.files],
      [
        'frrouting/frr:10.2',
        'none',
        undefined,
        {
          '/etc/frr/daemons': 'lab.files/r1/etc/frr/daemons',
          '/etc/frr/frr.conf': 'lab.files/r1/etc/frr/frr.conf'
        }
      ]
    )
    assert.deepEqual(r1?.nics?.[1], { lan: 'r1-pc', ip: 'none' })
    assert.equal(scripts['lab.files/r1/etc/frr/daemons'], 'bgpd=no\nospfd=yes\n')
    const pc = topology.entities.find(({ name }) => name === 'pc')
    assert.equal(pc?.image, 'alpine:latest')
    assert.deepEqual(pc?.container, {
      entrypoint: ['/bin/sh', '-c'],
      command: ['sleep', '1 d'],
      user: '1000',
      services: 'none'
    })
    // The management network has IPv6, whose module only this image contains.
    assert.equal(file.hosts['old']?.image, 'router')
  })

  it('of Kathará keeps them, and starts services only by its scripts', () => {
    const lab = {
      'lab.conf': 'r1[0]=A\nr1[1]=B\nr1[image]=kathara/frr\npc[0]=A\n',
      'r1.startup': 'ip address add 10.1.0.1/24 dev eth0\nsystemctl start frr\n',
      'r1/etc/frr/frr.conf': 'router ospf\n',
      'r1/etc/dnsmasq.conf': 'no-resolv\n'
    }
    const { file, notes, scripts } = imported(
      (all) => readKathara(folderOf(lab), 'lab', all),
      () => []
    )
    noted(notes, [])
    const { r1 } = file.routers
    assert.deepEqual([r1?.image, r1?.services, r1?.frr], ['kathara/frr', 'none', undefined])
    assert.deepEqual(Object.keys(r1?.files ?? {}), ['/etc/dnsmasq.conf', '/etc/frr/frr.conf', '/etc/hosts'])
    assert.match(scripts['lab.files/r1/startup.sh'] ?? '', /^systemctl start frr$/m)
    assert.equal(file.hosts['pc']?.image, 'kathara/base')
  })
})

describe('a graph', () => {
  const { file, notes, topology } = imported((reported) =>
    readGraphml(graphml, 'zoo/little.graphml', reported)
  )

  it('becomes routers, with a cable for each edge and a vLAN for each shared medium', () => {
    assert.equal(file.name, 'little-net')
    assert.deepEqual(Object.keys(file.routers), ['new-york', 'chicago', 'zurich', 'new-york-2', 'node-4'])
    assert.deepEqual(file.lans, {
      'new-york-chicago': { subnet: '10.128.0.0/30', cable: true },
      'new-york-chicago-2': { subnet: '10.128.0.4/30', cable: true },
      'chicago-zurich': { subnet: '10.128.0.8/30', cable: true },
      'ix-5': { subnet: '10.128.1.0/24' }
    })
    assert.equal(file.defaults, undefined)
    // 1,146 km at two thirds of the speed of light.
    assert.deepEqual(file.routers['new-york']?.nics, [
      { lan: 'new-york-chicago', link: { delay: '5.729ms', rate: '10gbit' } },
      { lan: 'new-york-chicago-2', link: { delay: '5.729ms' } }
    ])
    assert.deepEqual(file.routers['chicago']?.nics?.[0], { lan: 'new-york-chicago' })
    assert.deepEqual(
      topology.entities.map(({ nics }) => nics.length),
      [2, 3, 2, 1, 1]
    )
  })

  it('lists unsupported settings with their lines', () => {
    noted(notes, [
      /graphml:10: "New York" is renamed to new-york/,
      /graphml:11: "Chicago" is renamed to chicago/,
      /graphml:12: "Zürich" is renamed to zurich/,
      /graphml:13: "New York" is renamed to new-york-2/,
      /graphml:18: no delay on 4 of 6 links/,
      /graphml:19: the edge from Zürich to itself/,
      /graphml:23: the edge is not imported: no node "77"/
    ])
  })

  it('reads the delay of an edge, counts links without one, and lists other attributes', () => {
    const place = (latitude: string): string =>
      `<data key="Latitude">${latitude}</data><data key="Longitude">10</data>`
    const text = `<graphml><key id="d" for="edge" attr.name="delay"/><graph>
<node id="a">${place('60')}</node><node id="b">${place('42')}</node><node id="c">${place('')}</node>
<edge source="a" target="b"><data key="d"> 5 ms </data></edge>
<edge source="a" target="b"><data key="d">7</data></edge>
<edge source="a" target="c"><data key="d">0</data><data key="weight">3</data></edge>
<edge source="a" target="c"><data key="loss">1%</data><data key="weight">3</data></edge>
</graph></graphml>`
    const gaps = imported((reported) => readGraphml(text, 'g.graphml', reported))
    assert.deepEqual(
      gaps.topology.entities[0]?.nics.map(({ link }) => link?.delayUs),
      [5_000, 10_008, undefined, undefined]
    )
    noted(gaps.notes, [
      /:4: the delay "7" is not imported: write up to 10s with a unit/,
      /:5: attributes of edges are not imported: "weight", "loss"$/,
      /:6: no delay on 1 of 4 links/
    ])
  })

  it('with too many networks for static routes uses OSPF', () => {
    const count = 100
    const nodes = Array.from({ length: count }, (_, index) => `<node id="${index}"/>`)
    const edges = nodes.map((_, index) => `<edge source="${index}" target="${(index + 1) % count}"/>`)
    const ring = `<graphml><graph>${nodes.join('')}${edges.join('')}</graph></graphml>`
    const large = imported((reported) => readGraphml(ring, 'ring.graphml', reported))
    assert.equal(large.file.defaults?.routing, 'ospf')
    assert.equal(large.topology.lans.length, count)
    noted(large.notes, [
      /no delay on 100 of 100 links/,
      /routers use OSPF and the image router for its 100 networks/
    ])
  })

  it('gets static routes, unless an earlier release has given it OSPF', () => {
    const chords = (count: number): string => {
      const ends = Array.from({ length: count }, (_, index) => [index, (index + 1) % count])
      const across = ends.slice(0, count / 2).map(([index = 0]) => [index, index + count / 2])
      const edges = [...ends, ...across].map(([a, b]) => `<edge source="${a}" target="${b}"/>`)
      return `<graphml><graph>${ends.map(([a]) => `<node id="${a}"/>`).join('')}${edges.join('')}</graph></graphml>`
    }
    const images = new Map([['router', 'ab'.repeat(32) as ImageHash]])
    for (const [count, routing] of [
      [40, undefined],
      [200, 'ospf'],
      [680, undefined],
      [2_000, undefined]
    ] as const) {
      const { file, topology } = imported((reported) =>
        readGraphml(chords(count), 'chords.graphml', reported)
      )
      assert.equal(file.defaults?.routing, routing)
      const spec = resolveTopology(topology, nobody, null, images)
      const limit = count <= 200 ? maxRecordBytes : maxLargeRecordBytes
      assert.ok(encodeCbor(packSpec(specToWire(spec))).length < limit)
    }
  })

  it('that is not valid is rejected with its line', () => {
    const cases: [string, RegExp][] = [
      ['<svg/>', /g.graphml:1: is not a GraphML file/],
      ['<graphml>\n<graph><node id="1"></graph>', /g.graphml:2: is not valid XML/],
      ['<graphml>&bomb;</graphml>', /g.graphml:1: is not valid XML/],
      ['', /g.graphml:1: is not valid XML/],
      ['<graphml><graph/></graphml>', /has no node/],
      ['<graphml><graph><node id="1"><graph/></node></graph></graphml>', /a nested graph/],
      [`<graphml>${'<desc>'.repeat(100)}`, /nested too deeply/]
    ]
    for (const [text, what] of cases) {
      assert.throws(
        () => readGraphml(text, 'g.graphml', new Notes()),
        (error) => error instanceof ViolinError && what.test(error.message),
        text
      )
    }
  })
})

describe('a topology test of FRR', () => {
  const conf = (nic: string, ip: string): string => `int ${nic}\n ip address ${ip}\n!\nrouter ospf\n`
  const folder = folderOf({
    'r1/frr.conf': conf('r1-eth0', '10.0.1.1/24'),
    'r1/ospfroute.txt': '',
    'r2/zebra.conf': conf('r2-eth0', '10.0.1.2/24'),
    'r2/ospfd.conf': 'router ospf\n'
  })

  it('becomes routers on vLANs, with the interfaces and configurations of the test', () => {
    const text = 'def setup_module(mod):\n    topodef = {"s1": ("r1", "r2"), "s2": "r2"}\n'
    const { file, notes, scripts } = imported((all) => readTopotest(text, 'x/test_two.py', folder, 'x', all))
    assert.equal(file.name, 'two')
    assert.deepEqual(file.lans['s1'], { subnet: '10.0.1.0/24', gateway: 'none' })
    assert.deepEqual(file.routers['r1']?.nics, [{ name: 'r1-eth0', lan: 's1', ip: 'none' }])
    assert.equal(file.routers['r2']?.nics?.length, 2)
    assert.match(scripts['lab.files/r2/frr.conf'] ?? '', /^int r2-eth0\n[^]*router ospf/)
    noted(notes, [/^x\/test_two\.py:0: the commands and checks/])
  })

  it('can link routers with `tgen.add_link`', () => {
    const text = `
    tgen.add_link(tgen.gears["r1"], tgen.gears["r2"], "r1-eth0", "r2-eth0")
    tgen.add_link(tgen.gears["r2"], tgen.gears["r3"], "r2-eth1", "r3-eth0")
`
    const { topology } = imported((all) => readTopotest(text, 'test_x.py', folder, 'x', all))
    assert.deepEqual(
      topology.entities.flatMap(({ nics }) => nics.map(({ name, lan }) => `${name} ${lan}`)),
      ['r1-eth0 r1-r2-0', 'r2-eth0 r1-r2-0', 'r2-eth1 r2-r3-2', 'r3-eth0 r2-r3-2']
    )
  })

  it('can add switches and links one by one', () => {
    const text = `
    switch = tgen.add_switch("s1")
    switch.add_link(tgen.gears["r1"])
    switch.add_link(tgen.gears["r2"], nodeif="r2-eth0")
    tgen.gears["r1"].add_link(tgen.gears["r2"], "r1-eth1", "r2-eth7")
`
    const { file } = imported((all) => readTopotest(text, 'test_x.py', folder, 'x', all))
    assert.deepEqual(
      Object.values(file.routers).map((one) => one.nics?.map(({ name }) => name)),
      [
        ['r1-eth0', 'r1-eth1'],
        ['r2-eth0', 'r2-eth7']
      ]
    )
    assert.throws(() => readTopotest('x = 1\n', 'test_x.py', folder, 'x', new Notes()), {
      message: 'test_x.py has no readable topology'
    })
  })
})

it('parses images and memory sizes of containers in all formats', () => {
  for (const image of ['frrouting/frr:8', 'kathara/quagga', 'osrg/gobgp', 'my/ospf'])
    assert.ok(isRouting(image))
  assert.equal(isRouting('alpine:3'), false)
  assert.deepEqual(
    ['64m', '64Mb', '64MiB', '1g', '65536k', '1048576b', '0'].map((size) => memoryMiBOf(size, 'bytes')),
    [64, 64, 64, 1024, 64, 1, 1]
  )
  assert.deepEqual([memoryMiBOf('64', 'mebibytes'), memoryMiBOf('67108864', 'bytes')], [64, 64])
  for (const size of ['', 'm', '64t', '-1', '1e9', '64 m m']) assert.equal(memoryMiBOf(size, 'bytes'), null)
})

it('chooses no address for a new machine that another one sets itself', () => {
  const text = `name: x
lans: { a: { subnet: 10.0.0.0/24 } }
hosts:
  own: { lan: a, ip: none, assigns: [eth0=10.0.0.1/24] }
  added: { lan: a }
`
  const topology = parseTopology(text, { file: 'x', readFile: () => assert.fail() })
  assert.deepEqual(
    resolveTopology(topology, nobody, null).entities.map(({ nics }) => nics[0]?.ips),
    [[], ['10.0.0.2/24']]
  )
})

it('adds the memory of many vNICs to the size that a lab states for a virtual machine', () => {
  const nics = Array.from({ length: 17 }, (_, index) => `a[${index}]=n${index}\n`).join('')
  const memoryOf = (size: string, options = {}): unknown => {
    const lab = folderOf({ 'lab.conf': `${nics}a[mem]=${size}\n` })
    return imported((all) => readKathara(lab, 'lab', all), undefined, options).topology.entities[0]?.memoryMiB
  }
  assert.deepEqual([memoryOf('64m'), memoryOf('32m')], [160, 192])
  assert.equal(memoryOf('64m', { driver: 'netns' }), 64)
})

it('names a remedy for the vNICs that a qemu machine cannot have', () => {
  const conf = Array.from({ length: 25 }, (_, index) => `a[${index}]=n${index}\n`).join('')
  const { notes } = imported((all) => readKathara(folderOf({ 'lab.conf': conf }), 'lab', all), undefined, {
    driver: 'qemu'
  })
  noted(notes, [/eth24 of a is not imported: a `qemu` machine has at most 24 vNICs; use --driver uml/])
})
