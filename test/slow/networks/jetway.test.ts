/** Tests jetways: closed by default, opened only with the operator's permission, and without traffic once closed. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface, type Interface } from 'node:readline'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { ShowJetway } from '#api/results.ts'
import { type LabHost, type Outcome } from '#test-mesh/host.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { findProcess, kill } from '#process/process-id.ts'
import { giveRouterImage, routerImage } from '../../images/router-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { failed, isUnanswered, unanswered } from '../../support/failures.ts'
import { Outside, serverAddress, serverPort } from '../../support/outside.ts'
import { apply, exec, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
const outside = await Outside.create()
after(async () => {
  await lab[Symbol.asyncDispose]()
  await outside[Symbol.asyncDispose]()
})
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const wan = outside.connect(h2)
outside.bridge(h2, 'br0', '10.8.1.200/24')
const clean = await traces()

const topology = (name: string, more = '', hosts = ''): string => `
name: ${name}
driver: netns
lans:
  lan1: { subnet: 10.8.0.0/24 }
  lan2: { subnet: 10.8.1.0/24 }
hosts:
  a: { lan: lan1, on: h2 }
  b: { lan: lan2, on: h1 }
${hosts}routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }], on: h1 }
jetways:
  out: { lan: lan1, on: h2, mode: nat }
  door: { lan: lan2, on: h2, mode: bridge, bridge: br0 }
  spare: { lan: lan2, on: h2, mode: bridge, bridge: br0 }
${more}`

/** A virtual machine on the host without the jetway. */
const machine = `  m: { lan: lan1, ip: 10.8.0.50, on: h1, driver: ${vmDriver} }\n`

/** Returns all state of jetways on h2: interfaces, rules, connections and keeper processes. */
async function traces(): Promise<string> {
  const script = `ip -brief link | cut -d ' ' -f 1 | cut -d @ -f 1; nft list ruleset
conntrack -L 2>/dev/null | grep -E '(src|dst)=169\\.254\\.' ; bridge -brief link 2>/dev/null | wc -l; :`
  const { stdout } = succeeded(await h2.run(['sh', '-c', script]))
  const keepers = h2.processes().filter(({ pid }) => isKeeper(pid)).length
  return `${stdout}${keepers} keepers`
}

function isKeeper(pid: number): boolean {
  const argv = argumentsOf(pid).join(' ')
  return argv.includes('nft -i') || argv.includes('monitor route') || argv.includes('monitor link')
}

const shut = (): Promise<string> => until('nothing of doors left', traces, (now) => now === clean)
const jetwayOf = async (name: string, jetway: string): Promise<ShowJetway> => {
  const found = (await show(h1, name)).jetways.find((one) => one.name === jetway)
  return found ?? assert.fail(`no jetway ${jetway}`)
}
const ping = (target: string, address: string): Promise<Outcome> =>
  exec(h1, target, 'ping', '-c', '1', '-W', '1', address)
const reaches = async (target: string, address: string): Promise<boolean> =>
  (await ping(target, address)).status === 0
const allow = (...args: readonly string[]): Promise<string> => h2.violin('jetway', 'allow', 'h1', ...args)

/** An open TCP connection from inside to the server outside, which echoes each line. */
class Flow {
  readonly #child: ChildProcess
  readonly #lines: Interface
  readonly #received: string[] = []

  constructor(host: LabHost, target: string, ...options: readonly string[]) {
    const nc = ['nc', ...options, serverAddress, String(serverPort)]
    this.#child = host.spawn(host.violinArgv('exec', target, '--', ...nc))
    this.#lines = createInterface({ input: this.#child.stdout as NodeJS.ReadableStream })
    this.#lines.on('line', (line) => this.#received.push(line))
  }

