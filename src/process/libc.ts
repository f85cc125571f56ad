import { createRequire } from 'node:module'
import type { LibraryHandle } from 'koffi'

/** Loads koffi at its first use, because an import would delay the start of every command. */
export function loadKoffi(): typeof import('koffi') {
  return createRequire(import.meta.url)('koffi') as typeof import('koffi')
}

export function loadLibc(): LibraryHandle {
  return loadKoffi().load(null)
}
