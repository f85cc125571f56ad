/** Containers of Debian's Docker look up members. h1 runs the name server of the LAN, and h2 Docker and systemd-resolved. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { dnsLimits } from '#core/spec/dns/words.ts'
import { Lab } from '#test-mesh/lab.ts'
import { ResolvedHost, startExampleServer } from './resolved.ts'
import { ServerRoot } from '../../support/server-root.ts'
import { nearMs, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const lanServer = await startExampleServer(h1, '0.0.0.0', '192.0.2.1')
after(() => lanServer.close())
const system = await ResolvedHost.create(h2, h1.address)
const root = await ServerRoot.create(h2)
after(() => root[Symbol.asyncDispose]())
const plain = `rm /etc/resolv.conf; echo nameserver ${h1.address} >/etc/resolv.conf`
await system.sh(`${plain}; ip route add default via ${h1.address}`)
// Docker chooses the file for the default bridge at its start. Both files have the LAN's server until systemd-resolved runs.
await root.sh(`${plain}; install -D -t /run/systemd/resolve /etc/resolv.conf`)
await root.sh('echo nameserver 127.0.0.53 >/etc/resolv.conf')
await root.startDocker()
await root.sh(plain)

const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
const file = join(h1.folder, 'home.yaml')
// systemd-resolved must take the domains of a file at its limits.
const filling = (stem: string, length: number): string =>
  Array.from({ length }, (_, n) => `${stem}${n}.corp.example: h1`).join(', ')
const records = `dns:
  records: { "*.h1.home.violin": h1, git.corp.example: h1, ${filling('r', dnsLimits.records - 2)} }
  servers: { ${filling('s', dnsLimits.domains)} }`
writeFileSync(file, `${await h1.violin('network', 'export', 'home')}\n${records}`)
await h1.violin('up', file)
const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
await system.violin(
  'network',
  'join',
  token,
  '--name',
  'h2',
  '--via',
  h1.address,
  '--accept-domain',
  'corp.example'
)

/** Returns the addresses that the C library of a new container finds. The one packet of ping ends at its host. */
async function found(flags: string, names: string): Promise<string> {
  const script = `for name in ${names}; do ping -4 -c1 -t1 -W1 $name >/$name & done; wait; cat ${names}`
  const text = await root.sh(`docker run --rm ${flags} busybox sh -c '${script}'`)
  return text.match(/(?<=^PING \S+ \()[\d.]+/gm)?.join(' ') ?? ''
}

test('without configuration, only the queries for .violin go to the host', async () => {
  await root.sh('docker network create apps')
  for (const flags of ['--network apps', ''])
    assert.equal(
      await found(flags, 'h2.home.violin App.H1.home.VIOLIN git.corp.example violin.example'),
      '10.84.3.2 10.84.3.1 192.0.2.1 192.0.2.1'
    )
})

test('with --dns, containers also get short names and accepted domains', async () => {
  for (const network of ['bridge', 'apps', 'host'])
    assert.equal(
      await found(`--network ${network} --dns 198.19.0.54`, 'h1 git.corp.example www.example'),
      '10.84.3.1 10.84.3.1 192.0.2.1'
    )
})

test('port 53 stays free, and neither the LAN nor a member can use the name server of containers', async () => {
  assert.equal(await system.sh('ss -Htuln sport = 53'), '')
  for (const via of [h2.address, '10.84.3.2'])
    for (const [address, port] of [
      ['172.17.0.1', 253],
      ['198.19.0.54', 53]
    ]) {
      const ask = `ip route replace ${address} via ${via} && dig +tries=1 +time=1 -p ${port} @${address} www.example`
      assert.match((await h1.run(['sh', '-c', ask])).stdout, /no servers could be reached/)
    }
})

test('with systemd-resolved, short names need no configuration', async () => {
  await system.sh('ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf')
  await system.startResolved()
  await until(
    'the wildcard',
    () => system.addressesOf('a.h1.home.violin'),
    (all) => all.length > 0
  )
  for (const path of ['/etc/resolv.conf', '/run/systemd/resolve/resolv.conf'])
    writeFileSync(root.path(path), `${await system.sh(`cat ${path}`)}\n`)
  assert.equal(await found('', 'h1 app.h1.home.violin www.example'), '10.84.3.1 10.84.3.1 192.0.2.1')
  assert.equal(
    await found('--network apps', 'h1 app.h1.home.violin git.corp.example'),
    '10.84.3.1 10.84.3.1 10.84.3.1'
  )
})

test('`network show` prints the line that lets the queries pass ufw', async () => {
  await root.sh('ufw allow in on eth0; docker network create late')
  await root.sh('docker run -d --network late busybox sleep 600')
  await root.startUfw()
  const flags = '--network late --dns 198.19.0.54 --dns-opt timeout:1 --dns-opt attempts:1'
  assert.equal(await found(flags, 'h1.home.violin.'), '')
  // Further queries are not lost, but reach the server of the LAN.
  const usual = `docker run --rm --network late busybox nslookup h1.home.violin. ${h1.address} || true`
  assert.match(await root.sh(usual), /NXDOMAIN/)
  const shown = await h2.violin('network', 'show', 'home', '--json')
  await root.sh(
    /ufw prepend allow in on br-\w+ from \S+ to any port 253/.exec(shown)?.[0] ?? assert.fail(shown)
  )
  assert.equal(await found(flags, 'h1.home.violin.'), '10.84.3.1')
})

test('leaving removes the rules and the sockets', async () => {
  await system.violin('network', 'leave', 'home')
  assert.doesNotMatch(await system.sh('nft list tables; ss -Htuln'), /violin_names|:253\b/)
})
