import assert from 'node:assert/strict'
import { test } from 'node:test'
import { redactOutput } from '#core/base/secrets.ts'

const token = Array.from({ length: 300 }, (_, index) => index).join('-')
const redacted = (output: string): string =>
  redactOutput(`ready ended with status 1: ${output}`, { TOKEN: token, PASSWORD: ' spaced ' }).split(
    ': '
  )[1] ?? ''

test('a quotation that was cut inside a secret has no part of it', () => {
  assert.equal(redacted(`${token.slice(-800)} is wrong`), '[secret] is wrong')
  assert.equal(redacted(`401 for ${token.slice(0, 500)}`), '401 for [secret]')
})

test('a secret is found without the blanks around it', () => {
  assert.equal(redacted('bad spaced'), 'bad [secret]')
})

test('a short password is hidden, and a short setting is not', () => {
  const env = { DB_PASSWORD: 'zq7x', PIN: '1234', PORT: '80', ALLOW_EMPTY_PASSWORD: 'yes' }
  assert.equal(
    redactOutput('run failed: mysql refuses -pzq7x and 1234 on port 80; yes', env),
    'run failed: mysql refuses -p[secret] and [secret] on port 80; yes'
  )
})
