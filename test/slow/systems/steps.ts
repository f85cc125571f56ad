/** What is tried on one machine. A step builds on the steps before it. */
import assert from 'node:assert/strict'
import { commandsUnder } from './install-page.ts'
import type { Machine } from './machine.ts'
import { copyDebianPackage, copyNpmPackage } from './packages.ts'

export interface Step<Machines = Machine> {
  readonly title: string
  run(machines: Machines): Promise<void>
}

/** `--timeout` is the user's own limit, which no progress extends. */
export const patience = '--timeout 30m'
const namespaces = `name: n
driver: netns
lans: { lan1: { subnet: 10.9.0.0/24 } }
hosts: { a: { lan: lan1, memory: 32M }, b: { lan: lan1 } }`
const allocate = 'violin exec n/a -- dd if=/dev/zero of=/dev/null bs=128M count=1'
const demoCommand = 'violin demo'
const restarts = 'systemctl show --value --property NRestarts violin'

/** Types the commands of a section of docs/install.md. The demo is a step of its own, because it needs QEMU. */
async function follow(machine: Machine, heading: string, prefix = ''): Promise<void> {
  for (const command of commandsUnder(heading))
    if (command !== demoCommand) await machine.run(prefix + command)
}

/** Pings until the first answer: neighbours are slow to resolve on a busy machine. */
export async function ping(machine: Machine, from: string, to: string): Promise<void> {
  await machine.run(
    `violin exec ${from} -- sh -c 'for _ in $(seq 30); do ping -c 1 -W 2 ${to} && exit; done'`
  )
}

export const install: Step = {
  title: 'the Debian package by docs/install.md; `invite` works at once',
  async run(machine) {
    await copyDebianPackage(machine)
    await follow(machine, 'Debian package')
    await machine.run('violin invite')
  }
}

export const installFromNpm: Step = {
  title: 'the npm package by docs/install.md, with Node in /opt; `invite` works at once',
  async run(machine) {
    await copyNpmPackage(machine)
    await machine.run('cp -r node /opt/; cp -r npm-cache /root/.npm')
    const prefix = 'export PATH=/opt/node/bin:$PATH npm_config_offline=true; '
    await follow(machine, 'npm package', prefix)
    await machine.run('ln -s /opt/node/bin/violin /usr/local/bin/; systemctl is-active violin; violin invite')
  }
}

export const demo: Step = {
  title: `\`${demoCommand}\``,
  async run(machine) {
    await copyDebianPackage(machine)
    await machine.run(`${commandsUnder('Debian package')[0] as string}; ${demoCommand}`)
  }
}

export const daemonBesideService: Step = {
  title: '`violin daemon` leaves the folder to the service',
  async run(machine) {
    const { status, output } = await machine.attempt('timeout 120 violin daemon')
    assert.match(`${status} ${output}`, /^[1-9] violin: .*systemctl stop violin/)
    await machine.run('systemctl stop violin')
    assert.match((await machine.attempt('violin hosts')).output, /systemctl start violin/)
    await machine.run('violin daemon --detach; systemctl is-active violin; violin hosts')
    assert.equal(await machine.run(restarts), '0\n')
  }
}

export const failingService: Step = {
  title: 'a service that cannot start reports its reason',
  async run(machine) {
    const identity = '/var/lib/violin/identity'
    await machine.run(`systemctl stop violin; cp -a ${identity} /tmp/; : >${identity}/host.json`)
    const { output } = await machine.attempt('violin daemon --detach')
    await machine.run(`cp -a /tmp/identity /var/lib/violin/; violin daemon --detach`)
    assert.match(output, /the service did not start: .*host\.json/)
  }
}

export const ordinaryUser: Step = {
  title: 'an ordinary user is sent to sudo',
  async run(machine) {
    await machine.run('useradd --create-home someone')
    const { output } = await machine.attempt('runuser -u someone -- violin hosts')
    assert.match(output, /this computer runs a host in \/var\/lib\/violin: use sudo/)
  }
}