  /** The server's greeting, with the client address that it sees. */
  async greeting(): Promise<string> {
    if (this.#received.length === 0) await once(this.#lines, 'line', { signal: AbortSignal.timeout(30_000) })
    return this.#received[0] as string
  }

  /** Returns whether a line is echoed within a second. */
  async echoes(text: string): Promise<boolean> {
    this.#child.stdin?.write(`${text}\n`)
    const back = (): boolean => this.#received.includes(text)
    const signal = AbortSignal.timeout(1_000)
    while (!back() && !signal.aborted) await once(this.#lines, 'line', { signal }).catch(() => undefined)
    return back()
  }

  get received(): readonly string[] {
    return this.#received
  }

  async end(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    process.kill(-(this.#child.pid as number), 'SIGKILL')
    await once(this.#child, 'exit')
  }
}

test('a jetway is closed by default, and opens only for allowed owners', async () => {
  await apply(h1, topology('net', '', machine))
  const { enabled, state, mode, ip, host } = await jetwayOf('net', 'out')
  assert.deepEqual([enabled, state, mode, ip, host], [false, 'shut', 'nat', '10.8.0.3/24', 'h2'])
  unanswered(await ping('net/a', serverAddress))
  refused(
    await h1.runViolin(['jetway', 'on', 'net/out']),
    /allows its owner no jetway; .*on h2: violin jetway allow [0-9a-f]{64}/
  )
  refused(await h1.runViolin(['jetway', 'on', 'net/door']), /violin jetway allow [0-9a-f]{64} --bridge br0 /)
  refused(await h2.runViolin(['jetway', 'on', 'net/out']), /belongs to h1/)
  refused(await h1.runViolin(['jetway', 'on', 'net/wrong']), /no jetway wrong; it has out, door, spare/)
  assert.deepEqual(await jetwayOf('net', 'out').then(({ enabled: wanted }) => wanted), false)
  await allow()
  refused(
    await h1.runViolin(['jetway', 'on', 'net/out']),
    /IP forwarding is disabled on this host \(wan0\); .*ip_forward=1/
  )
  succeeded(await h2.run(['sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward']))
  assert.equal(await traces(), clean)
})

test('with NAT entities reach the outside, but not the host and its networks', async () => {
  await h1.violin('jetway', 'on', 'net/out')
  assert.equal((await jetwayOf('net', 'out')).state, 'open')
  for (const target of ['net/a', 'net/b', 'net/m']) {
    await inside(h1, target, 'ping', '-c', '2', '-W', '5', serverAddress)
    const flow = new Flow(h1, target)
    assert.equal(await flow.greeting(), `hello ${wan.host}`)
    assert.ok(await flow.echoes('there and back'))
    await flow.end()
  }
  // Clouds serve their secrets at link-local addresses.
  const linkLocal = '169.254.250.1'
  outside.ip('address', 'add', `${linkLocal}/32`, 'dev', 'lo')
  succeeded(await h2.run(['ping', '-c', '1', '-W', '5', linkLocal]))
  // The host's own flow would count as a trace of the jetway.
  succeeded(await h2.run(['conntrack', '-D', '--src', wan.host, '--dst', linkLocal]))
  for (const address of [wan.host, wan.gateway, h1.address, h2.address, '10.8.1.200', linkLocal])
    unanswered(await ping('net/a', address))
  failed(await exec(h1, 'net/a', 'nc', '-w', '1', h2.address, '4780'), /^nc: (timed out|can't connect)/)
  // Hosts outside cannot connect to the inside, even with a route.
  outside.ip('route', 'add', '10.8.0.0/24', 'via', wan.host)
  assert.match((await outside.run(['ping', '-c', '1', '-W', '1', '10.8.0.1'])).stdout, / 100% packet loss/)
  outside.ip('route', 'del', '10.8.0.0/24')
})

test('later networks of the host are blocked too', async () => {
  succeeded(
    await h2.run([
      'sh',
      '-c',
      `ip link add own0 type bridge; ip link set own0 up; ip address add ${serverAddress}/32 dev own0; ip route add 203.0.113.0/24 dev own0`
    ])
  )
  await until('its own', () => ping('net/a', serverAddress), isUnanswered)
  succeeded(await h2.run(['ip', 'link', 'del', 'own0']))
  await until(
    'outside',
    () => reaches('net/a', serverAddress),
    (answers) => answers
  )
})

test('networks allowed by the operator can be reached', async () => {
  await allow('--reach', `${h1.address}/32`, '--reach', 'host')
  await until(
    'the named',
    () => reaches('net/a', h1.address),
    (answers) => answers
  )
  await until(
    'the host',
    () => reaches('net/a', wan.host),
    (answers) => answers
  )
  await h2.violin('jetway', 'forbid', 'h1')
  await allow()
  await until('no longer', () => ping('net/a', wan.host), isUnanswered)
  await until(
    'open',
    () => reaches('net/a', serverAddress),
    (answers) => answers
  )
  unanswered(await ping('net/a', h1.address))
})

test('closing a jetway ends its flows and leaves nothing behind', async () => {
  const flow = new Flow(h1, 'net/a')
  assert.equal(await flow.greeting(), `hello ${wan.host}`)
  assert.ok(await flow.echoes('before'))
  await h1.violin('jetway', 'off', 'net/out')
  assert.equal(await traces(), clean)
  assert.equal(await flow.echoes('after'), false)
  unanswered(await ping('net/a', serverAddress))
  assert.equal((await jetwayOf('net', 'out')).state, 'shut')
  // Connections from before do not work again when the jetway is reopened.
  await h1.violin('jetway', 'on', 'net/out')
  await until(
    'open',
    () => reaches('net/a', serverAddress),
    (answers) => answers
  )
  await flow.end()
  await h2.violin('jetway', 'forbid', 'h1')
  await shut()
  await until(
    'refused',
    () => jetwayOf('net', 'out'),
    ({ state }) => state === 'refused'
  )
  assert.match(
    await allow('--reach', '192.0.2.99/32'),
    /may open jetways on this host; reach: 192\.0\.2\.99\/32$/m
  )
  // Earlier permissions remain.
  assert.match(await allow('--bridge', 'br0'), /; bridges: br0; reach: 192\.0\.2\.99\/32$/m)
  await until(
    'open',
    () => jetwayOf('net', 'out'),
    ({ state }) => state === 'open'
  )
})

test('jetways of two VIOLINs with the same addresses do not interfere', async () => {
  await apply(h1, topology('twin'))
  await h1.violin('jetway', 'on', 'twin/out')
  const flows = ['net/a', 'twin/a'].map((target) => new Flow(h1, target, '-p', '5555'))
  for (const [index, flow] of flows.entries()) {
    assert.equal(await flow.greeting(), `hello ${wan.host}`)
    assert.ok(await flow.echoes(`for ${index}`))
  }
  assert.deepEqual(
    flows.map(({ received }) => received.slice(1)),
    [['for 0'], ['for 1']]
  )
  await h1.violin('jetway', 'off', 'twin/out')
  assert.ok(await flows[0]?.echoes('still here'))
  assert.equal(await flows[1]?.echoes('not here'), false)
  for (const flow of flows) await flow.end()
  await remove(h1, 'twin')
})

test('a jetway leaves nothing behind after a crash, and reopens', async () => {
  const open = (): Promise<boolean> =>
    until(
      'open',
      () => reaches('net/a', serverAddress),
      (answers) => answers
    )
  await open()
  await h2.killDaemon()
  await shut()
  assert.equal(
    await exec(h1, 'net/b', 'ping', '-c', '1', '-W', '1', serverAddress).then(({ status }) => status),
    1
  )
  await h2.startDaemon()
  await open()
  for (const { pid } of h2.processes()) {
    const id = isKeeper(pid) ? findProcess(pid) : null
    if (id !== null) kill(id, 'SIGKILL')
  }
  await until(
    'keepers',
    () => Promise.resolve(h2.processes().filter(({ pid }) => isKeeper(pid)).length),
    (n) => n === 0
  )
  await open()
  for (const { pid } of h2.processes()) {
    const id = argumentsOf(pid).some((word) => word.includes('/slice/main') || word.endsWith('slice.js'))
      ? findProcess(pid)
      : null
    if (id !== null) kill(id, 'SIGKILL')
  }
  await shut()
  await open()
  await h1.violin('jetway', 'off', 'net/out')
  assert.equal(await traces(), clean)
})

test('a bridge jetway joins the vLAN and the real network; a second one is rejected', async () => {
  unanswered(await ping('net/b', '10.8.1.200'))
  await h1.violin('jetway', 'on', 'net/door')
  await inside(h1, 'net/b', 'ping', '-c', '2', '-W', '5', '10.8.1.200')
  const b = (await show(h1, 'net')).entities.find(({ name }) => name === 'b')?.nics[0]?.ips[0]?.split('/')[0]
  const back = await outside.run(['ping', '-c', '2', '-W', '5', b as string])
  assert.equal(back.status, 0)
  // The host has an address on that bridge.
  unanswered(await ping('net/b', '10.8.1.250'))
  refused(
    await h1.runViolin(['jetway', 'on', 'net/spare']),
    /already has an open bridge, door; a second one would create a loop; .*jetway off net\/door/
  )
  await h1.violin('jetway', 'off', 'net/door')
  assert.equal(await traces(), clean)
  unanswered(await ping('net/b', '10.8.1.200'))
  await remove(h1, 'net')
  assert.equal(await traces(), clean)
})

test('reports a firewall that drops the traffic of a jetway, with the remedy', async () => {
  const nft = async (...commands: readonly string[]): Promise<void> =>
    void succeeded(await h2.run(['nft', commands.join('; ')]))
  const state = (): Promise<ShowJetway> => jetwayOf('beside', 'out')
  const doctor = async (): Promise<string> => {
    const { stdout } = await h2.runViolin(['doctor', '--all'])
    return /^\S+ jetways: .*$/m.exec(stdout)?.[0] ?? stdout
  }
  await allow('--bridge', 'br0')
  await apply(h1, topology('beside'))
  assert.match(await doctor(), /✔ jetways: their traffic can leave this host/)
  // The state that Docker leaves.
  await nft(
    'add table ip filter',
    'add chain ip filter FORWARD { type filter hook forward priority 0; policy drop; }'
  )
  refused(
    await h1.runViolin(['jetway', 'on', 'beside/out']),
    /out did not open on h2: .*\(ip filter FORWARD: policy drop\); allow it: iptables -I FORWARD -i vj\+ -j ACCEPT; iptables -I FORWARD -o vj\+ -j ACCEPT/
  )
  assert.equal((await state()).state, 'shut')
  refused(
    await h1.runViolin(['jetway', 'on', 'beside/door']),
    /allow it: iptables -I FORWARD -i br0 -o br0 -j ACCEPT/
  )
  await nft('insert rule ip filter FORWARD iifname "vj*" accept')
  refused(await h1.runViolin(['jetway', 'on', 'beside/out']), /drops the answers to its traffic/)
  await nft('insert rule ip filter FORWARD oifname "vj*" accept')
  await h1.violin('jetway', 'on', 'beside/out')
  await nft('flush chain ip filter FORWARD', 'insert rule ip filter FORWARD iifname "vj*" accept')
  await until(
    'told of',
    async () => {
      unanswered(await ping('beside/a', serverAddress))
      return state()
    },
    ({ state: now, reason }) => now === 'failed' && reason.includes('ip filter FORWARD: policy drop')
  )
  await nft('insert rule ip filter FORWARD oifname "vj*" accept')
  await inside(h1, 'beside/a', 'ping', '-c', '2', '-W', '5', serverAddress)
  await until('open', state, ({ state: now }) => now === 'open')
  await nft('delete table ip filter')
  await remove(h1, 'beside')
  assert.equal(await traces(), clean)
})

test('keeps MAC addresses stable, and reports an address that another program removes', async () => {
  const run = async (script: string): Promise<string> => succeeded(await h2.run(['sh', '-c', script])).stdout
  await run('echo 1 > /proc/sys/net/ipv4/ip_forward')
  await run('ip link add br2 type bridge; ip link add p0 address 52:54:00:00:00:01 master br2 type veth')
  await allow('--bridge', 'br2')
  await apply(
    h1,
    `
name: managed
driver: netns
lans: { lan1: { subnet: 10.8.4.0/24 }, lan2: { subnet: 10.8.5.0/24 } }
jetways:
  out: { lan: lan1, on: h2, mode: nat, enabled: true }
  door: { lan: lan2, on: h2, mode: bridge, bridge: br2, enabled: true }
`
  )
  assert.match(await run('ip link show br2'), /ether 52:54:00:00:00:01/)
  const [, device, address] = /(vj\w+) +inet (\S+)/.exec(await run('ip -oneline address')) ?? []
  // udev replaces the address unless its type is NET_ADDR_SET.
  const type = `mount -t sysfs none /sys; cat /sys/class/net/${device}/addr_assign_type`
  assert.equal(await run(`unshare -m sh -c '${type}'`), '3\n')
  const state = (): Promise<ShowJetway> => jetwayOf('managed', 'out')
  await run(`ip address flush dev ${device}`)
  await until('reported', state, ({ reason }) => reason.includes(`removed the address of ${device}`))
  await run(`ip address add ${address} dev ${device}`)
  await until('open', state, (now) => now.state === 'open')
  await remove(h1, 'managed')
  await run('ip link del br2; ip link del p0')
  assert.equal(await traces(), clean)
})

test('reports a deleted bridge, and joins it again when it is recreated', async () => {
  outside.bridge(h2, 'br1', '10.8.3.200/24')
  const { stdout } = succeeded(await h2.run(['ip', '-oneline', 'link', 'show', 'master', 'br1']))
  const port = /^\d+: (\w+)@/.exec(stdout)?.[1] ?? assert.fail(stdout)
  await h2.violin('jetway', 'allow', 'h1', '--bridge', 'br1')
  await apply(
    h1,
    `
name: again
driver: netns
lans: { lan1: { subnet: 10.8.3.0/24 } }
hosts: { a: { lan: lan1, on: h1 } }
jetways: { door: { lan: lan1, on: h2, mode: bridge, bridge: br1, enabled: true } }
`
  )
  const state = (): Promise<ShowJetway> => jetwayOf('again', 'door')
  await inside(h1, 'again/a', 'ping', '-c', '2', '-W', '5', '10.8.3.200')
  succeeded(await h2.run(['ip', 'link', 'del', 'br1']))
  const gone = await until('told of', state, (now) => now.state === 'failed')
  assert.match(gone.reason, /this host has no bridge br1/)
  const script = `ip link add br1 type bridge; ip link set br1 up; ip link set ${port} master br1`
  succeeded(await h2.run(['sh', '-c', script]))
  await until('open', state, (now) => now.state === 'open')
  await inside(h1, 'again/a', 'ping', '-c', '2', '-W', '5', '10.8.3.200')
  // The short absence is between two checks, so it is not noticed.
  succeeded(await h2.run(['sh', '-c', `ip link del br1; ${script}`]))
  await until(
    'through again',
    () => reaches('again/a', '10.8.3.200'),
    (answers) => answers
  )
  const events = await h2.violin('events', 'again')
  assert.match(events, /door passes no traffic: this host has no bridge br1[\s\S]*door is open again/)
  await remove(h1, 'again')
  succeeded(await h2.run(['sh', '-c', `ip link del br1; ip link del ${port}`]))
  assert.equal(await traces(), clean)
})

/** A network that only the router outside can reach. */
const beyond = '198.51.100.1'
/** Time for adjacencies and routes on a busy machine. */
const convergedMs = 60_000

test('routers exchange routes through a bridge jetway until it closes', async (t) => {
  await giveRouterImage(h1.folder)
  const { folder, hash } = await routerImage()
  outside.ip('address', 'add', `${beyond}/32`, 'dev', 'lo')
  const spoken = ['ip ospf hello-interval 1', 'ip ospf dead-interval 4', 'ip ospf area 0']
  const blocks = [
    ['router ospf', 'ospf router-id 198.51.100.1'],
    ['interface lan1', ...spoken],
    ['interface lo', 'ip ospf area 0']
  ].map(([head, ...lines]) => `${head}\n ${lines.join('\n ')}\nexit\n`)
  await outside.router(join(folder, 'images', hash, 'root'), ['zebra', 'ospfd'], blocks.join(''))
  await apply(
    h1,
    `
name: spoken
driver: netns
lans: { inner: { subnet: 10.8.0.0/24 }, lan2: { subnet: 10.8.1.0/24 } }
hosts: { a: { lan: inner, on: h1 } }
routers: { r: { nics: [{ lan: inner }, { lan: lan2 }], on: h1, routing: ospf } }
jetways: { door: { lan: lan2, on: h2, mode: bridge, bridge: br0 } }
`
  )
  const waysOutside = async (): Promise<string> =>
    (await outside.run(['ip', 'route', 'show', 'proto', 'ospf'])).stdout
  const waysInside = (): Promise<string> => inside(h1, 'spoken/r', 'ip', 'route', 'show', 'proto', 'ospf')
  const both = async (): Promise<[string, string]> => [await waysOutside(), await waysInside()]
  assert.deepEqual(await both(), ['', ''])
  await h1.violin('jetway', 'on', 'spoken/door')
  await until(
    'the ways of each other',
    both,
    ([out, own]) => /^10\.8\.0\.0\/24 .*via 10\.8\.1\.1 /m.test(out) && own.includes(beyond),
    convergedMs
  )
  await inside(h1, 'spoken/a', 'ping', '-c', '2', '-W', '5', beyond)
  await h1.violin('jetway', 'off', 'spoken/door')
  const shutAt = performance.now()
  await until('no ways of each other', both, (ways) => ways.join('') === '', convergedMs)
  t.diagnostic(`lost ${Math.round(performance.now() - shutAt)} ms after it shut`)
  await remove(h1, 'spoken')
  assert.equal(await traces(), clean)
})

test('published ports of the owner lead to machines on any host', async () => {
  const file = (name: string, port: number): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.8.0.0/24 } }
hosts: { www: { lan: lan1, on: h2 } }
jetways: { web: { lan: lan1, mode: ports, ports: ["${port}:www:80"] } }
`
  const fetch = async (host: LabHost, port: number): Promise<string> =>
    (await host.run(['curl', '-s', '-m', '5', `http://${h1.address}:${port}/page`])).stdout
  await apply(h1, file('shop', 8080))
  await inside(h1, 'shop/www', 'sh', '-c', 'echo goods >/page; httpd -h /')
  assert.equal(await fetch(h1, 8080), 'goods\n')
  assert.equal(await fetch(h2, 8080), 'goods\n')
  refused(
    await h1.runViolin(['apply', '-'], { input: file('rival', 8080) }),
    /port 8080 of this host already leads to www of shop\/web; /
  )
  refused(
    await h1.runViolin(['apply', '-'], { input: file('rival', 4780) }),
    /uses tcp port 4780 of this host; /
  )
  await apply(h1, file('shop', 8081))
  assert.deepEqual([await fetch(h1, 8080), await fetch(h1, 8081)], ['', 'goods\n'])
  await remove(h1, 'shop')
  assert.equal(await fetch(h1, 8081), '')
})

for (const routing of ['ospf', 'rip', 'isis', 'bgp'] as const)
  test(`${routing} announces an open jetway to running routers`, async () => {
    await apply(
      h1,
      `
name: far
defaults: { driver: netns, routing: ${routing} }
lans: { near: { subnet: 10.8.0.0/24 }, between: { subnet: 10.8.1.0/24 }, far: { subnet: 10.8.2.0/24 } }
hosts: { x: { lan: far, on: h1 } }
routers:
  r: { nics: [{ lan: near }, { lan: between }], on: h1 }
  s: { nics: [{ lan: between }, { lan: far }], on: h1 }
jetways:
  unused: { lan: between, on: h2, mode: nat }
  out: { lan: near, on: h2, mode: nat, enabled: true }
`
    )
    const outsideIsReached = (): Promise<unknown> =>
      until(
        'outside',
        () => reaches('far/x', serverAddress),
        (answers) => answers,
        convergedMs
      )
    const wayOut = (): Promise<string> => inside(h1, 'far/s', 'ip', 'route', 'show', 'default')
    await outsideIsReached()
    assert.match(await wayOut(), /^default .*via 10\.8\.1\.\d+ .*proto /)
    const daemons = (): Promise<string> => inside(h1, 'far/r', 'pidof', 'zebra')
    const first = await daemons()
    await h1.violin('jetway', 'off', 'far/out')
    await until('no way out', wayOut, (way) => way === '', convergedMs)
    await h1.violin('jetway', 'on', 'far/out')
    await outsideIsReached()
    assert.equal(await daemons(), first)
    await remove(h1, 'far')
    assert.equal(await traces(), clean)
  })
