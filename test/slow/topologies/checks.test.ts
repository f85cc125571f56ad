/** Tests `violin check` across two hosts, with FRR, a firewall and a virtual machine. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import type { CheckReport } from '#core/spec/check.ts'
import { toolsFolder } from '#images/layout.ts'
import { parseChecks } from '#topology/checks/read.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, inside, meshOf, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const user = lab.host('p1')
for (const host of lab.hosts) await giveRouterImage(host.folder)
const service = connectApi(user.api)

const topology = `
name: net
driver: netns
lans:
  left: { subnet: 10.0.1.0/24, ipv6: 'fd01::/64', dns: true }
  core: { subnet: 10.0.2.0/24, ipv6: 'fd02::/64' }
  right: { subnet: 10.0.3.0/24, ipv6: 'fd03::/64' }
  peering: { subnet: 10.0.4.0/24 }
hosts:
  a: { lan: left, on: p1 }
  b: { lan: right, on: p2, run: httpd -p 80; httpd -p 81 }
  vm: { lan: right, on: p2, driver: ${vmDriver} }
routers:
  r1: { on: p1, routing: ospf, nics: [left, core] }
  r2: { on: p2, routing: ospf, nics: [core, right] }
  x: { on: p1, routing: bgp, nics: [peering] }
  y: { on: p1, routing: bgp, nics: [peering] }
`

const converged = Object.entries({
  path: 'from: a, reachable: b, path: [r1, r2], points: 2.5',
  v6: 'from: vm, reachable: a, ipv6: true',
  port: 'from: vm, reachable: b, tcp: 81',
  port6: 'from: r1, reachable: b, tcp: 81, ipv6: true',
  route: 'from: r1, route: 10.0.3.0/24, via: r2, protocol: ospf',
  route6: "from: r1, route: 'fd03::/64', via: 'r2:eth0', protocol: ospf",
  gateway: 'from: vm, route: default, via: r2, protocol: static',
  connected: 'from: a, route: 10.0.1.0/24, protocol: connected',
  ospf: 'from: r1, ospf: r2',
  ospf6: 'from: r1, ospf: r2, ipv6: true',
  bgp: 'from: x, bgp: y',
  dns: "from: a, dns: b, server: 'r1:eth0', answer: b",
  json: 'from: r1, run: ip -j link, json: [{ ifname: eth1, mtu: 1500 }]',
  status: "from: vm, run: 'hostname; exit 3', status: 3, matches: ^vm$"
}).map(([name, keys]) => `  ${name}: { ${keys}, deadline: 2m }\n`)

await apply(user, topology)

/** Runs checks, each once unless it has a deadline. Returns `STATUS: DETAIL` of each. */
async function outcomes(...lines: string[]): Promise<string[]> {
  const text = `checks:\n${lines.map((line, at) => `  c${at}: { ${line} }\n`).join('')}`
  const checks = parseChecks(text, { file: 'checks.yaml', readFile: () => assert.fail() })
  const { results } = await service.check({
    violin: 'net',
    checks: checks.map((check) => ({ deadlineMs: 0, ...check }))
  })
  return results.map(({ status, detail }) => `${status}: ${detail}`)
}

test('adding checks signs no version, and each kind passes in a network that works', async () => {
  await assert.rejects(service.check({ violin: 'net' }), /this host has no checks of net/)
  const { version } = await show(user, 'net')
  const input = `${topology}checks:\n${converged.join('')}`
  const plan = async (): Promise<string> => succeeded(await user.runViolin(['plan', '-'], { input })).stdout
  assert.match(await plan(), /^change +violin +net .* checks changed\n\d+ unchanged/m)
  await apply(user, input)
  assert.match(await plan(), /nothing to change/)
  assert.equal((await show(user, 'net')).version, version)
  const report = JSON.parse(succeeded(await user.runViolin(['check', 'net', '--json'])).stdout) as CheckReport
  assert.deepEqual([report.points, report.results[0]?.detail], [15.5, 'answered: a > r1 > r2 > b'])
  assert.equal((await service.topology({ name: 'net' })).checks?.length, converged.length)
})

