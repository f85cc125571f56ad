/** Docker, ufw and firewalld drop the traffic of doors. Each test types the printed commands, and then sends real traffic. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { exitResolver } from '#core/networks/exits.ts'
import { createNetwork, exit, home, internet, laptop, office, phone, reports, wan } from './exit-lab.ts'
import { notPublic, seenAs, server, sh } from '../../support/exit-world.ts'
import { ServerRoot } from '../../support/server-root.ts'
import { greet, plugInto } from './site.ts'
import { apply, succeeded, until } from '../../support/world.ts'

const root = await ServerRoot.create(home)
after(() => root[Symbol.asyncDispose]())
const site = { network: '192.168.9.0/24', host: notPublic[0] }
await sh(
  home,
  `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1; ip route add ${site.network} via ${wan.home.gateway}`
)
await internet.sh(`ip route add 10.84.3.0/24 via ${wan.home.ipv4}`)
await createNetwork()
await office.violin('network', 'join', 'net', '--accept-routes')
const [member] = /10\.84\.3\.\d+/.exec(await sh(office, 'ip -4 -brief address show violin0')) ?? []
await home.violin('settings', 'set', 'exit', 'true')
// Lists probes, and ICMP errors about packets of their length.
await internet.sh(`nft 'table inet probes {
  set seen { type ipv4_addr . ipv4_addr . inet_proto . inet_service . inet_service; flags dynamic; }
  chain leak { add @seen { ip saddr . ip daddr . ip protocol . th sport . th dport }; }
  chain wire { type filter hook prerouting priority -400
  udp length 12 jump leak; icmp type != { echo-request, echo-reply } @th,80,16 32 jump leak; }; }'`)

const commandsIn = (output: string): string[] => output.match(/(?<=allow it: ).*/g) ?? []

/** Types the commands of an output, after which nothing may be dropped. */
async function obey(output: string): Promise<void> {
  for (const command of commandsIn(output))
    succeeded(await (command.startsWith('nft') ? home : root).run(['sh', '-c', command]))
  assert.deepEqual(commandsIn(await home.violin('status')), [])
}

async function resolves(at: string): Promise<boolean> {
  const script = `const r = new dns.Resolver({ timeout: 1000, tries: 1 }); r.setServers(['${at}'])
r.resolve4('home.net.violin', (error) => process.exit(error ? 1 : 0))`
  return (await laptop.run([process.execPath, '-e', script])).status === 0
}

async function assertTrafficPasses(): Promise<void> {
  assert.equal(await seenAs(office, site.host), wan.home.ipv4)
  await until(
    'the exit',
    () => seenAs(laptop, server.ipv4),
    (seen) => seen === wan.home.ipv4
  )
  assert.equal(await seenAs(laptop, server.ipv6), wan.home.ipv6)
  await internet.sh(`ping -c 1 -w 5 -I ${site.host} ${member}`)
  assert.ok(await resolves(exitResolver))
  assert.ok(await resolves('10.84.3.1:253'))
  await sh(
    home,
    `nft 'table ip seen { chain last { type filter hook input priority 1000; udp dport 51820 counter; }; }'`
  )
  await internet.sh(`bash -c 'echo >/dev/udp/${wan.home.ipv4}/51820'`)
  assert.match(await sh(home, 'nft list table ip seen; nft delete table ip seen'), /packets [1-9]/)
}

test('a route and an exit beside Docker', async () => {
  // Docker sets its policy only if it enables forwarding itself.
  await sh(home, 'sysctl -qw net.ipv4.ip_forward=0')
  await root.startDocker()
  const before = await root.sh('iptables -S')
  const joined = await reports(home, ['network', 'join', 'net', '--route', site.network])
  assert.match(
    joined,
    /Docker on this host drops traffic from net to 192.168.9.0\/24 \(ip filter FORWARD: policy drop\)/
  )
  assert.equal(await root.sh('iptables -S'), before)
  assert.deepEqual(commandsIn(await home.violin('network', 'show', 'net')), commandsIn(joined))
  const { stdout: examined } = await home.runViolin(['doctor'])
  assert.ok(commandsIn(examined).includes(commandsIn(joined)[0] ?? ''), examined)
  await root.sh(commandsIn(joined)[0]?.split('; ')[0] ?? '')
  const status = await home.violin('status')
  assert.match(status, /drops the answers to traffic from net/)
  assert.equal(await seenAs(office, site.host), '')
  await obey(status)
  const rules = `[{ from: [members, ${site.network}], to: [members, internet, ${site.network}] }]`
  const file = await home.violin('network', 'export', 'net')
  await apply(home, `${file}access: { sites: { home: ${site.network} }, rules: ${rules} }`)
  const opened = await reports(home, ['network', 'join', 'net', '--site-to-site'])
  assert.match(opened, /drops traffic from 192.168.9.0\/24 to net/)
  await obey(opened)
  const offered = await reports(home, exit('offer', 'net'))
  assert.match(offered, /Docker on this host drops traffic from net to the Internet/)
  await obey(offered)
  await laptop.violin(...exit('use', 'net'))
  await assertTrafficPasses()
})

