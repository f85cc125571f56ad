/** The text that the user edits or draws, and what applying it would change. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type {
  EditAnswers,
  EditRequest,
  Outline,
  PlannedText,
  SourceText,
  Stroke
} from '#api/pages/dashboard.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { applyTopology, askEditor } from '../state/api.ts'
import { keptText, keepText } from './kept-text.ts'
import { UndoHistory } from './undo.ts'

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
  /** Rejects with the reason if the stroke is impossible. */
  readonly draw: (stroke: Stroke) => Promise<EditAnswers['draw']>
  /** Null: there is no such step. */
  readonly undo: (() => void) | null
  readonly redo: (() => void) | null
  /** Also saves the user's file. */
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
  const { source, isEdited, latest, load, change, saved } = useSource(options)
  const [history] = useState(() => new UndoHistory())
  const [isApplying, setApplying] = useState(false)
  const strokes = useRef(new SerialQueue())
  const isPlanned = options.isOpen && (isEdited || source?.file !== undefined)
  const { planned, outline } = usePlan(options, isPlanned ? source : null, history.isTyping ? planAfterMs : 0)
  const fail = (error: unknown): void => report((error as Error).message)
  const edit = (text: string, isTyped: boolean): void => {
    history.record(latest().text, text, isTyped)
    change({ ...latest(), text })
  }
  const step = (direction: 'undo' | 'redo'): (() => void) | null =>
    history.has(direction, latest().text)
      ? () => change({ ...latest(), text: history.step(direction, latest().text) })
      : null
  const draw: Draft['draw'] = async (stroke) => {
    const before = await load()
    const drawn = await askEditor('draw', { ...requestOf(violin, before), stroke })
    // The user has typed meanwhile.
    if (latest().text !== before.text) return draw(stroke)
    edit(drawn.text, false)
    report('')
    return drawn
  }
  const save = async (text: SourceText): Promise<string> => {
    saved(await askEditor('save', requestOf(violin, text)))
    return `Saved ${text.file?.path}`
  }
  const apply = async (text: SourceText): Promise<void> => {
    await applyAndSave(
      requestOf(violin, text),
      isEdited && text.file !== undefined ? () => save(text) : null,
      report
    )
    if (outline !== null) applied?.(outline.name)
  }
  return {
    source,
    isEdited,
    planned,
    outline,
    isApplying,
    type: (text) => edit(text, true),
    undo: step('undo'),
    redo: step('redo'),
    // Each stroke begins with the text of the previous one.
    draw: (stroke) => strokes.current.run(() => draw(stroke)),
    apply: () => {
      setApplying(true)
      void apply(latest())
        .catch(fail)
        .finally(() => setApplying(false))
    },
    save: () => void save(latest()).then(report, fail),
    discard: () => change(null)
  }
}

/** Saves as soon as the server has accepted the text, so that a machine that fails to start loses no edit. */
async function applyAndSave(
  request: EditRequest,
  save: (() => Promise<string>) | null,
  report: DraftOptions['report']
): Promise<void> {
  const notes: string[] = []
  for await (const row of applyTopology(request)) {
    if (save !== null && notes.length === 0)
      notes.push(await save().catch((error: unknown) => (error as Error).message))
    if (row.kind !== 'plan' && row.text !== '') report([row.text, ...notes].join('; '))
    if (row.kind === 'warning') notes.push(row.text)
  }
}

function requestOf(violin: string, { text, file }: SourceText): EditRequest {
  return { violin, text, ...(file === undefined ? {} : { stamp: file.stamp }) }
}

interface SourceState extends Pick<Draft, 'source' | 'isEdited'> {
  /** Returns the text of this moment, also in a callback of an earlier one. */
  readonly latest: () => SourceText
  /** Returns the same, but first reads a text that the closed editor has not followed. */
  readonly load: () => Promise<SourceText>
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
  const load = async (): Promise<SourceText> => {
    if (!isOpen && keptText(name) === null) {
      current.current = await askEditor('read', { violin, text: '' })
      setRead(current.current)
    }
    return latest()
  }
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
  // Undo can lead back to the text of the file, and the editor then follows that file again.
  const isSaved = read?.file !== undefined && read.text === source?.text
  useLayoutEffect(() => {
    if (isSaved && edited !== null) change(null)
  }, [isSaved, edited])
  return { source, isEdited: edited !== null && !isSaved, latest, load, change, saved }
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
