/** Access rules of a private network, on real daemons: h1 owns it, h2 is a server, and h3 has few rights. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { NetworkRules } from '#api/access.ts'
import { connectApi } from '#api/client.ts'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { unanswered } from '../../support/failures.ts'
import { apply, killSlices, nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
const children: ChildProcess[] = []
after(async () => {
  for (const child of children) child.kill('SIGKILL')
  await lab[Symbol.asyncDispose]()
})
const [h1, h2, h3, h4] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
for (const { folder } of lab.hosts) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
}
await lab.foundMesh()
await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
const site = '192.168.7.1'
await shell(h2, `echo 1 >/proc/sys/net/ipv4/ip_forward; ip address add ${site}/24 dev lo`)
await h2.violin('network', 'join', 'home', '--route', '192.168.7.0/24')
await h3.violin('network', 'join', 'home', '--accept-routes')
const a1 = '10.84.3.1'
const a2 = '10.84.3.2'
const a3 = '10.84.3.3'
const exported = await h1.violin('network', 'export', 'home')

/** Starts a program, and returns a function for its output so far. */
function start(host: LabHost, ...argv: string[]): () => Promise<string> {
  const child = host.spawn(argv)
  children.push(child)
  let output = ''
  child.stdout?.on('data', (text: Buffer) => (output += text.toString()))
  return () => Promise.resolve(output)
}

/** Echoes on some TCP ports, and prints what arrives there and on these UDP ports. */
const server = `for (const port of [22, 80, 8080]) {
  const log = (data) => console.log(port, String(data).trim())
  net.createServer((one) => one.on('error', () => {}).on('data', log).pipe(one)).listen(port)
  dgram.createSocket('udp4').on('message', log).bind(port)
}`
const received = start(h2, process.execPath, '-e', server)

async function shell(host: LabHost, script: string): Promise<string> {
  return succeeded(await host.run(['bash', '-ec', script])).stdout
}
/** The status of `timeout`. A port on which no program listens gives another one. */
const timedOut = 124
const connect = (host: LabHost, address: string, port: number): Promise<Outcome> =>
  host.run(['timeout', '1.5', 'bash', '-ec', `exec 3<>/dev/tcp/${address}/${port}; echo hello >&3; read <&3`])
const reaches = (host: LabHost, address: string, port: number): Promise<unknown> =>
  until(
    `an answer of ${address}:${port}`,
    () => connect(host, address, port),
    ({ status }) => status === 0
  )

async function rulesOn(host: LabHost): Promise<NetworkRules['access']> {
  return (await connectApi(host.api).networkRules({ name: 'home' })).access
}
const dropsOnServer = async (kind: 'unmatched' | 'forged'): Promise<number> =>
  (await rulesOn(h2))?.drops?.[kind] ?? 0

/** Repeats an attempt until the server's host has dropped a frame of it for this reason. */
async function dropped(kind: 'unmatched' | 'forged', attempt: () => Promise<unknown>): Promise<void> {
  const before = await dropsOnServer(kind)
  await until(
    `a drop`,
    () => attempt().then(() => dropsOnServer(kind)),
    (now) => now > before
  )
}
const denied = (host: LabHost, address: string, port: number): Promise<void> =>
  dropped('unmatched', async () => assert.equal((await connect(host, address, port)).status, timedOut))

const fileWith = (...rules: string[]): string =>
  `${exported}access:\n  groups: { admins: [h1] }\n  rules:\n${rules.map((rule) => `    - ${rule}\n`).join('')}`
const usualRules = [
  '{ from: admins, to: members }',
  '{ from: members, to: h2, ports: [80, 80/udp, icmp] }',
  '{ from: h3, to: h2, ports: 8080 }',
  '{ from: h3, to: 192.168.7.0/24, ports: 22 }'
]
async function enforce(...rules: string[]): Promise<void> {
  const { stdout, stderr } = succeeded(await h1.runViolin(['apply', '-'], { input: fileWith(...rules) }))
  assert.match(stdout + stderr, /the access rules are in force on 3 of 3 hosts/)
}

