/**
 * The text field of the topology editor. The page loads this file when the editor is first opened. The field is in a
 * shadow tree, where CodeMirror adds its styles without the inline `<style>` that the policy of the page forbids.
 */
import { defaultKeymap } from '@codemirror/commands'
import { yaml } from '@codemirror/lang-yaml'
import { HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language'
import { lintGutter, setDiagnostics } from '@codemirror/lint'
import { EditorState, Transaction } from '@codemirror/state'
import { drawSelection, EditorView, highlightActiveLine, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import type { TextProblem } from '#api/pages/dashboard.ts'

export interface TextField {
  /** Replaces the text, without calling `changed`. */
  setText(text: string): void
  /** Marks the place of a problem; null: there is none. */
  setProblem(problem: TextProblem | null): void
  /** Shows the line that defines a name. */
  reveal(name: string): void
  close(): void
}

const theme = EditorView.theme({
  '&': { height: '100%', color: 'var(--text)', fontSize: '12.5px' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'ui-monospace, "DejaVu Sans Mono", monospace', lineHeight: '1.5' },
  '.cm-gutters': { background: 'var(--surface)', color: 'var(--secondary)', border: '0' },
  '.cm-activeLine': { background: 'color-mix(in srgb, var(--accent) 8%, transparent)' },
  '.cm-activeLineGutter': { background: 'none' },
  '.cm-cursor': { borderLeftColor: 'var(--text)' },
  '&.cm-focused .cm-selectionBackground, .cm-selectionBackground': {
    background: 'color-mix(in srgb, var(--accent) 25%, transparent) !important'
  },
  // The pictures of the standard style are data URLs, which the policy of the page forbids.
  '.cm-lintRange-error': { backgroundImage: 'none', textDecoration: 'underline wavy var(--broken)' },
  '.cm-lint-marker-error': { content: 'normal', background: 'var(--broken)', borderRadius: '50%' },
  '.cm-lint-marker': { width: '8px', height: '8px', margin: '5px 2px' },
  '.cm-tooltip': { background: 'var(--surface)', color: 'var(--text)', border: '1px solid var(--rule)' }
})
const colours = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: 'var(--accent)' },
  { tag: tags.comment, color: 'var(--secondary)', fontStyle: 'italic' }
])

/** Replaces only the part that differs, so that the change comes into view. */
function replaceText(view: EditorView, text: string): void {
  const before = view.state.doc.toString()
  if (before === text) return
  const shorter = Math.min(before.length, text.length)
  let from = 0
  let tail = 0
  while (from < shorter && before[from] === text[from]) from++
  while (tail < shorter - from && before.at(-1 - tail) === text.at(-1 - tail)) tail++
  view.dispatch({
    changes: { from, to: before.length - tail, insert: text.slice(from, text.length - tail) },
    effects: EditorView.scrollIntoView(from),
    ...(view.hasFocus && { selection: { anchor: text.length - tail } })
  })
}

export function createTextField(parent: HTMLElement, changed: (text: string) => void): TextField {
  const root = parent.attachShadow({ mode: 'open' })
  const view = new EditorView({
    root,
    parent: root as unknown as HTMLElement,
    extensions: [
      lineNumbers(),
      lintGutter(),
      drawSelection(),
      highlightActiveLine(),
      indentOnInput(),
      yaml(),
      syntaxHighlighting(colours),
      theme,
      EditorState.tabSize.of(2),
      EditorView.contentAttributes.of({ 'aria-label': 'Topology' }),
      keymap.of(defaultKeymap),
      EditorView.updateListener.of(({ docChanged, transactions, state }) => {
        const isTyped = transactions.some((one) => one.annotation(Transaction.userEvent) !== undefined)
        if (docChanged && isTyped) changed(state.doc.toString())
      })
    ]
  })
  return {
    setText: (text) => replaceText(view, text),
    setProblem: (problem) => {
      const { doc } = view.state
      if (problem === null || problem.line === 0 || problem.line > doc.lines)
        return view.dispatch(setDiagnostics(view.state, []))
      const line = doc.line(problem.line)
      const from = Math.min(line.from + problem.column - 1, line.to)
      const mark = { from, to: line.to, severity: 'error' as const, message: problem.message }
      view.dispatch(setDiagnostics(view.state, [mark]))
    },
    reveal: (name) => {
      const { doc } = view.state
      for (let number = 1; number <= doc.lines; number++) {
        const line = doc.line(number)
        if (!line.text.startsWith(' ') || !line.text.trimStart().startsWith(`${name}:`)) continue
        const effects = EditorView.scrollIntoView(line.from, { y: 'center' })
        return view.dispatch({ selection: { anchor: line.from }, effects })
      }
    },
    close: () => view.destroy()
  }
}
