import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstGrantedId } from '#process/ids/id-ranges.ts'

const first = (text: string): number | null => firstGrantedId(text, ['ann', '1000'], 65_535)

test('the first range of a user that is long enough counts, by name or by id', () => {
  assert.equal(first('anna:100000:65536\nann:200000:100\n1000:300000:65536\nann:400000:65536'), 300_000)
})

test('ranges that newuidmap would refuse or read differently are left out', () => {
  const lines = [
    'ann:0:65536',
    'ann:0100000:65536',
    'ann:4294967000:65536',
    '#ann:1:65536',
    'ann:1:65536:',
    ''
  ]
  for (const line of lines) assert.equal(first(line), null, line)
})
