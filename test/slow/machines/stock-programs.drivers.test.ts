/** Runs Debian's BIRD, OpenVPN and Open vSwitch, Linux's LACP, and a reader of raw frames, without a setting for VIOLIN. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import { apply, exec, inside, meshOf, remove, until } from '../../support/world.ts'

const lab = await meshOf('h1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
await giveRouterImage(home.folder, ['bird2', 'openvpn', 'openvswitch-switch', 'openvswitch-testcontroller'])

const sh = (name: string, script: string) => inside(home, `net/${name}`, 'sh', '-ec', script)
const detached = '</dev/null >/dev/null 2>&1 &'
const eventually = (name: string, script: string) =>
  until(
    `${name} succeeds with ${script}`,
    () => exec(home, `net/${name}`, 'sh', '-ec', script),
    ({ status }) => status === 0,
    60_000
  )

async function start(t: TestContext, body: string): Promise<void> {
  t.after(() => remove(home, 'net'))
  await apply(home, `name: net\ndefaults: { driver: netns, image: router }\n${body}`)
}

/** Sends a megabyte by TCP from b to a. Its frames would be long ones without checksums. */
async function assertTcpPasses(addressOfB: string): Promise<void> {
  await sh('b', `setsid socat TCP-LISTEN:7000,fork 'SYSTEM:head -c 1000000 /dev/zero' ${detached}`)
  await eventually('a', `ping -c 1 -W 1 ${addressOfB}`)
  assert.equal(await sh('a', `timeout 30 socat -u TCP:${addressOfB}:7000,retry=3 - | wc -c`), '1000000')
}

/** a and b have ordinary vNICs with offloads, and reach each other only through m. */
const throughMiddle = (driver: string, run: string): string => `
lans: { left: { subnet: 10.1.0.0/24 }, right: { subnet: 10.2.0.0/24 } }
hosts:
  a: { lan: left, ip: 10.1.0.2, run: ip route add 10.2.0.2 dev eth0 }
  b: { lan: right, ip: 10.2.0.2, run: ip route add 10.1.0.2 dev eth0 }
  m: { driver: ${driver}, memory: 256M, run: ${JSON.stringify(run)}, nics: [{ lan: left, ip: none }, { lan: right, ip: none }] }`

for (const driver of testedDrivers) {
  test(`TCP passes a program that repeats raw frames: ${driver}`, async (t) => {
    await start(t, throughMiddle(driver, 'socat -b 70000 INTERFACE:eth0 INTERFACE:eth1 &'))
    await assertTcpPasses('10.2.0.2')
    assert.match(await sh('m', 'ethtool -k eth0'), /tx-checksumming: off.*tx-tcp-segmentation: off/s)
    if (driver !== 'netns') assert.match(await sh('m', 'ethtool -k eth0'), /generic-receive-offload: off/)
    assert.match(await sh('a', 'ethtool -k eth0'), /tx-tcp-segmentation: on/)
    assert.match(await sh('m', 'ethtool eth0'), /Speed: \d+Mb\/s\s+Duplex: Full/)
  })

  test(`a raw reader on vNICs with addresses gets whole checksums and single frames: ${driver}`, async (t) => {
    await start(t, throughMiddle(driver, 'exit 0').replaceAll(', ip: none', ''))
    await sh('m', `setsid socat -b 70000 INTERFACE:eth0 INTERFACE:eth1 ${detached}`)
    await assertTcpPasses('10.2.0.2')
    // The kernel of the host carries the frames to the machine's own address, unless a reader appears.
    await sh('m', `kill $(pidof socat); setsid socat -u TCP-LISTEN:7000,fork /dev/null ${detached}`)
    await sh(
      'a',
      `setsid timeout 120 sh -c 'while sleep 0.1; do head -c 50000 /dev/zero; done | socat -u - TCP:m:7000,retry=9' ${detached}`
    )
    await eventually('m', 'ss -Htn | grep 7000; ip -d link show eth0 | grep "gro_max_size 65536"')
    const packets = await sh('m', 'timeout 8 tcpdump -lnvvi eth0 dst port 7000 | grep cksum | tail -n 50')
    assert.match(packets, /\(correct\).*length 1448/)
    assert.doesNotMatch(packets, /incorrect|length ([2-9]|\d\d)\d{3}/)
  })

  test(`TCP passes Open vSwitch by the flows of its controller: ${driver}`, async (t) => {
    const script = `mkdir -p /run/openvswitch /etc/openvswitch; ovsdb-tool create
      ovsdb-server --remote=punix:/run/openvswitch/db.sock --detach
      /usr/lib/openvswitch-switch/ovs-vswitchd --detach
      ovs-testcontroller --detach ptcp:6653
      ovs-vsctl add-br s -- set bridge s fail_mode=secure datapath_type=${driver === 'netns' ? 'netdev' : 'system'} \\
        -- add-port s eth0 -- add-port s eth1 -- set-controller s tcp:127.0.0.1:6653
      ovs-ofctl show s`
    await start(t, throughMiddle(driver, script))
    await assertTcpPasses('10.2.0.2')
    assert.match(await sh('m', 'ovs-ofctl dump-flows s'), /tcp.*tp_src=7000.* actions=output/)
  })
}

test('TCP passes a tunnel of OpenVPN, by a route that BIRD has learned through it', async (t) => {
  await start(
    t,
    `lans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l }, b: { lan: l, driver: ${vmDriver} } }`
  )
  const key = await sh('a', 'openvpn --genkey secret')
  for (const [name, peer, own, other] of [
    ['a', 'b', 1, 2],
    ['b', 'a', 2, 1]
  ] as const)
    await sh(
      name,
      `echo '${key}' >/tmp/key
      setsid openvpn --dev tun --remote ${peer} --secret /tmp/key --cipher AES-256-CBC --ifconfig 10.8.0.${own} 10.8.0.${other} ${detached}
      ip address add 10.9.0.${own}/32 dev lo
      echo 'protocol device {} protocol direct { ipv4; interface "lo"; } protocol kernel { ipv4 { export all; }; }
        protocol bgp { local as ${own}; neighbor 10.8.0.${other} as ${other}; connect delay time 1; ipv4 { import all; export all; }; }' >/tmp/bird.conf
      bird -c /tmp/bird.conf -s /tmp/bird.ctl`
    )
  await assertTcpPasses('10.9.0.2')
  assert.match(await sh('a', 'ip route show proto bird'), /^10\.9\.0\.2 via 10\.8\.0\.2 dev tun0/m)
})

test('a bond with LACP aggregates both ports', async (t) => {
  const machine = (number: number): string => `
    driver: ${vmDriver}
    nics: [{ lan: one }, { lan: two }]
    run: |
      ip link add bond0 type bond mode 802.3ad lacp_rate fast miimon 100
      for nic in eth0 eth1; do ip link set $nic down; ip link set $nic master bond0; done
      ip address add 10.0.0.${number}/24 dev bond0; ip link set bond0 up`
  await start(t, `lans: { one: {}, two: {} }\nhosts:\n  a:${machine(1)}\n  b:${machine(2)}`)
  await eventually('a', 'grep "Number of ports: 2" /proc/net/bonding/bond0')
  await assertTcpPasses('10.0.0.2')
})
