/**
 * Follows "Container" of docs/install.md with Debian's Docker engine. scripts/test-packages runs it. The lab has no Internet, so
 * packages/ replaces the first stage of the Dockerfile, and the base image has the packages that apt would download.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import type { Check } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { ServerRoot } from '../../support/server-root.ts'
import { nearMs, succeeded, until } from '../../support/world.ts'
import { Device } from '../../support/nat/device.ts'
import { execute } from '../systems/execute.ts'
import { commandsUnder } from '../systems/install-page.ts'
import { bootstrap, cached, dependencies } from '../systems/systems.ts'

const checkout = resolve(import.meta.dirname, '../../..')
const dockerfile = readFileSync(join(checkout, 'Dockerfile'), 'utf8')
const lastStage = dockerfile.slice(dockerfile.lastIndexOf('FROM '))
const packages = [...dependencies(), ...(/install -y (.*) \//.exec(lastStage)?.[1]?.split(' ') ?? [])]
const base = await cached('container', packages, (folder) =>
  bootstrap('minbase', 'bookworm', packages, join(folder, 'base.tar'), [
    '--customize-hook=rm "$1/etc/apt/sources.list"'
  ])
)

const lab = await Lab.create(['server', 'laptop', 'phone'].map((name) => ({ name, delayMs: nearMs })))
const server = lab.host('server')
const laptop = lab.host('laptop')
const phone = lab.host('phone')
const root = await ServerRoot.create(server)
after(async () => {
  await root[Symbol.asyncDispose]()
  await lab[Symbol.asyncDispose]()
})
const [build = '', run = '', ...firstCommands] = commandsUnder('Container')

function violin(words: string, input = ''): Promise<string> {
  return root.sh(`docker exec -i violin violin ${words}`, { input })
}

async function succeedsSoon(host: Pick<LabHost, 'run'>, script: string): Promise<void> {
  await until(
    script,
    () => host.run(['sh', '-c', script]),
    ({ status }) => status === 0
  )
}

/** Returns the interfaces, firewall tables and routing rules of the server. */
async function traces(): Promise<string> {
  const tables = succeeded(await server.run(['nft', 'list', 'tables'])).stdout.match(/violin.*/g) ?? []
  return [...tables, await root.sh('ls /sys/class/net; ip rule')].join('\n')
}

await root.startDocker()
// The server's LAN has a printer, which is also its gateway.
await root.sh(`hostname server
ip netns add printer
ip link add lan0 type veth peer name eth0 netns printer
ip address add 192.168.7.1/24 dev lan0; ip link set lan0 up
ip -n printer address add 192.168.7.2/24 dev eth0; ip -n printer link set eth0 up
ip route replace default via 192.168.7.2`)
const untouched = await traces()

test('the commands of the manual build and start a host', async () => {
  await execute('cp', ['-r', 'scripts', 'config', 'packages', root.path('/srv')], checkout)
  await execute('cp', [join(base, 'base.tar'), root.path('/')])
  writeFileSync(
    root.path('/srv/Dockerfile'),
    `FROM scratch AS build\nCOPY packages /violin/packages\n${lastStage}`
  )
  await root.sh(`docker import /base.tar ${lastStage.split(/\s/)[1]}; rm /base.tar; cd /srv; ${build}`)
  assert.match(await root.sh([run, ...firstCommands].join('\n')), /^server /m)
  await root.sh('docker exec violin test ! -w /proc/sys/kernel/panic')
})

test('machines run, publish a port and use a jetway', async () => {
  await root.sh(commandsUnder('Forwarding').join('\n'))
  await violin('jetway allow server --reach 192.168.7.0/24')
  await violin(
    'up -',
    `name: lab
lans: { lan1: { subnet: 10.40.0.0/24 } }
hosts:
  a: { lan: lan1, on: server, driver: uml }
  b: { lan: lan1, on: server, driver: netns, ports: ["8080:80"] }
jetways: { out: { lan: lan1, on: server, mode: nat } }`
  )
  await violin('jetway on lab/out')
  await violin('exec lab/a -- ping -c1 b')
  await violin('exec lab/a -- ping -c1 192.168.7.2')
  await violin("exec lab/b -- sh -c 'echo b >/tmp/index.html; httpd -h /tmp'")
  await succeedsSoon(laptop, `curl -fm2 ${server.address}:8080`)
})

