/** Changes the kernel settings of a booted host, and compares its machines before and after. These steps come last. */
import assert from 'node:assert/strict'
import { changeHostSettings, differences, printSettings } from '../../support/kernel-settings.ts'
import type { Machine } from './machine.ts'
import { patience, ping, type Step } from './steps.ts'

function topologyOf(driver: string, run = 'exit 0', routers = '{ r: { lan: l } }'): string {
  return `- <<'END'
name: same
driver: ${driver}
lans: { l: { subnet: 10.9.0.0/24 } }
hosts: { h: { lan: l, run: '${run}' } }
routers: ${routers}
END`
}

/** Returns the settings of a new vHost and a new vRouter, with `netns` and with the driver that does not run the system itself. */
async function readMachines(machine: Machine): Promise<string[]> {
  const outputs: string[] = []
  for (const driver of machine.system.emulator === 'uml' ? ['netns', 'qemu'] : ['netns', 'uml']) {
    // Inside User-Mode Linux, two emulated machines that boot together need almost all the time of one command.
    await machine.run(`violin up ${patience} ${topologyOf(driver, 'exit 0', '{}')}`)
    await machine.run(`violin up ${patience} ${topologyOf(driver)}`)
    await ping(machine, 'same/h', 'r')
    for (const name of ['h', 'r'])
      outputs.push(await machine.run(`violin exec same/${name} -- sh -c '${printSettings}'`))
    await machine.run('violin down same --yes')
  }
  return outputs
}

export const refusedTcp: Step = {
  title: '`plan` names a missing BBR and a refused CUBIC, and both remedies work',
  async run(machine) {
    const setting = '/proc/sys/net/ipv4/tcp_congestion_control'
    const follow = async (topology: string, remedy: RegExp): Promise<string> => {
      const plan = await machine.run(`violin plan --json ${topology}`)
      await machine.run(remedy.exec(plan)?.[0] ?? assert.fail(plan))
      await machine.run(`violin apply ${patience} ${topology}`)
      const algorithm = await machine.run(`violin exec same/h -- cat ${setting}`)
      await machine.run('violin down same --yes')
      return algorithm.trim()
    }
    assert.equal(await follow(topologyOf('netns', `echo bbr >${setting}`), /modprobe tcp_\w+/), 'bbr')
    await machine.run(
      `echo bbr >${setting}; sysctl net.ipv4.tcp_allowed_congestion_control='reno bbr'; sleep 1`
    )
    assert.equal(await follow(topologyOf('netns'), /sysctl \S+='[^']+'/), 'cubic')
  }
}

export const changedHost: Step = {
  title: 'machines start with the same kernel settings after all inheritable ones of the host have changed',
  async run(machine) {
    const readNamespace = (): Promise<string> => machine.run(`unshare --net sh -c '${printSettings}'`)
    const before = await readMachines(machine)
    const plain = await readNamespace()
    await machine.run(changeHostSettings)
    const inherited = differences(plain, await readNamespace())
    assert.ok(inherited.length > 250, `a plain namespace inherits only ${inherited.length} changes`)
    for (const [index, after] of (await readMachines(machine)).entries())
      assert.deepEqual(differences(before[index] ?? '', after), [])
  }
}
