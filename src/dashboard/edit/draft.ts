/** The text that the user edits or draws, and what applying it would change. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { EditRequest, Outline, PlannedText, SourceText, Stroke } from '#api/pages/dashboard.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { applyTopology, askEditor } from '../state/api.ts'
import { keptText, keepText } from './kept-text.ts'

/** Pause in typing after which the text is planned. */
const planAfterMs = 350

export interface Draft {
  /** Null: it is being loaded. */
  readonly source: SourceText | null
  /** The text is neither that of the user's file nor that of the VIOLIN. */
  readonly isEdited: boolean
  /** Null: the text is that of the VIOLIN, or not yet checked. */
  readonly planned: PlannedText | null
  /** The map of the last text without a mistake. */
  readonly outline: Outline | null
  readonly isApplying: boolean
  readonly type: (text: string) => void
  /** Resolves to the name of the new part; null: the stroke was refused. */
  readonly draw: (stroke: Stroke) => Promise<string | null>
  readonly apply: () => void
  readonly save: () => void
  readonly discard: () => void
}

interface DraftOptions {
  /** Empty: the VIOLIN does not exist yet. */
  readonly violin: string
  /** The name under which the window keeps the text. */
  readonly name: string
  readonly version: number
  readonly isOpen: boolean
  readonly report: (text: string) => void
  /** Called with the name in the text after it was applied. */
  readonly applied?: (name: string) => void
}

/** Edits the topology of a VIOLIN. Without edits, the text follows each new version. */
export function useDraft(options: DraftOptions): Draft {
  const { violin, report, applied } = options
  const { source, isEdited, latest, change, saved } = useSource(options)
  const [isApplying, setApplying] = useState(false)
  const strokes = useRef(new SerialQueue())
  const isTyped = useRef(false)
  const isPlanned = options.isOpen && (isEdited || source?.file !== undefined)
  const { planned, outline } = usePlan(options, isPlanned ? source : null, isTyped.current ? planAfterMs : 0)
  const fail = (error: unknown): null => {
    report((error as Error).message)
    return null
  }
  const draw = async (stroke: Stroke): Promise<string> => {
    const before = latest()
    const { text, name } = await askEditor('draw', { ...requestOf(violin, before), stroke })
    // The user has typed meanwhile.
    if (latest().text !== before.text) return draw(stroke)
    isTyped.current = false
    change({ ...latest(), text })
    report('')
    return name
  }
  const apply = async (): Promise<void> => {
    const warnings: string[] = []
    for await (const row of applyTopology(requestOf(violin, latest()))) {
      if (row.kind !== 'plan' && row.text !== '') report([row.text, ...warnings].join('; '))
      if (row.kind === 'warning') warnings.push(row.text)
    }
    if (outline !== null) applied?.(outline.name)
  }
  const save = async (): Promise<void> => {
    const answer = await askEditor('save', requestOf(violin, latest()))
    saved(answer)
    report(`Saved ${answer.file?.path}`)
  }
  return {
    source,
    isEdited,
    planned,
    outline,
    isApplying,
    type: (text) => {
      isTyped.current = true
      change({ ...latest(), text })
    },
    // Each stroke begins with the text of the previous one.
    draw: (stroke) => strokes.current.run(() => draw(stroke)).catch(fail),
    apply: () => {
      setApplying(true)
      void apply()
        .catch(fail)
        .finally(() => setApplying(false))
    },
    save: () => void save().catch(fail),
    discard: () => change(null)
  }
}

function requestOf(violin: string, { text, file }: SourceText): EditRequest {
  return { violin, text, ...(file === undefined ? {} : { stamp: file.stamp }) }
}

interface SourceState extends Pick<Draft, 'source' | 'isEdited'> {
  /** Returns the text of this moment, also in a callback of an earlier one. */
  readonly latest: () => SourceText
  /** Null: discards the edits. */
  readonly change: (edited: SourceText | null) => void
  readonly saved: (onDisk: SourceText) => void
}

function useSource({ violin, name, version, isOpen, report }: DraftOptions): SourceState {
  const [edited, setEdited] = useState(() => keptText(name))
  const [read, setRead] = useState<SourceText | null>(null)
  const [reloads, setReloads] = useState(0)
  const reload = (): void => setReloads((count) => count + 1)
  const source = edited ?? read
  const current = useRef(source)
  current.current = source
  useEffect(() => {
    if (!isOpen || edited !== null) return
    let isOld = false
    askEditor('read', { violin, text: '' }).then(
      (answer) => isOld || setRead(answer),
      (error: unknown) => report((error as Error).message)
    )
    return () => void (isOld = true)
  }, [isOpen, edited === null, violin, version, reloads])
  // The user may have changed the file in another window.
  useEffect(() => {
    addEventListener('focus', reload)
    return () => removeEventListener('focus', reload)
  }, [])
  const latest = (): SourceText => current.current ?? { text: '' }
  const change = (next: SourceText | null): void => {
    current.current = next ?? read
    keepText(name, next)
    setEdited(next)
    if (next === null) reload()
  }
  const saved = (onDisk: SourceText): void => {
    const { text } = latest()
    setRead(onDisk)
    change(text === onDisk.text ? null : { ...onDisk, text })
  }
  return { source, isEdited: edited !== null, latest, change, saved }
}

function usePlan(
  { violin, version, report }: DraftOptions,
  source: SourceText | null,
  afterMs: number
): Pick<Draft, 'planned' | 'outline'> {
  const [last, setLast] = useState<{ readonly text: string; readonly planned: PlannedText } | null>(null)
  const [outline, setOutline] = useState<Outline | null>(null)
  useEffect(() => {
    if (source === null) return setOutline(null)
    let isOld = false
    const plan = async (): Promise<void> => {
      const planned = await askEditor('plan', requestOf(violin, source))
      if (isOld) return
      setLast({ text: source.text, planned })
      if (planned.outline !== undefined) setOutline(planned.outline)
    }
    const timer = setTimeout(
      () => void plan().catch((error: unknown) => report((error as Error).message)),
      afterMs
    )
    return () => {
      isOld = true
      clearTimeout(timer)
    }
  }, [source?.text, violin, version])
  // The plan of another text must not enable Apply.
  return { planned: last !== null && last.text === source?.text ? last.planned : null, outline }
}
