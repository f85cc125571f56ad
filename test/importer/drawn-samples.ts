/** A GNS3 project and a CORE scenario in both of its formats. */
import { crc32, deflateRawSync } from 'node:zlib'

function link(ends: string, more: object = {}): object {
  const nodes = ends.split(' ').map((end) => {
    const [id = '', number] = end.split(':')
    const isSwitch = /^(?:sw|hub|trunk)/.test(id)
    return {
      node_id: id,
      adapter_number: isSwitch ? 0 : Number(number),
      port_number: isSwitch ? Number(number) : 0
    }
  })
  return { link_id: ends, nodes, filters: {}, suspend: false, ...more }
}

function node(id: string, type: string, properties: object = {}): object {
  return { name: id.toUpperCase(), node_id: id, node_type: type, properties }
}

const ports = (...all: readonly (readonly [string, number])[]): object => ({
  ports_mapping: all.map(([type, vlan], index) => ({ port_number: index, type, vlan }))
})

/** pc1 reaches pc2 through gw. pc3 has the subnet of pc1 in another VLAN, and pc4 is behind a trunk port. */
export const gns3: Readonly<Record<string, string>> = {
  'project.gns3': JSON.stringify(
    {
      name: 'Campus',
      variables: [{ name: 'SITE', value: 'north' }],
      topology: {
        links: [
          link('pc1:0 sw:0', { filters: { delay: [20, 0] } }),
          link('sw:1 gw:0'),
          link('pc3:0 sw:2'),
          link('gw:1 hub:0'),
          link('hub:1 pc2:0'),
          link('hub:2 ios:0', { suspend: true, filters: { corrupt: [5] } }),
          link('gw:2 trunk:0'),
          link('trunk:1 pc4:0'),
          link('ios:1 cloud:0')
        ],
        nodes: [
          node('gw', 'docker', {
            image: 'example/gateway',
            adapters: 4,
            start_command: 'sh -c "sleep 1000"',
            environment: 'WHERE=${SITE} wing',
            extra_hosts: 'printer:10.1.0.9'
          }),
          ...['pc1', 'pc2', 'pc3', 'pc4'].map((id) => node(id, 'vpcs')),
          node('sw', 'ethernet_switch', ports(['access', 1], ['access', 1], ['access', 7])),
          node('trunk', 'ethernet_switch', ports(['dot1q', 1], ['access', 30])),
          node('hub', 'ethernet_hub'),
          node('ios', 'dynamips'),
          node('cloud', 'cloud')
        ]
      }
    },
    null,
    4
  ),
  'project-files/docker/gw/etc/network/.gns3_perms': '755:0:0:/etc/network/if-up.d/mark\n',
  'project-files/docker/gw/etc/network/if-up.d/mark': '#!/bin/sh\necho $IFACE >>/tmp/up\n',
  'project-files/docker/gw/etc/network/interfaces': `auto eth0 eth1 eth2.30
iface eth0 inet static
\taddress 10.1.0.1
\tnetmask 255.255.255.0
iface eth1 inet static
\taddress 10.2.0.1
\tnetmask 255.255.0.0
iface eth2.30 inet static
\tpre-up ip link add link eth2 name eth2.30 type vlan id 30
\taddress 10.3.0.1
\tnetmask 255.255.255.0
`,
  'project-files/vpcs/pc1/startup.vpc': '# saved\nset pcname PC1\nip 10.1.0.2 10.1.0.1 24\n',
  'project-files/vpcs/pc2/startup.vpc': 'ip 10.2.0.2 255.255.0.0 10.2.0.1\nrelay port 7\n',
  'project-files/vpcs/pc3/startup.vpc': 'ip 10.1.0.3/24\n',
  'project-files/vpcs/pc4/startup.vpc': 'ip 10.3.0.2/24 10.3.0.1\n'
}

