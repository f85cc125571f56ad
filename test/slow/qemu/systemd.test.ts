/** Tests a container image of Debian that starts systemd, in both kinds of virtual machines on two hosts. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, describe, test } from 'node:test'
import { exec, inside, meshOf, remove, show, succeeded, until } from '../../support/world.ts'
import { systemdImage } from './systemd-image.ts'

const timeoutMs = 900_000
const patience = ['--timeout', '900s']
const image = await systemdImage()
const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const violin = async (...words: readonly string[]): Promise<unknown> =>
  succeeded(await home.runViolin(words, { timeoutMs }))
await violin('image', 'import', image, '--as', 'debian')

const sh = (script: string): Promise<string> => inside(home, 's/m', 'sh', '-c', script)
const machine = async () => (await show(home, 's')).entities.find(({ name }) => name === 'm') ?? assert.fail()
const bootLog = 'secret of alice\nno secret of bob\n'

async function start(words: string): Promise<void> {
  const input = `
name: s
lans: { a: { subnet: 10.0.1.0/24 }, b: { subnet: 10.0.2.0/24 }, c: { subnet: 10.0.3.0/24 } }
routers: { r: { nics: [a, b, c], driver: netns } }
hosts:
  x: { lan: b, driver: netns }
  m: { lan: a, image: debian, files: { /etc/note: "hello\\n" }, run: 'systemctl is-active bob >/root/ran', ${words} }
`
  succeeded(await home.runViolin(['apply', '-', ...patience], { input, timeoutMs }))
}

async function move(): Promise<void> {
  await violin('migrate', 's/m', '--to', (await machine()).host === 'p1' ? 'p2' : 'p1', ...patience)
}

for (const driver of ['uml', 'qemu'])
  describe(driver, () => {
    test('systemd is the first process and starts all units, before `run:`', async () => {
      await start(`driver: ${driver}, keep: true`)
      assert.equal(
        await sh('cat /proc/1/comm; systemctl is-system-running; cat /root/ran /etc/note; id -u'),
        'systemd\nrunning\nactive\nhello\n0'
      )
      assert.deepEqual((await machine()).warnings ?? [], [])
    })

    test('two services have their own users, control groups and files', async () => {
      for (const user of ['alice', 'bob']) {
        const process = await sh(`ps -o user=,cgroup:60= -p $(systemctl show -P MainPID ${user})`)
        assert.deepEqual(process.split(/ +/), [user, `0::/system.slice/${user}.service`])
        assert.equal(await sh(`stat -c '%U %a' /srv/${user} /srv/${user}/secret`), `${user} 700\n${user} 600`)
      }
      assert.equal(await sh('cat /srv/*/log'), `${bootLog}no secret of alice\nsecret of bob`)
      assert.equal(await sh('find /etc /usr/bin /usr/share /var -user nobody'), '')
    })

    test('a control group limits the memory of its unit', async () => {
      const limited = 'systemd-run -q --wait -p MemoryMax=20M dd if=/dev/zero of=/dev/null count=1'
      await sh(`${limited} bs=1M && ! ${limited} bs=40M && systemctl reset-failed`)
    })

    test('setuid programs and capabilities of files work, and a router leads to another vLAN', async () => {
      assert.equal(await sh('runuser -u alice -- sudo -n id -u'), '0')
      await sh('sysctl -w net.ipv4.ping_group_range="1 0" && runuser -u bob -- ping -c 1 -W 20 x')
    })

    test('`cp` and `console` reach the system', async () => {
      const sent = join(home.folder, 'sent')
      const back = join(home.folder, `back-${driver}`)
      writeFileSync(sent, 'content')
      await violin('cp', sent, 's/m:/srv/copied')
      await violin('cp', 's/m:/srv/copied', back)
      assert.equal(readFileSync(back, 'utf8'), 'content')
      const child = home.spawn(['script', '-qec', home.violinArgv('console', 's/m').join(' '), '/dev/null'])
      child.stdin?.write('echo first-$(cat /proc/1/comm); exit\r')
      assert.match(await text(child.stdout ?? assert.fail()), /first-systemd/)
    })

    test('a vNIC comes and goes while systemd runs', async () => {
      const bootId = await sh('cat /proc/sys/kernel/random/boot_id')
      await violin('nic', 'add', 's/m', '--lan', 'c', ...patience)
      await sh('ping -c 1 -W 20 -I eth1 10.0.3.1')
      await violin('nic', 'remove', 's/m', 'eth1', ...patience)
      assert.equal(await sh('[ ! -e /sys/class/net/eth1 ] && cat /proc/sys/kernel/random/boot_id'), bootId)
    })

    test('systemd stops its services at a move and at `reboot`, and kept files keep their owners', async () => {
      await sh('install -o bob -m 4710 /dev/null /srv/new && setcap cap_net_raw=ep /srv/new')
      await move()
      assert.equal(await sh('cat /srv/alice/log'), `${bootLog}stopped\n${bootLog}`.trimEnd())
      await exec(home, 's/m', 'reboot')
      const log = () => exec(home, 's/m', 'cat', '/srv/alice/log')
      const expected = [bootLog, bootLog, bootLog].join('stopped\n')
      await until('the third start', log, ({ stdout }) => stdout === expected, timeoutMs)
      assert.equal(await sh('stat -c "%U %a" /srv/new; getcap /srv/new'), 'bob 4710\n/srv/new cap_net_raw=ep')
      await remove(home, 's')
    })
  })

test('without `keep:`, changed files move with their owners', async () => {
  await start('')
  await sh('install -o bob -m 640 /dev/null /srv/new')
  await move()
  assert.equal(
    await sh('stat -c "%U %a" /srv/new /srv/alice /srv/alice/log; systemctl is-system-running'),
    'bob 640\nalice 700\nalice 644\nrunning'
  )
  await remove(home, 's')
})

test('a failed unit is a warning, and `poweroff` ends a machine with `restart: never`', async () => {
  const input = `name: s\nlans: { a: {} }
hosts: { m: { lan: a, image: debian, restart: never, files: { /usr/local/bin/serve: "#!/bin/false\\n" } } }`
  succeeded(await home.runViolin(['apply', '-', ...patience], { input, timeoutMs }))
  assert.deepEqual((await machine()).warnings, ['units of systemd have failed: alice.service bob.service'])
  await exec(home, 's/m', 'poweroff')
  await until('its end', machine, ({ reason }) => reason === 'it was powered off from inside')
})

test('copied and kept files in /tmp survive the boot, even if the image mounts a tmpfs there', async () => {
  const mount = '[Mount]\\nWhat=tmpfs\\nWhere=/tmp\\nType=tmpfs\\n'
  const input = `name: t\nlans: { a: {} }
hosts:
  m:
    lan: a
    image: debian
    keep: true
    files: { /tmp/copied: "copied\\n" }
    run: printf '${mount}' >/lib/systemd/system/tmp.mount; ln -sf ../tmp.mount /lib/systemd/system/local-fs.target.wants`
  succeeded(await home.runViolin(['apply', '-', ...patience], { input, timeoutMs }))
  await inside(home, 't/m', 'sh', '-c', 'cat /tmp/copied && echo kept >/tmp/kept')
  await violin('restart', 't/m', ...patience)
  assert.equal(
    await inside(home, 't/m', 'sh', '-c', 'cat /tmp/copied /tmp/kept; systemctl is-system-running'),
    'copied\nkept\nrunning'
  )
  await remove(home, 't')
})
