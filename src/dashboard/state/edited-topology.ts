/** The state of the topology editor: the text, and what applying it would change. */
import { type RefObject } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { PlannedText } from '#api/dashboard.ts'
import { applyTopology, planTopology, readTopology } from './api.ts'
import type { TextField } from '../editor.ts'

/** Pause in typing after which the text is planned. */
const planAfterMs = 350

export interface EditedTopology {
  /** The element for the text field. */
  readonly place: RefObject<HTMLDivElement | null>
  readonly isEdited: boolean
  /** Null: the text is unchanged, or not yet checked. */
  readonly planned: PlannedText | null
  readonly isApplying: boolean
  readonly apply: () => void
  readonly discard: () => void
}

/**
 * Edits the topology of a VIOLIN. Without edits, the text follows each new version. `selected`: the entity or vLAN to
 * show in the text.
 */
export function useEditedTopology(
  violin: string,
  version: number,
  selected: string | null,
  report: (text: string) => void
): EditedTopology {
  const [edited, setEdited] = useState<string | null>(null)
  const [planned, setPlanned] = useState<PlannedText | null>(null)
  const [isApplying, setApplying] = useState(false)
  const place = useRef<HTMLDivElement>(null)
  const field = useTextField(place, setEdited, report)
  const fail = (error: unknown): void => report((error as Error).message)
  useEffect(() => {
    if (field === null || edited !== null) return
    setPlanned(null)
    field.setProblem(null)
    const read = async (): Promise<void> => {
      field.setText(await readTopology(violin))
      if (selected !== null) field.reveal(selected)
    }
    read().catch(fail)
  }, [field, edited === null, violin, version])
  useEffect(() => {
    if (field === null || edited === null) return
    let isOld = false
    const plan = async (): Promise<void> => {
      const next = await planTopology({ violin, text: edited })
      if (isOld) return
      setPlanned(next)
      field.setProblem('problem' in next ? next.problem : null)
    }
    const timer = setTimeout(() => void plan().catch(fail), planAfterMs)
    return () => {
      isOld = true
      clearTimeout(timer)
    }
  }, [field, edited, violin, version])
  useEffect(() => {
    if (selected !== null) field?.reveal(selected)
  }, [field, selected])
  const apply = async (text: string): Promise<void> => {
    for await (const row of applyTopology({ violin, text }))
      if (row.kind !== 'plan' && row.text !== '') report(row.text)
    setEdited(null)
  }
  return {
    place,
    isEdited: edited !== null,
    planned,
    isApplying,
    apply: () => {
      setApplying(true)
      void apply(edited ?? '')
        .catch(fail)
        .finally(() => setApplying(false))
    },
    discard: () => setEdited(null)
  }
}

/** Creates the text field inside `place`; null: it is being loaded. */
function useTextField(
  place: RefObject<HTMLDivElement | null>,
  changed: (text: string) => void,
  report: (text: string) => void
): TextField | null {
  const [field, setField] = useState<TextField | null>(null)
  useEffect(() => {
    let open: TextField | null = null
    let isClosed = false
    const load = async (): Promise<void> => {
      // A file of its own, since only owners who edit need it.
      const path = '/editor.js'
      const { createTextField } = (await import(path)) as typeof import('../editor.ts')
      if (isClosed || place.current === null) return
      open = createTextField(place.current, changed)
      setField(open)
    }
    load().catch((error: unknown) => report((error as Error).message))
    return () => {
      isClosed = true
      open?.close()
    }
  }, [])
  return field
}
