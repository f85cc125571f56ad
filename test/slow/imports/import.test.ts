/** Imports labs of other tools, applies them, and checks that their hosts reach each other through the routers. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { argumentsOf } from '#test-mesh/processes.ts'
import { coreXml, gns3, zipOf } from '../../importer/drawn-samples.ts'
import { containerlab, containerlabFiles, kathara } from '../../importer/samples.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { readLab } from '../../public-labs/read.ts'
import { runLab } from '../../public-labs/run.ts'
import { hasFailed, isAnswered } from '../../support/failures.ts'
import { Outside, serverAddress } from '../../support/outside.ts'
import { exec, inside, meshOf, remove, show, succeeded, until, workload } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-import-'))
const lab = await meshOf('p1', 'p2')
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = lab.host('p1')
for (const host of lab.hosts) await giveRouterImage(host.folder)

function lay(folder: string, files: Readonly<Record<string, string>>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(work, folder, path)), { recursive: true })
    writeFileSync(join(work, folder, path), text)
  }
  return join(work, folder)
}

async function run(source: string, name: string): Promise<void> {
  const file = join(work, `${name}.violin.yaml`)
  succeeded(await home.runViolin(['import', source, '-o', file, '--driver', 'netns', '--pull', 'never']))
  succeeded(await home.runViolin(['apply', file]))
}

test('a topology has vNICs without an address, a vLAN without a subnet, and a /31', async () => {
  const folder = lay('bare', {
    'bare.violin.yaml': `name: bare
driver: netns
lans: { wire: {}, pair: { subnet: 10.1.0.0/31 }, desk: { subnet: 10.2.0.0/24 } }
routers:
  r: { nics: [{ lan: pair }, { lan: desk }, { lan: wire }] }
hosts:
  a: { lan: pair }
  b: { nics: [{ lan: desk, ip: none }, { lan: wire }], run: "ip address add 10.3.0.2/24 dev eth1\\n" }
`
  })
  succeeded(await home.runViolin(['apply', folder]))
  assert.match(await inside(home, 'bare/a', 'ip', '-4', 'addr'), /10\.1\.0\.[01]\/31/)
  await inside(home, 'bare/a', 'ping', '-c', '1', '-W', '10', '10.2.0.1')
  await inside(home, 'bare/r', 'ip', 'address', 'add', '10.3.0.1/24', 'dev', 'eth2')
  await inside(home, 'bare/r', 'ping', '-c', '1', '-W', '10', '10.3.0.2')
  // This change resolves the stored topology again.
  await home.violin('nic', 'add', 'bare/a', '--lan', 'wire')
  assert.doesNotMatch(await inside(home, 'bare/b', 'sh', '-c', 'ip -4 addr; ip route'), /10\.2\.0\./)
})

test('a Kathará lab is imported and runs: routes, files, scripts and variables', async () => {
  await run(lay('shop', kathara), 'shop')
  await inside(home, 'shop/pc1', 'ping', '-c', '1', '-W', '10', '200.1.1.7')
  assert.equal(await inside(home, 'shop/pc1', 'cat', '/etc/motd'), 'welcome')
  assert.equal(await inside(home, 'shop/pc1', 'sh', '-c', 'echo $GREETING'), 'hello there')
  assert.equal(await inside(home, 'shop/pc2', 'cat', '/started', '/ready'), 'started\nready')
  assert.match(await inside(home, 'shop/r1', 'ip', 'addr', 'show', 'lo'), /10\.255\.0\.1\/32/)
  assert.match(await inside(home, 'shop/pc2', 'ip', 'addr', 'show', 'eth0'), /200\.1\.1\.8\/24/)
})

test('apply imports and runs a Kathará folder in one step', async () => {
  const folder = lay('pair', {
    'lab.conf': 'pc1[0]=A\npc2[0]=A\npc2[mem]=24m\n',
    'pc1.startup': `ifconfig eth0 10.0.0.1/24 up
cat /missing
mkdir -p /etc/network; echo iface eth0 inet static >/etc/network/interfaces
service networking start
`,
    'pc2.startup': 'ifup eth0 lo\n',
    'pc2/etc/network/interfaces': `iface lo inet static\r
  address 192.0.2.9/32
iface eth0 inet static
  address 10.0.0.2
  gateway 192.0.2.1
  metric 5
  mtu 1400
  up ip route add 198.51.100.0/24 dev $IFACE
  bridge_ports eth1
`
  })
  const { stderr } = succeeded(await home.runViolin(['apply', folder, '--pull', 'never']))
  assert.deepEqual(stderr.match(/\w+\.startup:\d+/g), ['pc1.startup:2', 'pc1.startup:4'])
  assert.match(stderr, /`bridge_ports` of pc2 is not applied/)
  assert.match(
    await inside(home, 'pair/pc2', 'sh', '-c', 'ip address; ip route'),
    /192\.0\.2\.9\/32[^]*mtu 1400[^]*10\.0\.0\.2\/8 brd [^]*via 192\.0\.2\.1 .*metric 5[^]*198\.51\.100/
  )
  await inside(home, 'pair/pc1', 'ping', '-c', '1', '-W', '10', '10.0.0.2')
  const allocate = async (size: string): Promise<number | null> =>
    (await exec(home, 'pair/pc2', 'dd', 'if=/dev/zero', 'of=/dev/null', 'count=1', `bs=${size}`)).status
  assert.deepEqual([await allocate('16M'), await allocate('26M'), await allocate('1M')], [0, 137, 0])
})

test('a Kathará lab with a switch is imported, and connects its hosts', async () => {
  const files = {
    'lab.conf': 'pc1[0]=A\npc2[0]=B\nsw[0]=A\nsw[1]=B\n',
    'pc1.startup': 'ip addr add 10.0.0.1/24 dev eth0\n',
    'pc2.startup': 'ip addr add 10.0.0.2/24 dev eth0\n',
    'sw.startup': `ip link add name mainbridge type bridge
ip link set dev eth0 master mainbridge
ip link set dev eth1 master mainbridge
ip link set up dev mainbridge
`
  }
  // Virtual machines load the module of the bridge.
  succeeded(await home.runViolin(['apply', lay('stp', files), '--pull', 'never']))
  assert.doesNotMatch(await inside(home, 'stp/sw', 'ip', '-4', 'addr'), /inet 10\./)
  // Its ports are in the learning state first.
  await until(
    'pc1 reaches pc2',
    () => exec(home, 'stp/pc1', 'ping', '-c', '1', '-W', '1', '10.0.0.2'),
    ({ status }) => status === 0
  )
})

async function apply(source: string, ...flags: string[]): Promise<string> {
  const args = ['apply', source, '--driver', 'netns', '--pull', 'never', ...flags]
  const { stdout, stderr } = succeeded(await home.runViolin(args))
  return stdout + stderr
}

test('the scripts of a Kathará lab run as written, and failed commands are warnings', async () => {
  const output = await apply(
    lay('written', {
      'lab.conf': 'a[0]=wire\nb[0]=wire\ngw[0]=wire\ntodo[0]=wire\n',
      'shared.startup': 'exit 0\n',
      'todo.startup': 'false || exit 3\n',
      'a.startup': `ip link set eth0 down
ip link set eth0 address 02:00:00:00:00:0a
ip link set eth0 up
ip address add 10.9.1.2/24 dev eth0
ip route add 10.99.0.0/16 via 192.0.2.1
ip route add default via 10.9.1.1
`,
      'b.startup': `ip address add 10.9.2.2/24 dev eth0
ip route add default via 10.9.2.1
tc qdisc add dev eth0 root pfifo
cat /missing
`,
      'gw.startup': 'ip address add 10.9.1.1/24 dev eth0\nip address add 10.9.2.1/24 dev eth0\n'
    })
  )
  assert.match(output, /\ba: a\.startup:5: a command ended with status \d+: ip route add 10\.99\.0\.0/)
  assert.match(output, /\bb: b\.startup:4: a command ended with status 1: cat \/missing/)
  assert.match(output, /todo\.startup ended early with status 3/)
  assert.equal(output.match(/\.startup/g)?.length, 3, output)
  // Every device forwards, also with one interface.
  await inside(home, 'written/a', 'ping', '-c', '1', '-W', '10', '10.9.2.2')
  assert.match(await inside(home, 'written/b', 'tc', 'qdisc'), /pfifo /)
  assert.equal(await inside(home, 'written/todo', 'sh', '-c', 'ip -4 addr show eth0; ip route'), '')
  const { entities } = await show(home, 'written')
  assert.deepEqual(entities.find(({ name }) => name === 'a')?.nics[0]?.ips, ['10.9.1.2/24'])
})

test('the commands of a containerlab file run as containerlab runs them', async () => {
  const folder = lay('rules', {
    'configs/motd': 'welcome\n',
    'topology/daemons': 'zebra=yes\nospfd=yes\n',
    'topology/frr.conf': 'interface eth1\n ip address 10.12.0.2/24\nexit\nexit\nrouter rip\n',
    'topology/rules.clab.yml': `name: rules
topology:
  nodes:
    a:
      kind: linux
      binds: [../configs/motd:/etc/motd]
      exec:
        - ip address flush dev eth1
        - ip address add 10.12.0.1/24 dev eth1
        - |
          sh -c "echo one > /tmp/first
          echo two > /tmp/second"
        - cat /missing
        - sh -c 'for n in 1 2; do touch /tmp/file$n; done'
        - echo no shell > /tmp/third
    r:
      kind: linux
      binds: [daemons:/etc/frr/daemons, frr.conf:/etc/frr/frr.conf]
      exec: [ip addr add 10.12.0.2/24 dev eth1]
  links:
    - endpoints: [a:eth1, r:eth1]
`
  })
  const output = await apply(join(folder, 'topology'), '--lab-root', folder, '--yes')
  assert.match(output, /\ba: rules\.clab\.yml:13: a command ended with status 1: cat \/missing/)
  assert.doesNotMatch(output, /ip addr \w+ 10\.12\.0\.2/)
  assert.match(output, /r runs ripd, which this file does not enable/)
  assert.match(output, /r: \S+ line 4: this `exit` is one too many/)
  await inside(home, 'rules/a', 'ping', '-c', '1', '-W', '10', '10.12.0.2')
  assert.equal(
    await inside(home, 'rules/a', 'sh', '-c', 'cd /tmp; echo *; cat first second /etc/motd'),
    'file1 file2 first second\none\ntwo\nwelcome'
  )
  assert.match(await inside(home, 'rules/r', 'pidof', 'ospfd'), /^\d+/)
  await inside(home, 'rules/a', 'ping', '-c', '1', '-W', '10', '-s', '9472', '10.12.0.2')
  assert.match(await inside(home, 'rules/r', 'ip', 'link', 'show', 'eth1'), /LOWER_UP.* mtu 9500 /)
  await inside(home, 'rules/a', 'ip', 'link', 'set', 'eth1', 'down')
  await until(
    'r has no carrier',
    () => inside(home, 'rules/r', 'ip', 'link', 'show', 'eth1'),
    (link) => link.includes('NO-CARRIER')
  )
})

test('nodes of containerlab have their delay, health check, names, network mode and own bridge', async () => {
  const folder = lay('extras', {
    'extras.clab.yml': `name: extras
topology:
  defaults: { kind: linux }
  nodes:
    web:
      aliases: [www.example.com]
      certificate: { issue: true }
      dns: { servers: [192.0.2.53], search: [example.com] }
      exec: ["sh -c '(sleep 0.5; touch /ready) &'", ip address add 10.4.0.1/24 dev br0]
      healthcheck: { test: [CMD-SHELL, test -e /ready] }
      stages: { healthy: { exec: [{ command: cp ready healthy }] } }
    br0|web: { kind: bridge, network-mode: "container:web" }
    late: { startup-delay: 1, exec: [ip address add 10.4.0.2/24 dev eth1] }
    alone:
      network-mode: none
      cpu: 1
      healthcheck: { test: [CMD, "false"], interval: 1, retries: 1 }
  links:
    - endpoints: [late:eth1, "br0|web:port1"]
`
  })
  const output = await apply(folder, '--local')
  assert.deepEqual(output.match(/\w+: (?:extras\.clab\.yml:\d+|its `ready:`|a command).*/g), [
    'alone: its `ready:` check fails'
  ])
  assert.deepEqual(readdirSync(join(folder, 'clab-extras/.tls/web')), ['web.key', 'web.pem'])
  assert.match(output, /`cpu` is not imported: alone can use all processors/)
  assert.equal(
    await inside(home, 'extras/web', 'cat', '/healthy', '/etc/resolv.conf'),
    'nameserver 192.0.2.53\nsearch example.com'
  )
  await inside(home, 'extras/late', 'sh', '-c', 'ping -c 1 -W 10 www.example.com && ping -c 1 -W 10 10.4.0.1')
  assert.doesNotMatch(await inside(home, 'extras/alone', 'ip', 'link'), /eth0/)
})

