/** Every program that the guide lists for the image `router` starts in a console. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { apply, inside, meshOf, remove } from '../../support/world.ts'

const mesh = await meshOf('p1')
after(() => mesh[Symbol.asyncDispose]())
const home = mesh.host('p1')
await giveRouterImage(home.folder)

/** Runs a program until it has drawn its screen and waits for keys. */
const fullScreen = (command: string): string => `timeout -s KILL 2 ${command}; [ $? = 137 ]`
/** For programs whose help ends with an error. */
const prints = (command: string, text: string): string => `${command} 2>&1 | grep -qi ${text}`

/** A command that succeeds for each name in the guide. */
const commands: Readonly<Record<string, string>> = {
  FRR: '/usr/lib/frr/zebra --version',
  vtysh: prints('vtysh --help', 'usage'),
  nftables: 'nft list ruleset',
  iptables: 'iptables -L -n',
  conntrack: 'conntrack --version',
  iproute2: 'ip address && ss -l && tc qdisc',
  'net-tools': 'ifconfig && netstat -rn',
  brctl: 'brctl show',
  dnsmasq: 'dnsmasq --test',
  radvd: prints('radvd --version', 'version'),
  smcroute: 'smcrouted -v',
  ping: 'ping -c 1 127.0.0.1',
  traceroute: 'traceroute -n 127.0.0.1',
  tracepath: 'tracepath -n 127.0.0.1',
  mtr: 'mtr --curses -n -c 1 -G 1 127.0.0.1',
  tcpdump: 'tcpdump -d -i lo icmp',
  iperf: prints('iperf --version', 'version'),
  iperf3: 'iperf3 --version',
  socat: 'socat -V',
  nc: prints('nc -h', 'usage'),
  ethtool: 'ethtool -k lo',
  ssmping: prints('ssmping', 'version'),
  uftp: prints('uftp', 'txrate'),
  bash: 'bash -c :',
  curl: 'curl --version',
  wget: 'wget --version',
  dig: 'dig -V',
  host: 'host -V',
  nano: fullScreen('nano /etc/passwd'),
  pgrep: 'pgrep .',
  systemctl: 'systemctl daemon-reload',
  busybox: 'busybox true',
  vi: fullScreen('vi /etc/passwd'),
  less: fullScreen('less /etc/services'),
  ps: 'ps'
}

test('this file covers the list of the guide', () => {
  const guide = readFileSync(new URL('../../../docs/guides/images.md', import.meta.url), 'utf8')
  const contents = /^\| `router` \|.*?\| (.*) \|$/m.exec(guide)?.[1] ?? ''
  const names = contents.replaceAll(/[\d.]+ \(all daemons|for the rest/g, '').match(/[\w-]+/g) ?? []
  assert.deepEqual(names.toSorted(), Object.keys(commands).toSorted())
})

for (const driver of ['netns', 'uml'])
  test(`all programs start at a terminal: ${driver}`, async (t) => {
    t.after(() => remove(home, 'tools'))
    await apply(
      home,
      `name: tools\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { pc: { lan: l, driver: ${driver}, image: router } }`
    )
    const lines = Object.entries(commands).map(
      ([name, command]) => `{ ${command}; } && echo ${name} >>/tmp/started`
    )
    await inside(home, 'tools/pc', 'sh', '-c', 'echo "$0" >/tmp/try', lines.join('\n'))
    const console = `stty rows 24 cols 80; ${home.violinArgv('console', 'tools/pc').join(' ')}`
    // At the end of its input, `script` would type Ctrl-D into the programs.
    const typing = `{ echo 'sh /tmp/try; exit'; until [ -e "$1" ]; do sleep 1; done; } | { script -qec "$0" /dev/null; : >"$1"; }`
    const { stdout } = await home.run(['sh', '-c', typing, console, `${home.folder}/typed-${driver}`])
    const started = await inside(home, 'tools/pc', 'cat', '/tmp/started')
    assert.deepEqual(started.split('\n'), Object.keys(commands), stdout.slice(-2_000))
    assert.match(stdout, /GNU nano/)
  })
