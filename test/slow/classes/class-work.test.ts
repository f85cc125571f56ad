/** The work of a student outlives corrections that rename machines, and that add, remove or share files. */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { inside, meshOf, refused, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('teacher')
after(() => lab[Symbol.asyncDispose]())
const teacher = lab.host('teacher')
await giveRouterImage(teacher.folder)
const cwd = join(teacher.folder, '../work')
const run = (...args: string[]) => teacher.runViolin(['class', ...args, '--pull', 'never'], { cwd })
const update = async (name = 'ex') => succeeded(await run('update', name, '--yes')).stderr
const sh = (machine: string, script: string, name = 'ex') =>
  inside(teacher, `${name}-ada/${machine}`, 'sh', '-ec', script)

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), `${text}\n`)
  }
}

write({ 'roster.csv': 'name\nAda' })

function writeExercise(pc: string, last = 'true', round = 1): void {
  write({
    'ex.violin.yaml': `name: ex
defaults: { shared: { /shared: common }, env: { ROUND: "${round}" } }
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  ${pc}: { driver: netns, lan: l, ip: 10.0.0.1, files: { /etc: etc }, run: "cat /shared/both >/run/seen; ${last}" }
  vm: { driver: uml, image: router, lan: l, ip: none, files: { /etc: etc } }`
  })
}

test('a corrected shared folder has the changes of both sides when its machines start', async () => {
  writeExercise('pc')
  for (const name of ['both', 'fixed', 'edited', 'deleted', 'dropped']) write({ [`common/${name}`]: 'one' })
  write({ 'etc/draft': 'one', 'etc/unused': 'one' })
  succeeded(await run('start', 'ex.violin.yaml', 'roster.csv'))
  await sh(
    'pc',
    `cd /shared; mkdir empty .git; rm deleted; ln -s both link
    for name in both edited own .git/HEAD; do echo mine >$name; done; chmod 755 own`
  )
  write({ 'common/both': 'two', 'common/fixed': 'two' })
  rmSync(join(cwd, 'common/dropped'))
  assert.doesNotMatch(await update(), /trash|without the files/)
  assert.equal(
    await sh('vm', 'cd /shared; test -x own; test -L link; rmdir empty; echo $(grep . * .git/*)'),
    'both:mine both.new:two edited:mine fixed:two link:mine own:mine .git/HEAD:mine'
  )
  assert.equal(await sh('pc', 'cat /run/seen'), 'mine')
})

test("added and removed files replace those of the image and the exercise, but not the student's", async () => {
  await sh('pc', 'for name in /etc/draft /etc/notes /shared/later; do echo mine >$name; done')
  await sh('vm', 'test -f /etc/protocols')
  rmSync(join(cwd, 'etc'), { recursive: true })
  write({ 'etc/notes': 'two', 'etc/protocols': 'icmp 1' })
  await teacher.violin('stop', 'ex-ada/pc')
  assert.match((await run('update', 'ex', '--yes')).stderr, /pc is stopped/)
  await teacher.violin('start', 'ex-ada/pc')
  await update()
  assert.equal(
    await sh('pc', 'cd /etc; test ! -e unused; echo $(grep . draft* notes* /shared/later)'),
    'draft:mine notes:mine notes.new:two /shared/later:mine'
  )
  assert.equal(await sh('vm', 'cat /etc/protocols*'), 'icmp 1')
})

test('a renamed machine keeps its files and settings, also if its first start fails', async () => {
  await sh('pc', 'echo mine >/root/report; ip route add 10.8.0.0/16 via 10.0.0.8')
  const assertKept = async (name: string) =>
    assert.match(
      await sh(name, 'cat /root/report /etc/draft /etc/notes; ip route'),
      /^(mine\n){3}.*10.8.0.0/s
    )
  writeExercise('client')
  assert.match(await update(), /client gets the work of pc/)
  await assertKept('client')
  writeExercise('pc', 'false')
  refused(await run('update', 'ex', '--yes'), /not updated: ada/)
  writeExercise('pc')
  await update()
  await assertKept('pc')
})

test('the next update finishes a renaming during which the daemon died', async () => {
  const writeSlow = (name: string) =>
    write({
      'signals/README': 'b waits for the file go',
      'slow.violin.yaml': `name: slow
lans: { l: { subnet: 10.0.0.0/24 } }
defaults: { driver: netns, shared: { /shared: signals } }
hosts:
  observer: { lan: l }
  ${name}: { lan: l, run: "[ ! -e /root/report ] || until [ -e /shared/go ]; do touch /shared/waits; sleep 1; done" }`
    })
  writeSlow('a')
  succeeded(await run('start', 'slow.violin.yaml', 'roster.csv'))
  await sh('a', 'echo mine >/root/report; ip route add 10.8.0.0/16 via 10.0.0.8', 'slow')
  writeSlow('b')
  const interrupted = run('update', 'slow', '--yes')
  await until(
    'the files of a in b',
    () => teacher.runViolin(['exec', 'slow-ada/observer', '--', 'ls', '/shared/waits']),
    ({ status }) => status === 0
  )
  await teacher.killDaemon()
  assert.equal((await interrupted).status, 1)
  await teacher.startDaemon()
  await sh('observer', 'touch /shared/go', 'slow')
  await teacher.violin('wait', 'slow-ada')
  await update('slow')
  assert.match(await sh('b', 'cat /root/report; ip route', 'slow'), /^mine.*10.8.0.0/s)
})

