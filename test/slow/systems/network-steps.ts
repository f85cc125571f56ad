/** A private network under the service, with the real systemd-resolved and the kernel's WireGuard. */
import assert from 'node:assert/strict'
import type { Machine } from './machine.ts'
import type { Step } from './steps.ts'

export const networkPackages: readonly string[] = ['systemd-resolved', 'wireguard-tools']

const server = '44.1.2.9'
/** The machine's router is `gate`, and the server is behind it. The server can answer only the router. */
const buildSite = `for name in gate server; do ip netns add $name; ip -n $name link set lo up; done
ip link add up0 up type veth peer name lan netns gate
ip -n gate link add wan up type veth peer name up0 netns server
ip -n gate link set lan up; ip -n server link set up0 up
ip address add 192.168.9.2/24 dev up0; ip route add default via 192.168.9.1
ip -n gate address add 192.168.9.1/24 dev lan
ip -n gate address add 44.1.1.1/24 dev wan; ip -n gate route add default via 44.1.1.2
ip -n server address add 44.1.1.2/24 dev up0; ip -n server address add ${server}/32 dev lo
ip netns exec gate sysctl -qw net.ipv4.ip_forward=1`
const violinOnGate = 'nsenter --net=/run/netns/gate env VIOLIN_DIR=/root/gate violin'

/** Returns whether an address answers within some seconds: neighbours are slow to resolve on a busy machine. */
async function answers(machine: Machine, address: string, prefix = ''): Promise<boolean> {
  return (await machine.attempt(`${prefix} ping -c 1 -w 30 ${address}`)).status === 0
}

export const resolveNames: Step = {
  title: 'systemd-resolved gets the names of a private network by DNS',
  async run(machine) {
    await machine.run(`${buildSite}\nviolin network create home --subnet 10.84.3.0/24`)
    // Without synthesis, it does not read the hosts file.
    const query = 'resolvectl query --synthesize=no vm.home.violin'
    const answer = await machine.run(`for _ in $(seq 30); do ${query} && exit; sleep 1; done; false`)
    assert.match(answer, /10\.84\.3\.1 +-- link: violin0/)
  }
}

export const joinDevice: Step = {
  title: "a device enters by the kernel's WireGuard, until it is removed",
  async run(machine) {
    const inPhone = 'ip netns exec phone'
    const added = await machine.run(`ip netns add phone
ip link add cell0 up type veth peer name up0 netns phone; ip address add 192.168.8.1/24 dev cell0
ip -n phone link set up0 up; ip -n phone address add 192.168.8.2/24 dev up0
violin network portal open home --announce 192.168.8.1:51820
violin network device add home phone >/root/phone.conf
sed -i /^DNS/d /root/phone.conf; ${inPhone} wg-quick up /root/phone.conf`)
    assert.match(added, /the kernel/)
    assert.ok(await answers(machine, '10.84.3.1', inPhone))
    assert.ok(await answers(machine, 'phone'))
    await machine.run('violin network device remove home phone')
    assert.ok(!(await answers(machine, '10.84.3.1', inPhone)))
  }
}

export const useExit: Step = {
  title: 'the service reaches a server through an exit',
  async run(machine) {
    const { token } = JSON.parse(await machine.run('violin invite --json')) as { token: string }
    await machine.run(`mkdir -m 700 /root/gate
echo '{ "exit": true, "hostsFile": null }' >/root/gate/settings.json
${violinOnGate} join ${token} --name gate; ${violinOnGate} daemon --detach`)
    // Two daemons in one emulated machine can miss the time limits of the command. The daemon continues.
    await machine.run(`for _ in 1 2 3; do ${violinOnGate} network join home && exit; done; false`)
    await machine.run(`${violinOnGate} network exit offer home; violin network exit allow home gate`)
    assert.ok(!(await answers(machine, server)))
    await machine.run('violin network exit use home')
    assert.ok(await answers(machine, server))
  }
}

export const blockAtBoot: Step = {
  title: 'after a reboot without the daemon, the direct way is blocked until the package is removed',
  async run(machine) {
    await machine.powerOff()
    await machine.boot('systemd.mask=violin.service')
    const time = async (unit: string, event: string): Promise<number> =>
      Number(await machine.run(`systemctl show --value --property ${event}TimestampMonotonic ${unit}`))
    const blockedAt = await time('violin-exit.service', 'ExecMainExit')
    assert.ok(blockedAt > 0 && blockedAt <= (await time('network-pre.target', 'ActiveEnter')))
    await machine.run(`${buildSite}\nip -n server route add default via 44.1.1.1`)
    assert.ok(await answers(machine, '192.168.9.1'))
    assert.ok(!(await answers(machine, server)))
    await machine.run('apt remove --yes violin')
    assert.ok(await answers(machine, server))
  }
}
