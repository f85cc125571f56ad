/** Tests `links:` and `cable:` of topology files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Topology } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

const parse = (text: string): Topology =>
  parseTopology(`name: net\n${text}`, { file: 'net.yaml', readFile: () => assert.fail('no file is named') })

test('`links:` is a short form for a cable and two further vNICs', () => {
  assert.deepEqual(
    parse(`lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan1, ip: 10.0.0.7 } }
routers: { r: }
links: { ar: { ends: [a:up, r:eth3], subnet: 10.0.1.0/30, mtu: 9500 } }`),
    parse(`lans: { lan1: { subnet: 10.0.0.0/24 }, ar: { subnet: 10.0.1.0/30, mtu: 9500, cable: true } }
hosts: { a: { nics: [{ lan: lan1, ip: 10.0.0.7 }, { name: up, lan: ar }] } }
routers: { r: { nics: [{ name: eth3, lan: ar }] } }`)
  )
})

test('errors of `links:` name their line', () => {
  for (const [link, message] of [
    ['ends: [a:eth0, b], subnet: 10.0.0.0/24', /:4:25: "b" is not an interface/],
    ['ends: [a:eth0, c:eth0], subnet: 10.0.0.0/24', /:4:25: there is no machine "c"/],
    ['ends: [a:eth0, a:eth0], subnet: 10.0.0.0/24', /:4:\d+: duplicate vNIC eth0/],
    ['ends: [a:eth0, b:eth0], subnet: 10.0.0.1/24', /:4:\d+: .*10\.0\.0\.1\/24/],
    ['ends: [a:eth0, many:eth0], subnet: 10.0.0.0/24', /:4:3: the cable one has 3 ends/]
  ] as const)
    assert.throws(() => parse(`hosts: { a: , b: , many: { count: 2 } }\nlinks:\n  one: { ${link} }`), {
      message
    })
})
