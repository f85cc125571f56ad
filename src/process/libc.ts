import { createRequire } from 'node:module'
import type { LibraryHandle } from 'koffi'

/** Loads koffi at its first use, because an import would delay the start of every command. */
function loadKoffi(): typeof import('koffi') {
  return createRequire(import.meta.url)('koffi') as typeof import('koffi')
}

export function loadLibc(): LibraryHandle {
  return loadAddon().load(null)
}

/** Returns errno of the last call into {@link loadLibc}. Loading the rest of koffi would reset it. */
export function lastErrno(): number {
  return loadAddon().errno()
}

/** Loads only the native part of koffi. Every command needs it to exit, and koffi's search takes three times as long. */
function loadAddon(): Pick<typeof import('koffi'), 'load' | 'errno'> {
  try {
    const addon = `@koromix/koffi-linux-${process.arch}/linux_${process.arch}/koffi.node`
    return createRequire(import.meta.url)(addon) as typeof import('koffi')
  } catch {
    // The system has no glibc, or the package manager has put the addon elsewhere.
    return loadKoffi()
  }
}
