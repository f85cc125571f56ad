import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  mergeLinkSettings,
  formatLinkSettings,
  formatLinkParameter,
  linkParameters,
  type LinkParameter,
  parseLinkParameter,
  linkSettingsOrNull
} from '#core/spec/link.ts'

const words = Object.keys(linkParameters) as LinkParameter[]

test('link settings are numbers with a unit', () => {
  const cases: [LinkParameter, string, number | null][] = [
    ['delay', '20ms', 20_000],
    ['delay', '1.5ms', 1_500],
    ['delay', '250us', 250],
    ['delay', '10s', 10_000_000],
    ['delay', '11s', null],
    ['delay', '20', null],
    ['delay', '-1ms', null],
    ['delay', '0', 0],
    ['delay', '0ms', 0],
    ['loss', '1%', 10_000],
    ['loss', '0.01%', 100],
    ['loss', '100%', 1_000_000],
    ['loss', '101%', null],
    ['loss', '0.5', null],
    ['rate', '10mbit', 10_000_000],
    ['rate', '1.5gbit', 1_500_000_000],
    ['rate', '7kbit', null],
    ['rate', '10Mbit', 10_000_000],
    ['rate', '10Mbps', 10_000_000],
    ['rate', '10mbps', 10_000_000],
    ['rate', '64 kbit/s', 64_000],
    ['rate', '10MBps', null],
    ['rate', '10MB/s', null],
    ['rate', '10M', null],
    ['delay', '20 ms', 20_000],
    ['delay', '250µs', 250],
    ['delay', '20msec', 20_000],
    ['loss', '1 %', 10_000],
    ['queue', '100 ', null],
    ['queue', '100', 100],
    ['queue', '65537', null],
    ['queue', '0', 0],
    ['queue', 'constructor', null],
    ['queue', '', null]
  ]
  for (const [word, text, value] of cases)
    assert.equal(parseLinkParameter(word, text), value, `${word} ${text}`)
})

test('parses formatted link settings', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(...words), fc.double({ min: 0, max: 1, noNaN: true }), (word, share) => {
      const { least, max } = linkParameters[word]
      const value = Math.round(least + share ** 4 * (max - least))
      if (value > 0) assert.equal(parseLinkParameter(word, formatLinkParameter(word, value)), value)
    })
  )
})

test('changes only the given link settings, and removes those set to zero', () => {
  const link = { delayUs: 20_000, lossPpm: 10_000, down: true } as const
  assert.deepEqual(mergeLinkSettings(link, { lossPpm: 0, rateBps: 1_000_000 }), {
    delayUs: 20_000,
    rateBps: 1_000_000,
    down: true
  })
  assert.deepEqual(mergeLinkSettings({}, {}), {})
  assert.equal(linkSettingsOrNull(mergeLinkSettings({ lossPpm: 1 }, { lossPpm: 0 })), null)
  assert.deepEqual(formatLinkSettings(link), { delay: '20ms', loss: '1%', down: 'true' })
})