async function changesNothing(input: string): Promise<void> {
  const { stdout, stderr } = succeeded(await h1.runViolin(['apply', '-'], { input }))
  assert.match(stdout + stderr, /is unchanged/)
}

test('plan and apply refuse rules that fail their tests, and change nothing', async () => {
  const file = `${fileWith(...usualRules)}  tests:\n    - { from: h3, to: h2, allow: 80, deny: [22, 8080] }\n`
  for (const verb of ['plan', 'apply'])
    refused(
      await h1.runViolin([verb, '-'], { input: file }),
      /test 1 fails: h3 to h2, 8080, is allowed by rule 3/
    )
  assert.equal(await rulesOn(h1), null)
  await reaches(h3, a2, 22)
})

test('rules pass what they allow with its answers, and keep members, routes and interfaces', async () => {
  const link = (): Promise<string> => shell(h2, 'ip -o link show violin0')
  const before = await link()
  await changesNothing(exported)
  await enforce(...usualRules)
  await Promise.all([reaches(h1, a2, 22), reaches(h3, a2, 80), reaches(h3, site, 22)])
  await until(
    'the direct way',
    () => connect(h3, a2, 80).then(() => connectApi(h3.api).network({ name: 'home' })),
    ({ members: [, member] }) => member?.path === 'direct' && member.vswitch == null
  )
  await denied(h3, a2, 22)
  await denied(h3, site, 80)
  const ipv6 = (await connectApi(h1.api).network({ name: 'home' })).members[1]?.ipv6 ?? assert.fail('no IPv6')
  await reaches(h3, ipv6, 80)
  await denied(h3, ipv6, 22)
  const ping = (host: LabHost, address: string): Promise<Outcome> =>
    host.run(['ping', '-c1', '-W2', '-s5000', address])
  for (const address of [a2, ipv6])
    await until(
      'fragments',
      () => ping(h3, address),
      ({ status }) => status === 0
    )
  unanswered(await ping(h2, a3))
  assert.equal(await link(), before)
  const explained = await h3.runViolin(['network', 'explain', 'h3', 'h2', '22'])
  assert.deepEqual([explained.status, explained.stdout], [1, 'denied because no rule matches\n'])
  assert.match(await h3.violin('network', 'explain', 'h3', site, '22'), /^allowed by rule 4 /)
  assert.match(await h2.violin('network', 'rules', 'home'), /^3 +allow h3 to h2: 8080 +0 +-$/m)
})

test('the exported file changes nothing, and a file without rules keeps them', async () => {
  await changesNothing(await h1.violin('network', 'export', 'home'))
  await changesNothing(exported)
})

test('a member cannot use the address or the MAC of another, in packets or in ARP', async () => {
  const neighbour = (): Promise<string> => shell(h2, `ip neighbour show ${a1} | cut -d' ' -f5`)
  await reaches(h1, a2, 22)
  const adminMac = await neighbour()
  const serverMac = (await shell(h2, 'ip -br link show violin0')).split(/ +/)[2]
  const send = (from: string, port: number, text: string): Promise<unknown> =>
    h3.run([
      process.execPath,
      '-e',
      `const s = dgram.createSocket('udp4'); s.bind(0, '${from}', () => s.send('${text}', ${port}, '${a2}', () => s.close()))`
    ])
  await shell(h3, `ip address add ${a1}/32 dev violin0; ip neighbour flush dev violin0`)
  await dropped('forged', () => send(a1, 22, 'forged'))
  assert.equal(await neighbour(), adminMac)
  await shell(h3, `ip neighbour replace ${a2} lladdr ${serverMac} dev violin0`)
  await dropped('forged', () => send(a1, 22, 'forged'))
  const ownMac = (await shell(h3, 'ip -br link show violin0')).split(/ +/)[2]
  const setMac = (mac = ''): Promise<string> =>
    shell(
      h3,
      `ip link set violin0 address ${mac.trim()}; ip neighbour replace ${a2} lladdr ${serverMac} dev violin0`
    )
  // A running daemon restores the MAC at once.
  const daemon = h3.daemonProcesses()
  for (const { pid } of daemon) process.kill(pid, 'SIGSTOP')
  try {
    await setMac(adminMac)
    await send(a1, 22, 'forged')
    await setMac(ownMac)
  } finally {
    for (const { pid } of daemon) process.kill(pid, 'SIGCONT')
  }
  assert.ok(((await rulesOn(h3))?.drops?.forged ?? 0) > 0)
  await shell(h3, `ip address delete ${a1}/32 dev violin0`)
  await until(
    'a true datagram',
    () => send(a3, 80, 'true').then(received),
    (text) => text.includes('80 true')
  )
  assert.doesNotMatch(await received(), /forged/)
})

