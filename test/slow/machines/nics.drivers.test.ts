/** Adds and removes vNICs of running machines, without interrupting any connection. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { frrPath } from '#core/routing/config-paths.ts'
import { vmDriver } from '../../support/drivers.ts'
import { isAnswered } from '../../support/failures.ts'
import { exec, inside, sharedMesh, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await sharedMesh()
const here = lab.host('p1')
const there = lab.host('p2')

const topology = `
name: net
lans:
  lan1: { subnet: 10.0.1.0/24 }
  lan2: { subnet: 10.0.2.0/24 }
  lan3: { subnet: 10.0.3.0/24 }
hosts:
  a: { lan: lan1, on: p1 }
  b: { lan: lan2, on: p2, driver: netns }
  c: { lan: lan3, on: p2, driver: netns }
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }], on: p1 }
`

/** A TCP connection between two entities with a line every 20 ms. */
class Flow implements AsyncDisposable {
  readonly #listener
  readonly #sender
  lines = 0

  constructor(from: string, to: string, address: string) {
    this.#listener = here.spawn(here.violinArgv('exec', to, '--', 'nc', '-l', '-p', '5000'))
    this.#listener.stdout?.on(
      'data',
      (chunk: Buffer) => (this.lines += chunk.toString().split('\n').length - 1)
    )
    const script = `until (while echo tick; do usleep 20000; done) | nc ${address} 5000; do :; done`
    this.#sender = here.spawn(here.violinArgv('exec', from, '--', 'sh', '-c', script))
  }

  /** Resolves after `more` further lines. Throws if the connection ends. */
  async goesOn(more = 50): Promise<void> {
    const wanted = this.lines + more
    await until(
      `${wanted} lines`,
      () => new Promise((resolve) => setImmediate(() => resolve(this.lines))),
      (lines) => (lines as number) >= wanted || this.#listener.exitCode !== null
    )
    assert.equal(this.#listener.exitCode, null, 'the connection ended')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of [this.#sender, this.#listener]) {
      if (child.exitCode !== null) continue
      child.kill('SIGTERM')
      await new Promise((resolve) => child.once('close', resolve))
    }
  }
}

const bootId = (entity: string): Promise<string> =>
  inside(here, `net/${entity}`, 'cat', '/proc/sys/kernel/random/boot_id')
const reaches = async (): Promise<boolean> =>
  isAnswered(await exec(here, 'net/c', 'ping', '-c', '1', '-W', '2', '10.0.1.1'))
const namesOf = async (entity: string): Promise<(string | undefined)[]> => {
  const found = (await show(here, 'net')).entities.find(({ name }) => name === entity)
  return (found?.nics ?? []).map(({ name, lan, ips, up }) => `${name} ${lan} ${ips.join()} ${up}`)
}

test('a vLAN is added to a running router and removed without interrupting connections', async () => {
  succeeded(await here.runViolin(['apply', '-'], { input: topology }))
  const before = await bootId('r')
  await using flow = new Flow('net/a', 'net/b', '10.0.2.1')
  await flow.goesOn(5)
  assert.equal(await reaches(), false)
  const added = succeeded(
    await here.runViolin(['nic', 'add', 'net/r', '--lan', 'lan3', '--ip', '10.0.3.9/24'])
  )
  assert.match(added.stderr, /added eth2 of r on lan3: 10\.0\.3\.9\/24/)
  await flow.goesOn()
  assert.deepEqual(await namesOf('r'), [
    'eth0 lan1 10.0.1.2/24 true',
    'eth1 lan2 10.0.2.2/24 true',
    'eth2 lan3 10.0.3.9/24 true'
  ])
  // All others got the route.
  await until('c reaches a', reaches, (does) => does)
  await flow.goesOn()
  succeeded(await here.runViolin(['nic', 'remove', 'net/r', 'eth2']))
  assert.equal(await reaches(), false)
  assert.doesNotMatch(await inside(here, 'net/r', 'ip', 'link'), /eth2/)
  await flow.goesOn()
  // Works repeatedly, since removed devices can be used again.
  for (let turn = 0; turn < 2; turn++) {
    succeeded(await here.runViolin(['nic', 'add', 'net/r', '--lan', 'lan3']))
    await until('c reaches a', reaches, (does) => does)
    succeeded(await here.runViolin(['nic', 'remove', 'net/r', 'eth2']))
  }
  await flow.goesOn()
  assert.equal(await bootId('r'), before)
})