test('packets pass the typed bridges, VLANs and queues after a restart', async () => {
  await sh(
    'pc',
    'ip link add br1 type bridge; ip link set eth0 master br1; ip link set br1 up; ip addr add 10.1.0.1/24 dev br1'
  )
  await sh(
    'vm',
    `ip link add br0 up type bridge priority 4096; ip link set eth0 master br0; ip addr add 10.1.0.2/24 dev br0
    ip link add link br0 name v7 type vlan id 7; ip link add vx type vxlan id 5 remote 10.1.0.1 dstport 4789
    ip link add left type veth peer name right; ip link add gre1 type gre remote 10.1.0.1
    ip link add both type bond mode active-backup; ip link set left master both
    tc qdisc add dev eth0 root handle 1: netem delay 30ms
    tc qdisc add dev eth0 parent 1:1 tbf rate 1mbit burst 10k latency 50ms; touch /run/mark`
  )
  writeExercise('pc', 'true', 2)
  await update()
  const state = await sh('vm', 'test ! -e /run/mark; ping -c 1 -w 20 10.1.0.1; ip -d link; tc qdisc')
  for (const part of [
    'priority 4096',
    'Q id 7',
    'id 5 remote',
    'gre remote 10',
    'master both',
    'delay 30ms',
    'rate 1Mbit'
  ])
    assert.ok(state.includes(part), part)
})

test('a lab of Kathará keeps the work in /shared', async () => {
  const script = (host: number) => `ip addr add 10.0.0.${host}/24 dev eth0`
  write({ 'kat/lab.conf': 'a[0]=A', 'kat/a.startup': script(1), 'kat/shared/hint': 'one' })
  succeeded(await run('start', 'kat', 'roster.csv', '--driver', 'netns'))
  await sh('a', 'echo mine >/shared/own', 'kat')
  write({ 'kat/a.startup': script(2), 'kat/shared/hint': 'two' })
  await update('kat')
  assert.match(
    await sh('a', 'cat /shared/own /shared/hint; ip -4 addr show eth0', 'kat'),
    /^mine\ntwo\n(?!.*10.0.0.1).*10.0.0.2/s
  )
})

function writeRouted(number: number, last = 'true'): void {
  const nics = ['{ lan: l, ip: 10.0.0.5 }', '{ lan: m, ip: 10.0.1.5 }']
  write({
    'r.conf': `ip prefix-list P permit 10.${number}.0.0/16\nrouter bgp 6500${number}\n network 10.${number}.0.0/24`,
    'net.violin.yaml': `name: net
driver: netns
lans: { l: { subnet: 10.0.0.0/24 }, m: { subnet: 10.0.1.0/24 } }
hosts:
  two: { nics: [${(number === 1 ? nics : nics.toReversed()).join()}], run: "true; ${last}" }
routers:
  r:
    nics: [{ lan: m, ip: 10.0.1.1 }]
    frr: r.conf
    run: |
      ip route add 10.8.0.0/16 via 10.0.1.9; iptables -A FORWARD -s 10.3.0.0/16 -j DROP
      for id in ${number}; do ip link add vx type vxlan id $id dstport 4789; done
      nft add table ip f; nft add chain ip f c; nft add rule ip f c tcp dport 2${number} drop
      ${number === 1 ? '' : 'ip route add default via 10.0.1.9; iptables -P FORWARD DROP'}`
  })
}

test('corrections arrive in whatever form their scripts have, beside the work', async () => {
  writeRouted(1)
  succeeded(await run('start', 'net.violin.yaml', 'roster.csv'))
  await sh(
    'r',
    `vtysh -c conf -c 'router bgp' -c 'neighbor 10.0.1.8 remote-as 8' -c 'do write'; echo 10.0.0.9 mine >>/etc/hosts`,
    'net'
  )
  for (const number of [2, 3]) {
    writeRouted(number)
    await update('net')
    await sh('two', 'ping -c 1 -w 10 10.0.1.1', 'net')
    const state = await sh(
      'r',
      'ip route; iptables -S; ip -d link; nft list ruleset; cat /etc/frr/frr.conf /etc/hosts',
      'net'
    )
    assert.equal(
      state
        .match(/default via|-P FORWARD \w+|(?:vxlan id|dport|permit|router bgp|network|remote-as) \S+|mine/g)
        ?.join(', '),
      'default via, -P FORWARD DROP, vxlan id #, dport 2#, permit 10.#.0.0/16, router bgp 6500#, remote-as 8, network 10.#.0.0/24, mine'.replaceAll(
        '#',
        `${number}`
      )
    )
  }
})