test('a lab replaces one of the same name from another folder only on request', async () => {
  const first = lay('week1/lab', { 'lab.conf': 'one[0]=A\n' })
  const second = lay('week2/lab', { 'lab.conf': 'two[0]=A\n' })
  const machines = async (name: string): Promise<string[]> =>
    (await show(home, name)).entities.map((one) => one.name)
  await apply(first)
  // An edit, as in the dashboard, names no folder.
  const edited = 'name: lab\ndriver: netns\nlans: { a: {} }\nhosts: { one: { lan: a } }\n'
  assert.equal((await home.runViolin(['apply', '-'], { input: edited })).status, 0)
  const refused = await home.runViolin(['apply', second, '--driver', 'netns', '--pull', 'never'])
  assert.equal(refused.status, 1)
  assert.match(refused.stderr, /lab is the lab of \S+week1\/lab; run both with --name NAME/)
  assert.match((await home.runViolin(['delete', second])).stderr, /lab is the lab of \S+week1\/lab, not of /)
  assert.equal((await home.runViolin(['show', first])).status, 0)
  const answer = (input: string) => {
    const line = home.violinArgv('apply', second, '--driver', 'netns', '--pull', 'never').join(' ')
    return home.run(['script', '-qec', line, '/dev/null'], { input })
  }
  const declined = await answer('n\n')
  assert.match(declined.stdout, /lab is the lab of \S+week1\/lab; --name NAME runs both\. Replace it\?/)
  assert.notEqual(declined.status, 0)
  await apply(second, '--name', 'week2')
  assert.deepEqual([await machines('lab'), await machines('week2')], [['one'], ['two']])
  await apply(second, '--yes')
  assert.deepEqual(await machines('lab'), ['two'])
  assert.match(await apply(join(second, 'lab.conf')), /is unchanged/)
  await apply(first, '--yes')
  // The second question is about the machine that is removed.
  const line = home.violinArgv('apply', second, '--driver', 'netns', '--pull', 'never').join(' ')
  const child = home.spawn(['script', '-qec', line, '/dev/null'])
  child.stdout?.on('data', (chunk: Buffer) => chunk.includes('?') && child.stdin?.write('y\n'))
  await once(child, 'close')
  assert.deepEqual(await machines('lab'), ['two'])
})

