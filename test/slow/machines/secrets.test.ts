/** The values of `env:` reach their machine, but no plan, error, event or status. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharedMesh } from '../../support/world.ts'

const lab = await sharedMesh()
const home = lab.host('p1')

for (const driver of ['netns', 'uml'])
  test(`a changed variable and the output of a failed script stay secret: ${driver}`, async () => {
    const name = `secret-${driver}`
    const apply = (password: string, run: string) =>
      home.runViolin(['apply', '-', '--driver', driver], {
        input: `name: ${name}
lans: { l: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: l, on: p1, restart: never, env: { PASSWORD: ${password} }, run: '${run}' } }`
      })
    assert.equal((await apply('first-hunter', 'test $PASSWORD')).status, 0)
    const { stdout, stderr } = await apply('second-hunter', 'echo wrong $PASSWORD; exit 3')
    assert.match(stderr, /a env PASSWORD: /)
    assert.match(stderr, /wrong \[secret\]/)
    const status = [await home.json('show', name), await home.violin('events')]
    assert.doesNotMatch(JSON.stringify([stdout, stderr, status]), /hunter/)
    await home.violin('down', name, '--yes')
  })
