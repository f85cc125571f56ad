import assert from 'node:assert/strict'
import { test } from 'node:test'
import { causesOf } from './causes.ts'
import { readScript } from './commands.ts'
import { compare } from './compare.ts'
import { consequencesOf } from './consequences.ts'
import { addInterface, newMachine } from './facts.ts'
import { readProbe } from './probe.ts'
import { sampleOf } from './sample.ts'
import { summaryOf } from './summary.ts'

const state = `@@ hostname
pc
@@ link
2: eth0: <BROADCAST,UP,LOWER_UP> mtu 1400 qdisc noop link/ether 02:00:00:00:00:01 brd ff:ff:ff:ff:ff:ff
@@ address
2: eth0    inet 10.0.0.1/24 scope global eth0
@@ route
default via 10.0.0.9 dev eth0
@@ log
`

/** Returns the differences without a note. */
function unnoted(output: string, notes: readonly string[] = []): string[] {
  const machine = newMachine('pc')
  addInterface(machine, 'eth0', 'A', 'lab.conf:1')
  const script =
    'ifconfig eth0 10.0.0.1 netmask 255.255.255.0\nroute add default gw 10.0.0.9\nip l set eth0 mtu 1400'
  readScript(machine, script, (line) => `pc.startup:${line}`)
  const differences = compare(new Map([[machine, readProbe(output)]]), notes)
  return differences.flatMap(({ text, note }) => (note === null ? [text] : []))
}

test('a machine that matches its files has no difference', () => {
  assert.deepEqual(unnoted(state), [])
})

test('each wrong, missing or added part of a machine is a difference', () => {
  for (const [from, to, found] of [
    ['10.0.0.1/24', '10.0.0.1/8', /^address eth0 10.0.0.1\/24 is missing \(pc.startup:1\)/],
    [',UP,', ',', /^state eth0 is down/],
    ['mtu 1400', 'mtu 1500', /^mtu eth0 is 1500 instead of 1400/],
    ['via 10.0.0.9', 'via 10.0.0.8', /^route default is 10.0.0.8/],
    [
      '@@ route',
      '2: eth0 inet 10.5.0.1/24 scope global\n@@ route',
      /^address eth0 10.5.0.1\/24, which the lab/
    ],
    ['@@ address', '3: eth1: <UP>\n@@ address', /^interface eth1, which the lab/],
    ['@@ log', '10.7.0.0/16 via 10.0.0.7\n@@ log', /^route 10.7.0.0\/16 via 10.0.0.7, which the lab/],
    ['@@ log', '@@ log\nsh: tc: not found', /^its script printed/]
  ] as const)
    assert.match(unnoted(state.replace(from, to)).join('\n'), found)
})

test('only a note about the same machine and line explains a difference', () => {
  const count = (note: string): number => unnoted(state.replace('mtu 1400', 'mtu 1500'), [note]).length
  assert.equal(count('pc: pc.startup:3: a command ended with status 1'), 0)
  assert.equal(count('pc: pc.startup:2: a command ended with status 1'), 1)
  assert.equal(count('r1: pc.startup:3: a command ended with status 1'), 1)
  assert.equal(count('lab/pc.startup:3: an image of VIOLIN replaces kathara/base'), 1)
})

test('a failed command counts as the image only if its program is missing', () => {
  const notes = [
    'a: a:1: a command ended with status 127: nginx',
    'a: a:2: a command ended with status 2: ip r a x'
  ]
  assert.deepEqual([...causesOf({ notes }).values()], ['failed command', 'failed command'])
  notes.push('lab.conf:0: an image of VIOLIN replaces kathara/base')
  assert.deepEqual([...causesOf({ notes }).values()], ['program of the image', 'failed command', 'image'])
})

test('the summary counts warnings about lines of a lab apart from differences of VIOLIN', () => {
  const lab = { lab: '', driver: 'netns', seconds: 0, machines: 1, facts: 1, failure: null } as const
  const summary = summaryOf(
    [
      'lab.conf:0: an image of VIOLIN replaces kathara/base',
      'a: a.startup:2: a command ended with status 2: ip r a x',
      'a: FRR refused /etc/frr/frr.conf line 1: % Unknown command: x',
      'a: a.startup:2: a command ended with status 2: ip link add b type bond',
      'x.clab.yml:3: `cpu` is not imported'
    ].map((note) => ({ ...lab, notes: [note], consequences: [], differences: [], logs: {} }))
  )
  assert.equal(summary['no note beyond their image, any warnings'], 3)
  assert.equal(summary['no note or warning beyond their image'], 1)
})

test('a sample has labs of Linux machines from each folder, at equal distances', () => {
  const paths = [...['1', '2', '3', '4', 'vendor'].map((name) => `a/${name}.clab.yml`), 'b/lab.conf']
  const read = (path: string): string =>
    path === 'b/lab.conf' ? 'pc[0]=A' : `kind: ${path.includes('vendor') ? 'ceos' : 'linux'}`
  assert.deepEqual(sampleOf(paths, 2, read), ['a/1.clab.yml', 'a/3.clab.yml', 'b/lab.conf'])
  assert.equal(sampleOf(paths, 9, read).length, 5)
})

test('a warning follows from a missing program only if the output of its machine shows that', () => {
  const machine = newMachine('pc')
  readScript(machine, 'switch &\nuntil pgrep switch; do sleep 1; done', (line) => `pc.startup:${line}`)
  const failed = (command: string): string => `pc: pc.startup:1: a command ended with status 1: ${command}`
  const follows = (note: string, line: string): boolean => consequencesOf(machine, [line], [note]).length > 0
  const waits = 'pc: pc.startup still runs after 20 s'
  const edit = failed('sed -i s/a/b/ /etc/squid/squid.conf')
  assert.ok(follows(waits, 'pc.startup: line 2: switch: command not found'))
  assert.ok(!follows(waits, 'pc.startup: line 2: other: command not found'))
  assert.ok(follows(edit, 'sed: /etc/squid/squid.conf: No such file or directory'))
  assert.ok(!follows(edit, 'sed: bad option in substitution expression'))
  assert.ok(
    !follows(failed('cat /etc/squid/sqiud.conf'), 'cat: /etc/squid/sqiud.conf: No such file or directory')
  )
})

test('`ifup` sets the MTU of the interfaces file, also in a condition', () => {
  const machine = newMachine('pc')
  machine.files.set('/etc/network/interfaces', Buffer.from('auto eth1\niface eth1 inet manual\n  mtu 1400\n'))
  readScript(machine, 'if true; then\n  ifup -a\nfi', () => 'start.sh')
  assert.equal(machine.facts.get('mtu eth1')?.value, '1400')
})
