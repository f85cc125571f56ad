/** A button that says why its action is impossible. Unlike a disabled button, it takes the focus and a tap. */
import { type ComponentProps, render, type VNode } from 'preact'
import { CodeSpans } from './code-spans.tsx'

type ActionProps = Omit<ComponentProps<'button'>, 'disabled'> & {
  /** Why the action is impossible now; empty or false: it is possible. */
  readonly obstacle: string | false
}

/** Distance of the reason from its button and from the edges of the window, pixels. */
const margin = 6

export function Action({ obstacle, ...button }: ActionProps): VNode {
  if (obstacle === false || obstacle === '') return <button {...button} />
  const refuse = (event: Event): void => {
    event.preventDefault()
    explain(event.currentTarget as HTMLElement, obstacle)
  }
  return <button {...button} aria-disabled="true" title={obstacle} onClick={refuse} />
}

/** Shows a text beside a button until the next key, tap or scroll. It is outside of the panels, which would clip it. */
function explain(button: HTMLElement, text: string): void {
  const note = Object.assign(document.createElement('p'), { className: 'obstacle', role: 'alert' })
  render(<CodeSpans text={text} />, note)
  const parent = button.closest('dialog') ?? document.body
  parent.append(note)
  const { left, top, bottom } = button.getBoundingClientRect()
  const { width, height } = note.getBoundingClientRect()
  note.style.left = `${Math.max(margin, Math.min(left, innerWidth - width - margin))}px`
  note.style.top = `${bottom + height + 2 * margin < innerHeight ? bottom + margin : top - height - margin}px`
  for (const type of ['keydown', 'pointerdown', 'wheel'])
    addEventListener(type, () => note.remove(), { once: true, capture: true })
}