export const runNamespaces: Step = {
  title: 'two namespaces run in a scope with the name of their VIOLIN',
  async run(machine) {
    await machine.run(`violin apply ${patience} - <<'END'\n${namespaces}\nEND`)
    await ping(machine, 'n/a', 'b')
    assert.match(await machine.run("systemctl list-units --full 'violin-*.scope'"), / running +VIOLIN n$/m)
  }
}

export const fillNeighbourTable: Step = {
  title: 'the package enlarges the neighbour table; an overflow is reported, and its remedy works',
  async run(machine) {
    const limit = '/proc/sys/net/ipv4/neigh/default/gc_thresh3'
    assert.equal(await machine.run(`cat ${limit}`), '262144\n')
    await machine.run(
      `echo 0 >${limit}; violin exec n/a -- ip link set eth0 arp off; violin exec n/a -- ip link set eth0 arp on`
    )
    assert.match(
      (await machine.attempt('violin exec n/a -- ping -c 1 -W 2 b')).output,
      / 100% packet loss|ping: sendto: /
    )
    await machine.run(
      "timeout 120 sh -c 'until journalctl -u violin | grep neighbour-table-full; do sleep 5; done'"
    )
    const [, remedy] =
      /packets were dropped.*?sudo (sysctl \S+)/s.exec(await machine.run('violin status')) ?? []
    await machine.run(remedy ?? assert.fail('`status` has no remedy'))
    await ping(machine, 'n/a', 'b')
    assert.doesNotMatch(await machine.run('violin status'), /neighbour/)
  }
}

export const limitMemory: Step = {
  title: '`memory:` kills a program, also with swap',
  async run(machine) {
    assert.equal((await machine.attempt(allocate)).status, 137)
    await machine.run('dd if=/dev/zero of=/swap bs=1M count=192; chmod 600 /swap; mkswap /swap; swapon /swap')
    assert.equal((await machine.attempt(allocate)).status, 137)
    await machine.run('swapoff /swap; rm /swap')
  }
}

export const powerCut: Step = {
  title: 'a power cut right after `init` keeps the identity',
  async run(machine) {
    await machine.run('violin leave --yes; while systemctl -q is-active violin; do sleep 1; done')
    assert.equal(await machine.run("systemctl list-units --no-legend --state active 'violin-*'"), '')
    await machine.run('sync')
    const { id } = JSON.parse(await machine.run('violin init --json')) as { id: string }
    await machine.cutPower()
    await machine.boot()
    assert.ok((await machine.run('violin daemon --detach; violin hosts --json')).includes(id))
  }
}

export const upAndDown: Step = {
  title: '`up` creates the host and starts the service; `logs`, `daemon --stop` and `down` use the service',
  async run(machine) {
    await machine.run('violin leave --yes; while systemctl -q is-active violin; do sleep 1; done')
    await machine.run(`violin up ${patience} - <<'END'\n${namespaces}\nEND`)
    await ping(machine, 'n/a', 'b')
    assert.match(await machine.run('systemctl is-active violin; violin logs'), /^active\n[^]*version 1/)
    await machine.run('violin daemon --stop')
    assert.equal((await machine.attempt('systemctl is-active violin')).output, 'inactive\n')
    await machine.run(`violin down n ${patience}; systemctl is-active violin`)
    assert.equal(await machine.run("systemctl list-units --no-legend --state active 'violin-*.scope'"), '')
  }
}

export const firstPing: Step = {
  title: 'two commands lead from the Debian package to a ping between virtual machines',
  async run(machine) {
    await copyDebianPackage(machine)
    await machine.run(commandsUnder('Debian package')[0] as string)
    await machine.run(`violin up ${patience} /usr/share/doc/violin/examples/hello.yaml`)
    await ping(machine, 'hello/vhost1', 'vhost2')
  }
}

