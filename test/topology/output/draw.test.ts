/** What drawing on the map does to the text of a topology. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Topology } from '#core/spec/spec.ts'
import { readerOf } from '#topology/files.ts'
import { withLink, withNode } from '#topology/output/draw.ts'
import { parseTopology } from '#topology/parse.ts'

const parse = (text: string): Topology => parseTopology(text, { file: 'net', ...readerOf(new Map(), '') })
const add = (text: string, kind: 'host' | 'router' | 'switch'): string =>
  withNode(text, parse(text), kind).text
const link = (text: string, from: string, to: string): string => withLink(text, parse(text), [from, to]).text
const nicsOf = (text: string, entity: string): string[] =>
  parse(text)
    .entities.filter(({ name }) => name === entity)
    .flatMap(({ nics }) => nics.map(({ name, lan, ip }) => [name, lan, ip].join(' ').trim()))

const commented = `# My lab
name: net
lans:
    lan1:   {subnet: "10.0.0.0/23"}   # wide

hosts:
    # the server
    h1:
        lan: lan1 # first
        ip: 10.0.0.9
        run: |
            # no comment of YAML
            true

    h2:   # later
    # h9: { lan: lan1 }

# The end
`

test('a drawn node adds its lines with a free name and subnet, and changes no other', () => {
  assert.equal(
    add(commented, 'switch'),
    commented.replace('# wide\n', '# wide\n    lan2: { subnet: 10.0.2.0/24 }\n')
  )
  assert.equal(add(commented, 'host'), commented.replace('# later\n', '# later\n    h3: { image: router }\n'))
  assert.equal(parse(add(`${commented}defaults: { image: tiny }\n`, 'host')).entities.at(-1)?.image, 'tiny')
  const routed = add(commented, 'router')
  assert.equal(routed.replace('routers:\n  r1: { image: router }\n', ''), commented)
  assert.equal(parse(routed).entities.at(-1)?.kind, 'router')
})

test('a drawn link keeps the address, the script and all comments of its machines', () => {
  const text = link(commented, 'h1', 'h2')
  assert.deepEqual(nicsOf(text, 'h1'), ['eth0 lan1 10.0.0.9', 'eth1 lan2'])
  assert.deepEqual(nicsOf(text, 'h2'), ['eth0 lan2'])
  assert.equal(parse(text).entities[0]?.run, parse(commented).entities[0]?.run)
  assert.deepEqual(text.match(/#.*/g)?.toSorted(), commented.match(/#.*/g)?.toSorted())
  assert.ok(text.includes('    lan1:   {subnet: "10.0.0.0/23"}   # wide\n'))
})

test('a network can be drawn from an empty text, in each style of YAML', () => {
  for (const empty of [
    'name: net\nlans: {}',
    'name: net\nlans: {} # none\nhosts: {}\n',
    '{"name": "net", "lans": {}}'
  ]) {
    const nodes = (['host', 'router', 'router', 'switch'] as const).reduce(add, empty)
    const text = link(link(link(link(nodes, 'lan1', 'h1'), 'r1', 'lan1'), 'r1', 'r2'), 'r2', 'r1')
    assert.deepEqual(nicsOf(text, 'h1'), ['eth0 lan1'])
    assert.deepEqual(nicsOf(text, 'r1'), ['eth0 lan1', 'eth1 lan2', 'eth2 lan3'])
    assert.equal(text.includes('# none'), empty.includes('# none'))
  }
})

test('a drawn vNIC takes no name of an end of `links:`', () => {
  const cabled =
    'name: net\nlinks:\n  l: { ends: [a:eth0, b:eth1], subnet: 10.0.1.0/30 }\nhosts:\n  a:\n  b:\n'
  const text = link(link(cabled, 'a', 'b'), 'a', 'b')
  assert.deepEqual(nicsOf(text, 'a').toSorted(), ['eth0 l', 'eth1 lan1', 'eth2 lan2'])
  assert.deepEqual(nicsOf(text, 'b').toSorted(), ['eth0 lan1', 'eth1 l', 'eth2 lan2'])
})

test('a link is refused where it would change other machines, or joins no machine', () => {
  const text = `name: net
lans: { a: { subnet: 10.0.0.0/24 }, b: { subnet: 10.0.1.0/24 } }
hosts:
  pc: { lan: a, count: 2 }
  first: &same { lan: a }
  second: *same
  third: { <<: *same }
`
  for (const machine of ['pc1', 'first', 'second', 'third'])
    assert.throws(() => link(text, machine, 'b'), /has no entry of its own/)
  assert.throws(() => link(text, 'a', 'b'), /a and b cannot be linked/)
  assert.throws(() => link(text, 'first', 'first'), /cannot be linked/)
})
