/** Tests machines with the image `router`, with both drivers. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import type { ImageRow } from '#api/results.ts'
import type { Outcome } from '#test-mesh/host.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import {
  capabilityRecord,
  dockerArchive,
  type Entry,
  layerOf,
  withCapabilities
} from '../../images/saved-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { failed, unanswered } from '../../support/failures.ts'
import { exec, inside, meshOf, refused, remove, succeeded } from '../../support/world.ts'

const lab = await meshOf('here', 'there')
const work = mkdtempSync(join(tmpdir(), 'violin-e2e-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const here = lab.host('here')
const there = lab.host('there')

writeFileSync(join(work, 'motd.txt'), 'welcome\n')
writeFileSync(
  join(work, 'start.sh'),
  `mkdir -p /run/frr
for daemon in zebra staticd bfdd; do /usr/lib/frr/$daemon -d -A 127.0.0.1; done
`
)
chmodSync(join(work, 'start.sh'), 0o755)

const topology = `
name: net
lans:
  lan1: { subnet: 10.0.1.0/24 }
  lan2: { subnet: 10.0.2.0/24 }
  lan3: { subnet: 10.0.3.0/24 }
hosts:
  a: { lan: lan1, on: here }
  b: { lan: lan3, on: here }
routers:
  vm:
    nics: [{ lan: lan1 }, { lan: lan2 }]
    on: here
    image: router
    run: start.sh
    files: { /etc/motd: motd.txt, /usr/local/etc/deep/motd: motd.txt, /var/run/motd: motd.txt }
  ns:
    nics: [{ lan: lan2 }, { lan: lan3 }]
    on: here
    driver: netns
    image: router
    run: start.sh
    files: { /etc/motd: motd.txt, /usr/local/etc/deep/motd: motd.txt, /var/run/motd: motd.txt }
`
writeFileSync(join(work, 'net.violin.yaml'), topology)

test('an unknown image is rejected with the command that builds it', async () => {
  refused(await there.runViolin(['apply'], { cwd: work }), /image router.*image build router/)
})

test('routers of the image boot and forward', async () => {
  await giveRouterImage(here.folder)
  succeeded(await here.runViolin(['apply'], { cwd: work }))
  await inside(here, 'net/a', 'ping', '-c', '1', '-W', '5', 'b')
})

test('ip6tables uses nftables from then on, once the kernel lacked its legacy module', async () => {
  const variant = 'ip6tables -V | grep -o "(.*)"'
  // An empty /proc shows no module.
  const script = `unshare -m sh -c 'mount -t tmpfs none /proc && ${variant}'; ${variant}; ip6tables -S INPUT`
  assert.equal(await inside(here, 'net/ns', 'sh', '-c', script), '(nf_tables)\n(nf_tables)\n-P INPUT ACCEPT')
  assert.equal(
    await inside(here, 'net/vm', 'sh', '-c', `${variant}; ip6tables -t nat -S INPUT`),
    '(legacy)\n-P INPUT ACCEPT'
  )
})

/** Virtual machines support iptables, and the host's kernel nftables. */
const filters = {
  vm: ['iptables -A FORWARD -p icmp -j DROP', 'iptables -F FORWARD'],
  ns: [
    "nft add table inet t; nft 'add chain inet t c { type filter hook forward priority 0; policy drop; }'",
    'nft delete table inet t'
  ]
} as const

