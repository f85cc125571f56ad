/** The services of packages run in built images, by their units and with their accounts. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ImageStore } from '#images/store.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { apply, exec, inside, meshOf, remove, until } from '../../support/world.ts'

const mesh = await meshOf('p1')
after(() => mesh[Symbol.asyncDispose]())
const home = mesh.host('p1')
const packages = [
  'lighttpd',
  'redis-server',
  'mosquitto',
  'bird2',
  'nginx-light',
  'openssh-server',
  'unbound',
  'dns-root-data',
  'isc-dhcp-server'
]
const hash = await giveRouterImage(home.folder, packages)
await new ImageStore(join(home.folder, 'images')).name('course', hash)

const sh = (script: string): Promise<string> => inside(home, 'lab/a', 'sh', '-ec', script)

/** Each probe succeeds only while its service runs. */
const services = [
  { name: 'redis', program: 'redis-server', account: 'redis', probe: 'redis-cli save' },
  { name: 'mosquitto', program: 'mosquitto', account: 'mosquitto', probe: 'nc.openbsd -z localhost 1883' },
  { name: 'bird', program: 'bird', account: 'bird', probe: 'birdc show status' },
  { name: 'nginx', program: 'nginx', account: 'www-data', probe: 'curl -s localhost' },
  { name: 'lighttpd', program: 'lighttpd', account: 'www-data', probe: 'curl -s localhost' },
  { name: 'unbound', program: 'unbound', account: 'unbound', probe: 'nc.openbsd -z localhost 53' },
  { name: 'ssh', program: 'sshd', account: 'root', probe: 'nc.openbsd -z localhost 22' }
]

const machines = {
  netns: 'driver: netns',
  'netns without users': 'driver: netns, users: false',
  uml: 'driver: uml, memory: 256M'
}

const ownUnit = String.raw`[Service]\r\nUser = redis\r\nEnvironment="WORDS=two words"\r\nRuntimeDirectory=own\r
ExecStartPre=-/bin/false\r\nExecStart=/bin/sh -c \\\r\n  'echo "$WORDS %i" >/run/own/said; exec sleep 1000'\r\n`

for (const [kind, settings] of Object.entries(machines))
  test(`systemctl runs the services of packages: ${kind}`, async (t) => {
    t.after(() => remove(home, 'lab'))
    await apply(
      home,
      `name: lab\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l, image: course, ${settings} } }`
    )
    const hasUsers = !settings.includes('users: false')
    // lighttpd refuses an account with the id of root.
    for (const { name, program, account, probe } of services.filter(
      (one) => hasUsers || one.name !== 'lighttpd'
    ))
      await t.test(name, async () => {
        const untilAnswers = `timeout 10 sh -c 'until ${probe}; do sleep 0.1; done' >&2`
        const script = `systemctl start ${name}; ${untilAnswers}; systemctl is-active ${name}
          pgrep -u ${account} ${program} >&2
          service ${name} restart; ${untilAnswers}; systemctl status ${name} >&2
          systemctl stop ${name}; systemctl is-active ${name} || :; ${probe} >&2 || echo ended`
        assert.equal(await sh(script), 'active\ninactive\nended')
      })

    await t.test('a service without a unit runs by its init script', async () => {
      const script = `echo 'subnet 10.0.0.0 netmask 255.255.255.0 {}' >/etc/dhcp/dhcpd.conf
        sed -i 's/v4=""/v4=eth0/' /etc/default/isc-dhcp-server
        systemctl start isc-dhcp-server >&2; systemctl is-active isc-dhcp-server
        /etc/init.d/isc-dhcp-server stop >&2; systemctl is-active isc-dhcp-server || pidof dhcpd || echo ended`
      assert.equal(await sh(script), 'active\ninactive\nended')
    })

    await t.test('accounts have their own ids where the machine has users', async () => {
      assert.equal(await sh('id -u www-data'), hasUsers ? '33' : '0')
    })

    await t.test('a failed start prints its cause', async () => {
      await sh('echo nonsense >/etc/mosquitto/conf.d/bad.conf')
      const { status, stdout, stderr } = await exec(home, 'lab/a', 'systemctl', 'start', 'mosquitto')
      assert.equal(status, 1)
      assert.match(stdout + stderr, /start of mosquitto failed.*nonsense/s)
    })

    await t.test("a user's own unit runs, also with the line ends of Windows", async () => {
      const write = 'mkdir -p /etc/systemd/system; printf %b "$0" >/etc/systemd/system/own@.service'
      await inside(home, 'lab/a', 'sh', '-ec', write, ownUnit)
      const script = `systemctl start own@first; timeout 10 sh -c 'until [ -s /run/own/said ]; do sleep 0.1; done'
        cat /run/own/said; systemctl stop own@first; ! pgrep -f 'sleep 100[0]$'`
      assert.equal(await sh(script), 'two words first')
    })
  })

for (const driver of ['netns', 'uml'])
  test(`routers with a built image find their routes by OSPF: ${driver}`, async (t) => {
    t.after(() => remove(home, 'lab'))
    await apply(
      home,
      `name: lab
defaults: { driver: ${driver} }
lans: { left: { subnet: 10.0.1.0/24 }, middle: { subnet: 10.0.2.0/24 }, right: { subnet: 10.0.3.0/24 } }
hosts: { a: { lan: left }, b: { lan: right } }
routers:
  r1: { nics: [{ lan: left }, { lan: middle }], image: course, routing: ospf }
  r2: { nics: [{ lan: middle }, { lan: right }], image: course, routing: ospf }`
    )
    await until(
      'a reply',
      () => exec(home, 'lab/a', 'ping', '-c', '1', '-W', '1', 'b'),
      ({ status }) => status === 0
    )
  })
