/** Shows the messages of the daemon, which mark commands and keys with backticks. */
import type { VNode } from 'preact'

/** A message can quote a program's output. Quotes in the style of `a' and `b' are no span. */
const codeSpan = /(?<![\w`])`([^`\n]+)`(?![\w`])/

/** Shows each pair of backticks as code. No other markup is interpreted. */
export function CodeSpans({ text }: { readonly text: string }): VNode {
  return (
    <>
      {text.split(codeSpan).map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}
    </>
  )
}
