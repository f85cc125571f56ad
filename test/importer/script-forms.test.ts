/** Tests that the importer reads commands in each form that a shell accepts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Notes } from '#importer/foreign.ts'
import { readKathara } from '#importer/formats/kathara.ts'
import { writeTopology } from '#importer/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { folderOf } from './samples.ts'

function imported(script: string, others: Readonly<Record<string, string>> = {}) {
  const notes = new Notes()
  const lab = readKathara(
    folderOf({ 'lab.conf': 'a[0]=A\nb[0]=A\n', 'a.startup': script, ...others }),
    '.',
    notes,
    'lab'
  )
  const { yaml, files } = writeTopology(lab, notes, {
    filesFolder: 'f',
    missingImages: new Map([['kathara/base', 'gone']])
  })
  const { entities, lans } = parseTopology(yaml, {
    file: 'x',
    readFile: (path) => files.get(path) ?? assert.fail(path)
  })
  return { entities, lans, notes: notes.all.map(({ line, text }) => `${line}: ${text}`).join('\n') }
}

const add = 'ip addr add 10.0.0.1/24 dev eth0'

test('an address is found in any form of its command', () => {
  for (const script of [
    `${add} # the server`,
    `ip link set eth0 up; ${add}`,
    `ip link set eth0 up && ${add} 2>/dev/null`,
    `size=$((1<<10))\n${add}`,
    'ip addr add "10.0.0.1/24" \\\n  dev eth0'
  ])
    assert.deepEqual(imported(script).entities[0]?.assigns, ['eth0=10.0.0.1/24'], script)
})

test('an address under a condition or in a text is not shown', () => {
  for (const script of [
    `[ -e x ] && ${add}`,
    `a || ${add}`,
    `if a; then ${add}; fi`,
    `echo "; ${add}"`,
    `cat <<E\n${add}\nE`
  ])
    assert.equal(imported(script).entities[0]?.assigns, undefined, script)
})

test('missing programs and services are noted with their lines', () => {
  const { notes } = imported('size=$((1<<10))\necho "a"; python3 x.py\nsystemctl start nginx >/dev/null\n')
  assert.match(notes, /^2: a runs python3/m)
  assert.match(notes, /^3: nginx is not started/m)
})

test('an address before a comment chooses the subnet', () => {
  assert.equal(imported('ip addr add 192.168.1.1/24 dev eth0 # four').lans[0]?.subnet, '192.168.1.0/24')
})

test('the image follows from commands, and not from comments or messages', () => {
  for (const [script, image] of [
    ['if curl x; then :; fi', 'router'],
    ['LANG=C dig x', 'router'],
    ['sh -c "iperf3 -s"', 'router'],
    ['cat >x <<E\ncurl x\nE', 'router'],
    ['echo "#" > /home/x', 'router'],
    ['tc \\\n qdisc show dev eth0', 'router'],
    ['cd /; . ./settings', 'router'],
    ['while read a; do :; done <<<x', 'router'],
    ['echo "the source is <<<here"', 'tiny'],
    ['# a; curl x', 'tiny'],
    ['echo "now do curl x"', 'tiny'],
    ['true # no ipv6', 'tiny']
  ] as const)
    assert.equal(imported(script).entities[0]?.image, image, script)
})

test('ifconfig and called scripts count on continued lines, and not in comments', () => {
  const hasTool = (script: string): boolean =>
    /^ifconfig_tool$/m.test(imported(script).entities[0]?.run ?? '')
  assert.deepEqual(['ifconfig eth0 \\\n 10.0.0.1/24', ': # ifconfig eth0 10.0.0.1/24'].map(hasTool), [
    true,
    false
  ])
  const imageOf = (script: string) => imported(script, { 'a/x.sh': 'curl x' }).entities[0]?.image
  assert.deepEqual(['sh /x.sh', ': # /x.sh'].map(imageOf), ['router', 'tiny'])
})

test('a service starts in any form of its command', () => {
  for (const script of [
    'systemctl start radvd >/dev/null',
    'if true; then systemctl start "radvd"; fi',
    'sh <<E\nsystemctl start radvd\nE'
  ])
    assert.match(imported(script).entities[0]?.run ?? '', /'start radvd'\) radvd/, script)
  assert.equal(
    imported('service frr start || true').entities.find(({ name }) => name === 'a')?.kind,
    'router'
  )
})

test('`ifup` applies the interfaces file in any form of its command', () => {
  const files = { 'a/etc/network/interfaces': 'iface eth0 inet static\n address 10.0.0.1/24\n' }
  const [a] = imported('ifup eth0 2>/dev/null\nip addr add 10.9.0.1/24 dev eth0', files).entities
  assert.deepEqual(a?.assigns, ['eth0=10.0.0.1/24'])
  assert.match(a.run ?? '', /^tool ifup /m)
})

test('a program in the background is checked with its line', () => {
  const [a] = imported('# <<E\ncd /; server \\\n -p 80 & # web').entities
  assert.match(a?.run ?? '', /^command -v server .* 127 3$/m)
})
