/** Tests a disk image of Debian with systemd and cloud-init, between machines of the other drivers on two hosts. */
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { exec, inside, meshOf, show, succeeded, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { debianDisk } from './debian-disk.ts'

/** An emulated boot takes two minutes on an idle computer. */
const timeoutMs = 1_800_000
const disk = await debianDisk()
const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const host of lab.hosts) await giveRouterImage(host.folder)
await home.violin('image', 'import', disk, '--as', 'debian')

const topology = (words: string, moreNics = ''): string => `
name: os
lans:
  a: { subnet: 10.0.1.0/24 }
  b: { subnet: 10.0.2.0/24 }
  c: { subnet: 10.0.3.0/24 }
  d: { subnet: 10.0.4.0/24, gateway: n }
hosts: { x: { lan: a, driver: netns, on: p1 }, y: { lan: d, driver: netns, on: p2 } }
routers:
  u: { nics: [a, b], routing: ospf, driver: uml, on: p1 }
  n: { nics: [c, d], routing: ospf, driver: netns, on: p2 }
  vm:
    { nics: [b, c${moreNics}], routing: ospf, driver: qemu, image: debian, keep: true, ${words},
      files: { /srv/data: data },
      env: { GREETING: "it's me" }, run: 'echo "$GREETING" >>/root/boots' }
`

const folder = join(home.folder, 'topology')
/** Too large for the record, so it is a file of its own on the seed. */
const data = randomBytes(2 * 2 ** 20)
mkdirSync(folder)
writeFileSync(join(folder, 'data'), data)

async function start(content: string): Promise<void> {
  const path = join(folder, 'os.yaml')
  writeFileSync(path, content)
  succeeded(await home.runViolin(['apply', path, '--yes', '--timeout', '1800s'], { timeoutMs }))
}

async function reaches(from: string, address: string): Promise<void> {
  const ping = () => exec(home, from, 'ping', '-c', '1', '-W', '5', address)
  await until(`${from} reaches ${address}`, ping, ({ status }) => status === 0, 300_000)
}

test('it routes with OSPF between a uml and a netns router, and has no warning', async () => {
  await start(topology('on: p1'))
  await reaches('os/x', 'y')
  assert.match(
    await inside(home, 'os/vm', 'ip', 'route'),
    /10\.0\.1\.0\/24 .*proto ospf[^]*10\.0\.4\.0\/24 .*proto ospf/
  )
  assert.equal(
    await inside(home, 'os/vm', 'sh', '-c', 'cat /proc/1/comm /root/boots; hostname'),
    "systemd\nit's me\nvm"
  )
  assert.deepEqual(
    (await show(home, 'os')).entities.flatMap(({ warnings = [] }) => warnings),
    []
  )
})

test('its boot waits for no network, and no unit fails', async () => {
  const script = `systemctl is-system-running --wait; cloud-init status; networkctl --no-legend list 'eth*'
    grep -o 'Applying network configuration from ds.*' /var/log/cloud-init.log; ! command -v qemu-ga`
  assert.match(
    await inside(home, 'os/vm', 'sh', '-c', script),
    /^running\nstatus: done\n(.* routable +unmanaged\n){2}Applying .*'10\.0\.2\.\d+\/24'/
  )
})

test('exec keeps the streams and the status apart, and cp copies in both directions', async () => {
  const script = 'cat; echo aside >/dev/stderr; exit 7'
  const outcome = await home.runViolin(['exec', 'os/vm', '--', 'sh', '-c', script], { input: 'typed\n' })
  assert.deepEqual([outcome.stdout, outcome.stderr, outcome.status], ['typed\n', 'aside\n', 7])
  const sent = join(home.folder, 'sent')
  const received = join(home.folder, 'received')
  writeFileSync(sent, randomBytes(4 * 2 ** 20))
  await home.violin('cp', sent, 'os/vm:/root/file')
  await home.violin('cp', 'os/vm:/root/file', received)
  assert.ok(readFileSync(received).equals(readFileSync(sent)))
})

test('it has the files of the topology', async () => {
  const digest = createHash('md5').update(data).digest('hex')
  assert.equal(await inside(home, 'os/vm', 'md5sum', '/srv/data'), `${digest}  /srv/data`)
})

test('exec -t has a terminal', async () => {
  const command = home.violinArgv('exec', '-t', 'os/vm', '--', 'tty').join(' ')
  const child = home.spawn(['script', '-qefc', command, '/dev/null'])
  assert.match(await text(child.stdout ?? assert.fail()), /\/dev\/pts\/\d/)
})

test('a vNIC is added without a restart', async () => {
  await start(topology('on: p1', ', { lan: d, ip: 10.0.4.77 }'))
  await reaches('os/y', '10.0.4.77')
  assert.match(await inside(home, 'os/vm', 'ip', '-br', 'addr', 'show', 'eth2'), /10\.0\.4\.77/)
  assert.equal(await inside(home, 'os/vm', 'cat', '/root/boots'), "it's me")
})

test('it moves with its disk to a host without the image, and boots there by UEFI', async () => {
  await start(topology('on: p2, firmware: uefi'))
  const script = 'ls -d /sys/firmware/efi; wc -l </root/boots; wc -c </root/file'
  assert.equal(await inside(home, 'os/vm', 'sh', '-c', script), `/sys/firmware/efi\n2\n${4 * 2 ** 20}`)
  await reaches('os/x', 'y')
})
