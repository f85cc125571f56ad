/** How the page is displayed: which view, at which size, light or dark. */
import type { RefObject } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { Density } from '#picture/layout.ts'
import { changeTheme } from './theme.ts'

export interface Zoom {
  readonly by: (factor: number) => void
  /** Shows the whole map. */
  readonly fit: () => void
}

export const zoomStep = 1.3

export interface View {
  readonly isMap: boolean
  /** Set by the map while it is shown. */
  readonly zoom: RefObject<Zoom | null>
  /** Null: chosen automatically by the size of the window. */
  readonly density: Density | null
  readonly isHelp: boolean
  /** The topology editor is open. */
  readonly isEditing: boolean
  readonly setMap: (isMap: boolean) => void
  readonly setHelp: (isHelp: boolean) => void
  readonly setEditing: (isEditing: boolean) => void
  /** Handlers by key. */
  readonly keys: Readonly<Record<string, () => void>>
}

export function useView(): View {
  const [isMap, setMap] = useState(true)
  const zoom = useRef<Zoom>(null)
  const [density, setDensity] = useState<Density | null>(null)
  const [isHelp, setHelp] = useState(false)
  const [isEditing, setEditing] = useState(false)
  return {
    isMap,
    zoom,
    density,
    isHelp,
    isEditing,
    setMap,
    setHelp,
    setEditing,
    keys: {
      m: () => setMap(!isMap),
      e: () => setEditing(!isEditing),
      t: changeTheme,
      '+': () =>
        isMap ? zoom.current?.by(zoomStep) : setDensity(Math.max(0, (density ?? 1) - 1) as Density),
      '-': () =>
        isMap ? zoom.current?.by(1 / zoomStep) : setDensity(Math.min(2, (density ?? 0) + 1) as Density),
      '0': () => (isMap ? zoom.current?.fit() : setDensity(null)),
      '?': () => setHelp(true)
    }
  }
}
