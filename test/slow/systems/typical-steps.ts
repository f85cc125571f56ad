/** A typical host: systemd with its default sysctls, AppArmor, forwarding as with Docker, `tcpdump`, and no mmdebstrap. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { commandsUnder } from './install-page.ts'
import type { Machine } from './machine.ts'
import { meshTutorialSteps } from './mesh-tutorial-steps.ts'
import { copyDebianPackage, copyRouterImage } from './packages.ts'
import { changedHost, refusedTcp } from './settings-steps.ts'
import { patience, ping, type Step } from './steps.ts'
import { tutorialSteps } from './tutorial-steps.ts'

export const typicalPackages: readonly string[] = ['apparmor', 'linux-sysctl-defaults', 'tcpdump', 'sudo']
export const typicalKernelWords: readonly string[] = ['lsm=apparmor', 'sysctl.net.ipv4.ip_forward=1']

const asAlice = 'runuser -u alice -- env VIOLIN_DIR=/home/alice/host'
const inProfile = 'violin (enforce)\n'

/** Captures a ping in a machine of inputs/host-settings.yaml. */
async function capture(machine: Machine, prefix = ''): Promise<void> {
  const script = 'ping -w 60 10.1.0.9 >/dev/null 2>&1 & timeout 60 tcpdump -n -c 1 -i eth0 icmp; kill $!'
  assert.match(await machine.run(`${prefix} violin exec inherit/pc -- sh -c '${script}'`), /ICMP echo/)
}

const install: Step = {
  title: "the Debian package on a host with forwarding, `rp_filter` and tcpdump's profile",
  async run(machine) {
    assert.equal(await machine.run('sysctl -n net.ipv4.ip_forward net.ipv4.conf.default.rp_filter'), '1\n2\n')
    await machine.run(
      "grep -x 'tcpdump (enforce)' /sys/kernel/security/apparmor/profiles; ! command -v mmdebstrap"
    )
    await copyDebianPackage(machine)
    await machine.copyIn(join(import.meta.dirname, 'inputs'))
    await machine.run(`${commandsUnder('Debian package')[0] as string}; cp -r inputs /srv/`)
    // The system has no network, so it cannot build the image.
    await copyRouterImage(machine)
    await machine.run('tar -b 2048 -xf router.tar -C /var/lib/violin')
  }
}

const isolate: Step = {
  title: 'a vHost does not forward',
  async run(machine) {
    await machine.run(`violin up ${patience} /srv/inputs/host-settings.yaml`)
    await ping(machine, 'inherit/pc', '10.1.0.9')
    await machine.run('violin check inherit')
  }
}

const avoidHostProfiles: Step = {
  title: '`tcpdump` runs in a machine, and no profile of the host attaches to its path',
  async run(machine) {
    await capture(machine)
    // A container image has the program itself at that path, and no link.
    await machine.run(`printf '#!/bin/sh\\ncat /proc/self/attr/current\\n' |
  violin exec inherit/safe -- sh -c 'cat >/usr/bin/tcpdump; chmod +x /usr/bin/tcpdump'`)
    assert.equal(await machine.run('violin exec inherit/safe -- /usr/bin/tcpdump'), inProfile)
    await machine.run(`violin down inherit ${patience}`)
  }
}

const routeOneWay: Step = {
  title: 'a lab with asymmetric routes passes pings',
  async run(machine) {
    await machine.run(`violin up ${patience} --driver netns /srv/inputs/one-way.clab.yml`)
    await ping(machine, 'oneway/a', '-I 10.9.9.1 10.0.2.2')
    await machine.run(`violin down oneway ${patience}`)
  }
}

const keepMac: Step = {
  title: 'udev leaves the MAC addresses of doors alone',
  async run(machine) {
    const origins = await machine.run(`for name in violin9 vj9 other9; do
  ip tuntap add $name mode tap; udevadm wait --settle /sys/class/net/$name
  cat /sys/class/net/$name/addr_assign_type; ip link delete $name
done`)
    // 1: the kernel chose the address; 3: a program set it.
    assert.equal(origins, '1\n1\n3\n')
  }
}

const ordinaryUser: Step = {
  title:
    'an ordinary user enters the profile, and runs `tcpdump` also without it; `allow-userns` works twice',
  async run(machine) {
    const enter = '. /usr/lib/violin/scripts/apparmor.sh; exec_with_userns cat /proc/self/attr/current'
    await machine.run('useradd --create-home alice')
    assert.equal(await machine.run(`${asAlice} sh -c '${enter}'`), inProfile)
    await machine.run(`mv /etc/apparmor.d/violin /root/profile
${asAlice} mkdir /home/alice/host; ${asAlice} tar -b 2048 -xp -C /home/alice/host <router.tar; cd /
${asAlice} violin settings set netns true; ${asAlice} violin up ${patience} /srv/inputs/host-settings.yaml
mv /root/profile /etc/apparmor.d/violin`)
    assert.match(
      await machine.run(`${asAlice} violin exec inherit/pc -- cat /proc/self/attr/current`),
      /unconfined/
    )
    await capture(machine, asAlice)
    assert.doesNotMatch(await machine.run(`${asAlice} violin status`), /AppArmor/)
    await machine.run(`${asAlice} violin down inherit ${patience}; ${asAlice} violin daemon --stop`)
    await machine.run('for _ in 1 2; do /usr/lib/violin/bin/allow-userns alice; done')
    assert.equal(await machine.run(`${asAlice} /etc/violin/userns/* cat /proc/self/attr/current`), inProfile)
    assert.equal((await machine.attempt('dmesg | grep DENIED')).output, '')
  }
}

export const typicalSteps: readonly Step[] = [
  install,
  ...tutorialSteps,
  isolate,
  avoidHostProfiles,
  routeOneWay,
  keepMac,
  ordinaryUser,
  refusedTcp,
  changedHost
]

/** The steps that User-Mode Linux cannot run. */
export const typicalQemuSteps: readonly Step[] = [install, ...meshTutorialSteps, changedHost]