for (const router of ['vm', 'ns'] as const) {
  test(`${router}: has the programs and routing daemons of the image`, async () => {
    assert.match(await inside(here, `net/${router}`, 'ip', '-V'), /iproute2/)
    assert.match(
      await inside(here, `net/${router}`, 'vtysh', '-c', 'show daemons'),
      /zebra.*bfdd|bfdd.*zebra/
    )
    assert.match(await inside(here, `net/${router}`, 'vtysh', '-c', 'show ip route'), /C>\* 10\.0\.2\.0\/24/)
  })

  test(`${router}: everyday commands work`, async () => {
    const script = `
busybox httpd -p 127.0.0.1:80 -h /etc
wget -T 5 -q -O - http://127.0.0.1/shells
curl -s http://127.0.0.1/shells
nc -z 127.0.0.1 80; echo $?
dig -V | head -c 4; echo
ping -i 0.2 127.0.0.1 >/dev/null & pinging=$!
timeout 30 tcpdump -n -c 1 -i lo icmp 2>/dev/null | grep -o 'ICMP echo re'
kill $pinging
pgrep -x busybox >/dev/null; echo $?
ps >/dev/null; echo $?
`
    assert.deepEqual((await inside(here, `net/${router}`, 'sh', '-c', script)).split('\n'), [
      '/bin/sh',
      '/bin/sh',
      '0',
      'kdig',
      'ICMP echo re',
      '0',
      '0'
    ])
  })

  test(`${router}: filters forwarded packets`, async () => {
    const reached = (): Promise<Outcome> => exec(here, 'net/a', 'ping', '-c', '1', '-W', '2', 'b')
    const [shut, open] = filters[router]
    succeeded(await reached())
    await inside(here, `net/${router}`, 'sh', '-ec', shut)
    unanswered(await reached())
    await inside(here, `net/${router}`, 'sh', '-ec', open)
    succeeded(await reached())
  })

  test(`${router}: has the files of the topology, also behind links of the image`, async () => {
    for (const path of ['/etc/motd', '/usr/local/etc/deep/motd', '/run/motd'])
      assert.equal(await inside(here, `net/${router}`, 'cat', path), 'welcome', path)
  })

  test(`${router}: does not share written files`, async () => {
    await inside(here, `net/${router}`, 'sh', '-c', 'echo mine > /etc/shells && echo new > /var/lib/new')
    assert.equal(await inside(here, `net/${router}`, 'cat', '/etc/shells'), 'mine')
    await inside(here, `net/${router}`, 'sh', '-c', `echo ${router} > /etc/whose`)
    for (const one of ['vm', 'ns']) {
      const output = await exec(here, `net/${one}`, 'cat', '/etc/whose')
      if (output.status === 0) assert.equal(output.stdout, `${one}\n`)
      else assert.notEqual(one, router)
    }
  })

  test(`${router}: supports exec and cp`, async () => {
    const words = ['a b', '$HOME', "it's", '', 'two\nlines', 'back\\nslash']
    const output = await exec(
      here,
      `net/${router}`,
      'sh',
      '-c',
      'for w; do printf "%s\\0" "$w"; done',
      'sh',
      ...words
    )
    assert.deepEqual(succeeded(output).stdout.split('\0').slice(0, -1), words)
    const outcome = await exec(here, `net/${router}`, 'sh', '-c', 'echo out; echo err >&2; exit 42')
    assert.deepEqual(outcome, { status: 42, stdout: 'out\n', stderr: 'err\n' })
    assert.equal((await exec(here, `net/${router}`, 'no-such-command')).status, 127)
    await here.violin('cp', join(work, 'motd.txt'), `net/${router}:/tmp/copied`)
    assert.equal(await inside(here, `net/${router}`, 'cat', '/tmp/copied'), 'welcome')
    const console = here.violinArgv('console', `net/${router}`).join(' ')
    const typed = await here.run(['script', '-qec', console, '/dev/null'], {
      input: 'tty; echo $((6*7))-; exit\n'
    })
    assert.match(typed.stdout, /^42-/m)
  })
}

const far = `
name: far
lans:
  lan1: { subnet: 10.0.9.0/24 }
hosts:
  a: { lan: lan1, on: here }
routers:
  r: { lan: lan1, on: there, driver: netns, image: router }
`

