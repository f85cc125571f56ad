import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { withHostsRows } from '#core/doors/hosts-file.ts'

const own = '127.0.0.1 localhost\n192.168.1.4\tnas printer # upstairs\n'
const row = (address: string, short: string | null): Parameters<typeof withHostsRows>[2][number] => ({
  address,
  name: `${short ?? 'self'}.home.violin`,
  short
})

test('names stand between marked lines, and nothing of them stays', () => {
  const text = withHostsRows(own, '/a', [row('10.84.3.1', null), row('10.84.3.2', 'purdue')])
  assert.equal(
    text,
    `${own}# BEGIN VIOLIN /a\n10.84.3.1 self.home.violin\n10.84.3.2 purdue.home.violin purdue\n# END VIOLIN /a\n`
  )
  assert.equal(withHostsRows(text, '/a', []), own)
  const moved = withHostsRows(`${text}10.0.0.1 later\n`, '/a', [row('10.84.3.9', 'purdue')])
  assert.equal(moved.match(/purdue/g)?.length, 2)
  assert.equal(withHostsRows(moved, '/a', []), `${own}10.0.0.1 later\n`)
})

test('two hosts of one machine have a section each', () => {
  const both = withHostsRows(withHostsRows(own, '/a', [row('10.84.3.1', 'x')]), '/b', [row('10.84.3.2', 'y')])
  assert.equal(withHostsRows(both, '/a', []), withHostsRows(own, '/b', [row('10.84.3.2', 'y')]))
})

test('a member cannot take a short name that has a meaning', () => {
  const names = ['localhost', 'wpad', 'nas', 'PRINTER'.toLowerCase(), 'free', 'free']
  const text = withHostsRows(
    own,
    '/a',
    names.map((name, place) => row(`10.84.3.${place}`, name))
  )
  const short = text
    .split('\n')
    .flatMap((line) => (line.includes('.home.violin ') ? line.split(' ').slice(2) : []))
  assert.deepEqual(short, ['free'])
})

test('every other byte of the file stays, whatever it contains', async () => {
  const line = fc.constantFrom(
    '',
    '10.0.0.1 a',
    '# BEGIN VIOLIN /b',
    '# END VIOLIN /a',
    'ü\t',
    '#',
    '::1 b\r'
  )
  await fc.assert(
    fc.property(fc.array(line), fc.boolean(), (lines, isEnded) => {
      const before = lines.join('\n') + (isEnded || lines.length === 0 ? '\n' : '')
      const rows = [row('10.84.3.1', 'purdue')]
      const text = withHostsRows(before, '/a', rows)
      assert.equal(withHostsRows(text, '/a', rows), text)
      assert.equal(
        withHostsRows(text, '/a', []),
        before === '' || before.endsWith('\n') ? before : `${before}\n`
      )
    })
  )
})
