/** Tests a `generic_vm` of containerlab with a disk image of Debian. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { inside, meshOf, succeeded, until } from '../../support/world.ts'
import { debianDisk } from './debian-disk.ts'

/** An emulated boot takes two minutes on an idle computer. */
const timeoutMs = 1_800_000
const disk = await debianDisk()
const lab = await meshOf('p1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const file = join(home.folder, 'lab/vms.clab.yml')
mkdirSync(dirname(file))
writeFileSync(
  file,
  `name: vms
topology:
  nodes:
    vm: { kind: generic_vm, image: vrnetlab/vr-debian:12 }
    pc: { kind: linux, exec: [ip address add 10.1.0.2/24 dev eth1] }
  links: [{ endpoints: ['vm:eth1', 'pc:eth1'] }]
`
)

test('a generic_vm boots with its user, its management address and its links', async () => {
  const { stderr } = succeeded(await home.runViolin(['plan', file]))
  const [, name = ''] = /import\s+FILE\s+--as\s+(\S+)/.exec(stderr) ?? assert.fail(stderr)
  await home.violin('image', 'import', disk, '--as', name)
  const argv = ['apply', file, '--driver', 'netns', '--timeout', '1800s']
  const applied = succeeded(await home.runViolin(argv, { timeoutMs }))
  assert.doesNotMatch(applied.stderr + applied.stdout, /^! vm/m)
  await inside(home, 'vms/pc', 'ping', '-c', '1', '-W', '30', 'vm')
  const script = 'passwd -S clab; ip address add 10.1.0.1/24 dev eth1 && ping -c 1 -W 30 -s 9000 10.1.0.2'
  assert.match(await inside(home, 'vms/vm', 'sh', '-c', script), /^clab P /)
})

test('it learns the name of a new node, and keeps a line of its user', async () => {
  await inside(home, 'vms/vm', 'sh', '-c', 'echo 10.9.9.9 mine >>/etc/hosts')
  writeFileSync(file, readFileSync(file, 'utf8').replace('  links:', '    web: { kind: linux }\n$&'))
  await home.violin('apply', file, '--driver', 'netns')
  const read = (): Promise<string> => inside(home, 'vms/vm', 'cat', '/etc/hosts')
  assert.match(await until('the new name', read, (text) => text.includes('web')), /^10\.9\.9\.9 mine$/m)
})
