/** Tests the daemons and routes of containerlab's kind `frr`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { enabledDaemons } from '#core/routing/frr.ts'
import { Notes } from '#importer/foreign.ts'
import { readContainerlab } from '#importer/formats/containerlab/containerlab.ts'
import { folderOf } from './samples.ts'

function nodeOf(entry: string, defaults = '') {
  const text = `name: x
mgmt: { ipv6-subnet: "fd00::/64" }
topology:
  defaults: { kind: frr, ${defaults} }
  nodes:
    r: { ${entry} }`
  const notes = new Notes()
  const [node] = readContainerlab(text, 'x.clab.yml', folderOf({ own: 'ripd=yes\n' }), notes).nodes
  assert.ok(node)
  const list = node.files.find(({ path }) => path === '/etc/frr/daemons')
  return {
    daemons: enabledDaemons(new TextDecoder().decode(list?.data)),
    defaultRoutes: node.commands.filter(({ text: line }) => line.includes('route add default')).length,
    notes: notes.all.map((note) => note.text)
  }
}

test('the nearest list chooses the daemons, and no list means all', () => {
  assert.equal(nodeOf('').daemons.length, 19)
  assert.equal(nodeOf('daemons: []', 'daemons: [ospfd]').daemons.length, 19)
  assert.deepEqual(nodeOf('', 'daemons: [ospfd, zebra]').daemons, ['staticd', 'ospfd'])
  assert.deepEqual(nodeOf('daemons: [bfdd]', 'daemons: [ospfd]').daemons, ['staticd', 'bfdd'])
  assert.deepEqual(nodeOf('extras: { frr: { daemons: [isisd] } }').daemons, ['staticd', 'isisd'])
  assert.deepEqual(nodeOf('binds: ["own:/etc/frr/daemons"]').daemons, ['ripd'])
  assert.equal(nodeOf('binds: ["own:/root/notes"]').daemons.length, 19)
})

test('an unknown daemon is an error, and other kinds have no list', () => {
  assert.throws(() => nodeOf('daemons: [ospf]'), /x\.clab\.yml:6.*names no daemon of FRR/)
  assert.deepEqual(nodeOf('daemons: [ospfd]').notes, [])
  assert.match(nodeOf('kind: linux, daemons: [ospfd]').notes.join(), /`daemons` is not imported/)
})

test('only the image for containerlab has no default routes', () => {
  assert.equal(nodeOf('image: "frrouting/frr:containerlab-10.7.1"').defaultRoutes, 0)
  assert.equal(nodeOf('image: "frrouting/frr:10.7.1"').defaultRoutes, 2)
})
