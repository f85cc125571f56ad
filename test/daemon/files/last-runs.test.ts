import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as z from 'zod'
import type { ViolinId } from '#core/base/ids.ts'
import { LastRuns } from '#daemon/files/last-runs.ts'

test('notes survive a close during a pause, and pruning removes their file and a damaged one', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-runs-'))
  const violin = 'a'.repeat(64) as ViolinId
  const options = { folder: folder.path, schema: z.number(), onFailure: () => undefined }
  const first = new LastRuns({ ...options, pausePerMachineMs: 3_600_000 })
  first.set(violin, 'm', 1)
  await first.saved()
  first.set(violin, 'm', 2)
  await first.close()
  assert.equal(readFileSync(join(folder.path, violin), 'utf8'), '[["m",2]]')
  writeFileSync(join(folder.path, 'b'.repeat(64)), '[[')
  const second = new LastRuns(options)
  assert.equal(second.of(violin).get('m'), 2)
  second.prune(() => false)
  await second.saved()
  assert.deepEqual(readdirSync(folder.path), [])
})