export const withoutMemoryController: Step = {
  title: 'without the memory controller the network runs, and `doctor` names the boot option',
  async run(machine) {
    await machine.run(`violin apply ${patience} - <<'END'\n${namespaces}\nEND`)
    await machine.cutPower()
    await machine.boot('cgroup_disable=memory')
    await machine.run(`violin daemon --detach; violin wait n --for running ${patience}`)
    await ping(machine, 'n/a', 'b')
    assert.match(await machine.run('violin doctor'), /cgroup_(en|dis)able=memory/)
  }
}

export const upgradeUnderMachines: Step = {
  title: 'virtual machines keep running while the package is installed again',
  async run(machine) {
    await machine.run(`violin apply ${patience} /usr/share/doc/violin/examples/hello.yaml`)
    await machine.run('violin exec hello/vhost1 -- touch /mark')
    await machine.run('dpkg --install violin_*.deb; violin daemon --detach')
    await machine.run(`violin exec hello/vhost1 -- ls /mark; violin restart hello/vhost2 ${patience}`)
    await machine.run('violin check hello')
    await machine.run(`violin delete hello --yes ${patience}`)
  }
}

export const privateNetwork: Step = {
  title: 'a private network keeps its interface across a restart of the service, and is back after a reboot',
  async run(machine) {
    await machine.run('violin network create home; ip link show violin0')
    const index = '"$(cat /sys/class/net/violin0/ifindex)"'
    await machine.run(
      `index=${index}; systemctl restart violin; violin daemon --detach; [ ${index} = "$index" ]`
    )
    await machine.powerOff()
    await machine.boot()
    await machine.run(`violin daemon --detach; violin wait n --for running ${patience}`)
    // The daemon writes the names after it has created the interface.
    await machine.run('until [ -e /sys/class/net/violin0 ] && grep VIOLIN /etc/hosts; do sleep 1; done')
  }
}

export const besideBwrapProfile: Step = {
  title: "the AppArmor profile lets entities run where bubblewrap's own profile restricts user namespaces",
  async run(machine) {
    await machine.run("grep -x 'violin (enforce)' /sys/kernel/security/apparmor/profiles")
    await machine.run(`dpkg-deb --extract /root/apparmor-profiles_*.deb /tmp/profiles
cp /tmp/profiles/usr/share/apparmor/extra-profiles/bwrap-userns-restrict /etc/apparmor.d/
apparmor_parser --replace /etc/apparmor.d/bwrap-userns-restrict
violin delete n --yes ${patience}; systemctl stop violin; violin daemon --detach`)
    const label = 'cat /proc/$(systemctl show --value --property MainPID violin)/attr/apparmor/current'
    assert.equal(await machine.run(label), 'violin (enforce)\n')
    await runNamespaces.run(machine)
    await machine.run('violin doctor')
    assert.equal((await machine.attempt('dmesg | grep \'DENIED.*profile="violin"\'')).output, '')
  }
}

export const withOldAppArmor: Step = {
  title: 'AppArmor 3 gets a profile that it can read, and machines run in it',
  async run(machine) {
    await machine.run('systemctl reload apparmor')
    assert.equal(await machine.run('violin exec n/a -- cat /proc/self/attr/current'), 'violin (enforce)\n')
    assert.equal((await machine.attempt('dmesg | grep \'DENIED.*profile="violin"\'')).output, '')
  }
}

export const purge: Step = {
  title: '`apt purge` leaves only the identity',
  async run(machine) {
    await machine.run('apt purge --yes violin')
    const remains = await machine.run(`pgrep --list-full --full '/violin/|bwrap|linux.uml' || true
systemctl list-units --no-legend --state active 'violin*'
grep -is violin /etc/hosts /proc/net/dev /sys/kernel/security/apparmor/profiles || true
nft list tables 2>/dev/null || true
find /etc /usr/bin /usr/lib /usr/share -maxdepth 4 -name 'violin*'
ls /var/lib/violin`)
    assert.equal(remains, 'identity\n')
  }
}