test('a vNIC is added to a running namespace and removed', async () => {
  succeeded(await here.runViolin(['nic', 'add', 'net/b', '--lan', 'lan3']))
  assert.deepEqual(await namesOf('b'), ['eth0 lan2 10.0.2.1/24 true', 'eth1 lan3 10.0.3.2/24 true'])
  succeeded(await exec(here, 'net/b', 'ping', '-c', '1', '-W', '5', 'c'))
  succeeded(await here.runViolin(['nic', 'remove', 'net/b', 'eth0']))
  assert.deepEqual(await namesOf('b'), ['eth1 lan3 10.0.3.2/24 true'])
  succeeded(await exec(here, 'net/b', 'ping', '-c', '1', '-W', '5', 'c'))
})

test('`nic` names a machine on another host that restarts because it cannot take its new routes', async () => {
  await inside(here, 'net/c', 'ip', 'address', 'flush', 'dev', 'eth0')
  const { stderr } = succeeded(await here.runViolin(['nic', 'add', 'net/r', '--lan', 'lan3']))
  assert.match(stderr, /c: it restarted, because the live change to version \d+ failed: .*unreachable/)
  assert.match(stderr, /c: it started without the files/)
})

test('a stopped machine starts with the vNIC that it got meanwhile', async () => {
  await here.violin('stop', 'net/c')
  await here.violin('nic', 'add', 'net/c', '--lan', 'lan2')
  await here.violin('start', 'net/c')
  await inside(here, 'net/c', 'ip', 'link', 'show', 'eth1')
})

const spoken = `
name: spoken
defaults: { driver: netns, image: router }
lans:
  left: { subnet: 10.1.0.0/24 }
  wide: { subnet: 10.2.0.0/24 }
  right: { subnet: 10.3.0.0/24 }
  far: { subnet: 10.4.0.0/24 }
hosts:
  a: { lan: left, on: p1 }
  b: { lan: right, on: p1 }
  c: { lan: far, on: p1 }
routers:
  r: { nics: [{ lan: left }, { lan: wide }], on: p1, routing: ospf, driver: ${vmDriver} }
  s: { nics: [{ lan: wide }, { lan: right }], on: p1, routing: ospf }
  t: { lan: far, on: p1, routing: ospf }
`