test('a lab replaces the VIOLIN of a topology file only on request, unless that is its own import', async () => {
  const folder = lay('clash', { 'lab.conf': 'one[0]=A\n' })
  const input = 'name: clash\ndriver: netns\nlans: { a: {} }\nhosts: { one: { lan: a }, two: { lan: a } }\n'
  succeeded(await home.runViolin(['apply', '-'], { input }))
  await inside(home, 'clash/one', 'touch', '/work')
  const refused = await home.runViolin(['apply', folder, '--driver', 'netns', '--pull', 'never'])
  assert.equal(refused.status, 1)
  assert.match(refused.stderr, /clash is another VIOLIN of the same name; run both with --name NAME/)
  await inside(home, 'clash/one', 'ls', '/work')
  await run(folder, 'clash')
  assert.match(await apply(folder), /is unchanged/)
})

test('a lab with the habits of public labs matches its files, and a changed machine does not', async () => {
  const folder = lay('habits', {
    'lab.conf': 'Pc_1[0]=A\nweb[0]=A\nr[0]=A\nslow[0]=A\nslow[env]="VIOLIN_SCRIPT_SECONDS=1"\n',
    'Pc_1.startup': 'ifconfig eth0 10.0.0.1/24 netmask 255.255.255.0\nifconfig eth7 up\nmissing --serve &\n',
    'Pc_1/sbin/getty': 'read-only\n',
    'web.startup': `ip link set group default up
/etc/init.d/networking stop; /etc/init.d/networking start
brctl addbr br0 && brctl setageing br0 600
/sbin/ifconfig eth0:1 10.0.1.2/24
`,
    'web/etc/network/interfaces': 'auto eth0\niface eth0 inet static\n address 10.0.0.2/24\n',
    'web/usr/lib/cgi-bin/page': 'page\n',
    'r.startup': 'systemctl start quagga\nsystemctl start dnsmasq\n',
    'r/etc/dnsmasq.conf': 'interface=eth0\n',
    'r/etc/quagga/bgpd.conf':
      'log file /var/log/quagga/bgpd.log\ndebug bgp\ndebug bgp filters\nrouter bgp 1\n',
    'slow.startup': 'ip address add 10.0.0.4/24 dev eth0\nwhile sleep 1; do echo waiting; done\n'
  })
  const run = { host: home, name: 'habits', timeoutMs: 120_000, driver: 'netns' } as const
  const expected = readLab(join(folder, 'lab.conf'))
  writeFileSync(
    join(folder, 'slow.startup'),
    'ip address add 10.0.0.5/24 dev eth0\nwhile sleep 1; do echo waiting; done\n'
  )
  const { failure, notes, differences } = await runLab(run, join(folder, 'lab.conf'), expected)
  assert.equal(failure, null)
  assert.deepEqual(notes.filter((note) => !note.startsWith('/')).toSorted(), [
    'pc-1: Pc_1.startup:2: a command ended with status 1: ifconfig eth7 up',
    'pc-1: Pc_1.startup:3: a command ended with status 127: missing --serve &',
    'slow: slow.startup still runs after 1 s; its output is in /var/log/startup.log'
  ])
  assert.deepEqual(
    differences.filter(({ note }) => note === null).map(({ machine, text }) => `${machine}: ${text}`),
    ['slow: address eth0 10.0.0.5/24, which the lab does not state']
  )
})