test('each kind fails with what it observed, and then `unreachable` does not count', async () => {
  const found = await outcomes(
    'from: a, reachable: b, path: [r1]',
    'from: a, reachable: b, tcp: 82',
    'from: r1, route: 10.0.3.0/24, protocol: bgp',
    'from: r1, ospf: x',
    'from: x, bgp: r1',
    "from: a, dns: b, server: 'r1:eth0', answer: vm",
    'from: a, run: yes',
    'from: a, unreachable: x'
  )
  const expected = [
    /^failed: the probe took another path: a > r1 > r2 > b$/,
    /^failed: .* b sent a TCP reset$/,
    /^failed: the route has another origin/,
    /^failed: x is no OSPF neighbour$/,
    /^failed: r1 is no BGP neighbour$/,
    /^failed: another answer: "10\.0\.3\./,
    /^failed: the output has over 256 KiB$/,
    /^skipped: counts only after "c0" passes$/
  ]
  for (const [at, pattern] of expected.entries()) assert.match(found[at] as string, pattern)
})

test('a firewall that drops one port makes only that port unreachable', async () => {
  const rules = 'tcp dport 81 drop; tcp dport 83 reject with tcp reset; tcp dport 84 reject'
  await inside(
    user,
    'net/r2',
    'nft',
    `table ip f { chain c { type filter hook forward priority 0; ${rules}; }; }`
  )
  const [blocked, reset, rejected, open, closed] = await outcomes(
    ...[81, 83, 84].map((port) => `from: a, unreachable: b, tcp: ${port}, deadline: 1m`),
    ...[80, 82].map((port) => `from: a, unreachable: b, tcp: ${port}`)
  )
  assert.deepEqual(
    [blocked, reset, rejected],
    [
      'passed: blocked: it entered r2 and did not leave',
      'passed: blocked: r2 sent a TCP reset',
      'passed: blocked: r2 rejected it with an ICMP error'
    ]
  )
  assert.deepEqual(
    [open, closed],
    ['failed: b answered', 'failed: the probe reached b, which sent a TCP reset']
  )
})

test('a replaced ping passes no check', async () => {
  // For IPv6, a `uml` machine has a Debian image. A `qemu` machine has `tiny`.
  const tools = vmDriver === 'uml' ? toolsFolder : 'bin'
  const replace = (body: string): Promise<string> =>
    inside(
      user,
      'net/vm',
      'sh',
      '-ec',
      `cd /${tools}; rm ping; printf '#!/bin/sh\\n${body}\\n' >ping; chmod +x ping`
    )
  await replace('exit 0')
  assert.match(
    (await outcomes('from: vm, reachable: b')).join(),
    /^failed: vm reported an answer, but no probe/
  )
  await replace('exit 1')
  assert.match((await outcomes('from: vm, unreachable: b')).join(), /^failed: not proven/)
})

const processes = (): Promise<string> => inside(user, 'net/b', 'ps')

test('a command ends when the caller of its check disconnects', async () => {
  const caller = new AbortController()
  const check = {
    name: 'hangs',
    from: 'b',
    kind: 'run',
    command: 'exec sleep 900',
    deadlineMs: 600_000
  } as const
  const running = assert.rejects(service.check({ violin: 'net', checks: [check] }, caller.signal), {
    name: 'AbortError'
  })
  await until('the command', processes, (list) => list.includes('sleep 900'))
  caller.abort()
  await running
  await until('its end', processes, (list) => !list.includes('sleep 900'))
})

test('a daemon that stops ends its checks without a result, and keeps the stored ones', async () => {
  const check = { name: 'hangs', from: 'b', kind: 'run', command: 'sleep 901', deadlineMs: 600_000 } as const
  const running = assert.rejects(service.check({ violin: 'net', checks: [check] }), /the daemon is stopping/)
  await until('the command', processes, (list) => list.includes('sleep 901'))
  await user.stopDaemon()
  await running
  await user.startDaemon()
  assert.equal((await service.topology({ name: 'net' })).checks?.length, converged.length)
})

test('the first example of the guide prints what the guide shows', async () => {
  const guide = readFileSync(new URL('../../../docs/guides/checks.md', import.meta.url), 'utf8')
  const [, input = '', printed] = /```yaml\n(.*?)```.*?\$ violin check office\n(.*?)```/s.exec(guide) ?? []
  succeeded(await user.runViolin(['up', '-'], { input }))
  assert.equal((await user.runViolin(['check', 'office'])).stdout, printed)
})
