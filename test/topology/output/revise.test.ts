/** What renaming and deleting on the map do to the text of a topology. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parseDocument, visit } from 'yaml'
import type { Topology } from '#core/spec/spec.ts'
import { withoutParts } from '#topology/output/remove.ts'
import { withName } from '#topology/output/rename.ts'
import { parseTopology } from '#topology/parse.ts'
import { seed } from '../../support/seed.ts'
import { type Example, examples, lab3 } from '../examples.ts'

const { access } = lab3
const everyReference = `# Top
name: net
rendezvous: r1
defaults: { routing: ospf, multicast: pim }
lans:
  # The first
  a: { subnet: 10.0.1.0/24, gateway: r1, dhcp: r1, dns: true } # served
  b: { subnet: 10.0.2.0/24 }
  c: { subnet: 10.0.3.0/24 }
links:
  wire: { ends: ['r1:eth7', 'r2:eth7'], subnet: 10.0.9.0/30 }
hosts:
  pc: { lan: a, count: 3, apart: pc }
  web: { lan: b, after: [pc, r1], near: pc2, run: ping r2 }
  idle: # later
  # Between
routers:
  r1: { nics: [a, b, { lan: c }], nat: c, rules: [{ from: a, via: r2 }, { to: b, via: 10.0.3.9 }] }
  r2: { nics: [{ lan: c, ip: 10.0.3.9 }] }
jetways:
  door: { lan: b, mode: ports, ports: ['8080:web:80'] }
checks:
  far: { from: pc3, reachable: 'r1:eth1' }
  way: { from: pc1, reachable: web, path: [r1] }
  by address: { from: web, reachable: 10.0.3.9 }
# End
`

function inBlocks(text: string): string {
  const document = parseDocument(text)
  visit(document, { Collection: (_, node) => void (node.flow = false) })
  return document.toString()
}

const references = [everyReference, inBlocks(everyReference)].map((text) => ({
  name: 'references',
  text,
  access
}))

/** Omits `counts`, because an edit of one copy lists all copies singly. */
function parse(text: string, files = access): Topology {
  const { counts: _, ...topology } = parseTopology(text, { file: 'net', ...files })
  return topology
}

const namesIn = ({ lans, entities }: Topology): string[] => [...lans, ...entities].map(({ name }) => name)
const partsIn = (topology: Topology): string[] => [
  ...namesIn(topology),
  ...topology.entities.flatMap(({ name, kind, nics }) =>
    kind === 'jetway' ? [] : nics.map((nic) => `${name}:${nic.name}`)
  )
]
const outerComments = (text: string): unknown => text.match(/^ {0,2}#.*/gm)

/** Deletes a part, checks the result, and returns its text. */
function remove({ text, access: files }: Example, part: string): string {
  const result = withoutParts(text, files, [part])
  const before = parse(text, files)
  const after = parse(result.text, files)
  assert.ok(!partsIn(after).includes(part))
  assert.deepEqual(outerComments(result.text), outerComments(text))
  const named = (one: Topology): string[] => [...namesIn(one), ...(one.checks ?? []).map(({ name }) => name)]
  for (const name of named(before)) assert.ok(named(after).includes(name) || result.note.includes(name), name)
  return result.text
}

/** Renames a part, checks that the old name brings back the same topology, and returns the text. */
function rename({ text, access: files }: Example, name: string, to: string): string {
  const renamed = withName(text, files, name, to).text
  assert.deepEqual(renamed.match(/#.*/g), text.match(/#.*/g))
  const back = withName(renamed, files, to, name).text
  if (text.includes('count:')) assert.deepEqual(parse(back, files), parse(text, files))
  else assert.equal(back, text)
  return renamed
}

test('every kind of reference is followed, in both styles of YAML', () => {
  for (const example of references) {
    for (const name of ['a', 'b', 'c', 'pc2', 'web', 'r1', 'r2']) rename(example, name, 'other')
    for (const part of partsIn(parse(example.text))) remove(example, part)
  }
})

for (const example of [...examples, ...references])
  test(`any series of edits of ${example.name} leaves a valid topology with its comments`, async () => {
    const steps = fc.array(fc.tuple(fc.nat(), fc.boolean()), { minLength: 5, maxLength: 7 })
    const property = fc.property(fc.noBias(steps), (series) => {
      let { text } = example
      for (const [step, [choice, renames]] of series.entries()) {
        const parts = (renames ? namesIn : partsIn)(parse(text, example.access))
        const part = parts[choice % parts.length]
        if (part === undefined) return
        text = renames ? rename({ ...example, text }, part, `new${step}`) : remove({ ...example, text }, part)
      }
    })
    await fc.assert(property, { seed: seed + example.text.length, numRuns: 1 })
  })

test('the note names what else was removed, and what still mentions the part', () => {
  assert.equal(
    withoutParts(everyReference, access, ['r2']).note,
    'Deleted r2, wire. Also removed: an entry in `rules:` of r1. Still mentioned: r2 in line 13, 10.0.3.9 in line 17, 10.0.3.9 in line 23.'
  )
  const readFile = (): ReturnType<typeof access.readFile> => ({
    data: Buffer.from('hostname r1\n'),
    mode: 0o644
  })
  assert.match(withName(lab3.text, { readFile }, 'r1', 'edge').note, /Still mentioned: .*r1 in r1\.conf/)
})

test('later vNICs keep their names, and the last copy lowers its count', () => {
  assert.match(
    withoutParts(everyReference, access, ['r1:eth1']).text,
    /nics: \[a, \{ name: eth2, lan: c \}\]/
  )
  assert.match(withoutParts(everyReference, access, ['pc3']).text, /pc: \{ lan: a, count: 2,/)
})

test('a list goes with its last item', () => {
  for (const { text } of references) assert.doesNotMatch(withoutParts(text, access, ['a', 'b']).text, /rules/)
})

test('an impossible edit says why', () => {
  const shared =
    'name: net\nvars: { n: 2 }\nlans: { a: {} }\nhosts:\n  x: &same { lan: a }\n  y: *same\n  z:\n    count: ${n}\n'
  assert.throws(() => withName(shared, access, 'x', 'a'), /x was not renamed: the name a is taken/)
  assert.throws(() => withName(shared, access, 'x', 'My PC'), /"My PC" is not a valid name/)
  assert.throws(() => withName(shared, access, 'z1', 'w'), /z1 has no entry in this text/)
  assert.throws(
    () => withoutParts(shared, access, ['x']),
    /x was not deleted, because the result has a mistake/
  )
  for (const nic of ['x:eth0', 'y:eth0'])
    assert.throws(() => withoutParts(shared, access, [nic]), /y gets settings from an anchor/)
})
