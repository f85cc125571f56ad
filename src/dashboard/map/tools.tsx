/** The tools that draw machines, switches and links on the map. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type Point, switchId } from '#picture/map/graph.ts'
import type { Edits } from './edits.tsx'
import type { Arrangement } from './places.ts'
import { NodeSymbol } from './symbols.tsx'

const hints = {
  select: 'Right-click to rename or delete.',
  host: 'Click where the host goes.',
  router: 'Click where the router goes.',
  switch: 'Click where the switch goes.',
  link: 'Drag from a machine to a machine, a switch or a link.'
} as const
type Tool = keyof typeof hints

export interface Tools {
  readonly tool: Tool
  readonly choose: (tool: Tool) => void
  /** The link that is being drawn. */
  readonly band: { readonly name: string; readonly from: Point; readonly to: Point } | null
  readonly pointed: (at: Point) => void
  /** Uses the tool on the element at a place. */
  readonly use: (element: Element | null, at: Point) => void
  readonly beginLink: (id: string) => void
}

export function useTools(
  isShown: boolean,
  { draw, refuse }: Edits,
  { graph, places, place }: Arrangement
): Tools {
  const [chosen, setTool] = useState<Tool>('select')
  const [band, setBand] = useState<Tools['band']>(null)
  const tool = isShown ? chosen : 'select'
  const choose = (next: Tool): void => {
    setTool(next)
    setBand(null)
  }
  useEffect(() => {
    const pressed = ({ key }: KeyboardEvent): void => (key === 'Escape' ? choose('select') : undefined)
    addEventListener('keydown', pressed)
    return () => removeEventListener('keydown', pressed)
  }, [])
  const link = (element: Element | null, at: Point): void => {
    const { entity, lan, node } =
      element?.closest<HTMLElement>('[data-entity], [data-lan], [data-node]')?.dataset ?? {}
    const name = entity ?? lan ?? node
    if (name === undefined) refuse('a link needs a node at each end; drag from one node to another')
    else if (band !== null) void draw({ link: [band.name, name] })
    setBand(name === undefined || band !== null ? null : { name, from: at, to: at })
  }
  const add = async (kind: Exclude<Tool, 'select' | 'link'>, at: Point): Promise<void> => {
    const name = await draw({ add: kind })
    if (typeof name === 'string') place(kind === 'switch' ? switchId(name) : name, at)
  }
  return {
    tool,
    choose,
    band: tool === 'link' ? band : null,
    pointed: (to) => setBand((before) => before && { ...before, to }),
    use: (element, at) => {
      if (tool === 'select') return
      if (tool === 'link') link(element, at)
      else if (element?.closest('.spot') === null) void add(tool, at)
      else refuse(`a node is already there; click a free place for the ${tool}`)
    },
    beginLink: (id) => {
      const name = graph.nodes.find((node) => node.id === id)?.name
      const from = places.get(id)
      if (name !== undefined && from !== undefined && band?.name !== name) setBand({ name, from, to: from })
    }
  }
}

export function Toolbar({ tool, choose }: Tools): VNode {
  return (
    <div class="bar tools" role="toolbar" aria-label="Draw">
      {(Object.keys(hints) as Tool[]).map((one) => (
        <button key={one} aria-pressed={one === tool} onClick={() => choose(one)}>
          {one !== 'select' && one !== 'link' && <NodeSymbol kind={one} />}
          {one.charAt(0).toUpperCase() + one.slice(1)}
        </button>
      ))}
      <p class="dim">{hints[tool]}</p>
    </div>
  )
}

export function Band({ band }: Tools): VNode | null {
  if (band === null) return null
  return (
    <div class="link planned band">
      <svg aria-hidden="true">
        <path class="cable" d={`M${band.from.x} ${band.from.y}L${band.to.x} ${band.to.y}`} />
      </svg>
    </div>
  )
}
