/** The site of the manual, as the build has written it. */
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'

const root = join(import.meta.dirname, '../..')
const site = join(root, 'dist/site')
const pages = new Map(
  globSync(join(site, '**/*.html')).map((path) => [path, readFileSync(path, 'utf8')] as const)
)

/** Returns whether an address on a page leads to a file of the site, and to a heading if it names one. */
function leadsSomewhere(page: string, address: string): boolean {
  const url = new URL(address, pathToFileURL(page))
  const path = fileURLToPath(url)
  if (!path.startsWith(site) || !existsSync(path)) return false
  return url.hash === '' || (pages.get(path) ?? '').includes(` id="${decodeURIComponent(url.hash.slice(1))}"`)
}

test('each link of the site leads to a file and to its heading', () => {
  const links = [...pages].flatMap(([page, html]) =>
    Array.from(html.matchAll(/ (?:href|src)="(?!https?:)([^"]*)"/g), ([, address = '']) => ({
      page,
      address
    }))
  )
  assert.ok(links.length > 1000)
  assert.deepEqual(
    links.filter(({ page, address }) => !leadsSomewhere(page, address)),
    []
  )
})

test('the site loads nothing from the Internet', () => {
  assert.deepEqual(
    [...pages].filter(([, html]) => /(?: src|<link [^>]*href)="https?:/.test(html)).map(([page]) => page),
    []
  )
})

test('the menu has each tutorial, guide and page of the reference', () => {
  const menu = pages.get(join(site, 'README.html'))?.split('<nav')[1] ?? ''
  const sources = globSync('docs/{tutorials,guides,reference}/*.md', { cwd: root })
  assert.deepEqual(
    sources.filter((path) => !menu.includes(`href="${path.replace(/md$/, 'html')}"`)),
    []
  )
})

test('each section that the search can find exists', () => {
  const sections: { address: string }[] = runInNewContext(readFileSync(join(site, 'sections.js'), 'utf8'))
  assert.ok(sections.length > pages.size)
  assert.deepEqual(
    [...sections].filter(({ address }) => !leadsSomewhere(join(site, 'index.html'), address)),
    []
  )
})