test('the update after a failed one keeps the work that was done between them', async () => {
  await sh('r', 'nft add rule ip f c udp dport 1 drop', 'net')
  writeRouted(4, 'false')
  assert.match(
    (await run('update', 'net', '--yes')).stderr,
    /instead of the rules of table ip f.*not updated/s
  )
  await sh('r', 'nft add rule ip f c udp dport 2 drop', 'net')
  writeRouted(4)
  await update('net')
  assert.match(await sh('r', 'nft list ruleset', 'net'), /udp dport 1 .*udp dport 2 /s)
})

test("a student's repairs of a broken exercise stay", async () => {
  const writeBroken = (number: number) =>
    write({
      'r.conf':
        '! daemons: staticd\nrouter bgp 1\n neighbor 10.0.0.8 remote-as 9\n neighbor 10.0.0.8 ebgp-multihop 5',
      'fix.violin.yaml': `name: fix
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
routers:
  s: { nics: [{ lan: l, ip: 10.0.0.21 }], frr: r.conf, run: "ip link set eth0 down; : ${number}" }
  r:
    nics: [{ lan: l, ip: 10.0.0.22 }]
    frr: r.conf
    run: |
      ip route add 10.8.0.0/16 via 10.0.0.${number}
      iptables -A INPUT -j DROP; iptables -A INPUT -p icmp -j ACCEPT
      ${number === 1 ? 'iptables -A FORWARD -p udp -j DROP' : 'for p in tcp icmp; do iptables -A FORWARD -p $p -j DROP; done'}`
    })
  writeBroken(1)
  succeeded(await run('start', 'fix.violin.yaml', 'roster.csv'))
  await sh(
    's',
    `ip link set eth0 up; vtysh -c conf -c 'no router bgp 1' -c 'router bgp 2' -c 'neighbor 10.0.0.7 remote-as 7'`,
    'fix'
  )
  await sh(
    'r',
    `ip route replace 10.8.0.0/16 via 10.0.0.7; iptables -D INPUT 1; iptables -A INPUT -j DROP
    iptables -A FORWARD -j DROP; iptables -I FORWARD -i lo -j ACCEPT
    vtysh -c conf -c 'ip route 10.99.0.0/16 10.0.0.9' -c 'ip route 10.98.0.0/16 10.0.0.8' -c 'router bgp' -c 'neighbor 10.0.0.8 remote-as 8'`,
    'fix'
  )
  for (const number of [2, 3]) {
    writeBroken(number)
    assert.match(await update('fix'), /instead of the route 10.8.0.0/)
    assert.match(
      await sh('s', 'ping -c 1 -w 10 10.0.0.22; vtysh -c "show run"', 'fix'),
      /bgp 2\n neighbor 10.0.0.7/
    )
    assert.match(
      await sh('r', 'ip route; iptables -S FORWARD; vtysh -c "show run"', 'fix'),
      /via 10.0.0.7.*-i lo.*-p tcp.*-p icmp.*FORWARD -j DROP.*10.98.0.0.*remote-as 8.*multihop 5/s
    )
  }
})

test('an address that is corrected without a restart stays the source of packets, and keeps its name', async () => {
  const writeLive = (number: number) =>
    write({
      'live.violin.yaml': `name: live
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: l, ip: 10.0.0.${number} }, b: { lan: l, ip: 10.0.0.9, env: { ROUND: "${number}" } } }`
    })
  writeLive(1)
  succeeded(await run('start', 'live.violin.yaml', 'roster.csv'))
  await sh(
    'a',
    `echo 1 >/proc/sys/net/ipv4/conf/eth0/promote_secondaries; touch /run/mark
    ip addr add 10.0.0.50/24 dev eth0; ip route add 10.8.0.0/16 via 10.0.0.9`,
    'live'
  )
  await sh('b', 'echo 10.0.0.50 mine >>/etc/hosts', 'live')
  for (const number of [2, 3]) {
    writeLive(number)
    await update('live')
    const route = await sh('a', 'test -e /run/mark; ip route get 10.8.0.1', 'live')
    assert.equal(/src (\S+)/.exec(route)?.[1], `10.0.0.${number}`)
    const names = await sh('b', 'ping -c 1 -w 10 mine >/dev/null; grep -w a /etc/hosts', 'live')
    assert.deepEqual(names.match(/^10\S+/gm), [`10.0.0.${number}`])
  }
})