test('a device keeps its name and /hostlab, shares /shared, and runs FRR only after a command starts it', async () => {
  const output = await apply(
    lay('manual', {
      'lab.conf': 'R_1[0]=A\nb[0]=A\nc[0]=A\n',
      'R_1.startup': 'chmod 644 /etc/quagga/*.conf && cp /hostlab/R_1/etc/motd /shared\n',
      'R_1/etc/quagga/daemons': 'zebra=yes\r\nripd=yes\r\nbgpd=no\r\n',
      'R_1/etc/quagga/bgpd.conf': 'router bgp 1',
      'R_1/etc/motd': 'welcome\n',
      'R_1/etc/quagga/ripd.conf': 'router rip\n network 10.7.0.0/16\n',
      'b.startup':
        'ip address add 10.7.0.2/24 dev eth0\npidof zebra || touch /later\nsystemctl restart frr\n',
      'b/etc/frr/frr.conf': 'no such line\n',
      'c.startup': 'ifup eth0 && touch /configured\nsystemctl start frr\n',
      'c/etc/network/interfaces': 'iface eth0 inet static\n address 10.7.0.3/24\n',
      'c/etc/frr/frr.conf': 'interface eth0\n ip address 10.7.0.3/24\n'
    })
  )
  await inside(home, 'manual/R_1', 'sh', '-c', 'ping -c 1 $(hostname) && ! pidof zebra')
  await inside(home, 'R_1', 'systemctl', 'start', 'quagga')
  assert.match(await inside(home, 'manual/R_1', 'vtysh', '-c', 'show running-config'), /network 10\.7\./)
  const exercise = `! pidof bgpd && cd /etc/quagga && sed -i s/=no/=yes/ daemons && sed -i s/1/7/ bgpd.conf &&
    /etc/init.d/quagga restart && vtysh -c 'show run' && systemctl stop quagga && ! vtysh -c 'show run'`
  assert.match(await inside(home, 'manual/R_1', 'sh', '-c', exercise), /router bgp 7\n no bgp ebgp-requires/)
  await inside(home, 'manual/b', 'sh', '-c', 'cat /later && pidof zebra')
  assert.match(output, /b: FRR refused \S+ line 1/)
  await inside(home, 'manual/c', 'cat', '/configured')
  const edit =
    'echo ip route 10.77.0.0/16 Null0 >>/etc/frr/frr.conf; systemctl restart frr; vtysh -c "show run"'
  assert.match(await inside(home, 'manual/c', 'sh', '-c', edit), /ip route 10\.77\./)
  for (const name of ['b', 'c'])
    assert.equal(await inside(home, `manual/${name}`, 'cat', '/shared/motd'), 'welcome')
})

