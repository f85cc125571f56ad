/** Wraps the help texts of stricli to the standard width. */
import { emphasis, line, lines, defaultColumns, styled, type Styled } from '#terminal/print.ts'
import { wrap } from '#terminal/wrap.ts'

/** Matches a flag, argument or command with the spaces before its description. */
const entry = /^ +(?:-\w +)?\S+ +/
const usage = /^ {2}/
const usageIndent = 6
/** Keeps `[--to HOST]` on one line. */
const unbroken = '\u00a0'

export function helpText(text: string): Styled {
  let title = ''
  const rewritten = text
    .trimEnd()
    .split('\n')
    .map((row) => {
      if (row === '') title = ''
      if (/^[A-Z]+$/.test(row)) return line(emphasis('bold', (title = row)))
      if (title !== 'USAGE') return hanging(entry.exec(row)?.[0] ?? '', row)
      const grouped = row.replaceAll(/[[(<][^\])>]*/g, (group) => group.replaceAll(' ', unbroken))
      return hanging(usage.exec(row)?.[0] ?? '', grouped, usageIndent)
    })
  return styled(...rewritten)
}

/** Wraps the text after `head` and indents the following lines. */
function hanging(head: string, row: string, indent: number = head.length): Styled {
  const text = row.slice(head.length).replaceAll(/ {2,}/g, ' ')
  const [first = '', ...rest] = wrap(text, defaultColumns - Math.max(indent, head.length))
  const below = rest.map((one) => `\n${' '.repeat(indent)}${one}`).join('')
  return lines(`${head}${first}${below}\n`.replaceAll(unbroken, ' '))
}
