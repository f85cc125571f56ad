/** Edits running labs, and checks that machines keep what their scripts have set up. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { inside, meshOf, refused, succeeded } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-lab-edits-'))
const lab = await meshOf('p1')
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = lab.host('p1')

async function apply(name: string, files: Readonly<Record<string, string>>): Promise<void> {
  mkdirSync(join(work, name), { recursive: true })
  for (const [path, text] of Object.entries(files)) writeFileSync(join(work, name, path), text)
  await home.violin('apply', join(work, name), '--driver', 'netns', '--pull', 'never', '--yes')
}

function applyContainerlab(name: string, nodes: readonly string[], links: readonly string[]): Promise<void> {
  const topology = `{ defaults: { kind: linux }, nodes: { ${nodes.join()} }, links: [${links.map((ends) => `endpoints: [${ends}]`).join()}] }`
  return apply(name, { 'lab.clab.yml': `name: ${name}\ntopology: ${topology}\n` })
}

const shell = (machine: string, script: string): Promise<string> => inside(home, machine, 'sh', '-c', script)

test('the scripts of a device run again for a link that is moved, or added late', async () => {
  await apply('moved', {
    'lab.conf': 'a[0]=left\na[1]=spare\nb[0]=right\n',
    'a.startup': 'ip addr add 10.1.0.1/24 dev eth0\nip addr add 10.2.0.1/24 dev eth2\n',
    'b.startup': 'ip addr add 10.1.0.2/24 dev eth0\n'
  })
  await shell('moved/a', 'touch /tmp/mark')
  await apply('moved', { 'lab.conf': 'a[0]=left\na[1]=spare\nb[0]=left\n' })
  await shell('moved/a', 'test -e /tmp/mark && ping -c 1 -W 10 10.1.0.2')
  await apply('moved', { 'lab.conf': 'a[0]=left\na[1]=spare\na[2]=late\nb[0]=left\n' })
  assert.match(await shell('moved/a', 'touch /tmp/mark; ip addr show eth2'), /10\.2\.0\.1/)
  const { stderr } = succeeded(await home.runViolin(['nic', 'add', 'moved/a', '--lan', 'spare']))
  assert.match(stderr, / added eth3 of a on spare: no address$/m)
  await shell('moved/a', 'test -e /tmp/mark')
  assert.doesNotMatch(await home.violin('show', 'moved'), /without the files/)
})

test('a node with another management address has its default route', async () => {
  await applyContainerlab('stated', ['a: { mgmt-ipv4: 172.20.20.7 }'], [])
  await applyContainerlab('stated', ['a: { mgmt-ipv4: 172.20.20.8 }'], [])
  assert.match(await shell('stated/a', 'ip route'), /default via 172\.20\.20\.1 .*172\.20\.20\.8/s)
})

test('nodes and links that are added, removed or reordered leave the other nodes as they are', async () => {
  const nodes = [
    'a: { exec: [ip addr add 10.1.0.1/24 dev eth2, ip -6 route] }',
    'b: { exec: [ip addr add 10.1.0.2/24 dev eth2] }'
  ]
  const state = (): Promise<string> =>
    shell(
      'order/a',
      'ping -c 1 -W 10 10.1.0.2 >/dev/null && ls /tmp/mark && ip addr | grep global && ip route'
    )
  await applyContainerlab('order', nodes, ['a:eth1, b:eth1', 'a:eth2, b:eth2'])
  await shell('order/a', 'touch /tmp/mark')
  const before = await state()
  await applyContainerlab(
    'order',
    ['n: {}', ...nodes],
    ['a:eth3, b:eth3', 'a:eth1, b:eth1', 'a:eth2, b:eth2']
  )
  assert.equal(await state(), before)
  assert.match(await shell('order/n', 'ip addr'), /172\.20\.20\.4\/24.*3fff:172:20:20::4\/64/s)
  const links = ['b:eth2, a:eth2', 'b:eth3, a:eth3']
  await applyContainerlab('order', nodes.toReversed(), links)
  assert.equal(await state(), before)
  // An address that the lab states has priority.
  await applyContainerlab('order', ['n: { mgmt-ipv4: 172.20.20.3 }', ...nodes], links)
  assert.equal(await state(), before)
  assert.match(await shell('order/b', 'ip route'), /default via .*172\.20\.20\.4/s)
})

test('a node gains and loses its second link while it runs, and forwards between both', async () => {
  const nodes = ['a: {}', 'b: {}', 'c: {}']
  const one = ['a:eth1, b:eth1']
  const two = ['a:eth1, b:eth1', 'b:eth2, c:eth1']
  const state = (): Promise<string> => shell('second/b', 'ls /tmp/mark && ip route show default')
  await applyContainerlab('second', nodes, one)
  await shell('second/b', 'touch /tmp/mark')
  const before = await state()
  await applyContainerlab('second', nodes, two)
  assert.equal(await state(), before)
  await shell('second/b', 'ip addr add 10.1.0.1/24 dev eth1 && ip addr add 10.2.0.1/24 dev eth2')
  await shell('second/c', 'ip addr add 10.2.0.2/24 dev eth1 && ip route add 10.1.0.0/24 via 10.2.0.1')
  await shell('second/a', 'ip addr add 10.1.0.2/24 dev eth1 && ip route add 10.2.0.0/24 via 10.1.0.1')
  await shell('second/a', 'ping -c 1 -W 10 10.2.0.2')

  await home.violin('down', 'second', '--yes')
  await applyContainerlab('second', nodes, two)
  await shell('second/b', 'touch /tmp/mark')
  const routes = await shell('second/a', 'ip route')
  await applyContainerlab('second', nodes, one)
  assert.equal(await state(), before)
  assert.equal(await shell('second/a', 'ip route'), routes)
})

test('a `bridged` device keeps its address when another one is added before it', async () => {
  const conf = 'a[0]=wire\na[bridged]=true\n'
  await apply('docker', { 'lab.conf': conf })
  const before = await shell('docker/a', 'ip route')
  await apply('docker', { 'lab.conf': `b[0]=wire\nb[bridged]=true\n${conf}` })
  assert.equal(await shell('docker/a', 'ip route'), before)
})

test('a new link leaves the kernel settings and the other interfaces of a device as they are', async () => {
  const conf = 'r[0]=left\nr[1]=right\n'
  const script = 'ip link set eth1 down\nsysctl -w net.ipv4.ip_forward=0\n'
  const state = (): Promise<string> =>
    shell('kept/r', 'ip link show eth1; cd /proc/sys/net/ipv4; cat ip_forward conf/all/send_redirects')
  await apply('kept', { 'lab.conf': conf, 'r.startup': script })
  const before = await state()
  await apply('kept', { 'lab.conf': `${conf}r[2]=third\n` })
  assert.equal(await state(), before)
})

test('a script applies a lab from a new folder with a warning, unless that deletes kept files', async () => {
  const applyFrom = (checkout: string) => {
    const folder = join(work, checkout, 'job')
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'lab.conf'), 'a[0]=A\n')
    return home.runViolin(['apply', folder, '--driver', 'netns', '--pull', 'never'])
  }
  succeeded(await applyFrom('first'))
  assert.match(
    succeeded(await applyFrom('second')).stderr,
    /^warning: job is the lab of \S+first\/job, and is replaced/m
  )
  assert.doesNotMatch(succeeded(await applyFrom('second')).stderr, /is the lab of/)

  // An edit, as in the dashboard, names no folder.
  const input = 'name: job\ndriver: netns\nlans: { lan: {} }\nhosts: { a: { lan: lan, keep: true } }\n'
  succeeded(await home.runViolin(['apply', '-'], { input }))
  await shell('job/a', 'touch /root/work')
  refused(await applyFrom('third'), /second\/job, and the kept files of a would go to the trash; .* --yes/)
  await shell('job/a', 'ls /root/work')
})
