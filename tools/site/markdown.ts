/** Renders the pages of the manual as a git host does, so that the same links work in both. */
import { posix } from 'node:path'
import MarkdownIt, { type Token } from 'markdown-it'
import type { Section } from './browser/section.ts'

/** The pages have no HTML but comments. */
const parser = new MarkdownIt()
const comments = /<!--.*?-->/gs

function idOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\d_ -]/gu, '')
    .replaceAll(' ', '-')
}

/** Returns the library for Eleventy. It adds the files to which pages link to `linked`, as paths in the project. */
export function markdown(linked: Set<string>): { render(text: string, data: { source: string }): string } {
  return {
    render(text, { source }) {
      const tokens = parse(text)
      for (const [index, token] of tokens.entries()) {
        if (token.type === 'heading_open') token.attrSet('id', idOf(textOf(tokens[index + 1])))
        for (const child of token.children ?? []) {
          const attribute = child.type === 'image' ? 'src' : 'href'
          const [, path = '', id = ''] =
            /^([\w./-]+)(#.*)?$/.exec(String(child.attrGet(attribute) ?? '')) ?? []
          if (path === '') continue
          linked.add(posix.join(posix.dirname(source), path))
          child.attrSet(attribute, path.replace(/\.md$/, '.html') + id)
        }
      }
      return parser.renderer.render(tokens, parser.options, {})
    }
  }
}

function parse(text: string): Token[] {
  return parser.parse(text.replaceAll(comments, ''), {})
}

function textOf(token: Token | undefined): string {
  if (token?.children == null) return token?.content ?? ''
  return token.children.map((child) => (child.type === 'softbreak' ? ' ' : child.content)).join('')
}

export function titleOf(text: string): string {
  return sectionsOf('', text)[0]?.heading ?? ''
}

export function sectionsOf(path: string, text: string): Section[] {
  const parts: Token[][] = []
  for (const token of parse(text)) {
    if (token.type === 'heading_open') parts.push([])
    else parts.at(-1)?.push(token)
  }
  const page = textOf(parts[0]?.[0])
  return parts.map(([heading, ...body]) => ({
    address: `${path}#${idOf(textOf(heading))}`,
    page,
    heading: textOf(heading),
    text: body.map(textOf).join(' ').replaceAll(/\s+/g, ' ').trim()
  }))
}