test('shutdown scripts run, and /shared is in sync after `save`, `stop`, `apply` and `down`', async () => {
  const folder = lay('diary', {
    'lab.conf': 'a[0]=A\nb[0]=A\n',
    'a.shutdown': 'echo "it\'s a" >>/shared/log\nexit 1\n',
    'shared.shutdown': 'echo all >>/shared/$(hostname).log\n'
  })
  const shared = (name: string): string => readFileSync(join(folder, 'shared', name), 'utf8')
  await apply(folder)
  await inside(home, 'diary/a', 'sh', '-c', 'echo 1 >/shared/one; ln -s /etc/passwd /shared/link')
  const { stderr } = succeeded(await home.runViolin(['save', 'diary', folder]))
  assert.equal(shared('one'), '1\n')
  assert.match(stderr, /not saved: \/shared\/link: only plain files/)
  await home.violin('stop', 'diary/a')
  assert.deepEqual([shared('log'), shared('a.log')], ["it's a\n", 'all\n'])
  await inside(home, 'diary/b', 'sh', '-c', 'echo 2 >/shared/two; touch /mark')
  lay('diary', { 'shared/three': '3\n' })
  await apply(folder)
  assert.equal(await inside(home, 'diary/b', 'sh', '-c', 'cd /shared; cat /mark one two three'), '1\n2\n3')
  await home.violin('down', 'diary')
  assert.equal(shared('b.log'), 'all\n')
})

