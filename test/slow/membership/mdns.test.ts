/** The setting `mdns`, and another responder on the port of mDNS. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { cacheFolder } from '../../../tools/guest-system/install.ts'
import { meshOf, succeeded, until } from '../../support/world.ts'

const counter =
  'table inet count { chain output { type filter hook output priority 0; udp dport 5353 counter; udp sport 5353 counter; }; }'

/** Runs Debian's avahi as `desk.local`, with a /run and users of its own. Its argument is the unpacked package. */
const runAvahi = String.raw`mount -t tmpfs -o mode=755 run /run
for file in passwd group; do cp /etc/$file /run/$file; mount --bind /run/$file /etc/$file; done
echo 'avahi:x:60054:60054::/:/bin/false' >>/run/passwd
echo 'avahi:x:60054:' >>/run/group
printf '[server]\nhost-name=desk\nenable-dbus=no\nuse-ipv6=no\n' >/run/avahi.conf
export LD_LIBRARY_PATH=$1/usr/lib/x86_64-linux-gnu
exec "$1/usr/sbin/avahi-daemon" --file /run/avahi.conf --no-drop-root --no-chroot --no-rlimits`

async function startCounting(host: LabHost): Promise<void> {
  succeeded(await host.run(['nft', counter]))
}

async function hasSent(host: LabHost): Promise<boolean> {
  return /packets [1-9]/.test(succeeded(await host.run(['nft', 'list table inet count'])).stdout)
}

test('a host with `mdns` off neither asks nor answers, and stays in its mesh', async () => {
  await using lab = await meshOf('silent', 'usual')
  const silent = lab.host('silent')
  const usual = lab.host('usual')
  assert.match(await silent.violin('settings', 'set', 'mdns', 'false'), /it applies after a restart/)
  for (const host of lab.hosts) {
    await host.stopDaemon()
    await startCounting(host)
    await host.startDaemon()
  }
  await until('a query of the other host', () => hasSent(usual), Boolean)
  await lab.waitUntilConverged()
  assert.equal(await hasSent(silent), false)
  assert.equal(succeeded(await silent.run(['ss', '-Huln', 'sport = 5353'])).stdout, '')
})

test('avahi answers unicast queries, although the daemon has started after it', async () => {
  await using lab = await meshOf('desk', 'laptop')
  const desk = lab.host('desk')
  const ip = desk.address
  const ask = async (): Promise<string> => {
    const dig = ['dig', '+short', '+tries=1', '+time=1', '-p', '5353', `@${ip}`, 'desk.local']
    return (await lab.host('laptop').run(dig)).stdout.trim()
  }
  await desk.stopDaemon()
  // It ends with the lab.
  desk.spawn(['unshare', '--mount', 'sh', '-ec', runAvahi, 'sh', join(cacheFolder(), 'avahi')])
  await until('an answer of avahi', ask, (answer) => answer === ip)
  await desk.startDaemon()
  await lab.waitUntilConverged()
  assert.match(succeeded(await desk.run(['ss', '-Hulnp', 'sport = 5353'])).stdout, /^(.+\n){2}$/)
  for (let query = 0; query < 5; query++) assert.equal(await ask(), ip)
})
