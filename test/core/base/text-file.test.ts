import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'

const text = 'name: hello # Übung, 東京 🎻\r\n'
const utf16le = Buffer.from(text, 'utf16le')

test('reads UTF-8 with and without a byte-order mark, and UTF-16 by its mark', () => {
  const saved = {
    'UTF-8': Buffer.from(text),
    'UTF-8 with a mark': Buffer.from(`\ufeff${text}`),
    'UTF-16 LE': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'UTF-16 BE': Buffer.from(`\ufeff${text}`, 'utf16le').swap16()
  }
  for (const [how, bytes] of Object.entries(saved)) assert.equal(decodeText(bytes), text, how)
  assert.equal(decodeText(new Uint8Array()), '')
})

test('rejects any other encoding by its name', () => {
  const cases: [Uint8Array, string][] = [
    [
      Buffer.from('a: 1\nb: \u00fc\n', 'latin1'),
      'lab.conf:2 is not UTF-8, but probably Windows-1252 or another code page'
    ],
    [utf16le, 'lab.conf is UTF-16 without a byte-order mark'],
    [Buffer.from(utf16le).swap16(), 'lab.conf is UTF-16 without a byte-order mark'],
    [
      Buffer.from([0xff, 0xfe, 0x41]),
      'lab.conf is damaged: it starts with a UTF-16 byte-order mark but is not UTF-16'
    ],
    [Buffer.from('a\0b: c'), 'lab.conf is binary, not text'],
    [Buffer.from([0x7f, 0x45, 0x4c, 0x46, 0, 0, 0xff, 0x80]), 'lab.conf is binary, not text']
  ]
  for (const [bytes, message] of cases)
    assert.throws(
      () => decodeText(bytes, 'lab.conf'),
      (error) =>
        error instanceof ViolinError && error.message === message && error.remedy === 'save it as UTF-8',
      message
    )
})
