/** The symbols of network diagrams: a disc with four arrows, a box with two, a screen, and a cloud. */
import type { VNode } from 'preact'
import type { MapNode } from '#picture/map/graph.ts'

const symbols = {
  router: {
    body: 'M22 2a20 20 0 1 0 0 40 20 20 0 0 0 0-40z',
    sign: 'M22 18V9m-3.5 3.5L22 9l3.5 3.5M22 26v9m-3.5-3.5L22 35l3.5-3.5M8 22h9m-3.5-3.5L17 22l-3.5 3.5M36 22h-9m3.5-3.5L27 22l3.5 3.5'
  },
  switch: {
    body: 'M6 8h32a5 5 0 0 1 5 5v18a5 5 0 0 1-5 5H6a5 5 0 0 1-5-5V13a5 5 0 0 1 5-5z',
    sign: 'M15 17.5h18m-3.5-3.5 3.5 3.5-3.5 3.5M29 26.5H11m3.5-3.5L11 26.5l3.5 3.5'
  },
  host: {
    body: 'M11 4h22a7 7 0 0 1 7 7v22a7 7 0 0 1-7 7H11a7 7 0 0 1-7-7V11a7 7 0 0 1 7-7z',
    sign: 'M12.5 14h19v12.5h-19zM22 26.5V31m-5 0h10'
  },
  jetway: {
    body: 'M11 35a9 9 0 0 1-1.5-17.9 12.5 12.5 0 0 1 24.3-1A9.5 9.5 0 0 1 33 35z',
    sign: 'M22 30V19m-4 4 4-4 4 4'
  }
} as const

export function NodeSymbol({ kind }: Pick<MapNode, 'kind'>): VNode {
  return (
    <svg class="symbol" viewBox="0 0 44 44" aria-hidden="true">
      <SymbolPaths kind={kind} />
    </svg>
  )
}

/** Draws a symbol of 44 × 44 units. */
export function SymbolPaths({ kind }: Pick<MapNode, 'kind'>): VNode {
  return (
    <g class={`${kind}-symbol`}>
      <path class="body" d={symbols[kind].body} />
      <path class="sign" d={symbols[kind].sign} />
    </g>
  )
}