test('OSPF routers announce an added vLAN, and peer with a new router', async () => {
  succeeded(await here.runViolin(['apply', '-'], { input: spoken }))
  const reaches = async (to: string): Promise<boolean> =>
    (await exec(here, 'spoken/a', 'ping', '-c', '1', '-W', '2', to)).status === 0
  await until(
    'a reaches b',
    () => reaches('10.3.0.1'),
    (does) => does
  )
  const pids = (): Promise<string> => inside(here, 'spoken/r', 'sh', '-c', 'cat /var/run/frr/*.pid')
  const before = await pids()
  await using flow = new Flow('spoken/a', 'spoken/b', '10.3.0.1')
  await flow.goesOn(5)
  succeeded(await here.runViolin(['nic', 'add', 'spoken/r', '--lan', 'far']))
  await until(
    'a reaches c',
    () => reaches('10.4.0.1'),
    (does) => does
  )
  await flow.goesOn()
  // A vLAN with three routers needs another configuration than one with two.
  assert.match(await inside(here, 'spoken/s', 'vtysh', '-c', 'show ip ospf interface eth0'), /POINTOPOINT/)
  succeeded(await here.runViolin(['nic', 'add', 'spoken/t', '--lan', 'wide']))
  const neighbours = (): Promise<string> => inside(here, 'spoken/t', 'vtysh', '-c', 'show ip ospf neighbor')
  await until('t has three adjacencies', neighbours, (text) => text.match(/Full\//g)?.length === 3)
  assert.match(await inside(here, 'spoken/s', 'vtysh', '-c', 'show ip ospf interface eth0'), /BROADCAST/)
  await flow.goesOn()
  succeeded(await here.runViolin(['nic', 'remove', 'spoken/r', 'eth2']))
  // The other route remains.
  await until(
    'a reaches c',
    () => reaches('10.4.0.1'),
    (does) => does
  )
  await flow.goesOn()
  assert.equal(await pids(), before)
})

test('a change of vNICs keeps a configuration of FRR that the user has saved or edited', async () => {
  const statement = 'ip prefix-list mine seq 5 permit any'
  await inside(here, 'spoken/r', 'vtysh', '-c', 'configure', '-c', statement, '-c', 'do write')
  await inside(here, 'spoken/t', 'sh', '-c', `echo ${statement} >>${frrPath}`)
  await here.violin('nic', 'add', 'spoken/r', '--lan', 'far')
  const saved = await inside(here, 'spoken/r', 'cat', frrPath)
  assert.ok(saved.includes(statement) && saved.includes('interface eth2'), saved)
  await here.violin('nic', 'remove', 'spoken/r', 'eth2')
  await inside(here, 'spoken/t', 'grep', statement, `/var/lib/violin/replaced${frrPath}`)
})

test('`apply` and `wait` do not succeed before a live change has ended', async () => {
  const signal = (name: string) =>
    inside(here, 'spoken/s', 'sh', '-c', `kill -${name} $(cat /var/run/frr/ospfd.pid)`)
  // vtysh waits for this daemon.
  await signal('STOP')
  refused(await here.runViolin(['apply', '-', '--timeout', '2s'], { input: spoken }), /is not running after/)
  refused(await here.runViolin(['wait', 'spoken', '--timeout', '500ms']), /\bs (is|are) changing/)
  await signal('CONT')
  await here.violin('wait', 'spoken')
  await remove(here, 'spoken')
})

const served = `
name: served
driver: netns
lans:
  lan1: { subnet: 10.5.1.0/24, dhcp: true, dns: true }
  lan2: { subnet: 10.5.2.0/24, dhcp: s, gateway: r }
  lan3: { subnet: 10.5.3.0/24 }
hosts:
  a: { lan: lan1, on: p1 }
  b: { lan: lan3, on: p2 }
  c: { lan: lan3, on: p2 }
  m: { lan: lan1, ip: 10.5.1.5, on: p2, driver: ${vmDriver} }
routers:
  r: { nics: [{ lan: lan1, ip: 10.5.1.9 }, { lan: lan2 }], on: p1, driver: ${vmDriver} }
  s: { nics: [{ lan: lan2 }, { lan: lan3 }], on: p1 }
`

test('adding hosts updates DHCP and DNS without interrupting connections', async () => {
  succeeded(await here.runViolin(['apply', '-'], { input: served }))
  const bootOfR = (): Promise<string> => inside(here, 'served/r', 'cat', '/proc/sys/kernel/random/boot_id')
  const before = await bootOfR()
  for (const name of ['s', 'c']) await inside(here, `served/${name}`, 'touch', '/tmp/here')
  const address = (name: string): Promise<string> =>
    until(
      `the address of ${name}`,
      () => exec(here, 'served/a', 'nslookup', name).then(({ stdout }) => stdout),
      (text) => /\nName:\s+\S+\nAddress/.test(text)
    )
  assert.match(await address('r'), /\nName:\s+r\.served\nAddress: 10\.5\.1\.9\n\n/)
  await using flow = new Flow('served/a', 'served/b', '10.5.3.1')
  await flow.goesOn(5)
  succeeded(await here.runViolin(['nic', 'add', 'served/c', '--lan', 'lan1', '--ip', '10.5.1.200']))
  succeeded(await here.runViolin(['nic', 'add', 'served/c', '--lan', 'lan2']))
  await address('c')
  await flow.goesOn()
  await here.violin('offer', 'served/lan1', '--to', 'p2')
  await there.violin('attach', 'served/lan1', '--vhost', 'web', '--driver', 'netns')
  assert.match(await address('web'), /10\.5\.1\.2\n/)
  await flow.goesOn()
  const attached = there.spawn(there.violinArgv('attach', 'served/lan1', '--ip', 'dhcp'))
  assert.match(await address('p2'), /10\.5\.1\.(1[5-9]\d|2\d\d)\n/)
  // Their name files do not contain it.
  for (const name of ['m', 'web'])
    succeeded(await exec(there, `served/${name}`, 'ping', '-c', '1', '-W', '5', 'p2'))
  attached.kill('SIGINT')
  await new Promise((resolve) => attached.once('close', resolve))
  await there.violin('detach', 'served/web')
  await flow.goesOn()
  assert.equal(await bootOfR(), before)
  await inside(here, 'served/s', 'ls', '/tmp/here')
  // A machine that is added later uses DHCP, and gets the address in the record.
  const lease = await inside(here, 'served/c', 'sh', '-c', 'udhcpc -i eth1 -n -q -f -s /bin/true 2>&1')
  assert.match(lease, /10\.5\.1\.200/)
  // It learned its name server when it was connected.
  await inside(here, 'served/c', 'ping', '-c', '1', '-W', '5', 'm.served')
  await inside(there, 'served/c', 'ls', '/tmp/here')
  await remove(here, 'served')
})

test('rejects impossible changes of vNICs', async () => {
  refused(await here.runViolin(['nic', 'add', 'net/r', '--lan', 'lan9']), /no vLAN lan9/)
  refused(await here.runViolin(['nic', 'add', 'net/x', '--lan', 'lan1']), /no machine x/)
  refused(await here.runViolin(['nic', 'add', 'net/a', '--lan', 'lan2', '--ip', '10.9.9.9']), /10\.9\.9\.9/)
  refused(await here.runViolin(['nic', 'remove', 'net/a', 'eth7']), /no vNIC eth7/)
  refused(await there.runViolin(['nic', 'remove', 'net/a', 'eth0']), /belongs to p1/)
})
