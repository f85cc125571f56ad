/** The services of labs run on built images: BIND and Apache in Kathará, and FRR in containerlab's kind `frr`. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { ImageStore } from '#images/store.ts'
import { writeFiles } from '../../daemon/up.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { apply, exec, inside, meshOf, remove, succeeded, until } from '../../support/world.ts'

const mesh = await meshOf('p1')
after(() => mesh[Symbol.asyncDispose]())
const home = mesh.host('p1')
const hash = await giveRouterImage(home.folder, ['bind9', 'apache2'])
const builtFrr = 'quay.io/frrouting/frr:containerlab-built'
for (const image of ['kathara/bind', 'kathara/apache', builtFrr])
  await new ImageStore(join(home.folder, 'images')).name(imageNameOf(image), hash)

/** Returns the notes and warnings. */
async function startLab(driver: string, files: Readonly<Record<string, string>>): Promise<string> {
  const folder = writeFiles(join(home.folder, '..', `${driver}-${Object.keys(files)[0]}.lab`), files)
  const flags = ['--name', 'lab', '--driver', driver, '--pull', 'never']
  return succeeded(await home.runViolin(['apply', folder, ...flags])).stderr
}

async function untilPrinted(machine: string, script: string, pattern: RegExp): Promise<void> {
  const run = () => exec(home, `lab/${machine}`, 'sh', '-c', script)
  await until(script, run, ({ stdout }) => pattern.test(stdout))
}

const zone = '$TTL 60\n@ SOA ns root 1 60 60 60 60\n@ NS ns\nns A 10.0.0.1\nwww A 10.0.0.2\n'
const katharaLab = {
  'lab.conf': 'dns[0]=A\ndns[image]=kathara/bind\nweb[0]=A\nweb[image]=kathara/apache\n',
  'dns.startup': 'ip address add 10.0.0.1/24 dev eth0\nsystemctl start bind9\n',
  'dns/etc/bind/named.conf.local': 'zone "shop.test" { type primary; file "/etc/bind/db.shop"; };\n',
  'dns/etc/bind/db.shop': zone,
  'web.startup': 'ip address add 10.0.0.2/24 dev eth0\nsystemctl restart apache2.service\n',
  'web/etc/resolv.conf': 'nameserver 10.0.0.1\n',
  'web/var/www/html/index.html': 'welcome\n'
}

/** Stops a service that runs, and starts it in each way. */
async function assertControlled(machine: string, service: string): Promise<void> {
  const script = `systemctl is-active $0; systemctl reload $0 >&2; systemctl stop $0 >&2
    systemctl is-active $0 || echo $?; /etc/init.d/$0 start >&2; service $0 restart >&2; systemctl start $0 >&2
    systemctl is-active $0; systemctl start absent || echo $?`
  assert.equal(
    await inside(home, `lab/${machine}`, 'sh', '-ec', script, service),
    'active\ninactive\n3\nactive\n5'
  )
}

const frrLab = `name: lab
topology:
  kinds: { frr: { image: "quay.io/frrouting/frr:containerlab-10.7.1", daemons: [ospfd] } }
  nodes:
    edge: { kind: frr, startup-config: edge.conf }
    inner: { kind: frr, startup-config: inner.conf }
    built: { kind: frr, startup-config: built.conf, image: "${builtFrr}" }
    all: { kind: frr, daemons: [] }
  links: [{ endpoints: ["edge:eth1", "inner:eth1"] }, { endpoints: ["inner:eth2", "built:eth1"] }]
`
const ospfOn = (nic: string, address: string): string =>
  `interface ${nic}\n ip address ${address}/24\n ip ospf area 0\n ip ospf network point-to-point\n ip ospf hello-interval 1\n`

for (const driver of ['netns', 'uml']) {
  test(`systemctl runs BIND and Apache: ${driver}`, async (t) => {
    t.after(() => remove(home, 'lab'))
    assert.doesNotMatch(await startLab(driver, katharaLab), /ended with status/)
    await untilPrinted('web', 'curl -s http://www.shop.test', /^welcome$/m)
    await assertControlled('dns', 'named')
    await assertControlled('web', 'apache2')
    await untilPrinted('web', 'curl -s http://www.shop.test', /^welcome$/m)
    await inside(home, 'lab/dns', 'rndc', 'flush')
  })

  test(`the kind frr runs its daemons, and follows the default route of OSPF: ${driver}`, async (t) => {
    t.after(() => remove(home, 'lab'))
    const output = await startLab(driver, {
      'lab.clab.yml': frrLab,
      'edge.conf': `${ospfOn('eth1', '10.0.1.1')}interface lo\n ip address 192.0.2.1/32\nrouter ospf\n default-information originate always\n`,
      'inner.conf': `${ospfOn('eth1', '10.0.1.2')}${ospfOn('eth2', '10.0.2.1')}router ospf\n`,
      'built.conf': `${ospfOn('eth1', '10.0.2.2')}router ospf\n`
    })
    assert.doesNotMatch(output, /not imported|did not start|ended with status/)
    await untilPrinted('built', 'ping -c 1 -W 1 192.0.2.1', / 0% packet loss/)
    const daemonsOf = async (machine: string): Promise<string[]> =>
      (await inside(home, `lab/${machine}`, 'vtysh', '-c', 'show daemons')).trim().split(' ').toSorted()
    assert.deepEqual(await daemonsOf('inner'), ['mgmtd', 'ospfd', 'staticd', 'zebra'])
    assert.deepEqual(await daemonsOf('built'), ['mgmtd', 'ospfd', 'staticd', 'watchfrr', 'zebra'])
    assert.equal((await daemonsOf('all')).length, 20)
    assert.equal(await inside(home, 'lab/all', 'cat', '/proc/sys/net/ipv6/conf/all/forwarding'), '1')
    assert.match((await exec(home, 'lab/inner', 'systemctl', 'restart', 'frr')).stdout, /VIOLIN runs FRR/)
  })
}

test('in a machine with users, services have their own ids and can write to their folders', async (t) => {
  t.after(() => remove(home, 'lab'))
  await apply(
    home,
    `name: lab
lans: { l: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: l, driver: netns, users: true, image: kathara/bind, run: systemctl start named apache2 } }`
  )
  await untilPrinted('a', 'curl -s http://localhost', /It works/)
  await untilPrinted('a', 'rndc dumpdb; stat -c %U /var/cache/bind/named_dump.db', /^bind$/m)
  await inside(home, 'lab/a', 'pgrep', '-u', 'www-data', 'apache2')
})
