/** Turns the tokens of a Markdown text into elements. No part of the text is parsed as HTML. */
import markdownIt, { type Token } from 'markdown-it'
import { type ComponentChild, h, type VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { filePathOf, type Task } from '#core/class/task-files.ts'
import { saveFile } from '../state/save-file.ts'

const parser = markdownIt({ html: false })
const containers = /^(p|h[1-6]|ul|li|blockquote|em|strong|s|table|thead|tbody|tr|th|td)$/

const imageTypes = new Map([
  ['png', 'png'],
  ['jpg', 'jpeg'],
  ['jpeg', 'jpeg'],
  ['gif', 'gif'],
  ['webp', 'webp'],
  ['svg', 'svg+xml']
])

type Files = Task['files']

export function Markdown({ text, files }: Task): VNode {
  return useMemo(
    () => <div class="task">{childrenOf(parser.parse(text, {}).values(), files)}</div>,
    [text, files]
  )
}

/** Consumes the tokens up to the end of the open element. */
function childrenOf(tokens: Iterator<Token>, files: Files): ComponentChild[] {
  const children: ComponentChild[] = []
  for (let next = tokens.next(); next.done !== true && next.value.nesting >= 0; next = tokens.next()) {
    const token = next.value
    children.push(
      token.nesting > 0 ? containerOf(token, childrenOf(tokens, files), files) : leafOf(token, files)
    )
  }
  return children
}

function containerOf(token: Token, children: ComponentChild[], files: Files): ComponentChild {
  if (token.tag === 'a') return linkTo(String(token.attrGet('href')), children, files)
  if (token.tag === 'ol') return <ol start={Number(token.attrGet('start') ?? 1)}>{children}</ol>
  return containers.test(token.tag) && !token.hidden ? h(token.tag, null, children) : children
}

function leafOf(token: Token, files: Files): ComponentChild {
  const { type, content, children } = token
  if (type === 'inline') return childrenOf((children ?? []).values(), files)
  if (type === 'image') return imageOf(String(token.attrGet('src')), content, files)
  if (type === 'fence' || type === 'code_block') return <pre>{content}</pre>
  if (type === 'code_inline') return <code>{content}</code>
  if (type === 'hardbreak') return <br />
  if (type === 'hr') return <hr />
  return type === 'softbreak' ? '\n' : content
}

function imageOf(address: string, description: string, files: Files): ComponentChild {
  const file = files.find(({ path }) => path === filePathOf(address))
  const type = imageTypes.get(file?.path.split('.').at(-1)?.toLowerCase() ?? '')
  if (file === undefined || type === undefined) return linkTo(address, `[${description || 'image'}]`, files)
  return <img src={`data:image/${type};base64,${file.content}`} alt={description} />
}

function linkTo(address: string, label: ComponentChild, files: Files): ComponentChild {
  if (/^https?:\/\//i.test(address))
    return (
      <a href={address} target="_blank" rel="noopener noreferrer">
        {label}
      </a>
    )
  const path = filePathOf(address)
  if (path === null) return label
  const file = files.find((one) => one.path === path)
  if (file === undefined) return [label, <small key="missing"> ({path} is missing)</small>]
  return (
    <button class="handout" title={`Download ${path}`} onClick={() => download(file)}>
      {label}
    </button>
  )
}

/** The type keeps a browser from running a handout as a page of this site. */
function download({ path, content }: Files[number]): void {
  const bytes = Uint8Array.from(atob(content), (character) => character.charCodeAt(0))
  saveFile(path.replace(/.*\//, ''), new Blob([bytes], { type: 'application/octet-stream' }))
}