/** `left` reaches `right` through two OSPF routers. */
export const coreXml: string = `<?xml version='1.0' encoding='UTF-8'?>
<scenario name="line">
  <networks>
    <network id="5" name="desk" type="SWITCH"/>
    <network id="6" name="plug" type="RJ45"/>
  </networks>
  <devices>
    <device id="1" name="r1" type="router" class="" image=""/>
    <device id="2" name="r2" type="router">
      <services><service name="zebra"/><service name="OSPFv2"/><service name="OSPFv3"/><service name="IPForward"/></services>
    </device>
    <device id="3" name="left" type="host"/>
    <device id="4" name="right" type="PC">
      <services><service name="DefaultRoute"/><service name="UserDefined"/></services>
    </device>
  </devices>
  <links>
    <link node1="1" node2="2">
      <iface1 id="0" name="eth0" ip4="10.0.0.1" ip4_mask="24"/>
      <iface2 id="0" name="eth0" ip4="10.0.0.2" ip4_mask="24"/>
      <options delay="25000" bandwidth="10000000" loss="0.0" dup="0" jitter="0"/>
    </link>
    <link node_one="5" node_two="1"><interface_two id="1" name="eth1" ip4="10.0.1.1" ip4_mask="24"/></link>
    <link node1="5" node2="3"><iface2 id="0" name="eth0" mac="00:00:00:aa:00:03" ip4="10.0.1.20" ip4_mask="24"/></link>
    <link node1="2" node2="4">
      <iface1 id="1" name="eth1" ip4="10.0.2.1" ip4_mask="24" ip6="2001:2::1" ip6_mask="64"/>
      <iface2 id="0" name="eth0" ip4="10.0.2.20" ip4_mask="24" ip6="2001:2::20" ip6_mask="64"/>
    </link>
  </links>
  <service_configurations>
    <service name="UserDefined" node="4">
      <startups><startup>sh hello.sh</startup></startups>
      <files>
        <file name="hello.sh"><![CDATA[cat words >/tmp/hello
]]></file>
        <file name="words">good &amp; well
</file>
      </files>
    </service>
  </service_configurations>
</scenario>
`

function imnNode(
  id: string,
  model: string,
  name: string,
  nics: readonly string[],
  more: string = ''
): string {
  const all = nics.map((nic, index) => [`eth${index}`, ...nic.split(' ')])
  const blocks = all.map(([nic, , ...settings]) => {
    const word = (text: string): string => (text.includes('.') ? 'ip' : text.includes('/') ? 'ipv6' : 'mac')
    return `\tinterface ${nic}\n${settings.map((text) => `\t ${word(text)} address ${text}\n`).join('')}\t!\n`
  })
  const peers = all.map(([nic, peer]) => `    interface-peer {${nic} ${peer}}\n`)
  const type = ['lanswitch', 'rj45'].includes(model) ? model : `router\n    model ${model}`
  return `node ${id} {\n    type ${type}\n    network-config {\n\thostname ${name}\n\t!\n${blocks.join('')}    }\n${peers.join('')}${more}}\n\n`
}

const userDefined = `    services {DefaultRoute UserDefined}
    custom-config {
\tcustom-config-id service:UserDefined
\tconfig {
\tfiles=('hello.sh', 'words', )
\tcmdup=('sh hello.sh', )
\t}
    }
${[
  ['hello.sh', 'cat words >/tmp/hello'],
  ['words', 'good & well']
]
  .map(
    ([path, text]) =>
      `    custom-config {\n\tcustom-config-id service:UserDefined:${path}\n\tconfig {\n\t${text}\n\t}\n    }\n`
  )
  .join('')}`

/** The same scenario. */
export const coreImn: string = [
  'comments {\nA line of {two} routers\n}\n\n',
  imnNode('n1', 'router', 'r1', ['n2 10.0.0.1/24', 'n5 10.0.1.1/24']),
  imnNode('n2', 'router', 'r2', ['n1 10.0.0.2/24', 'n4 10.0.2.1/24 2001:2::1/64']),
  imnNode('n3', 'host', 'left', ['n5 10.0.1.20/24 00:00:00:aa:00:03']),
  imnNode('n4', 'PC', 'right', ['n2 10.0.2.20/24 2001:2::20/64'], userDefined),
  imnNode('n5', 'lanswitch', 'desk', ['n1', 'n3']),
  imnNode('n6', 'rj45', 'plug', []),
  'link l1 {\n    nodes {n1 n2}\n    delay 25000\n    bandwidth 10000000\n}\n\n',
  ...['n5 n1', 'n5 n3', 'n2 n4'].map((nodes, index) => `link l${index + 2} {\n    nodes {${nodes}}\n}\n\n`)
].join('')

/** Returns a ZIP archive of the files. */
export function zipOf(files: Readonly<Record<string, string>>): Buffer {
  const entries: Buffer[] = []
  const directory: Buffer[] = []
  for (const [path, text] of Object.entries(files)) {
    const name = Buffer.from(path)
    const data = Buffer.from(text)
    const packed = deflateRawSync(text)
    const header = Buffer.alloc(46)
    header.write('PK\x01\x02')
    header.writeUInt16LE(8, 10)
    for (const [index, value] of [crc32(data), packed.length, data.length, name.length].entries())
      header.writeUInt32LE(value, 16 + 4 * index)
    header.writeUInt32LE(Buffer.concat(entries).length, 42)
    entries.push(Buffer.from('PK\x03\x04'), header.subarray(6, 32), name, packed)
    directory.push(header, name)
  }
  const end = Buffer.alloc(22)
  end.write('PK\x05\x06')
  end.writeUInt32LE(Buffer.concat(directory).length, 12)
  end.writeUInt32LE(Buffer.concat(entries).length, 16)
  return Buffer.concat([...entries, ...directory, end])
}
