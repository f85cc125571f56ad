/** Saves one of VIOLIN's images under QEMU, and continues it in another process. Its peer is a User-Mode Linux machine. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import type { Mac } from '#core/base/ids.ts'
import type { SpecNic } from '#core/spec/spec.ts'
import type { Machine, MachineSetup } from '#slice/machines/contract.ts'
import { verifySaved } from '#slice/machines/qemu/saving/saved-folder.ts'
import { specEntity } from '../../core/topologies.ts'
import { Machines } from '../../slice/vhost/machines.ts'
import { macOf, Network } from '../../slice/vhost/network.ts'
import { call, type Guest, makeWorld, run } from '../../slice/machines/uml-world.ts'

/** Much longer than an emulated boot, so that only a hang fails. */
const patience = { timeout: 300_000 }

const resources = new AsyncDisposableStack()
after(() => resources.disposeAsync())
const world = resources.use(await makeWorld('qemu'))
const network = resources.use(new Network())
const machines = resources.use(new Machines())
const peer = machines.boot({
  script:
    'ip link set eth0 up; ip addr add 10.0.0.9/24 dev eth0; nc -ll -p 7 -e cat & echo serves; sleep 1000\n',
  devices: [network.port(machines.folder, 1)]
})

const nic = (index: number): SpecNic => ({ name: `eth${index}`, lan: 'a', ips: [`10.0.0.${index + 1}/24`] })
const macs = new Map([0, 1].map((index): [string, Mac] => [`eth${index}`, macOf(10 + index)]))
/** Its only vNIC is added later, so it is not in the slot that it would get at a boot. */
const entity = specEntity('h1', { driver: 'qemu', memoryMiB: 160, nics: [nic(1)] })
const saved = join(world.folder, 'saved')
const setup = { entity, images: join(world.folder, 'images') }
let guest: Guest
let nextPort = 2

async function start(nics: readonly SpecNic[], more: Partial<MachineSetup> = {}): Promise<void> {
  const folder = join(world.folder, `start${nextPort}`)
  guest = resources.use(
    await world.start({ ...entity, nics }, undefined, {
      folder,
      macs,
      ...more,
      attach: (name, source) => network.attach(nextPort++, macs.get(name) as Mac, source)
    })
  )
  await guest.until('running')
}

function saving(): Required<Pick<Machine, 'pause' | 'resume'>> & { save(folder: string): Promise<void> } {
  return guest.machine as ReturnType<typeof saving>
}

async function sh(script: string): Promise<string> {
  const { stdout, stderr, status, failed } = await run(guest.machine, ['sh', '-c', script])
  assert.equal(status, 0, failed ?? stderr.toString())
  return stdout.toString().trim()
}

before(async () => {
  await Promise.all([start([nic(0)]), peer.line(/serves/)])
  await guest.machine.change({ ...entity, nics: [nic(0), nic(1)] }, macs)
  await guest.machine.change(entity, macs)
  // The background programs keep the ports of this session open.
  await sh(`mkfifo /tmp/in /tmp/talk; nc 10.0.0.9 7 <>/tmp/in >/tmp/out &
    while read -r _; do seq 50000 && touch /tmp/talked; done <>/tmp/talk &
    echo before >/tmp/in; until grep -q before /tmp/out; do usleep 50000; done`)
}, patience)

test('a card has a speed and is full duplex', patience, async () => {
  assert.equal(await sh('cd /sys/class/net/eth1 && cat speed duplex'), '10000\nfull')
})

test('a machine continues after a save that failed, and after one that was cancelled', patience, async () => {
  await saving().pause()
  await assert.rejects(saving().save(join(world.folder, 'missing')), /ENOENT/)
  await saving().resume()
  await saving().pause()
  // The cancellation closes the socket of the state, and QEMU may report that first.
  const cancelled = assert.rejects(
    saving().save(mkdtempSync(join(world.folder, 'cancelled'))),
    /cancelled|aborted|Unable to write to socket/
  )
  await saving().resume()
  await cancelled
  await sh('ping -c 1 -W 60 10.0.0.9')
})

test('a machine and its sessions continue after a save', patience, async () => {
  const session = call(guest.machine, [
    'sh',
    '-c',
    'trap "" HUP; echo $$ >/tmp/pid; echo ready; cat; touch /tmp/later'
  ])
  await session.untilOutput(/ready/)
  await saving().pause()
  mkdirSync(saved)
  await saving().save(saved)
  await session.stdin('typed in the pause')
  await saving().resume()
  session.end()
  assert.equal((await session.done).stdout.toString(), 'ready\ntyped in the pause')
  await sh('ls /tmp/later && ping -c 1 -W 60 10.0.0.9')
  assert.ok(statSync(join(saved, 'memory')).size < (entity.memoryMiB / 2) * 2 ** 20)
})

test('refuses a damaged state, and one of another QEMU, accelerator or hardware', patience, async () => {
  const copy = join(world.folder, 'copy')
  const changed = (name: string, change: (text: string) => string): Promise<unknown> => {
    cpSync(saved, copy, { recursive: true })
    writeFileSync(join(copy, name), change(readFileSync(join(copy, name), 'latin1')), 'latin1')
    return verifySaved(copy, setup).finally(() => rmSync(copy, { recursive: true }))
  }
  const described = (from: RegExp, to: string): Promise<unknown> =>
    changed('machine', (text) => {
      const line = (text.split('\n')[0] ?? '').replace(from, to)
      return `${line}\n${createHash('sha256').update(line).digest('hex')}\n`
    })
  const flipped = (text: string): string =>
    `${text.slice(0, 99)}${text[99] === 'x' ? 'y' : 'x'}${text.slice(100)}`
  await assert.rejects(changed('memory', flipped), /the saved memory of h1 is missing or damaged/)
  await assert.rejects(changed('machine', flipped), /the saved description of h1 is missing or damaged/)
  await assert.rejects(
    described(/"version":"[\d.]+"/, '"version":"6.2"'),
    /with QEMU 6\.2, but this host has \d/
  )
  await described(/"format":\d+/, '"format":1')
  await assert.rejects(described(/i440fx-[\d.]+/, 'i440fx-6.2'), /with the machine type pc-i440fx-6\.2, but/)
  await assert.rejects(described(/"tcg"/, '"kvm"'), /accelerator kvm, but this host has tcg/)
  await verifySaved(saved, { ...setup, acceleration: 'kvm' })
  await assert.rejects(
    verifySaved(saved, { ...setup, entity: { ...entity, memoryMiB: 192 } }),
    /another `memory:`/
  )
})

test('a saved machine continues in a new process, with its TCP connection', patience, async () => {
  await saving().pause()
  await guest.machine.stop()
  await start(entity.nics, { saved })
  const resumedAt = Math.floor(Date.now() / 1_000)
  await saving().resume()
  await sh('[ ! -e /tmp/later ]')
  assert.ok(Number(await sh('date +%s')) >= resumedAt)
  const echoed = await sh(
    'echo after >/tmp/in; until grep -q after /tmp/out; do usleep 50000; done; cat /tmp/out'
  )
  assert.equal(echoed, 'before\nafter')
  await sh('dmesg | grep "reseeded due to virtual machine fork"')
})

test(
  'it reads its image, ends the sessions of the save, and lets background programs write',
  patience,
  async () => {
    await sh('modprobe dummy')
    await sh('echo >/tmp/talk; until [ -e /tmp/talked ]; do usleep 50000; done')
    await sh('while [ -e /proc/$(cat /tmp/pid) ]; do usleep 50000; done; [ ! -e /tmp/later ]')
  }
)
