/** Tests that the importer reads commands in each form that a shell accepts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Notes } from '#importer/foreign.ts'
import { readKathara } from '#importer/formats/kathara.ts'
import { writeTopology } from '#importer/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { folderOf } from './samples.ts'

function imported(script: string) {
  const notes = new Notes()
  const lab = readKathara(
    folderOf({ 'lab.conf': 'a[0]=A\nb[0]=A\n', 'a.startup': script }),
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

test('an IPv6 address that release 0.3.0 missed changes no image of a neighbour', () => {
  const [a, b] = imported('ip addr add fd00::1/64 dev eth0 # six').entities
  assert.deepEqual([a?.assigns, b?.image], [['eth0=fd00::1/64'], 'tiny'])
})

test('an IPv4 address that release 0.3.0 missed changes no subnet', () => {
  assert.deepEqual(imported('ip addr add 192.168.1.1/24 dev eth0 # four').lans, imported('true').lans)
})