test('doctor passes, and reports a read-only /proc/sys and a missing option', async () => {
  const names = ['flow cache', 'jetways', 'networks', 'portals']
  const working = (json: string): string[] =>
    names.filter((name) =>
      (JSON.parse(json) as { checks: Check[] }).checks.some(
        (one) => one.name === name && one.ok && one.limited !== true
      )
    )
  assert.deepEqual(working(await violin('doctor --json')), names)
  const readOnly = `docker exec violin unshare --mount sh -c 'umount /proc/sys/net; violin doctor --json' || true`
  assert.deepEqual(working(await root.sh(readOnly)), [])
  const confined = run.replace(/--detach --name violin|--security-opt seccomp=\S+|--volume \S+/g, '')
  const report = await root.sh(`${confined} violin doctor --json || true`)
  assert.deepEqual(working(report), [])
  assert.match(report, /no machine can run here/)
})

test('a container without any right runs Figure 2 without jails', async () => {
  const script = [
    'violin settings set withoutJail true',
    'violin up /usr/share/doc/violin/examples/figure2-anywhere.yaml',
    'violin exec figure2/vhost1 -- ping -c 3 vhost3'
  ].join(' && ')
  const output = await root.sh(`docker run --rm --network none --entrypoint sh violin -c '${script}' 2>&1`)
  assert.match(output, /run without a jail.*3 packets received/s)
})

test('a private network has names, a route and a device, also after a restart', async () => {
  const created = await violin('network create home --subnet 10.84.3.0/24 --route 192.168.7.0/24')
  await laptop.violin(
    'network',
    'join',
    /violin1-\S+/.exec(created)?.[0] ?? '',
    '--name=laptop',
    '--accept-routes'
  )
  await using device = new Device(phone)
  await violin(`network portal open home --announce ${server.address}`)
  await device.up(await violin('network device add home phone'))
  const assertWorks = async (): Promise<void> => {
    await succeedsSoon(laptop, 'ping -c1 -W1 10.84.3.1 && ping -c1 -W1 192.168.7.2')
    await succeedsSoon(device.host, 'ping -c1 -W1 10.84.3.2')
    await succeedsSoon(root, 'docker exec violin grep laptop.home.violin /etc/hosts')
    await succeedsSoon(root, 'docker exec violin violin exec lab/a -- ping -c1 -W1 192.168.7.2')
    assert.equal(await root.sh('sysctl -n net.ipv6.conf.violin0.accept_ra'), '0')
  }
  await assertWorks()
  await root.sh('docker stop violin')
  assert.equal(await root.sh('docker wait violin'), '0')
  // The table of forwarding outlives the daemon, until `leave`.
  assert.equal((await traces()).replace('violin_violin0_fwd\n', ''), untouched)
  await root.sh('docker start violin')
  await assertWorks()
})

test('the service of the Compose file is a member, also after `down` and `up`', async () => {
  const [enter, up = ''] = commandsUnder('Compose')
  const compose = (command: string): Promise<string> => root.sh(`cd /srv; ${enter}; ${command}`)
  await compose(up.replace(/violin1-\S+/, /violin1-\S+/.exec(await violin('invite'))?.[0] ?? ''))
  const find = async (): Promise<string | undefined> =>
    /^web +(10\S+)/m.exec(await laptop.violin('network', 'show', 'home'))?.[1]
  const address = await until('the member web', find, (found) => found !== undefined)
  const assertWorks = async (): Promise<void> => {
    await succeedsSoon(laptop, `curl -m2 ${address} | grep hello`)
    await succeedsSoon(root, 'docker exec compose_web_1 ping -c1 -W1 laptop')
  }
  await assertWorks()
  await compose('docker-compose down; docker-compose up --detach')
  await assertWorks()
  await compose('docker-compose exec -T violin violin leave --yes; docker-compose down')
})

test('`leave` removes every trace, and the container can then create a network', async () => {
  await violin('delete lab --yes')
  await violin('network leave home')
  await until('no private network', traces, (found) => found === untouched)
  await violin('network join home')
  await succeedsSoon(root, 'docker run --rm --network host busybox ping -c1 -W1 10.84.3.2')
  await violin('leave --yes')
  await until('a clean server', traces, (found) => found === untouched)
  assert.doesNotMatch(await root.sh('docker exec violin cat /etc/hosts'), /violin/)
  await violin('network create second')
  await violin('daemon --stop')
  await violin('daemon --detach')
  assert.match(await violin('network list'), /^second /m)
})

test('a container with a bad invite ends with the reason', async () => {
  const { status, stderr } = await root.run(['docker', 'run', '--env=VIOLIN_INVITE=rubbish', 'violin'])
  assert.equal(status, 1)
  assert.match(stderr, /^violin: .*(invite|token).*; /m)
})
