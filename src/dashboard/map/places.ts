/** The places of the nodes of a map. The browser stores those that the user chose, by the name of the VIOLIN. */
import { useMemo, useState } from 'preact/hooks'
import type { Outline } from '#api/pages/dashboard.ts'
import { arrangeMap, snap } from '#picture/map/arrange.ts'
import { fillCanvas } from '#picture/map/fill.ts'
import { type Graph, graphOf, type Places, type Point } from '#picture/map/graph.ts'

export interface Arrangement {
  readonly graph: Graph
  readonly places: Places
  /** Changes when nodes or links are added or removed, or are arranged anew. */
  readonly shape: string
  /** The user has placed nodes. */
  readonly isManual: boolean
  /** Fixes all nodes where they are, and one at a new place. */
  readonly place: (id: string, at: Point) => void
  readonly reset: () => void
  /** Sets the size that the map fills unless the user has placed nodes, px. */
  readonly resize: (canvas: Point) => void
}

export function useArrangement(name: string, outline: Outline): Arrangement {
  const key = keyOf(name)
  const [changes, setChanges] = useState(0)
  const [resets, setResets] = useState(0)
  const [canvas, resize] = useState<Point>({ x: 0, y: 0 })
  const placed = useMemo(() => readPlaces(key), [key, changes])
  const graph = useMemo(() => graphOf(outline, placed), [outline, placed])
  const shape = useMemo(
    () =>
      [
        resets,
        graph.hosts.length > 0,
        ...graph.nodes.map(({ id }) => id),
        ...graph.links.map(({ from, to }) => `${from} ${to}`)
      ].join(),
    [graph, resets]
  )
  const arranged = useMemo(() => arrangeMap(graph, placed), [shape, placed])
  const places = useMemo(
    () => (placed.size > 0 ? arranged : fillCanvas(graph, arranged, canvas)),
    [arranged, canvas.x, canvas.y]
  )
  return {
    graph,
    places,
    resize,
    shape: [shape, canvas.x, canvas.y].join(),
    isManual: placed.size > 0,
    place: (id, at) => {
      localStorage.setItem(key, JSON.stringify([...new Map([...places, ...readPlaces(key), [id, snap(at)]])]))
      setChanges((count) => count + 1)
    },
    reset: () => {
      localStorage.removeItem(key)
      setChanges((count) => count + 1)
      setResets((count) => count + 1)
    }
  }
}

/** Gives the places of a draft to the VIOLIN that it became; null: forgets them. */
export function movePlaces(from: string, to: string | null): void {
  if (to !== null) localStorage.setItem(keyOf(to), localStorage.getItem(keyOf(from)) ?? '[]')
  localStorage.removeItem(keyOf(from))
}

function keyOf(name: string): string {
  return `places ${name}`
}

function readPlaces(key: string): Places {
  try {
    const entries = JSON.parse(localStorage.getItem(key) ?? '[]') as [string, Point][]
    return new Map(entries.filter(([, { x, y }]) => Number.isFinite(x) && Number.isFinite(y)))
  } catch {
    // Another program may have used this port of 127.0.0.1, and with it this storage.
    return new Map()
  }
}
