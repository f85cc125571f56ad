/** The frame of each page of the site: its menu, and the field of the search. */
import { posix } from 'node:path'
import { escape } from '#plot/svg.ts'

interface MenuGroup {
  readonly title: string
  readonly entries: readonly { readonly title: string; readonly path: string }[]
}

interface Page {
  readonly source: string
  readonly title: string
  readonly content: string
  readonly menu: readonly MenuGroup[]
}

/** Reads the headings and lists of the table of contents, which is in `folder`. */
export function menuOf(contents: string, folder: string): MenuGroup[] {
  const [, ...groups] = contents.split(/^## /m)
  return groups.map((text) => ({
    title: text.slice(0, text.indexOf('\n')),
    entries: Array.from(text.matchAll(/^- \[(.+)\]\((.+)\)$/gm), ([, title = '', link = '']) => ({
      title,
      path: posix.join(folder, link)
    }))
  }))
}

export function layout({ source, title, content, menu }: Page): string {
  const top = '../'.repeat(source.split('/').length - 1)
  const groups = menu.map((group) => {
    const links = group.entries.map(({ title: text, path }) => {
      const current = path === source ? ' aria-current="page"' : ''
      return `<a href="${top}${path.replace(/\.md$/, '.html')}"${current}>${escape(text)}</a>`
    })
    const open = group.entries.some(({ path }) => path === source) ? ' open' : ''
    return `<details${open}><summary>${escape(group.title)}</summary>${links.join('')}</details>`
  })
  return `<!doctype html>
<html lang="en" data-top="${top}">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escape(title)} · VIOLIN</title>
<link rel="icon" href="${top}icon.svg">
<link rel="stylesheet" href="${top}site.css">
<script defer src="${top}search.js"></script>
<header>
<a href="${top}README.html"><img src="${top}icon.svg" alt="">VIOLIN</a>
<a href="${top}docs/README.html">Manual</a>
<input type="search" placeholder="Search (/)" aria-label="Search">
</header>
<section id="results" aria-label="Results" aria-live="polite" hidden></section>
<main>${content}</main>
<nav aria-label="Pages">${groups.join('\n')}</nav>
</html>
`
}
