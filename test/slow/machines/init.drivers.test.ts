/** Tests a container image that starts the init of busybox. test/slow/qemu/systemd.test.ts has systemd. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { exec, inside, meshOf, refused, remove, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const inittab = `::sysinit:/bin/mount -t tmpfs tmpfs /run
::respawn:/bin/su web -c 'exec sleep 1000'
::shutdown:/bin/sh -c 'sleep 1; echo stopped >>/root/log'
`
const layer = await layerOf([
  ['usr/sbin/init', readFileSync(busyboxPath)],
  ['sbin', '', { type: 'symlink', linkname: 'usr/sbin' }],
  ['etc/inittab', inittab, { mode: 0o644 }],
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:33:33::/:/bin/sh\n', { mode: 0o644 }],
  ['etc/group', 'root:x:0:\nweb:x:33:\n', { mode: 0o644 }],
  ['srv/web/secret', 'secret', { uid: 33, gid: 33, mode: 0o600 }],
  ['usr/share/deep/file', '', { mode: 0o644 }]
])
const archive = await dockerArchive({ layers: [layer], config: { Cmd: ['/sbin/init'] } })
// The standard input of a lab's command is a socket, which has no path to open.
succeeded(await home.runViolin(['image', 'import', '-', '--as', 'system'], { input: archive }))

const topology = (words: string): { readonly input: string } => ({
  input: `name: s\nlans: { a: { subnet: 10.0.1.0/24 } }\nhosts: { m: { lan: a, image: system, ${words} } }\n`
})
const kept = topology(`driver: ${vmDriver}, keep: true, run: 'echo started >>/root/log'`)
const sh = (script: string): Promise<string> => inside(home, 's/m', 'sh', '-c', script)
const plan = async (words: string): Promise<string> =>
  succeeded(await home.runViolin(['plan', '-'], topology(words))).stdout

test('`plan` says that an init gets a virtual machine with more memory, unless the file says otherwise', async () => {
  assert.match(await plan(''), /m: boots the init of its image in a virtual machine \(uml, 256 MiB\)/)
  // 96M is the default of other machines with this image.
  assert.match(await plan('memory: 96M'), /\(uml, 96 MiB\)/)
  assert.match(await plan('command: /start, boot: init'), /boots the init/)
  for (const words of ['boot: program', 'command: /start']) assert.doesNotMatch(await plan(words), /boots/)
})

test('a containerlab node that starts an init gets the same', async () => {
  const file = join(home.folder, 'c.clab.yml')
  writeFileSync(
    file,
    'name: c\ntopology:\n  nodes:\n    n: { kind: linux, image: example.org/some/web:1.2 }\n'
  )
  assert.match(await home.violin('plan', file), /n: boots the init/)
})

test('`netns` refuses `boot: init`, and warns of an init', async () => {
  refused(await home.runViolin(['plan', '-'], topology('driver: netns, boot: init')), /give m `driver: uml`/)
  const { stderr } = succeeded(await home.runViolin(['apply', '-'], topology('driver: netns')))
  assert.match(stderr, /its init is not the first process; use `driver: uml`/)
  await remove(home, 's')
})

test('the init is the first process, with the users and the owners of its image', async () => {
  succeeded(await home.runViolin(['apply', '-'], kept))
  assert.equal(await sh('cat /proc/1/comm; id -u; grep -c " /run tmpfs" /proc/mounts'), 'init\n0\n2')
  assert.match(await sh('ps -o user,ppid,comm'), /^web +1 sleep/m)
  assert.equal(await sh('stat -c "%u %a" /srv/web/secret /usr/share/deep/file'), '33 600\n0 644')
  assert.match(succeeded(await home.runViolin(['apply', '-'], kept)).stderr, /is unchanged/)
})

test('a restart and a `reboot` let the init stop its services, and kept files keep their owners', async () => {
  await sh('echo >/srv/new && chown web /srv/new && chmod 4710 /srv/new')
  await home.violin('restart', 's/m')
  assert.equal(await sh('cat /root/log'), 'started\nstopped\nstarted')
  await exec(home, 's/m', 'reboot')
  const log = () => exec(home, 's/m', 'cat', '/root/log')
  await until('the third start', log, ({ stdout }) => stdout === `${'started\nstopped\n'.repeat(2)}started\n`)
  assert.equal(await sh('stat -c "%U %a" /srv/new'), 'web 4710')
})

test('an init that cannot start is the reason of the failure', async () => {
  await remove(home, 's')
  const outcome = await home.runViolin(['apply', '-'], topology('command: /start, boot: init'))
  refused(outcome, /its init ended with status 127: .*\/start: not found/)
})

test('`run:` waits for the health check of an image with an init', async () => {
  await remove(home, 's')
  const check = { Test: ['CMD-SHELL', 'echo >>/tries; [ $(wc -l </tries) = 3 ]'] }
  const input = await dockerArchive({ layers: [layer], config: { Cmd: ['/sbin/init'], Healthcheck: check } })
  succeeded(await home.runViolin(['image', 'import', '-', '--as', 'system'], { input }))
  succeeded(await home.runViolin(['apply', '-'], topology(`driver: ${vmDriver}, run: cp /tries /seen`)))
  assert.equal(await sh('wc -l </seen'), '3')
})
