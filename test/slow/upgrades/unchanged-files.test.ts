/** A file that the previous release applied restarts nothing. Add a sample for each change of a reader that none of these shows. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { readRequest } from '#client/lifecycle/source.ts'
import { ImageStore } from '#images/store.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { collect, meshOf, type TestHost } from '../../daemon/hosts.ts'
import { applyRequest, type Files, restartsOf, serviceOf, writeFiles } from '../../daemon/up.ts'
import { inside, jails, nearMs, succeeded } from '../../support/world.ts'
import { coreImn, coreXml, gns3 } from '../../importer/drawn-samples.ts'
import { chainOf, containerlab, containerlabFiles, graphml, kathara } from '../../importer/samples.ts'
import { unpackRelease } from './release.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const previous = stack.use(unpackRelease())

const { readRequest: readReleased } = (await import(
  join(previous.folder, 'src/client/lifecycle/source.ts')
)) as {
  readonly readRequest: typeof readRequest
}
const [owner] = (await meshOf(['one'], stack)) as [TestHost]
const images = new ImageStore(join(owner.dir, 'images'))
const anyImage = await images.seal(writeFiles(await images.staging(), { 'root/motd': 'welcome' }))
await images.name('router', anyImage)

/** These run without the image `router`. */
const small: Readonly<Record<string, Files>> = {
  native: {
    'net.violin.yaml': `name: native
lans: { wire: {} }
hosts:
  a: { lan: wire, env: { PYTHON: 3.1, FLAG: True }, run: dos.txt, files: { /etc/motd: dos.txt, /srv/reply: dos.txt } }
`,
    'dos.txt': '# one\r\n'
  },
  containerlab: {
    'net.clab.yml': `name: containerlab
topology:
  defaults: { kind: linux }
  nodes:
    a: { env: { PYTHON: "3.1" }, exec: [ip addr add 10.0.0.1/24 dev eth1] }
    b: { binds: [work:/work], aliases: [www], sysctls: { net.ipv4.ip_forward: 1 } }
  links: [endpoints: [a:eth1, b:eth1]]
`,
    'work/page': 'welcome\n'
  },
  kathara: {
    'lab.conf': 'a[0]=wire\na[env]="PYTHON=3.1"\nb[0]=wire\n',
    'a.startup': 'ip addr add 10.0.0.1/24 dev eth0\nsleep 9 &\n',
    'b.startup': '/etc/init.d/networking start\n',
    'b/etc/network/interfaces': 'auto eth0\niface eth0 inet static\n address 10.0.0.2/24\n'
  }
}
const startCommands: Files = {
  'net.clab.yml': `name: commands
topology:
  defaults: { kind: linux, image: missing:1 }
  nodes:
    a: { cmd: bash /setup.sh, binds: [setup.sh:/setup.sh], exec: [touch /mark] }
    b: { cmd: iperf3 -s, memory: 80M }
    c: { entrypoint: sh -c, cmd: "'date\\ndate'" }
  links: [endpoints: [a:eth1, b:eth1]]
`,
  'setup.sh': 'ip addr add 10.0.0.1/24 dev eth1\n'
}
const samples: Readonly<Record<string, Files>> = {
  ...small,
  startCommands,
  chain: {
    'net.clab.yml': `name: chain
topology:
  defaults: { kind: linux }
  nodes: { a: {}, b: {}, c: {} }
  links: [endpoints: [a:eth1, b:eth1], endpoints: [b:eth2, c:eth1]]
`
  },
  frr: { 'net.clab.yml': containerlab, ...containerlabFiles },
  quagga: { ...kathara, 'lab.conf': kathara['lab.conf']?.replace(/.*\[port\].*/, '') ?? '' },
  large: chainOf(4, 100_000),
  gns3,
  imn: { 'net.imn': coreImn },
  graph: { 'net.graphml': graphml }
}

async function assertUnchanged(source: string, imageNames: readonly string[]): Promise<void> {
  const service = serviceOf(owner, imageNames)
  for (const driver of ['netns', 'uml'] as const) {
    const options = { name: 'net', driver }
    await applyRequest(owner, await readReleased(service, source, options))
    try {
      for (const round of ['first', 'second']) {
        const plan = await applyRequest(owner, await readRequest(service, source, options))
        assert.deepEqual(restartsOf(plan), [], `${driver}, ${round} time`)
      }
    } finally {
      await collect(owner.topologies.delete('net', 20_000))
    }
  }
}

const folderOf = (name: string, files: Files): string => writeFiles(join(owner.dir, 'samples', name), files)

for (const [name, files] of Object.entries(samples))
  test(`${name}: the machines that the previous release read keep running`, () =>
    assertUnchanged(folderOf(name, files), ['router']))

test('so do those of a scenario of CORE in XML', () =>
  assertUnchanged(join(folderOf('core', { 'net.xml': coreXml }), 'net.xml'), ['router']))

test('so do those of a lab that lacks the image `router`', async () => {
  const guarded = { 'lab.conf': 'a[0]=wire\n', 'a.startup': 'if tcpdump -D; then true; fi\n' }
  for (const [name, files] of Object.entries({ ...small, guarded, startCommands }))
    await assertUnchanged(folderOf(name, files), [])
})

test('a node with a start command restarts if it was edited since the previous release read it', async () => {
  const service = serviceOf(owner, ['router'])
  const source = folderOf('edited', startCommands)
  await applyRequest(owner, await readReleased(service, source, {}))
  const text = startCommands['net.clab.yml'] ?? ''
  folderOf('edited', { 'net.clab.yml': text.replace('/mark', '/other').replace('80M', '90M') })
  const plan = await applyRequest(owner, await readRequest(service, source, {}))
  assert.deepEqual(restartsOf(plan), ['a', 'b'])
  await collect(owner.topologies.delete('commands', 20_000))
})

test('the commands and daemons of both releases work together, and restart only edited machines', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = previous.program
  await lab.foundMesh()
  const up = async (program: string, name: string, files: Files): Promise<string> => {
    home.program = program
    const folder = writeFiles(join(home.folder, '..', name), files)
    return succeeded(await home.runViolin(['apply', folder, '--driver', 'netns', '--pull', 'never', '--yes']))
      .stderr
  }
  const assertNoChange = async (program: string): Promise<void> => {
    for (const name of Object.keys(small)) {
      const output = await up(program, name, {})
      assert.match(output, /nothing to change/)
      assert.doesNotMatch(output, /not saved/)
    }
  }
  for (const [name, files] of Object.entries(small)) await up(previous.program, name, files)
  const machines = jails(home)
  await assertNoChange(violinProgram())
  await home.stopDaemon()
  await home.startDaemon()
  await assertNoChange(violinProgram())
  await assertNoChange(previous.program)
  assert.deepEqual(jails(home), machines)
  for (const [name, files] of Object.entries(small)) {
    const edited = Object.entries(files).map(([path, text]) => [path, text.replace('3.1', '3.10')] as const)
    await up(violinProgram(), name, Object.fromEntries(edited))
    assert.equal(await inside(home, `${name}/a`, 'sh', '-c', 'echo $PYTHON'), '3.10')
  }
})