test('a host downloads a missing image from another one, and reports the progress', async () => {
  const images = async (): Promise<readonly ImageRow[]> => (await there.json('image', 'list')) as ImageRow[]
  assert.deepEqual(await images(), [])
  succeeded(await here.runViolin(['apply', '-'], { input: far }))
  await inside(here, 'far/a', 'ping', '-c', '1', '-W', '5', 'r')
  const events = await there.violin('events')
  assert.match(events, /r is pending: downloading the image router/)
  assert.match(events, /downloaded the image router \([0-9a-f]{12}\)/)
  const [fetched, ...others] = await images()
  assert.deepEqual(others, [])
  assert.deepEqual(fetched?.usedBy, ['far'])
  refused(await there.runViolin(['image', 'remove', fetched?.hash ?? '']), /is used by far/)
  assert.match(await inside(here, 'far/r', 'vtysh', '-h'), /Usage/)
  await remove(here, 'far')
  await there.violin('image', 'remove', fetched?.hash.slice(0, 12) ?? '')
  assert.deepEqual(await images(), [])
})

test('an image can be downloaded by its name and then used', async () => {
  succeeded(await there.runViolin(['image', 'pull', 'router', '--from', 'here']))
  const rows = (await there.json('image', 'list')) as ImageRow[]
  assert.deepEqual(
    rows.map(({ names }) => names),
    [['router']]
  )
  succeeded(await there.runViolin(['plan', '-'], { input: far.replaceAll('far', 'own') }))
  refused(await there.runViolin(['image', 'pull', 'no-such']), /no reachable member has an image no-such/)
})

test('a custom image has additional packages and files with both drivers', async () => {
  const build = [
    'image',
    'build',
    'router',
    '--with',
    'bind9-host',
    '--copy',
    './motd.txt:/usr/share/lab/motd'
  ]
  for (const [more, why] of [
    [[], /--with and --copy need a name for the new image; add --as NAME/],
    [['--as', 'host'], /host is a built-in image and cannot be changed/],
    [['--as', 'lab', '--copy', './no-such:/etc/x'], /no-such does not exist/]
  ] as const) {
    const output = await here.runViolin([...build, ...more], { cwd: work })
    assert.deepEqual([output.status, why.test(output.stderr)], [2, true], output.stderr)
  }
  // Lab hosts cannot reach Debian's mirror, so this machine builds the image.
  const program = resolve(import.meta.dirname, '../../../bin/violin')
  const built = execFileSync(program, ['--dir', here.folder, ...build, '--as', 'lab'], { cwd: work })
  assert.match(built.toString(), /^built lab \([0-9a-f]{12}\) in /)
  const of = (name: string, driver: string): string =>
    `  ${name}: { lan: a, on: here, image: lab, driver: ${driver} }\n`
  const input = `name: own\nlans: { a: { subnet: 10.0.8.0/24 } }\nhosts:\n${of('m', vmDriver)}${of('n', 'netns')}`
  succeeded(await here.runViolin(['apply', '-'], { input }))
  for (const name of ['own/m', 'own/n']) {
    assert.equal(await inside(here, name, 'cat', '/usr/share/lab/motd'), 'welcome')
    assert.match(await inside(here, name, 'host', '-V'), /^host 9/)
  }
  await remove(here, 'own')
})

/** Reports its user and its stop signal in a folder that only this user can write. */
const program = `#!/bin/sh
id -u >/data/user
/opt/ping -c 1 127.0.0.1 >/data/ping 2>&1
trap 'echo stopped >/data/end; kill $server; exit' USR1
/app/httpd -f -p "$1" -h "$FOLDER" & server=$!
wait
`

async function webLayers(): Promise<Uint8Array[]> {
  const mtime = new Date(1_700_000_000_000)
  return [
    await layerOf([
      ['app/serve', readFileSync(busyboxPath)],
      ['app/httpd', '', { type: 'link', linkname: 'app/serve' }],
      ['etc/passwd', 'root:x:0:0:root:/root:/bin/sh\nweb:x:1000:1000::/data:/bin/sh\n'],
      ['etc/group', 'root:x:0:\nweb:x:1000:\n'],
      ['data/', '', { uid: 1000, gid: 1000, mode: 0o700 }],
      ['www/gone', 'gone']
    ]),
    await layerOf([
      ['www/.wh.gone'],
      ['www/page', 'page\n'],
      ['usr/local/bin/tool', '#!/bin/sh\necho tool $FOLDER\n'],
      ['start', program]
    ]),
    withCapabilities(
      await layerOf([
        ['opt/ping', readFileSync(busyboxPath), { mtime, pax: capabilityRecord }],
        ['opt/ping6', '', { type: 'link', linkname: 'opt/ping' }],
        ...['mnt', 'usr/share', 'var/tmp'].flatMap((folder): Entry[] => [
          [`${folder}/a`, 'a', { mtime }],
          [`${folder}/b`, '', { type: 'link', linkname: `${folder}/a` }]
        ])
      ])
    )
  ]
}

