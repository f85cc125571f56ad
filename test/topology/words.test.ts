/** Checks that the entry of a word in core/spec/words.ts is enough to bring it from a file to a record and back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { entityWords, lanWords } from '#core/spec/words.ts'

// The other modules read the tables when they load.
Object.assign(lanWords, {
  ageingSeconds: { key: 'ageing', type: { kind: 'seconds', min: 1, max: 600 }, format: 7 }
})
Object.assign(entityWords, { quiet: { type: { kind: 'flag' }, hasDefault: true, restarts: true, format: 6 } })

const { topology: request } = await import('#api/requests.ts')
const { decodeCbor, encodeCbor } = await import('#core/base/cbor.ts')
const { topologyOfSpec } = await import('#core/layout/editable-topology.ts')
const { resolveTopology } = await import('#core/layout/resolve.ts')
const { specFromWire, specToWire } = await import('#core/records/format/spec-body.ts')
const { planChanges } = await import('#core/plan/plan.ts')
const { writeTopologyText } = await import('#topology/output/write.ts')
const { parseTopology } = await import('#topology/parse.ts')

const host = '12D3KooWGoDm8BAexKgg8oVGn793ia6GfrvrRqvR3SwDdCsk4r54' as HostId
const placement = {
  entities: new Map([['a', { hosts: [host], pinned: false, away: false, why: '' }]]),
  lans: new Map([['lan1', { hosts: [host], why: '' }]])
}

function specOf(ageing: string, quiet: boolean) {
  const text = `{ name: n, defaults: { quiet: ${quiet} }, lans: { lan1: { subnet: 10.0.0.0/24, ageing: ${ageing} } }, hosts: { a: { lan: lan1 } } }`
  return resolveTopology(
    request.parse(parseTopology(text, { file: 'f', readFile: () => assert.fail() })),
    placement,
    null
  )
}

test('a declared word reaches the record, and the saved file', () => {
  const spec = specFromWire(decodeCbor(encodeCbor(specToWire(specOf('5m', true))), Infinity))
  assert.partialDeepStrictEqual(spec, { lans: [{ ageingSeconds: 300 }], entities: [{ quiet: true }] })
  assert.match(writeTopologyText(topologyOfSpec(spec), '').yaml, /ageing: 5m[^]*quiet: true/)
})

test('the plan shows the values of a declared word, and its restart', () => {
  assert.partialDeepStrictEqual(planChanges(specOf('5m', false), specOf('10s', true), placement), [
    { kind: 'change', why: 'changed: ageing', values: [{ of: 'lan1 ageing', from: '5m', to: '10s' }] },
    {
      kind: 'restart',
      why: 'changed: quiet; loses its files',
      values: [{ of: 'a quiet', from: null, to: 'true' }]
    }
  ])
})

test('a value outside the range of a declared word is refused', () => {
  assert.throws(() => specOf('1h', true), /"1h" is not an interval from 1s to 10m/)
})
