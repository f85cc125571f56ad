/** A record is written as a topology file that changes nothing when it is applied. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { editableTopology } from '#core/layout/editable-topology.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { parseTopology } from '#topology/parse.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import {
  host,
  lan,
  meshes,
  rank,
  router,
  settle,
  entity,
  topologies,
  topology
} from '../../core/topologies.ts'

const examples = resolve(import.meta.dirname, '../../../examples')
/** All example files except Compose files and scenarios. */
const files = globSync('**/*.yaml', { cwd: examples }).filter(
  (name) => !/^(topology|services):/m.test(readFileSync(resolve(examples, name), 'utf8'))
)
const idOf = (name: string): HostId => host(name).id
const wordOf = (id: string): string => id.replace(idOf(''), '')

/** Resolves a topology on a mesh that has all hosts that it names. */
function specOf(wanted: Topology, previous: Spec | null): Spec {
  const pinned = [
    ...wanted.entities.map(({ on }) => on ?? ''),
    ...wanted.lans.flatMap(({ vswitch }) => vswitch)
  ]
  const names = new Set([
    'princeton',
    'purdue',
    'washington',
    'seattle',
    ...pinned.filter((name) => name !== '')
  ])
  const hosts = Array.from(names, (name) =>
    host(name, { drivers: ['uml', 'netns', 'tap'], freeMemoryMiB: 1e6 })
  )
  const images = new Map(wanted.entities.map(({ image }) => [image, 'ab'.repeat(32) as ImageHash]))
  return resolveTopology(wanted, placeEntities(wanted, hosts, previous, rank), previous, images)
}

/** Writes the spec as a file, and returns what the file gives. */
function rewrite(spec: Spec): { readonly yaml: string; readonly topology: Topology } {
  const { yaml, files: own } = writeTopologyText(editableTopology(spec, wordOf), 'net')
  const readFile = (path: string): LocalFile => own.get(path) as LocalFile
  return { yaml, topology: parseTopology(yaml, { file: 'net', readFile }) }
}

describe('a topology that is written from a record', () => {
  for (const name of files)
    it(`changes nothing of ${name}`, () => {
      const path = resolve(examples, name)
      const readFile = (local: string): LocalFile => {
        const file = resolve(dirname(path), local)
        return { data: new Uint8Array(readFileSync(file)), mode: statSync(file).mode & 0o111 ? 0o755 : 0o644 }
      }
      const spec = specOf(parseTopology(readFileSync(path, 'utf8'), { file: name, readFile }), null)
      const { yaml, topology: again } = rewrite(spec)
      assert.deepEqual(specOf(again, spec), spec, yaml)
    })

  it('changes nothing of published ports', () => {
    const text = `
name: net
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { web: { lan: lan1 } }
jetways: { in: { lan: lan1, mode: ports, ip: 10.0.0.9, ports: ['8080:web:80', '[::1]:53:web:53/udp'] } }
`
    const spec = specOf(parseTopology(text, { file: 'net', readFile: () => assert.fail() }), null)
    const { yaml, topology: again } = rewrite(spec)
    assert.deepEqual(specOf(again, spec), spec, yaml)
    assert.equal(again.entities[1]?.on, undefined)
  })

  it('changes nothing of several forwarding threads', () => {
    const lans = '{ a: { subnet: 10.0.0.0/24 }, b: { subnet: 10.0.1.0/24 } }'
    const text = `{ name: net, threads: 2, lans: ${lans}, hosts: { x: { nics: [{ lan: a }, { lan: b }] } } }`
    const spec = specOf(parseTopology(text, { file: 'net', readFile: () => assert.fail() }), null)
    const { yaml, topology: again } = rewrite(spec)
    assert.deepEqual(specOf(again, spec), spec, yaml)
    assert.deepEqual([again.threads, spec.lans.map(({ thread }) => thread)], [2, [undefined, 1]])
  })

  it('changes nothing of random topologies', async () => {
    await fc.assert(
      fc.property(topologies, meshes, (wanted, mesh) => {
        // Files have hosts before routers, and virtual machines with enough memory.
        const entities = wanted.entities
          .map((one) => ({ ...one, memoryMiB: Math.max(64, one.memoryMiB) }))
          .toSorted((a, b) => (a.kind < b.kind ? -1 : a.kind > b.kind ? 1 : 0))
        const spec = settle({ ...wanted, entities }, mesh)
        const { yaml, topology: again } = rewrite(spec)
        assert.deepEqual(settle(again, mesh, spec), spec, yaml)
      }),
      { numRuns: 100 }
    )
  })

  it('keeps the settings of container images, and files that start no service', () => {
    const files = [{ path: '/etc/frr/frr.conf', mode: 0o644, data: new Uint8Array([33, 10]) }]
    const container = { entrypoint: ['/bin/sh', '-c'], command: ['sleep "1 d"'], user: 'web:web' }
    const wanted = topology(
      [lan('one', '10.0.1.0/24')],
      [
        entity('a', ['one'], { image: 'web-1', files, container: { services: 'none' } }),
        entity('b', ['one'], { image: 'web-1', container })
      ]
    )
    const spec = specOf(wanted, null)
    assert.deepEqual(specOf(rewrite(spec).topology, spec), spec)
  })

  it('keeps chosen gateways and candidates for the vSwitch', () => {
    const wanted = topology(
      [
        lan('one', '10.0.1.0/24', { gateway: 'r2', vswitch: ['purdue'] }),
        lan('two', '10.0.2.0/24', { gateway: 'none' }),
        lan('three', '10.0.3.0/24', { gateway: 'r1' })
      ],
      [
        ...['one', 'two', 'three'].map((name) => entity(`on-${name}`, [name])),
        ...['r1', 'r2'].map((name) => router(name, ['one', 'two', 'three']))
      ]
    )
    const spec = specOf(wanted, null)
    const { topology: again } = rewrite(spec)
    assert.deepEqual(
      again.lans.map(({ gateway, vswitch }) => [gateway, vswitch]),
      [
        ['r2', ['purdue']],
        ['none', []],
        ['r1', []]
      ]
    )
    assert.deepEqual(specOf(again, spec), spec)
  })
})

it('the text has the content of small text files, so that it runs without others', () => {
  const text =
    'name: n\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts:\n  a: { lan: l, run: httpd -h /srv, files: { /srv/a: "  hi \\n" } }\n'
  const readFile = (path: string): LocalFile => {
    throw Object.assign(new Error(path), { code: 'ENOENT' })
  }
  const topology = parseTopology(text, { file: 'n', readFile })
  const { yaml } = writeTopologyText(topology, 'n')
  assert.deepEqual(parseTopology(yaml, { file: 'n', readFile }), topology)
  assert.match(yaml, /run: \|\n +httpd/)
})
