/** The /etc/hosts of machines while their VIOLIN changes, and when they restart or move. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { inside, sharedMesh, show, succeeded, until } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-hosts-'))
const lab = await sharedMesh()
after(() => rmSync(work, { recursive: true, force: true }))
const home = lab.host('p1')

/** Writes the files, and returns the output of `violin up`. */
async function up(folder: string, files: Readonly<Record<string, string>>): Promise<string> {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(work, folder, path)), { recursive: true })
    writeFileSync(join(work, folder, path), text)
  }
  const result = await home.runViolin(['up', join(work, folder), '--driver', 'netns', '--pull', 'never'])
  succeeded(result)
  return result.stdout
}

const hostsOf = (machine: string): Promise<string> => inside(home, machine, 'cat', '/etc/hosts')
const untilListed = (machine: string, name: string): Promise<string> =>
  until(
    `${name} in ${machine}`,
    () => hostsOf(machine),
    (text) => text.includes(name)
  )

test('the /etc/hosts of a topology outlasts a new machine, and a restart with keep:', async () => {
  const topology = `name: own
lans: { lan: { subnet: 10.1.0.0/24 } }
hosts:
  jail: { lan: lan, on: p1, keep: true, files: { /etc/hosts: hosts } }
  virtual: { lan: lan, on: p1, keep: true, driver: uml, files: { /etc/hosts: hosts } }
  plain: { lan: lan, on: p1, driver: uml }
`
  await up('own', { 'own.violin.yaml': topology, hosts: '10.9.9.9 given\n' })
  await up('own', { 'own.violin.yaml': `${topology}  later: { lan: lan }\n` })
  await untilListed('own/plain', 'later')
  for (const machine of ['own/jail', 'own/virtual']) {
    assert.equal(await hostsOf(machine), '10.9.9.9 given')
    await home.violin('restart', machine, '--yes')
    assert.equal(await hostsOf(machine), '10.9.9.9 given')
  }
})

test('nodes of containerlab keep their names and added lines when the lab gets a node', async () => {
  const text = `name: grow
topology:
  defaults: { kind: linux }
  nodes:
    a: { exec: ['sh -c "echo 10.9.9.9 added >>/etc/hosts"'] }
    b: { aliases: [www] }
`
  await up('grow', { 'grow.clab.yml': text })
  const before = await hostsOf('grow/a')
  assert.match(before, /\tb clab-grow-b www\n10\.9\.9\.9 added$/)
  await up('grow', { 'grow.clab.yml': `${text}    later: {}\n` })
  assert.equal(await untilListed('grow/a', 'later'), `${before}\n172.20.20.4\tlater`)
})

test('a device of Kathará knows only its own name, and its edits move with it', async () => {
  const output = await up('dns', {
    'lab.conf': 'PC_1[0]=A\npc2[0]=A\n',
    'PC_1.startup': 'ip address add 10.0.0.1/24 dev eth0\n',
    'pc2.startup': 'ip address add 10.0.0.2/24 dev eth0\n',
    'pc2/etc/hosts': ''
  })
  assert.match(output, /-- ping -c 3 10\.0\.0\.2$/m)
  assert.equal(await hostsOf('dns/pc-1'), '127.0.0.1 localhost\n::1 localhost\n127.0.1.1 PC_1')
  await inside(home, 'dns/pc2', 'sh', '-c', 'echo 10.0.0.1 solved >>/etc/hosts')
  const { host } = (await show(home, 'dns')).entities[1] ?? assert.fail()
  await home.violin('migrate', 'dns/pc2', '--to', host === 'p1' ? 'p2' : 'p1')
  assert.match(await hostsOf('dns/pc2'), /^127\.0\.1\.1 pc2\n10\.0\.0\.1 solved$/m)
})