test('entities run a container image without shell and network tools as a container', async () => {
  const layers = await webLayers()
  const config = {
    Env: ['FOLDER=.'],
    Entrypoint: ['/start'],
    Cmd: ['80'],
    WorkingDir: '/www',
    User: 'web',
    StopSignal: 'SIGUSR1',
    Healthcheck: { Test: ['CMD-SHELL', 'wget -q -O - http://127.0.0.1/page'] }
  }
  writeFileSync(join(work, 'web.tar'), await dockerArchive({ layers, config }))
  await here.violin('image', 'import', join(work, 'web.tar'))
  const of = (name: string, driver: string): string =>
    `  ${name}: { lan: a, on: there, image: web, driver: ${driver}, users: false }\n`
  const input = `name: web\nlans: { a: { subnet: 10.0.7.0/24 } }\nhosts:\n${of('m', vmDriver)}${of('n', 'netns')}`
  succeeded(await here.runViolin(['apply', '-'], { input }))
  for (const [from, to, user] of [
    ['m', 'n', '1000'],
    ['n', 'm', '0']
  ] as const) {
    const run = (...words: string[]): Promise<string> => inside(here, `web/${from}`, ...words)
    assert.equal(await run('wget', '-q', '-O', '-', `http://${to}/page`), 'page')
    assert.equal(await run('/usr/local/bin/tool'), 'tool .')
    failed(await exec(here, `web/${from}`, 'ls', '/www/gone'), /No such file/)
    assert.equal(await run('cat', '/data/user'), user)
    assert.match(await run('cat', '/data/ping'), /1 packets received/)
    for (const names of ['/opt/ping*', '/mnt/?', '/usr/share/?', '/var/tmp/?'])
      assert.match(await run('sh', '-c', `stat -c '%h %Y %i' ${names}`), /^(2 1700000000 \d+)\n\1$/, names)
  }
  for (const [name, script] of [
    ['m', '/violin/program'],
    ['n', '/run/violin/program']
  ] as const)
    assert.equal(await inside(here, `web/${name}`, 'sh', '-c', `sh ${script} stop; cat /data/end`), 'stopped')
  await remove(here, 'web')
  await runsInLab()
})

/** Applies a lab of containerlab whose nodes run the imported image, by its name in the registry. */
async function runsInLab(): Promise<void> {
  const image = 'image: "example.org/some/web:1.2"'
  const lab = `name: own
topology:
  nodes:
    a: { kind: linux, ${image}, exec: [ip address add 10.1.0.1/24 dev eth1] }
    b: { kind: linux, ${image}, cmd: "80 more", exec: [ip address add 10.1.0.2/24 dev eth1, touch /ran] }
  links: [{ endpoints: ["a:eth1", "b:eth1"] }]
`
  writeFileSync(join(work, 'own.clab.yml'), lab)
  const applied = await here.runViolin([
    'apply',
    join(work, 'own.clab.yml'),
    '--driver',
    'netns',
    '--pull',
    'never'
  ])
  assert.doesNotMatch(succeeded(applied).stderr, /replaces/)
  assert.equal(await inside(here, 'own/a', 'wget', '-q', '-O', '-', 'http://10.1.0.2/page'), 'page')
  await inside(here, 'own/b', 'sh', '-c', `test -e /ran && grep "'80' 'more'" /run/violin/program`)
  await remove(here, 'own')
}
