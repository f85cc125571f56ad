/** Two machines with public addresses form a mesh and run Figure 2. The addresses exist only on the cable between them. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { commandsUnder } from './install-page.ts'
import type { Machine } from './machine.ts'
import { copyDebianPackage } from './packages.ts'
import { patience, ping, type Step } from './steps.ts'

type Pair = readonly [princeton: Machine, purdue: Machine]

const names = ['princeton', 'purdue'] as const

/** Returns Figure 2 for two hosts. Frames from vhost1 to vhost3 cross the cable before and after the router. */
function figure2(): string {
  return readFileSync(join(import.meta.dirname, '../../../examples/figure2.yaml'), 'utf8')
    .replace(/, vswitch: \[.*\]/, '')
    .replace('lan2, on: washington', 'lan2, on: princeton')
    .replace('on: washington', 'on: purdue')
}

async function checkFigure2([princeton, purdue]: Pair): Promise<void> {
  await princeton.run(`violin wait figure2 --for running ${patience}; violin show figure2; violin hosts`)
  await ping(princeton, 'figure2/vhost1', 'vhost3')
  await ping(purdue, 'figure2/vhost4', 'vhost1')
  // Only UML calls its processor so.
  await purdue.run('violin exec figure2/vrouter1 -- grep "User Mode Linux" /proc/cpuinfo')
}

async function install(machine: Machine, index: number): Promise<void> {
  await machine.run(`echo ${names[index]} >/etc/hostname; hostname -F /etc/hostname
printf '[Match]\\nType=ether\\n[Network]\\nAddress=44.1.2.${index + 1}/24\\n' >/etc/systemd/network/cable.network
systemctl enable --now systemd-networkd`)
  await copyDebianPackage(machine)
  await machine.run(commandsUnder('Debian package')[0] as string)
}

export const meshSteps: readonly Step<Pair>[] = [
  {
    title: 'two hosts with public addresses form a mesh by `init`, `invite` and `join`',
    async run(pair) {
      const [princeton, purdue] = pair
      await Promise.all(pair.map(install))
      await princeton.run('violin init')
      const { token } = JSON.parse(await princeton.run('violin invite --json')) as { token: string }
      await purdue.run(`violin join ${token}`)
      // The new daemon answers before it has fetched the records of the mesh.
      await purdue.run('for _ in $(seq 10); do violin hosts | grep princeton && break; sleep 1; done')
      const hosts = JSON.parse(await purdue.run('violin hosts --json')) as { name: string }[]
      assert.deepEqual(hosts.map(({ name }) => name).toSorted(), names)
    }
  },
  {
    title: 'Figure 2 runs with virtual machines on both',
    async run(pair) {
      await pair[0].run(`violin apply ${patience} - <<'END'\n${figure2()}END`)
      await checkFigure2(pair)
    }
  },
  {
    title: 'it runs again after both reboot',
    async run(pair) {
      await Promise.all(pair.map((machine) => machine.powerOff()))
      await Promise.all(pair.map((machine) => machine.boot()))
      // Only looks: the daemons must start by themselves.
      const answers = 'systemctl is-active violin; until violin list; do sleep 10; done'
      await Promise.all(pair.map((machine) => machine.run(answers)))
      await checkFigure2(pair)
    }
  }
]
