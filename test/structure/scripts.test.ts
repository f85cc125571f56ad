import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

const read = (file: string): string => readFileSync(file, 'utf8')
const scripts = Object.keys((JSON.parse(read('package.json')) as { scripts: object }).scripts)

test('package.json has at most 20 scripts, and each one that a text names', () => {
  assert.ok(scripts.length <= 20)
  for (const file of globSync([
    '{src,sim,test,tools,examples}/**/*.ts',
    'scripts/*',
    '{README,CONTRIBUTING}.md'
  ]))
    for (const [, name = ''] of read(file).matchAll(/npm run (?:--silent )?(\w+(?::\w+)?)/g))
      assert.ok(scripts.includes(name), `${file}: ${name}`)
})

test('`npm run bench` runs each benchmark that names it', () => {
  const named = globSync('test/bench/*.ts').flatMap(
    (file) => /command: 'npm run bench -- ([\w-]+)'/.exec(read(file))?.[1] ?? []
  )
  const lists = [...read('scripts/bench').matchAll(/^(?:names|studies)='(.*)'/gm)]
  assert.deepEqual(new Set(lists.flatMap(([, list = '']) => list.split(' '))), new Set(named))
})
