/** Tests VIOLIN's own images under QEMU on two hosts: services, files, vNICs, carriers, moves and `keep:`. */
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { inside, meshOf, remove, show, succeeded, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'

const patience = ['--timeout', '600s']
const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const host of lab.hosts) await giveRouterImage(host.folder)

const folder = join(home.folder, 'topology')
const large = randomBytes(2 * 2 ** 20)
mkdirSync(folder)
writeFileSync(join(folder, 'large'), large)
writeFileSync(
  join(folder, 'q.yaml'),
  `
name: q
lans: { a: { subnet: 10.0.1.0/24, cable: true }, b: { subnet: 10.0.2.0/24, mtu: 4000 }, c: { subnet: 10.0.3.0/24, mtu: 3000 } }
hosts:
  x: { lan: a, driver: netns, on: p1, shared: { /common: '' } }
  y: { lan: c, driver: netns, on: p2 }
  k: { lan: b, driver: qemu, nic: e1000, keep: true, files: { /data/large: large }, run: 'echo >>/root/boots' }
routers:
  r: { nics: [a, b], driver: qemu, routing: ospf, on: p1, shared: { /common: '' } }
`
)
succeeded(await home.runViolin(['apply', join(folder, 'q.yaml'), ...patience]))

const sh = (target: string, script: string): Promise<string> => inside(home, target, 'sh', '-c', script)

async function move(violin: string, name: string): Promise<void> {
  const { host } = (await show(home, violin)).entities.find((one) => one.name === name) ?? assert.fail()
  await home.violin('migrate', `${violin}/${name}`, '--to', host === 'p1' ? 'p2' : 'p1', ...patience)
}

test('a router forwards between virtio and e1000, with the MTU of each vLAN, and runs its services', async () => {
  await sh(
    'q/k',
    'ping -c 1 -W 20 x && ping -c 1 -W 20 -s 3900 10.0.2.2 && ip link show eth0 | grep "mtu 4000"'
  )
  assert.match(await sh('q/r', 'vtysh -c "show ip ospf interface eth1"'), /Area 0/)
})

test('the kernel loads its modules on demand', async () => {
  await sh('q/r', 'ip link add blue type vrf table 3 && nft add table inet own && modprobe sch_netem')
})

test('stored files arrive, and a shared folder is the same in a netns machine', async () => {
  assert.match(
    await sh('q/k', 'md5sum /data/large'),
    new RegExp(createHash('md5').update(large).digest('hex'))
  )
  await sh('q/r', 'echo hello >/common/note && chmod 600 /common/note')
  assert.equal(await sh('q/x', 'stat -c %a /common/note; cat /common/note'), '600\nhello')
})

test('a write to a shared folder reaches the host at once, so that a full disk can fail it', async () => {
  await sh('q/r', '{ echo early; setsid sleep 600 & } >/common/open 2>&1 </dev/null; sleep 1')
  assert.equal(await sh('q/x', 'cat /common/open'), 'early')
})

test('each end of a cable loses its carrier while the other is down', async () => {
  for (const [near, far] of [
    ['q/x', 'q/r'],
    ['q/r', 'q/x']
  ] as const)
    for (const state of ['down', 'up']) {
      await sh(near, `ip link set eth0 ${state}`)
      const matches = (text: string): boolean => text.includes('NO-CARRIER') === (state === 'down')
      await until(`the carrier of ${far}`, () => sh(far, 'ip link show eth0'), matches)
    }
})

test('vNICs of both models come and go without a restart', async () => {
  for (const [target, nic] of [
    ['q/r', 'eth2'],
    ['q/k', 'eth1']
  ] as const) {
    const bootId = await sh(target, 'cat /proc/sys/kernel/random/boot_id')
    for (const _ of [1, 2]) {
      await home.violin('nic', 'add', target, '--lan', 'c', ...patience)
      await sh(
        target,
        `grep -x 1 /sys/class/net/${nic}/carrier && ping -c 1 -W 20 -s 2972 -I ${nic} 10.0.3.1`
      )
      assert.equal(await sh(target, `cat /sys/class/net/${nic}/mtu`), '3000')
      await home.violin('nic', 'remove', target, nic, ...patience)
      await sh(target, `[ ! -e /sys/class/net/${nic} ]`)
    }
    assert.equal(await sh(target, 'cat /proc/sys/kernel/random/boot_id'), bootId)
  }
})

test('kept files survive a move', async () => {
  await move('q', 'k')
  assert.equal(await sh('q/k', 'wc -l </root/boots'), '2')
  await remove(home, 'q')
})

test('a machine without `keep:` moves with its changed files', async () => {
  const input = 'name: m\nlans: { a: { subnet: 10.0.1.0/24 } }\nhosts: { h: { lan: a, driver: qemu } }\n'
  succeeded(await home.runViolin(['apply', '-', ...patience], { input }))
  await sh('m/h', 'echo mine >/root/note')
  await move('m', 'h')
  assert.equal(await sh('m/h', 'cat /root/note'), 'mine')
})
