/** Uses a running containerlab file from its host: by the management network, its bound folders, and `docker`. */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { parse } from 'yaml'
import { giveRouterImage } from '../../images/router-image.ts'
import { exec, inside, meshOf, remove, succeeded, until } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-lab-tools-'))
// With a second member, namespaces get mirrors instead of mounts.
const mesh = await meshOf('p1', 'drained')
after(async () => {
  await mesh[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = mesh.host('p1')
await mesh.host('drained').violin('drain')
const read = (path: string): string => readFileSync(join(work, path), 'utf8')
const addresses = async (): Promise<string> => succeeded(await home.run(['ip', '-4', 'address'])).stdout

async function apply(name: string, nodes: string, head = ''): Promise<string> {
  const file = join(work, `${name}.clab.yml`)
  writeFileSync(
    file,
    `name: ${name}\n${head}\ntopology: { defaults: { kind: linux }, nodes: { ${nodes} } }\n`
  )
  return succeeded(await home.runViolin(['apply', file, '--driver', 'netns', '--pull', 'never'])).stderr
}

test('the host is the gateway of the management network, with its permission and a free subnet', async () => {
  const node = 'A: { ports: ["8080:80"], labels: { ansible-group: web } }'
  assert.match(
    await apply('one', node),
    /^to reach nodes from this host: violin jetway allow p1 --reach host/m
  )
  assert.doesNotMatch(await addresses(), /172\.20\./)
  await inside(home, 'one/a', 'touch', '/tmp/mark')
  await home.violin('jetway', 'allow', 'p1', '--reach', 'host')
  assert.doesNotMatch(await apply('one', node), /warning/)
  succeeded(await home.run(['ping', '-c', '1', '-W', '10', '172.20.20.2']))
  await inside(home, 'one/a', 'sh', '-c', 'ls /tmp/mark && ping -c 1 -W 10 172.20.20.1')
  assert.match((await exec(home, 'one/a', 'wget', '-T', '5', `http://${home.address}`)).stderr, /unreachable/)

  await apply('one', `b: {}, ${node}`)
  const hosts = { 'clab-one-A': { ansible_host: '172.20.20.2' } }
  assert.deepEqual(parse(read('clab-one/ansible-inventory.yml')), {
    all: {
      vars: { ansible_httpapi_use_proxy: false },
      children: {
        linux: { hosts: { ...hosts, 'clab-one-b': { ansible_host: '172.20.20.3' } } },
        web: { hosts }
      }
    }
  })

  assert.match(await apply('two', 'a: {}'), /this host has 172\.20\.20\.1\/24 in one/)
  assert.doesNotMatch(read('clab-two/ansible-inventory.yml'), /ansible_host/)
  await apply('one', node, 'mgmt: { ipv4-subnet: 172.21.0.0/24 }')
  assert.deepEqual((await addresses()).match(/172\.2\S+/g), ['172.21.0.1/24'])
  succeeded(await home.run(['ip', 'route', 'add', 'blackhole', '172.20.0.0/16']))
  assert.match(await apply('two', 'a: {}'), /overlaps the route 172\.20\.0\.0\/16/)
  await home.violin('jetway', 'forbid', 'p1')
  await until('the address is gone', addresses, (text) => !text.includes('172.21.'))
  for (const name of ['one', 'two']) await remove(home, name)
})

test('a folder that one node binds follows the lab, and a replaced file is kept', async () => {
  mkdirSync(join(work, 'out'))
  writeFileSync(join(work, 'out/result'), 'start\n')
  const node = `a: { binds: ["out:/out"], exec: ["sh -c 'echo measured > /out/result'"] }`
  await apply('binds', node)
  await home.violin('save', 'binds')
  assert.equal(read('out/result'), 'measured\n')
  assert.deepEqual(globSync('.violin-replaced/*/out/result', { cwd: work }).map(read), ['start\n'])
  await inside(home, 'binds/a', 'touch', '/tmp/mark')
  writeFileSync(join(work, 'out/input'), 'edited')
  await apply('binds', node)
  assert.equal(await inside(home, 'binds/a', 'cat', '/tmp/mark', '/out/input'), 'edited')
  for (const text of ['one', 'two', 'three']) {
    writeFileSync(join(work, 'out/input'), text)
    await home.violin('exec', 'clab-binds-a', '--', 'cp', '/out/input', '/out/result')
    assert.equal(read('out/result'), text)
  }
  await home.violin('stop', 'binds/a')
  await home.violin('down', 'binds')
})

test('folders with `ro`, below /etc and with another bind follow the lab, also through a restart', async () => {
  for (const folder of ['conf', 'fixed']) mkdirSync(join(work, folder))
  const write = (path: string, text: string): void => writeFileSync(join(work, path), text)
  for (const path of ['conf/main', 'conf/inner', 'fixed/one', 'fixed/two']) write(path, '1')
  write('conf/dos', 'line\r\n')
  write('single', 's')
  const nodes = (more = ''): string => `b: { binds: ["conf:/root/.ssh"] }, a: { ${more}
    binds: ["conf:/etc/app", "single:/etc/app/inner", "fixed:/fixed:ro"], exec: ["cp /etc/app/main /tmp/first"] }`
  const run = (script: string): Promise<string> => inside(home, 'own/a', 'sh', '-ec', script)
  await apply('own', nodes())
  await run('printf 2 >/etc/app/main; printf t >/etc/app/inner; cd /fixed; printf x | tee one >new; rm two')
  await home.violin('save', 'own')
  const paths = ['conf/main', 'conf/inner', 'conf/dos', ...globSync('fixed/*', { cwd: work })]
  assert.deepEqual(paths.map(read), ['2', '1', 'line\r\n', '1', '1'])
  write('fixed/one', '3')
  write('fixed/large', 'x'.repeat(2 ** 21))
  await apply('own', nodes())
  assert.equal(await run('cat /tmp/first /fixed/one /etc/app/inner'), '13t')
  assert.equal(await inside(home, 'own/b', 'cat', '/root/.ssh/main'), '2')
  assert.match(await inside(home, 'own/b', 'ls', '-l', '/root/.ssh/inner'), /^-rw-------/)
  await home.violin('restart', 'own/a')
  await run('touch /tmp/mark')
  write('conf/main', '4')
  await apply('own', nodes())
  assert.equal(await run('cat /tmp/mark /tmp/first /etc/app/main'), '24')
  await apply('own', nodes('env: { A: b },'))
  assert.equal(await run('cat /tmp/first'), '4')
  await home.violin('down', 'own')
})

test('a node that crashes continues with its bound folder, and finds its empty folders', async () => {
  mkdirSync(join(work, 'db/spool'), { recursive: true })
  writeFileSync(join(work, 'db/log'), '')
  await apply(
    'crash',
    `a: { binds: ["db:/var/lib/db"], exec: ["sh -c 'cd /var/lib/db/spool && echo start >>../log'"] }`
  )
  await inside(home, 'crash/a', 'sh', '-c', 'echo work >>/var/lib/db/log; : >/tmp/first')
  await home.violin('save', 'crash')
  assert.equal(read('db/log'), 'start\nwork\n')
  await home.runViolin(['exec', 'crash/a', '--', 'poweroff'])
  await until(
    'a new start',
    () => home.runViolin(['exec', 'crash/a', '--', 'test', '!', '-e', '/tmp/first']),
    ({ status }) => status === 0
  )
  await home.violin('save', 'crash')
  assert.equal(read('db/log'), 'start\nwork\nstart\n')
  await home.violin('down', 'crash')
})

test('the bound folder of FRR follows the lab under the image `router`', async () => {
  await giveRouterImage(home.folder)
  mkdirSync(join(work, 'frr'))
  writeFileSync(join(work, 'frr/daemons'), '# for vtysh\nripd=yes\n')
  writeFileSync(join(work, 'frr/frr.conf'), 'hostname a\n')
  writeFileSync(join(work, 'frr/vtysh.conf'), '! own\n')
  assert.doesNotMatch(await apply('frr', 'a: { binds: ["frr:/etc/frr"] }'), /is a copy|not imported/)
  const vtysh = (...lines: string[]) =>
    inside(home, 'frr/a', 'vtysh', ...lines.flatMap((line) => ['-c', line]))
  await vtysh('configure', 'router rip', 'network 10.9.0.0/16', 'do write')
  await home.violin('save', 'frr')
  assert.match(read('frr/frr.conf'), /network 10.9.0.0/)
  writeFileSync(join(work, 'frr/frr.conf'), read('frr/frr.conf').replace('10.9.', '10.8.'))
  await home.violin('restart', 'frr/a')
  assert.match(await vtysh('show running-config'), /network 10.8.0.0/)
  await home.violin('down', 'frr')
  assert.deepEqual([read('frr/daemons'), read('frr/vtysh.conf')], ['# for vtysh\nripd=yes\n', '! own\n'])
})

test("`apply` names the features of the kernel that the lab's own scripts would miss", async () => {
  const add = 'ip link add red type vrf table 9'
  mkdirSync(join(work, 'scripts'))
  writeFileSync(join(work, 'scripts/configure.sh'), `#!/bin/sh\ndocker exec clab-needs-a ${add}\n`)
  const output = await apply('needs', 'a: {}')
  rmSync(join(work, 'scripts'), { recursive: true })
  const hasVrfs = (await home.run(['unshare', '--net', ...add.split(' ')])).status === 0
  assert.equal(/\(scripts\/configure.sh:2\): the kernel of p1 lacks VRFs/.test(output), !hasVrfs, output)
  await remove(home, 'needs')
})

test('a script runs `docker exec` and `docker cp`', async () => {
  await apply('a-lab-whose-name-is-rather-long', 'First_Node: {}')
  const script = String.raw`PATH=$1:$PATH node=a-lab-whose-name-is-rather-long-First_Node
    echo unread | docker exec -t clab-$node sh -c 'cat; exit 3' || echo $?
    echo input | B=b docker exec -ie "A=it's  a" --env=B -w /tmp -u root own-$node sh -c 'cat; echo "$A" $B $PWD'
    mkdir -p from/sub back/sub; echo copied > from/sub/file
    docker cp -q from/. $node:tmp
    docker exec -d $node sh -c 'mkfifo /run/pipe; echo detached > /run/pipe'
    docker cp $node:/tmp/sub back; cat back/sub/file
    docker exec $node timeout 10 cat /run/pipe
    docker inspect -f '{{.State.Running}}' $node; docker inspect absent 2>/dev/null || echo $?
    docker run alpine || echo $?`
  const adapters = join(import.meta.dirname, '../../../bin/adapters')
  const { stdout, stderr } = succeeded(await home.run(['sh', '-ec', script, 'sh', adapters], { cwd: work }))
  assert.equal(stdout, "3\ninput\nit's  a b /tmp\ncopied\ndetached\ntrue\n1\n125\n")
  assert.match(stderr, /^docker .*`docker run` is not supported.*\n$/)
})
