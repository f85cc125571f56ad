/** Sends the edits of the map, and shows on it what each one did or why it is impossible. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { EditAnswers, Stroke } from '#api/pages/dashboard.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon } from '../base/icons.tsx'

/** Adds a stroke to the text. Rejects with the reason if that is impossible. */
export type Draw = (stroke: Stroke) => Promise<EditAnswers['draw']>

export interface Edits {
  /** Resolves to the name of the new part; null: the stroke was refused. */
  readonly draw: (stroke: Stroke) => Promise<string | null>
  readonly refuse: (reason: string) => null
  readonly notice: { readonly text: string; readonly isRefusal: boolean } | null
  readonly dismiss: () => void
}

/** `edit` as a text is the reason why no edit is possible. */
export function useEdits(edit: Draw | string = 'this map cannot be edited'): Edits {
  const [notice, setNotice] = useState<Edits['notice']>(null)
  const dismiss = (): void => setNotice(null)
  const refuse = (text: string): null => {
    setNotice({ text, isRefusal: true })
    return null
  }
  // A button or a command such as Undo outdates the notice. It stays while the user corrects the lines that it names.
  useEffect(() => {
    const listening = new AbortController()
    const options = { capture: true, signal: listening.signal }
    addEventListener(
      'pointerdown',
      ({ target }) => (target as Element).closest('button') && dismiss(),
      options
    )
    addEventListener(
      'keydown',
      ({ key, ctrlKey, metaKey }) => (key === 'Escape' || ctrlKey || metaKey) && dismiss(),
      options
    )
    return () => listening.abort()
  }, [])
  const draw: Edits['draw'] = async (stroke) => {
    if (typeof edit === 'string') return refuse(edit)
    try {
      const { name, note } = await edit(stroke)
      setNotice(note === undefined ? null : { text: note, isRefusal: false })
      return name
    } catch (error: unknown) {
      return refuse((error as Error).message)
    }
  }
  return { draw, refuse, notice, dismiss }
}

export function Notice({ notice, dismiss }: Edits): VNode | null {
  if (notice === null) return null
  return (
    <div class={`bar map-notice${notice.isRefusal ? ' refused' : ''}`} role="alert">
      <span>
        <CodeSpans text={notice.text} />
      </span>
      <button aria-label="Close the notice" onClick={dismiss}>
        <Icon name="close" />
      </button>
    </div>
  )
}