test('/shared and the lab follow each other without a command, also across a restart of the daemon', async () => {
  const folder = lay('live', { 'lab.conf': 'a[0]=A\n', 'shared/say.sh': 'echo first\n' })
  const copiers = (): Promise<number[]> =>
    Promise.resolve(workload(home).filter((pid) => argumentsOf(pid).at(-3) === folder))
  const said = (): Promise<string> => readFile(join(folder, 'shared/said'), 'utf8').catch(() => '')
  const say = async (word: string): Promise<void> => {
    lay('live', { 'shared/say.sh': `echo ${word}\n` })
    const run = () => exec(home, 'live/a', 'sh', '-c', `cd /shared; sh say.sh | grep ${word} >>said`)
    await until('the script', run, ({ status }) => status === 0)
    await until('the answer', said, (text) => text.includes(word))
  }
  assert.doesNotMatch(await apply(folder), /files \(/)
  await say('second')
  await home.stopDaemon()
  await home.startDaemon()
  await say('third')
  assert.doesNotMatch(await home.violin('plan', folder, '--driver', 'netns'), /restart/)
  assert.equal((await copiers()).length, 1)
  await remove(home, 'live')
  await until('the end of the copying', copiers, ({ length }) => length === 0)
  assert.equal(await said(), 'second\nthird\n')
})

test('/shared goes with a moved lab and a moved machine, and not to the lab of another folder', async () => {
  const [first, second] = ['first', 'second'].map((name) => lay(name, { 'lab.conf': 'a[0]=A\n' })) as [
    string,
    string
  ]
  for (const folder of [first, second]) mkdirSync(join(folder, 'shared'))
  const moved = `${first}-moved`
  const options = ['--name', 'roam', '--yes']
  await apply(first, ...options)
  renameSync(first, moved)
  await inside(home, 'roam/a', 'touch', '/shared/one')
  assert.match((await home.runViolin(['down', 'roam'])).stderr, /is gone; if you moved it: violin up/)
  await apply(moved, ...options)
  await apply(second, ...options)
  const copier = workload(home).filter((pid) => argumentsOf(pid).at(-3) === second)
  for (const pid of copier) process.kill(pid, 'SIGKILL')
  await inside(home, 'roam/a', 'touch', '/shared/two')
  const [machine] = (await show(home, 'roam')).entities
  await home.violin('migrate', 'roam/a', '--to', machine?.host === 'p1' ? 'p2' : 'p1')
  await home.violin('down', 'roam')
  assert.deepEqual(
    [moved, second].map((folder) => readdirSync(join(folder, 'shared'))),
    [['one'], ['two']]
  )
})

test('a folder that nodes of containerlab share reaches the lab, except for .git', async () => {
  const folder = lay('binds', {
    'data/common/first': '1\n',
    'binds.clab.yml':
      'name: binds\ntopology:\n  defaults: { kind: linux, binds: [data/common:/work, empty:/out] }\n  nodes: { a: {}, b: {} }\n'
  })
  mkdirSync(join(folder, 'empty'))
  await apply(folder)
  await inside(
    home,
    'binds/b',
    'sh',
    '-c',
    'cd /work; mkdir .git; touch .git/config; mv first second; ln second third; touch /out/new'
  )
  await home.violin('down', 'binds')
  assert.deepEqual(readdirSync(join(folder, 'data/common')), ['second', 'third'])
  assert.deepEqual(readdirSync(join(folder, 'empty')), ['new'])
})

test('a device with `bridged` reaches the outside only while its host permits that', async () => {
  await using outside = await Outside.create()
  outside.connect(home)
  succeeded(await home.run(['sysctl', '-w', 'net.ipv4.ip_forward=1']))
  const folder = lay('door', {
    'lab.conf': 'a[0]=mgmt\na[bridged]=true\na[port]=8099:80\nb[0]=mgmt\n',
    'b.startup': 'ip address add 172.17.0.9/16 dev eth0\nip route add default via 172.17.0.1\n'
  })
  const passes = async (machine: string): Promise<boolean> =>
    isAnswered(await exec(home, machine, 'ping', '-c', '1', '-W', '1', serverAddress))
  assert.match(
    await apply(folder, '--local'),
    /no connection to the real network through bridged: [^]*violin\s+jetway\s+allow\s+p1/
  )
  assert.match(
    await inside(home, 'door/a', 'ip', 'route'),
    /default via 172\.17\.0\.1 dev eth1[^]*src 172\.17\.0\.2/
  )
  assert.equal(await passes('door/a'), false)
  await home.violin('jetway', 'allow', 'p1')
  assert.doesNotMatch(await apply(folder, '--local'), /no connection|restart/)
  await reaches('door/a', serverAddress)
  assert.equal(await passes('door/b'), false)
  await home.violin('jetway', 'forbid', 'p1')
  assert.match(await apply(folder, '--local'), /no connection/)
  await remove(home, 'door')
})

test('a link to `host` is an interface of the host only while the host permits that', async () => {
  const end = 'a_long_name_of_its_end'
  const folder = lay('wire', {
    'wire.clab.yml': `name: wire
topology:
  nodes:
    a: { kind: linux, exec: [ip address add 10.58.0.1/30 dev eth1] }
  links:
    - endpoints: [a:eth1, host:${end}]
`
  })
  const isMissing = async (): Promise<boolean> =>
    hasFailed(await home.run(['ip', 'link', 'show', end]), /does not exist/)
  await home.violin('jetway', 'allow', 'p1')
  assert.match(await apply(folder, '--local'), /no connection [^]*allow\s+p1\s+--reach\s+host/)
  assert.ok(await isMissing())
  await home.violin('jetway', 'allow', 'p1', '--reach', 'host')
  assert.doesNotMatch(await apply(folder, '--local'), /no connection|restart/)
  succeeded(await home.run(['ip', 'address', 'add', '10.58.0.2/30', 'dev', end]))
  assert.doesNotMatch(await apply(folder, '--local'), /no connection|restart/)
  await reaches('wire/a', '10.58.0.2')
  const copy = await home.runViolin(['plan', folder, '--name', 'copy', '--driver', 'netns', '--json'])
  assert.match(copy.stdout, /already has an interface a_long/)
  await home.violin('jetway', 'forbid', 'p1')
  await until('the end of the interface', isMissing, Boolean)
  await remove(home, 'wire')
})

test('scripts find the folders and accounts of Debian, and learn which commands need a virtual machine', async () => {
  const folder = lay('debian', {
    'lab.conf': 'a[0]=A\nb[0]=A\n',
    'a.startup':
      'source /root/.bashrc\ntouch /etc/ssl/certs/own.pem /var/spool/mail/root\necho root:secret | chpasswd\nuseradd ada\ngrep ^ada: /etc/group\n',
    'b.startup': 'mknod /tmp/tun c 10 200\n'
  })
  const output = await apply(folder)
  assert.deepEqual(output.match(/\w+\.startup:\d+/g), ['b.startup:1'])
  assert.match(output, /b: devices, other users and changes in \/usr need --driver uml/)
  assert.match(await inside(home, 'debian/a', 'cat', '/etc/passwd'), /^root:\$/m)
})

test('a Kathará lab with IPv6 is imported and routes', async () => {
  const files = {
    'lab.conf': 'pc1[0]=A\nr1[0]=A\nr1[1]=B\npc2[0]=B\n',
    'pc1.startup': `ip address add 2001:db8:1::1/64 dev eth0
ip route add default via 2001:db8:1::ff
`,
    'r1.startup': `ip address add 2001:db8:1::ff/64 dev eth0
ip address add 2001:db8:2::ff/64 dev eth1
`,
    'pc2.startup': `ip address add 2001:db8:2::1/64 dev eth0
ip -6 route add default via 2001:db8:2::ff dev eth0
`
  }
  await run(lay('v6', files), 'v6')
  await until(
    'pc1 reaches pc2',
    () => exec(home, 'v6/pc1', 'ping', '-c', '1', '-W', '1', '2001:db8:2::1'),
    ({ status }) => status === 0
  )
})

test('an imported Kathará lab keeps its MAC addresses', async () => {
  const files = {
    'lab.conf': 'r1[0]="A/00:00:00:00:00:21"\nr1[1]=B\nr2[0]="A/00:00:00:00:00:22"\nr2[1]=C\n',
    'r1.startup': `ip address add 2001:db8:1::1/64 dev eth0
ip address add 2001:db8:2::1/64 dev eth1
ip route add 2001:db8:3::/64 via fe80::200:ff:fe00:22 dev eth0
`,
    'r2.startup': `ip address add 2001:db8:1::2/64 dev eth0
ip address add 2001:db8:3::1/64 dev eth1
`
  }
  await run(lay('macs', files), 'macs')
  // The frames must pass a trunk.
  for (const { name, host } of (await show(home, 'macs')).entities) {
    const wanted = name === 'r1' ? 'p1' : 'p2'
    if (host !== wanted) await home.violin('migrate', `macs/${name}`, '--to', wanted)
  }
  await until(
    'r1 reaches the network behind r2',
    () => exec(home, 'macs/r1', 'ping', '-c', '1', '-W', '1', '2001:db8:3::1'),
    ({ status }) => status === 0
  )
  assert.match(await inside(home, 'macs/r2', 'ip', 'link', 'show', 'eth0'), /00:00:00:00:00:22/)
})

test('a Kathará lab with Quagga exchanges BGP routes, and runs its services', async () => {
  const bgp = (own: number, network: string, other: number, neighbour: string): string =>
    `router bgp ${own}\n network ${network}\n neighbor ${neighbour} remote-as ${other}\n`
  const files = {
    'lab.conf': 'r1[0]=A\nr1[1]=B\nr2[0]=A\nr2[1]=C\n',
    'r1.startup': `ip address add 10.1.0.1/24 dev eth0
ip address add 10.2.0.1/24 dev eth1
systemctl start quagga
`,
    'r1/etc/quagga/bgpd.conf': bgp(1, '10.2.0.0/24', 2, '10.1.0.2'),
    'r2.startup': `ip address add 10.1.0.2/24 dev eth0
ip address add 10.3.0.1/24 dev eth1
ip address add 2001:db8:7::1/64 dev eth1
systemctl start quagga
systemctl start radvd
`,
    'r2/etc/quagga/bgpd.conf': bgp(2, '10.3.0.0/24', 1, '10.1.0.1'),
    'r2/etc/radvd.conf': 'interface eth1 { AdvSendAdvert on; prefix 2001:db8:7::/64 {}; };\n'
  }
  await run(lay('quagga', files), 'quagga')
  await until(
    'r1 knows the way behind r2',
    () => inside(home, 'quagga/r1', 'ip', 'route'),
    (routes) => /^10\.3\.0\.0\/24 .*via 10\.1\.0\.2 .*proto bgp/m.test(routes)
  )
  assert.match(await inside(home, 'quagga/r2', 'pidof', 'radvd'), /^\d+/)
})

test('a containerlab file is imported and routes', async () => {
  const folder = lay('frr', { 'frr01.clab.yml': containerlab, ...containerlabFiles })
  await run(join(folder, 'frr01.clab.yml'), 'frr01')
  // The routers learn the networks only by their own configuration.
  await until(
    'pc1 reaches pc2 by OSPF',
    () => exec(home, 'frr01/pc1', 'ping', '-c', '1', '-W', '1', '192.168.12.2'),
    ({ status }) => status === 0
  )
  assert.match(
    await inside(home, 'frr01/pc1', 'ping', '-c', '1', '-W', '10', 'clab-frr01-PC2'),
    /from .*172\.20\.20\./
  )
  assert.match(
    await inside(home, 'frr01/router1', 'ip', 'route'),
    /192\.168\.12\.0\/24.*via 192\.168\.1\.2.*proto ospf/
  )
  assert.equal(await inside(home, 'clab-frr01-PC1', 'cat', '/hello'), 'hello')
  assert.match(await inside(home, 'frr01/PC1', 'cat', '/etc/hosts'), /\tPC1 clab-frr01-PC1$/m)
})

function reaches(machine: string, address: string): Promise<unknown> {
  return until(
    `an answer of ${address}`,
    () => exec(home, machine, 'ping', '-c', '1', '-W', '1', address),
    ({ status }) => status === 0
  )
}

test('a portable GNS3 project runs: a container routes between virtual PCs on a switch and a hub', async () => {
  const file = join(work, 'campus.gns3project')
  writeFileSync(file, zipOf(gns3))
  const output = await apply(file)
  await reaches('campus/pc1', '10.2.0.2')
  // The warning agrees with the kernel.
  const hasVlan = (await exec(home, 'campus/gw', 'ip', 'link', 'show', 'eth2.30')).status === 0
  assert.equal(/gw \(\S+interfaces:9\): the kernel of p\d lacks VLANs/.test(output), !hasVlan, output)
  await remove(home, 'campus')
})

test('a CORE scenario runs: OSPF converges, and a custom service finds its files', async () => {
  assert.doesNotMatch(
    await apply(join(lay('core', { 'line.xml': coreXml }), 'line.xml')),
    /refused|with status/
  )
  await reaches('line/left', '10.0.2.20')
  assert.equal(await inside(home, 'line/right', 'cat', '/tmp/hello'), 'good & well')
  await remove(home, 'line')
})

test('virtual machines forward MPLS over a VLAN of a bond', async () => {
  const script = (own: number, other: number): string => `ip link add bond0 type bond
ip link set eth0 down
ip link set eth0 master bond0
ip link set bond0 up
ip link add link bond0 name v10 up type vlan id 10
ip address add 10.1.0.${own}/24 dev v10
ip address add 10.2.0.${own}/32 dev lo
sysctl -w net.mpls.platform_labels=1000 net.mpls.conf.v10.input=1
ip route add 10.2.0.${other} encap mpls 10${other} via 10.1.0.${other}
ip -f mpls route add 10${own} dev lo
`
  const files = {
    'lab.conf': 'a[0]=w\nb[0]=w\n',
    'a.startup': script(1, 2),
    'b.startup': `${script(2, 1)}systemctl start quagga\n`,
    'b/etc/quagga/zebra.conf': 'log file /var/log/quagga/zebra.log\n'
  }
  const { stderr } = succeeded(await home.runViolin(['apply', lay('labels', files), '--pull', 'never']))
  assert.doesNotMatch(stderr, /startup:\d|FRR refused/)
  await reaches('labels/a', '10.2.0.2')
  await remove(home, 'labels')
})

test('OSPF reroutes before its dead interval when a cable between two hosts loses its carrier', async () => {
  const frr = (id: number): string => {
    const timers = ['network point-to-point', 'hello-interval 1', 'dead-interval 600'].map(
      (word) => ` ip ospf ${word}\n`
    )
    const nics = ['eth1', 'eth2'].map((nic) => `interface ${nic}\n${timers.join('')}`).join('')
    return `${nics}interface lo\n ip address 10.9.0.${id}/32\nrouter ospf\n network 10.0.0.0/8 area 0\n timers throttle lsa all 0\n timers lsa min-arrival 0\n`
  }
  const topology = `name: ring
routers:
  r1: { on: p1, frr: r1.conf }
  r2: { on: p2, frr: r2.conf }
  r3: { on: p1, frr: r3.conf }
defaults: { routing: none }
links:
  direct: { ends: [r1:eth1, r2:eth1], subnet: 10.0.1.0/30 }
  first: { ends: [r1:eth2, r3:eth1], subnet: 10.0.2.0/30 }
  second: { ends: [r2:eth2, r3:eth2], subnet: 10.0.3.0/30 }
`
  await apply(
    lay('ring', { 'ring.violin.yaml': topology, 'r1.conf': frr(1), 'r2.conf': frr(2), 'r3.conf': frr(3) })
  )
  // The other end's new advertisement alone would also reroute, so the neighbour must be gone, too.
  const routesVia = async (nic: string, neighbours: number): Promise<void> => {
    const state = 'ip route get 10.9.0.2; vtysh -c "show ip ospf neighbor"'
    await until(
      `a route via ${nic}`,
      () => exec(home, 'ring/r1', 'sh', '-c', state),
      ({ stdout }) => stdout.includes(`dev ${nic}`) && stdout.match(/Full/g)?.length === neighbours
    )
    await reaches('ring/r1', '10.9.0.2')
  }
  await routesVia('eth1', 2)
  await home.violin('link', 'down', 'ring/r2:eth1', '--carrier')
  await routesVia('eth2', 1)
  await home.violin('link', 'up', 'ring/r2:eth1')
  await routesVia('eth1', 2)
  await inside(home, 'ring/r2', 'ip', 'link', 'set', 'eth1', 'down')
  await routesVia('eth2', 1)
})

test('a command that fails in a sourced file is reported with that file and its line', async () => {
  const folder = lay('sourced', {
    'lab.conf': 'a[0]=wire\n',
    'a.startup': 'set -u\necho fine\n. "/my steps"\nfalse own\nabsent one &\n',
    'a/my steps': 'false first\n\nfalse third\ntrue\n'
  })
  const { stdout, stderr } = await home.runViolin(['apply', folder, '--driver', 'netns', '--pull', 'never'])
  assert.deepEqual((stdout + stderr).match(/(?<=! a: ).*/g), [
    '/my steps:1: a command ended with status 1: false first',
    '/my steps:3: a command ended with status 1: false third',
    'a.startup:4: a command ended with status 1: false own',
    'a.startup:5: a command ended with status 127: absent one &'
  ])
  await home.violin('delete', 'sourced', '--yes')
})

test('a called script gets notes for missing programs, and for addresses that its `ifup` refuses', async () => {
  const folder = lay('called', {
    'lab.conf': 'a[0]=wire\n',
    'a.startup': 'sh /setup.sh\n',
    'a/setup.sh': 'dhclient eth0\nifup -a\necho done\n',
    'a/etc/network/interfaces': 'auto eth0\niface eth0 inet static\n address 10.0.0.1/24\n'
  })
  const { stderr } = await home.runViolin(['plan', folder])
  assert.match(stderr, /eth0 of a lacks an address/)
  assert.match(stderr, /a\/setup\.sh: a runs dhclient/)
})
