import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import { parseGlobalOptions } from '#cli/base/context.ts'
import { parseDuration } from '#client/base/duration.ts'
import { parseUses } from '#cli/verbs/invite.ts'
import { parseTarget } from '#client/streams/session.ts'
import { table } from '#terminal/table.ts'

describe('global options', () => {
  for (const [given, dir, debug, args] of [
    [['list', '--dir', '/x'], '/x', false, ['list']],
    [['--dir=/x', '--debug', 'list'], '/x', true, ['list']],
    [
      ['exec', 'a/b', '--', 'ls', '--dir', '/x', '--debug'],
      '/env',
      false,
      ['exec', 'a/b', '--', 'ls', '--dir', '/x', '--debug']
    ],
    [['--json', 'show', 'net'], '/env', false, ['show', 'net', '--json']],
    [['--json', 'x', '--', '--json'], '/env', false, ['x', '--json', '--', '--json']],
    [['--json'], '/env', false, ['--json']],
    [[], '/env', false, []]
  ] as const) {
    it(`are found in: violin ${given.join(' ')}`, () => {
      assert.deepEqual(parseGlobalOptions(given, { VIOLIN_DIR: '/env' }), { dir, debug, args })
    })
  }

  it('leave all other arguments unchanged', async () => {
    const word = fc.string({ maxLength: 8 }).filter((text) => !/^--(json|debug|dir(=.*)?)$/s.test(text))
    await fc.assert(
      fc.property(fc.array(word), (words) => {
        assert.deepEqual(parseGlobalOptions(['--dir', '/x', ...words], {}).args, words)
      })
    )
  })
})

describe('--uses', () => {
  it('accepts only whole numbers', () => {
    assert.deepEqual(['1', '5', '10000'].map(parseUses), [1, 5, 10_000])
    for (const text of ['', 'abc', '0', '-1', '1.5', '1e3', '10001', 'NaN', 'Infinity'])
      assert.throws(() => parseUses(text), { code: 'usage', remedy: /--uses 5$/ }, text)
  })
})

describe('a duration', () => {
  it('is a number with a unit', () => {
    const cases = {
      '500ms': 500,
      '60s': 60_000,
      '5m': 300_000,
      '24h': 86_400_000,
      '1 s': 1_000,
      '5min': 300_000,
      '7d': 604_800_000,
      '1.5h': 5_400_000,
      '1m30s': 90_000,
      '1h 30min': 5_400_000,
      '1m500ms': 60_500
    }
    for (const [text, ms] of Object.entries(cases)) assert.equal(parseDuration(text), ms)
  })

  it('is rejected in any other form', () => {
    for (const text of [
      '',
      '5',
      's',
      '-1s',
      '1.5ms',
      '1S',
      '1s ',
      '1m30',
      '1s30m',
      '9999999999s',
      'Infinitys'
    ]) {
      assert.throws(() => parseDuration(text), ViolinError, text)
    }
  })
})

describe('the name of an entity', () => {
  it('consists of the VIOLIN, optionally with its owner, and the entity', () => {
    assert.deepEqual(parseTarget('net/a'), { violin: 'net', entity: 'a' })
    assert.deepEqual(parseTarget('net@princeton/a'), { violin: 'net@princeton', entity: 'a' })
  })

  it('is rejected without one of them', () => {
    for (const text of ['', '/', 'a', 'a/', '/a']) assert.throws(() => parseTarget(text), ViolinError, text)
  })
})

describe('a table', () => {
  it('has columns as wide as their longest cell, and no trailing spaces', () => {
    const text = table(
      ['a', 'long'],
      [
        ['wide', null],
        ['', 7]
      ]
    )
    assert.equal(text.text, 'A     LONG\nwide  -\n      7\n')
  })
})
