/** The reference pages are generated from the code, and the manual names only files that exist. */
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { test } from 'node:test'
import { referencePages } from '../../tools/reference-pages.ts'

const root = resolve(import.meta.dirname, '../..')
const pages = ['README.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md', ...globSync('docs/**/*.md', { cwd: root })]

test('the reference pages describe the present commands, words and events', async () => {
  for (const [path, text] of await referencePages())
    assert.equal(readFileSync(join(root, path), 'utf8'), text, `${path}: run \`npm run reference\``)
})

test('links of the manual lead to files', () => {
  for (const page of pages)
    for (const [, target = ''] of readFileSync(join(root, page), 'utf8').matchAll(/\]\(([^)#\s]+)[^)]*\)/g))
      assert.ok(
        /^https?:/.test(target) || existsSync(join(root, dirname(page), target)),
        `${page}: ${target}`
      )
})

test('links of the manual lead to headings', () => {
  const anchorsOf = (path: string): string[] =>
    Array.from(readFileSync(path, 'utf8').matchAll(/^#+ (.*)$/gm), ([, heading = '']) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\d_ -]/gu, '')
        .replaceAll(' ', '-')
    )
  for (const page of pages)
    for (const [, file = '', anchor = ''] of readFileSync(join(root, page), 'utf8').matchAll(
      /\]\(([\w./-]*)#([^)]+)\)/g
    ))
      assert.ok(
        anchorsOf(join(root, file === '' ? page : join(dirname(page), file))).includes(anchor),
        `${page}: ${file}#${anchor}`
      )
})

test('the manual names only source files and tests that exist', () => {
  const path = /`((?:src|test|sim|tools|examples|config|bin|scripts)\/[\w./-]*[a-z])`/g
  for (const page of pages)
    for (const [, file = ''] of readFileSync(join(root, page), 'utf8').matchAll(path))
      assert.ok(existsSync(join(root, file)), `${page}: ${file}`)
})
