/** Turns the tokens of a Markdown text into elements. No part of the text is parsed as HTML. */
import markdownIt, { type Token } from 'markdown-it'
import { type ComponentChild, h, type VNode } from 'preact'
import { useMemo } from 'preact/hooks'

const parser = markdownIt({ html: false })
const containers = /^(p|h[1-6]|ul|li|blockquote|em|strong|s|table|thead|tbody|tr|th|td)$/

export function Markdown({ text }: { readonly text: string }): VNode {
  return useMemo(() => <div class="task">{childrenOf(parser.parse(text, {}).values())}</div>, [text])
}

/** Consumes the tokens up to the end of the open element. */
function childrenOf(tokens: Iterator<Token>): ComponentChild[] {
  const children: ComponentChild[] = []
  for (let next = tokens.next(); next.done !== true && next.value.nesting >= 0; next = tokens.next())
    children.push(next.value.nesting > 0 ? containerOf(next.value, childrenOf(tokens)) : leafOf(next.value))
  return children
}

function containerOf(token: Token, children: ComponentChild[]): ComponentChild {
  if (token.tag === 'a') return linkTo(String(token.attrGet('href')), children)
  if (token.tag === 'ol') return <ol start={Number(token.attrGet('start') ?? 1)}>{children}</ol>
  return containers.test(token.tag) && !token.hidden ? h(token.tag, null, children) : children
}

function leafOf(token: Token): ComponentChild {
  const { type, content, children } = token
  if (type === 'inline') return childrenOf((children ?? []).values())
  if (type === 'image') return linkTo(String(token.attrGet('src')), `[${content || 'image'}]`)
  if (type === 'fence' || type === 'code_block') return <pre>{content}</pre>
  if (type === 'code_inline') return <code>{content}</code>
  if (type === 'hardbreak') return <br />
  if (type === 'hr') return <hr />
  return type === 'softbreak' ? '\n' : content
}

function linkTo(address: string, label: ComponentChild): ComponentChild {
  if (!/^https?:\/\//i.test(address)) return label
  return (
    <a href={address} target="_blank" rel="noopener noreferrer">
      {label}
    </a>
  )
}