test('a change ends the connections that it forbids, and no others', async () => {
  const talk = (port: number): (() => Promise<string>) =>
    start(
      h3,
      'bash',
      '-ec',
      `exec 3<>/dev/tcp/${a2}/${port}; while echo on >&3; read <&3; do echo; sleep 0.1; done`
    )
  const kept = talk(80)
  const ended = talk(8080)
  await until('echoes', ended, ({ length }) => length > 2)
  // The server may now open every connection to its client, which must not keep the former one alive.
  await enforce('{ from: h3, to: h2, ports: 8080, action: deny }', '{ from: h2, to: h3 }', ...usualRules)
  await until(
    'a drop by the rule',
    () => rulesOn(h2),
    (now) => (now?.rules[0]?.frames ?? 0) > 0
  )
  const keptBefore = (await kept()).length
  const endedBefore = await ended()
  await until('more echoes', kept, ({ length }) => length > keptBefore + 10)
  assert.equal(await ended(), endedBefore)
})

test('rules stay in force without a daemon, and from the first frame of a new slice', async () => {
  start(h3, 'bash', '-c', `while :; do echo early >/dev/udp/${a2}/22; sleep 0.02; done`)
  await h2.killDaemon()
  await reaches(h3, a2, 80)
  assert.equal((await connect(h3, a2, 22)).status, timedOut)
  await h2.startDaemon()
  const link = async (): Promise<string> => (await h2.run(['ip', 'link', 'show', 'violin0'])).stdout
  const former = await link()
  killSlices(h2)
  await until('a new interface', link, (now) => now.includes('LOWER_UP') && now !== former)
  await reaches(h3, a2, 80)
  await denied(h3, a2, 22)
  children.pop()?.kill('SIGKILL')
  assert.doesNotMatch(await received(), /early/)
})

test('rights stay with a renamed host, and do not pass to a host that takes its name', async () => {
  await h3.violin('rename', 'cafe')
  await reaches(h3, site, 22)
  await until(
    'the free name',
    () => h4.runViolin(['rename', 'h3']),
    ({ status }) => status === 0
  )
  await h1.killAll()
  await h4.violin('network', 'join', 'home', '--accept-routes')
  await reaches(h4, a2, 80)
  // The daemon installs no route that the rules give no use.
  await shell(h4, `ip route add ${site} via ${a2}`)
  await denied(h4, site, 22)
  await h1.startDaemon()
  await until(
    'the new member',
    () => h1.violin('network', 'show', 'home'),
    (text) => /^h3 /m.test(text)
  )
  refused(await h1.runViolin(['apply', '-'], { input: fileWith(...usualRules) }), /h3 now has another key/)
})

test('only trusted members run the vSwitch, and `default: allow` removes the rules', async () => {
  const active = async (): Promise<unknown> =>
    (await connectApi(h2.api).show({ name: 'home' })).lans[0]?.vswitch.active
  const other = (await active()) === 'h1' ? 'h2' : 'h1'
  await apply(h1, `${fileWith(usualRules[1] as string)}  vswitch: ${other}\n`)
  await until('the trusted vSwitch', active, (now) => now === other)
  await reaches(h3, a2, 80)
  await apply(h1, `${exported}access: { default: allow }\n`)
  await reaches(h3, a2, 22)
  assert.equal(await rulesOn(h2), null)
})
