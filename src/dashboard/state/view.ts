/** How the page is displayed: which view, at which size, light or dark. */
import { useState } from 'preact/hooks'
import type { Density } from '#picture/layout.ts'
import { changeTheme } from './theme.ts'

export interface View {
  readonly isMap: boolean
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
  const [isMap, setMap] = useState(false)
  const [density, setDensity] = useState<Density | null>(null)
  const [isHelp, setHelp] = useState(false)
  const [isEditing, setEditing] = useState(false)
  return {
    isMap,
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
      '+': () => setDensity(Math.max(0, (density ?? 1) - 1) as Density),
      '-': () => setDensity(Math.min(2, (density ?? 0) + 1) as Density),
      '0': () => setDensity(null),
      '?': () => setHelp(true)
    }
  }
}
