/** A host that runs no VIOLIN of a name uses that name, while another member runs one. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, beforeEach, test } from 'node:test'
import type { Outcome } from '#test-mesh/host.ts'
import { inside, meshOf, refused, succeeded } from '../../support/world.ts'

const lab = await meshOf('laptop', 'ci')
after(() => lab[Symbol.asyncDispose]())
const laptop = lab.host('laptop')
const ci = lab.host('ci')
const cwd = join(laptop.folder, '../work')
const config = join(cwd, 'app.conf')
const run = (line: string): Promise<Outcome> => laptop.runViolin(line.split(' '), { cwd })

before(async () => {
  mkdirSync(cwd)
  writeFileSync(config, 'theirs')
  writeFileSync(
    join(cwd, 'site.violin.yaml'),
    `name: site
driver: netns
lans: { l: {} }
hosts:
  web: { lan: l, on: laptop, files: { /app.conf: app.conf } }
  db: { lan: l, on: ci }
`
  )
  await ci.violin('apply', cwd)
})
beforeEach(() => writeFileSync(config, 'mine'))

test('without a role, `save` writes only if the owner is named', async () => {
  refused(await run('save ./site.violin.yaml'), /site belongs to ci, .* no role .* violin save site@ci/)
  assert.equal(readFileSync(config, 'utf8'), 'mine')
  succeeded(await run('save site@ci .'))
  assert.equal(readFileSync(config, 'utf8'), 'theirs')
})

test('with a pending role, `save` asks a person and warns a script', async () => {
  await ci.violin('share', 'site', '--with', 'laptop', '--role', 'operator')
  const line = `CI= ${laptop.violinArgv('save', 'site', cwd).join(' ')}`
  const declined = await laptop.run(['script', '-qec', line, '/dev/null'], { input: 'n\n' })
  assert.match(declined.stdout, /Replace your files with those of site@ci\?/)
  assert.deepEqual([declined.status, readFileSync(config, 'utf8')], [1, 'mine'])
  const { stdout, stderr } = succeeded(await run('save site'))
  assert.equal(stdout, 'app.conf: from web\n')
  assert.match(stderr, /^warning: site belongs to ci/)
})

test('other commands name the owner, unless the user has', async () => {
  for (const line of ['cp app.conf site/db:/a', 'cp app.conf clab-site-db:/a', 'show site --json'])
    assert.equal(succeeded(await run(line)).stderr, 'site belongs to ci\n', line)
  assert.equal(succeeded(await run('cp app.conf site@ci/db:/a')).stderr, '')
  assert.equal(succeeded(await ci.runViolin(['show', 'site', '--json'])).stderr, '')
})

test('a plain name never means a blocked owner, except to unblock it', async () => {
  succeeded(await run('refuse ci'))
  refused(await run('cp app.conf site/db:/secret'), /blocks the owner of site; .* site@ci/)
  assert.match((await run('cp app.conf db:/secret')).stderr, /no VIOLIN of this host has the machine db/)
  await inside(ci, 'site/db', 'test', '!', '-e', '/secret')
  assert.equal(await inside(laptop, 'site@ci/db', 'hostname'), 'db')
  succeeded(await run('refuse site --undo'))
  assert.equal(await inside(laptop, 'site/db', 'hostname'), 'db')
})