test('ufw closes the name servers and a portal', async () => {
  await root.sh('ufw allow 4780:4889/tcp; ufw allow 4780:4889/udp')
  await root.startUfw()
  await until(
    'an event',
    () => home.violin('events'),
    (text) => text.includes('ufw on this host drops DNS')
  )
  const [used, shown, status] = await Promise.all([
    reports(laptop, exit('use', 'net')),
    laptop.violin('network', 'show', 'net'),
    laptop.violin('status')
  ])
  for (const text of [used, shown, status]) assert.match(text, /home:? answers no DNS queries/)
  assert.equal(await resolves(exitResolver), false)
  await root.sh(/with ufw: (.*)/.exec(used)?.[1] ?? '')
  assert.match(await laptop.violin('network', 'show', 'net'), /exit home: works/)
  for (const args of [
    ['device', 'add', 'net', 'tablet'],
    ['portal', 'open', 'net']
  ])
    assert.deepEqual(commandsIn(await reports(home, ['network', ...args])), [
      'ufw prepend allow to any port 51820 proto udp'
    ])
  await root.sh('iptables -F DOCKER-USER; docker run -d --name app busybox sleep 600')
  const all = await home.violin('status')
  assert.match(all, /ufw prepend allow in on docker0 from 172.17.0.0\/16 to any port 253/)
  await obey(all)
  await root.sh('ufw reload')
  await assertTrafficPasses()
  await root.sh('ufw disable; docker rm -f app')
})

for (const [name, close, open] of [
  [
    'nftables',
    `nft 'table inet own { chain pass { type filter hook forward priority 0; reject; }
      chain in { type filter hook input priority 0; udp dport { 253, 4753, 51820 } drop; }; }'`,
    'nft delete table inet own'
  ],
  ['iptables-legacy', 'iptables-legacy -A FORWARD -j REJECT', 'iptables-legacy -F']
] as const)
  test(`rules of ${name}`, async () => {
    const run = (script: string): Promise<string> =>
      name === 'nftables' ? sh(home, script) : root.sh(script)
    await run(close)
    await obey(await home.violin('status'))
    await assertTrafficPasses()
    await run(open)
  })

test('firewalld, after a daemon has adopted the interface', async () => {
  await root.sh('firewall-offline-cmd --add-port=4780-4889/tcp --add-port=4780-4889/udp')
  await root.startFirewalld()
  await home.stopDaemon()
  await home.startDaemon()
  assert.match(await home.violin('events'), /stayed open without a daemon/)
  const status = await until(
    'all doors',
    () => home.violin('status'),
    (text) => commandsIn(text).length === 5
  )
  assert.match(status, /firewalld on this host drops .*reject with/)
  await obey(status)
  await root.sh('firewall-cmd --reload')
  await assertTrafficPasses()
})

test('a further rule for the policy keeps the runtime rules of firewalld', async () => {
  await root.sh('firewall-cmd --add-port=8099/tcp')
  const rule = await root.sh(
    'firewall-cmd --policy=violin --list-rich-rules | grep ipv4 | grep -v destination'
  )
  await root.sh(`firewall-cmd --policy=violin --remove-rich-rule='${rule}'`)
  const status = await home.violin('status')
  assert.match(status, /firewalld on this host drops traffic from net to the Internet/)
  await obey(status)
  await root.sh('firewall-cmd --query-port=8099/tcp')
  await assertTrafficPasses()
})

test('a mapped route passes firewalld without a warning, and opens no port of its router', async () => {
  await sh(phone, `ip link delete ${wan.phone.device}`)
  await root.sh('iptables -P FORWARD ACCEPT')
  await plugInto(home, phone, '192.168.1')
  await Promise.all([home, phone].map(greet))
  await apply(
    home,
    (await home.violin('network', 'export', 'net')).replace(
      /^access:.*(\n .*)*/m,
      'access: { default: allow }'
    )
  )
  const route = ['--route', '192.168.0.0/22=10.202.0.0/22', '--no-site-to-site']
  assert.deepEqual(commandsIn(await reports(home, ['network', 'join', 'net', ...route])), [])
  await until('the LAN', () => seenAs(office, '10.202.1.9'), Boolean)
  assert.equal(await seenAs(office, '10.202.1.1'), '')
  // Most of this route leads to the uplink.
  await root.sh('iptables -I FORWARD -o lan0 -j DROP')
  assert.match(await home.violin('status'), /drops traffic from net to 192.168.0.0\/22/)
})

test('no probe has left the host, and none leaves a trace', async () => {
  const seen = () => internet.sh('nft list set inet probes seen')
  assert.doesNotMatch(await seen(), /elements/)
  await sh(home, `bash -c 'echo abc >/dev/udp/${site.host}/9'`)
  assert.match(await seen(), /elements/)
  await root.sh('firewall-cmd --add-port=8098/tcp')
  await root.sh(/close it: (.*)/.exec(await reports(home, ['network', 'leave', 'net']))?.[1] ?? 'false')
  assert.doesNotMatch(await sh(home, 'nft list ruleset'), /policy_violin/)
  await root.sh('firewall-cmd --query-port=8098/tcp')
  assert.deepEqual(commandsIn(await home.violin('status')), [])
  assert.doesNotMatch(await sh(home, 'nft list tables; ip -brief link'), /violin|vj/)
})
