/** Captures what leaves each kind of NAT, with nftables and with iptables. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { temporaryHost } from '#library/index.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { until } from '../../support/until.ts'

/** Each NAT has the vHosts NAME-a and NAME-b. */
const nats = [
  { name: 'plain1', kind: null, driver: 'netns' },
  { name: 'plain2', kind: null, driver: 'uml' },
  { name: 'home1', kind: 'home', driver: 'netns' },
  { name: 'home2', kind: 'home', driver: 'uml' },
  { name: 'symmetric1', kind: 'symmetric', driver: 'netns' },
  { name: 'symmetric2', kind: 'symmetric', driver: 'uml' },
  { name: 'cone', kind: 'full-cone', driver: 'netns' }
] as const

/** The ports 5001 to 5003 answer with the sender's port. Port 6000 accepts connections, and keeps them open. */
const serve = `for port in 5001 5002 5003; do
  for listen in UDP4-RECVFROM TCP4-LISTEN; do
    socat -t 30 $listen:$port,fork SYSTEM:'read -r _; echo $SOCAT_PEERPORT' &
  done
done >/dev/null 2>&1
socat -u TCP6-LISTEN:6000,fork,ipv6only=0 OPEN:/tmp/received,creat,append >/dev/null 2>&1 &
tcpdump -lnt -Q in --immediate-mode -i eth0 tcp port 6000 >/tmp/captured 2>/tmp/capturing &
`

const host = await temporaryHost()
after(() => host.close())
await giveRouterImage(host.dir)
const net = await host.apply({
  name: 'mappings',
  driver: 'netns',
  defaults: { image: 'router' },
  lans: {
    inet: { subnet: '203.0.113.0/24', ipv6: 'fd00:ff::/64', gateway: 'none' },
    ...Object.fromEntries(
      nats.map(({ name }, at) => [`${name}-lan`, { subnet: `192.168.${at}.0/24`, ipv6: `fd00:1:${at}::/64` }])
    )
  },
  hosts: {
    server: { lan: 'inet', run: serve },
    ...Object.fromEntries(
      nats.flatMap(({ name }) => ['a', 'b'].map((letter) => [`${name}-${letter}`, { lan: `${name}-lan` }]))
    )
  },
  routers: Object.fromEntries(
    nats.map(({ name, kind, driver }) => [
      name,
      {
        nics: [{ lan: `${name}-lan` }, { lan: 'inet' }],
        nat: kind === null ? 'inet' : { outside: 'inet', kind },
        driver
      }
    ])
  )
})

async function output(machine: string, command: string): Promise<string> {
  return (await net.exec(machine, command)).stdout.trim()
}

async function waitForOutput(machine: string, command: string, expected: RegExp): Promise<void> {
  const matches = (text: string): boolean => expected.test(text)
  await until(command, () => output(machine, `${command} || true`), matches, 30_000)
}

await waitForOutput('server', 'cat /tmp/capturing', /listening/)
await waitForOutput('server', 'ss -Hltun | wc -l', /^7$/)

test('the end of a connection that the NAT has forgotten does not leave with a private address', async () => {
  for (const { name, kind } of nats)
    for (const family of kind === null ? [4, 6] : [4]) {
      const sender = `${name}-a`
      const connect = `socat -u - TCP${family}:server:6000`
      const script = `(echo ${name}-${family}; until rm /tmp/end; do sleep 0.1; done) | ${connect}`
      const connection = net.exec(sender, script)
      await waitForOutput('server', 'cat /tmp/received', new RegExp(`${name}-${family}`))
      await net.exec(name, 'conntrack -F')
      await net.exec(sender, 'touch /tmp/end')
      await connection
      // This connection follows the FIN on the same path.
      await net.exec(sender, `echo after-${name}-${family} | ${connect}`)
      await waitForOutput('server', 'cat /tmp/received', new RegExp(`after-${name}-${family}`))
    }
  const captured = (await output('server', 'cat /tmp/captured')).split('\n')
  assert.ok(captured.length > nats.length)
  assert.deepEqual(
    captured.filter((line) => !/^IP6? (203\.0\.113\.|fd00:ff:)/.test(line)),
    []
  )
})

for (const { name } of nats.filter(({ kind }) => kind === 'home' || kind === 'full-cone'))
  test(`two machines with one port get an outside port each, for all destinations: ${name}`, async () => {
    for (const protocol of ['UDP4', 'TCP4'])
      for (const port of ['4000', '40000']) {
        const ask = (letter: string, to: number): Promise<string> =>
          output(
            `${name}-${letter}`,
            `socat -T 30 ${protocol}:server:${to},bind=:${port},reuseaddr SYSTEM:'echo; head -n 1 >&2' 2>&1`
          )
        assert.equal(await ask('a', 5001), port)
        const second = await ask('b', 5002)
        assert.match(second, /^\d+$/)
        assert.notEqual(second, port, protocol)
        assert.deepEqual([await ask('b', 5001), await ask('a', 5003)], [second, port], protocol)
      }
  })

test('a NAT with a kind keeps a UDP mapping for two minutes, and an ICMP mapping for one', async () => {
  for (const { name } of nats.filter(({ kind }) => kind !== null)) {
    await net.exec(`${name}-b`, 'ping -4 -c 1 server && echo | socat -u - UDP4:server:7000')
    const secondsLeft = async (filter: string): Promise<number> =>
      Number((await output(name, `conntrack -L ${filter}`)).split(/\s+/)[2])
    assert.ok((await secondsLeft('-p icmp')) > 30, name)
    assert.ok((await secondsLeft('-p udp --dport 7000')) > 60, name)
  }
})
