import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

/** Returns a new folder, which is removed after the test. */
export function scratchFolder(t: TestContext): string {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'violin-test-'))
  t.after(() => folder.remove())
  return folder.path
}
