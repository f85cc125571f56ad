/** Builds the manual as a site with Eleventy. Its links are relative and its search is a script, so it also works from files. */
import { globSync, readFileSync } from 'node:fs'
import { cp, rm, writeFile } from 'node:fs/promises'
import { dirname, extname, join, posix, resolve } from 'node:path'
import Eleventy from '@11ty/eleventy'
import { build } from 'esbuild'
import { layout, menuOf } from './site/layout.ts'
import { markdown, sectionsOf, titleOf } from './site/markdown.ts'
import type { Section } from './site/browser/section.ts'

const root = resolve(import.meta.dirname, '..')
const contents = 'docs/README.md'
const sources = ['*.md', 'docs/**/*.md', 'python/README.md']

/** Writes the site into a folder. Each page has the path of its source. Returns the files that are in its script. */
export async function writeSite(folder: string): Promise<string[]> {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const pages = new Map(globSync(sources, { cwd: root }).map((path) => [path, read(path)]))
  const menu = menuOf(read(contents), dirname(contents))
  const linked = new Set<string>()
  await rm(folder, { recursive: true, force: true })
  // Eleventy would also take the other files of its input folder for pages, so it gets one without any.
  const eleventy = new Eleventy(posix.relative('.', join(root, 'tools/site')), posix.relative('.', folder), {
    configPath: false,
    quietMode: true,
    config(config) {
      config.setLibrary('md', markdown(linked))
      config.addTemplate('_includes/page.11ty.js', { render: layout })
      for (const [path, text] of pages)
        config.addTemplate(path, text, {
          permalink: pageOf(path),
          layout: 'page.11ty.js',
          templateEngineOverride: 'md',
          source: path,
          title: titleOf(text),
          menu
        })
    }
  })
  await eleventy.write()
  for (const path of linked) if (extname(path) !== '.md') await cp(join(root, path), join(folder, path))
  const home = pageOf(contents)
  await writeFile(
    join(folder, 'index.html'),
    `<!doctype html><title>VIOLIN</title><meta http-equiv="refresh" content="0; url=${home}"><a href="${home}">The manual</a>\n`
  )
  return writeScripts(
    folder,
    [...pages].flatMap(([path, text]) => sectionsOf(pageOf(path), text))
  )
}

function pageOf(source: string): string {
  return source.replace(/\.md$/, '.html')
}

async function writeScripts(folder: string, sections: readonly Section[]): Promise<string[]> {
  const { metafile } = await build({
    entryPoints: ['search.ts', 'site.css'].map((name) => join(root, 'tools/site/browser', name)),
    bundle: true,
    minify: true,
    format: 'iife',
    outdir: folder,
    metafile: true,
    logLevel: 'warning'
  })
  await writeFile(join(folder, 'sections.js'), `globalThis.sections = ${JSON.stringify(sections)}\n`)
  await cp(join(root, 'src/dashboard/icon.svg'), join(folder, 'icon.svg'))
  return Object.keys(metafile.inputs)
}
