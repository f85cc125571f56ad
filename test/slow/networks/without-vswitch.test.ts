/** The members of a private network talk while every host of `vswitch:` is off. Ten hosts have no trunks between all. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, succeeded, until } from '../../support/world.ts'
import { foundHome } from './resting-lab.ts'

const lab = await Lab.create(Array.from({ length: 10 }, (_, i) => ({ name: `h${i + 1}`, delayMs: nearMs })))
const owner = lab.host('h1')
const [server, client, revoked] = ['h8', 'h9', 'h10'].map((name) => lab.host(name)) as [
  LabHost,
  LabHost,
  LabHost
]
const addressOf = await foundHome(lab)
const rules = 'access:\n  vswitch: [h2, h3]\n  rules:\n    - { from: members, to: h8, ports: [80, 80/udp] }\n'
const input = `${await owner.violin('network', 'export', 'home')}${rules}`
succeeded(await owner.runViolin(['apply', '-'], { input }))

const echo = server.spawn([
  process.execPath,
  '-e',
  `const log = (data) => console.log(String(data).trim())
  for (const port of [22, 80]) net.createServer((one) => one.on('error', () => {}).on('data', log).pipe(one)).listen(port)
  dgram.createSocket('udp4').on('message', log).bind(80)`
])
let received = ''
echo.stdout?.on('data', (text: Buffer) => (received += text.toString()))
after(async () => {
  echo.kill()
  await lab[Symbol.asyncDispose]()
})

/** Returns whether a TCP session echoes a text within some seconds. */
async function talks(host: LabHost, port: number, text: string, seconds: number): Promise<boolean> {
  const script = `exec 3<>/dev/tcp/${addressOf(server)}/${port}; echo ${text} >&3; read <&3`
  return (await host.run(['timeout', `${seconds}`, 'bash', '-ec', script])).status === 0
}

test('two members that never talked open a TCP session', async () => {
  for (const name of ['h2', 'h3']) {
    lab.host(name).disconnect()
    await lab.host(name).killAll()
  }
  assert.ok(await talks(client, 80, 'first', 10))
  assert.ok(await talks(revoked, 80, 'second', 10))
})

test('a denied port gets nothing', async () => {
  assert.equal(await talks(client, 22, 'denied', 2), false)
  assert.ok(await talks(client, 80, 'allowed', 10))
  assert.doesNotMatch(received, /denied/)
})

test('a member cannot send with the MAC of another one', async () => {
  const macOf = async (host: LabHost): Promise<string> =>
    succeeded(await host.run(['ip', '-br', 'link', 'show', 'violin0'])).stdout.split(/ +/)[2] as string
  const forged = await macOf(revoked)
  const serverMac = await macOf(server)
  const script = `ip link add forged link violin0 address ${forged} type macvlan
    ip address add ${addressOf(revoked)}/32 dev forged
    ip link set forged up
    ip route add ${addressOf(server)}/32 dev forged
    ip neighbour add ${addressOf(server)} lladdr ${serverMac} dev forged
    echo forged >/dev/udp/${addressOf(server)}/80
    ip link delete forged
    echo genuine >/dev/udp/${addressOf(server)}/80`
  succeeded(await client.run(['bash', '-ec', script]))
  await until(
    'the genuine datagram',
    () => received,
    (text) => text.includes('genuine')
  )
  assert.doesNotMatch(received, /forged/)
})

test('a revoked member gets nothing through', async () => {
  // Its slice keeps sending, because its daemon does not learn of the revocation.
  for (const { pid } of revoked.daemonProcesses()) process.kill(pid, 'SIGSTOP')
  await owner.violin('revoke', revoked.name, '--yes')
  await until(
    'the end of its sessions',
    () => talks(revoked, 80, 'before', 2),
    (works) => !works
  )
  assert.equal(await talks(revoked, 80, 'after', 3), false)
  assert.ok(await talks(client, 80, 'still', 10))
  assert.doesNotMatch(received, /after/)
})
