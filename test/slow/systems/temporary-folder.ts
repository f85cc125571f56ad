import { mkdtempSync, rmSync } from 'node:fs'

/** Returns a folder that is removed with its disks also if the run is interrupted. */
export function temporaryFolder(): Disposable & { readonly path: string } {
  const path = mkdtempSync('/var/tmp/violin-machine-')
  const remove = (): void => {
    process.off('exit', remove)
    rmSync(path, { recursive: true, force: true })
  }
  process.on('exit', remove)
  return { path, [Symbol.dispose]: remove }
}
