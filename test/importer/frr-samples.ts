/** Two routers whose file `daemons` chooses the profile under which eBGP needs no policy. r1 runs a script from /etc/frr. */
type Files = Readonly<Record<string, string>>

const daemons = `# The profile applies, and the module does not.
bgpd=yes
ospfd=yes
vtysh_enable=yes
frr_profile="datacenter"
zebra_options="  -A 127.0.0.1 -s 90000000"
pimd_options="-M snmp"
`

function configuration(own: number, other: number): string {
  return `interface lo
 ip address 192.0.2.${own}/32
interface eth1
 ip address 10.4.0.${own}/30
router bgp 6500${own}
 neighbor 10.4.0.${other} remote-as external
 address-family ipv4 unicast
  network 192.0.2.${own}/32
router ospf
 network 10.4.0.0/30 area 0
`
}

function routerFiles(folder: string, name: string): Files {
  return {
    [`r1${folder}/daemons`]: daemons,
    [`r2${folder}/daemons`]: daemons,
    [`r1${folder}/${name}`]: configuration(1, 2),
    [`r2${folder}/${name}`]: configuration(2, 1),
    [`r1${folder}/ports.sh`]: 'ip link add br7 type bridge\n'
  }
}

function containerlab(bindsOf: (node: string) => string, name: string): Files {
  return {
    ...routerFiles('', name),
    'pair.clab.yml': `name: pair
topology:
  defaults: { kind: linux, image: 'frrouting/frr:10.3' }
  nodes:
    r1: { binds: [${bindsOf('r1')}], exec: [sh /etc/frr/ports.sh] }
    r2: { binds: [${bindsOf('r2')}] }
  links: [endpoints: [r1:eth1, r2:eth1]]
`
  }
}

function singleBinds(node: string): string {
  const names = node === 'r1' ? ['daemons', 'frr.conf', 'ports.sh'] : ['daemons', 'frr.conf']
  return names.map((name) => `${node}/${name}:/etc/frr/${name}`).join(', ')
}

export const frrLabs: Readonly<Record<string, Files>> = {
  files: containerlab(singleBinds, 'frr.conf'),
  folder: containerlab((node) => `${node}:/etc/frr`, 'frr.conf'),
  merged: containerlab((node) => `${node}:/etc/frr`, 'bgpd.conf'),
  kathara: {
    ...routerFiles('/etc/frr', 'frr.conf'),
    'lab.conf': 'r1[0]=a\nr1[1]=wire\nr2[0]=b\nr2[1]=wire\n',
    'r1.startup': 'sh /etc/frr/ports.sh\nsystemctl start frr\n',
    'r2.startup': 'systemctl start frr\n'
  }
}
