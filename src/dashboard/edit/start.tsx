/** The page of a VIOLIN that does not exist yet: the examples, then the map and the text of the chosen one. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Outline, SourceText, Start } from '#api/pages/dashboard.ts'
import { arrangeMap } from '#picture/map/arrange.ts'
import { drawMap } from '#picture/map/drawing.ts'
import { graphOf } from '#picture/map/graph.ts'
import { PageHeader } from '../components/header.tsx'
import { MapView } from '../map/map-view.tsx'
import { movePlaces } from '../map/places.ts'
import { SymbolPaths } from '../map/symbols.tsx'
import { ask, askEditor } from '../state/api.ts'
import type { Selection } from '../state/selection.ts'
import type { Zoom } from '../state/view.ts'
import { useDraft } from './draft.ts'
import { keepText, keptText } from './kept-text.ts'
import { TopologyEditor } from './topology.tsx'

interface StartProps {
  /** Shows a VIOLIN by its id. */
  readonly pick: (id: string) => void
  /** Reads the list of VIOLINs at once. */
  readonly refresh: () => Promise<void>
  /** The VIOLIN to which the user can go back; absent: there is none. */
  readonly other: string | undefined
}

export function StartPage({ pick, refresh, other }: StartProps): VNode {
  const [start, setStart] = useState<Start | null>(null)
  const [isDrafting, setDrafting] = useState(() => keptText('') !== null)
  const [message, report] = useState('')
  const isFirst = useRef(!isDrafting)
  /** Null: the user's file. */
  const begin = (source: SourceText | null): void => {
    keepText('', source)
    if (source !== null) movePlaces('', null)
    // The page stays when the first VIOLIN appears, until that runs.
    pick('')
    setDrafting(true)
  }
  useEffect(() => {
    if (isDrafting) return
    const show = (answer: Start): void => {
      setStart(answer)
      if (isFirst.current && answer.opened?.violin === null) begin(null)
      isFirst.current = false
    }
    askEditor('start', { violin: '', text: '' }).then(show, (error: unknown) =>
      report((error as Error).message)
    )
  }, [isDrafting])
  const header = (
    <PageHeader>
      <span>New VIOLIN</span>{' '}
      {other !== undefined && (
        <button class="go" onClick={() => pick(other)}>
          Back to the running ones
        </button>
      )}
    </PageHeader>
  )
  if (isDrafting)
    return (
      <div class="app editing">
        {header}
        <NewViolin pick={pick} refresh={refresh} left={() => setDrafting(false)} />
      </div>
    )
  const opened = start?.opened
  return (
    <>
      {header}
      <main class="start">
        <h1>Start from an example</h1>
        <p class="dim">{message || 'Draw on it or edit its text. Nothing runs before you choose Apply.'}</p>
        <div class="examples">
          {start?.examples.map(({ title, source, outline }) => (
            <button key={title} onClick={() => begin(source)}>
              <Preview outline={outline} />
              {title}
            </button>
          ))}
        </div>
        {opened?.violin === null && (
          <button class="main" onClick={() => begin(null)}>{`Open ${opened.path}`}</button>
        )}
      </main>
    </>
  )
}

const noParts: Outline = { name: '', lans: [], entities: [], jetways: [] }

function NewViolin({
  pick,
  refresh,
  left
}: Omit<StartProps, 'other'> & { readonly left: () => void }): VNode {
  const [message, report] = useState('')
  const [selection, select] = useState<Selection | null>(null)
  const zoom = useRef<Zoom>(null)
  const leave = (name: string | null): void => {
    if (name !== null) keepText(name, keptText(''))
    keepText('', null)
    movePlaces('', name)
  }
  const show = async (name: string): Promise<void> => {
    const row = (await ask('list', {})).find((one) => one.mine && one.name === name)
    if (row === undefined) return
    await refresh()
    leave(name)
    pick(row.id)
  }
  const applied = (name: string): void =>
    void show(name).catch((error: unknown) => report((error as Error).message))
  const draft = useDraft({ violin: '', name: '', version: 0, isOpen: true, report, applied })
  // An empty file has nothing to edit.
  useEffect(() => {
    if (draft.source?.text.trim() === '' && !draft.isEdited) left()
  }, [draft.source])
  const discard = (): void => {
    // The first Discard returns to the user's file.
    if (draft.isEdited && draft.source?.file !== undefined) return draft.discard()
    leave(null)
    left()
  }
  return (
    <>
      <MapView
        name=""
        outline={draft.outline ?? noParts}
        show={null}
        rates={null}
        isPast={false}
        highlight={null}
        draw={draft.draw}
        selection={selection}
        select={select}
        zoom={zoom}
      />
      <TopologyEditor
        draft={{ ...draft, discard }}
        selected={selection?.name ?? null}
        report={report}
        message={message}
      />
    </>
  )
}

function Preview({ outline }: { readonly outline: Outline }): VNode {
  const graph = graphOf(outline, new Map())
  const { nodes, links, bounds } = drawMap(graph, arrangeMap(graph, new Map()))
  const x = (bounds.left + bounds.right) / 2
  const y = (bounds.top + bounds.bottom) / 2
  const width = Math.max(620, bounds.right - bounds.left)
  const height = Math.max(400, bounds.bottom - bounds.top)
  return (
    <svg class="symbol" viewBox={`${x - width / 2} ${y - height / 2} ${width} ${height}`} aria-hidden="true">
      {links.map(({ id, path }) => (
        <path key={id} class="cable" d={path} />
      ))}
      {nodes.map((node) => (
        <g key={node.id} transform={`translate(${node.x} ${node.y}) scale(1.7) translate(-22 -22)`}>
          <SymbolPaths kind={node.kind} />
        </g>
      ))}
      {nodes.length === 0 && <path class="cable" d="M-40 0h80M0-40v80" />}
    </svg>
  )
}
