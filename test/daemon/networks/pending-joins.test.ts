import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { pendingJoin, savePendingJoins } from '#daemon/local/pending-joins-file.ts'
import { PendingJoins } from '#daemon/networks/joins/pending-joins.ts'

test('a command reports a step once, although the failed attempt of the daemon had it, too', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-joins-'))
  await savePendingJoins(folder.path, [pendingJoin({})])
  const step = { kind: 'step', text: 'found the private network home of office' }
  const joins = new PendingJoins({
    dir: folder.path,
    host: { identity: { name: 'laptop' }, chain: { path: [] } },
    records: { set: { isRevoked: () => false }, view: { displaced: new Set() } },
    ownName: { isNew: false, correct: () => Promise.resolve() },
    eventLog: { add: () => undefined },
    sentRequests: { start: () => undefined },
    networks: {
      hasJoined: () => false,
      async *join() {
        yield await Promise.resolve(step)
        throw new ViolinError('refused', 'the address is taken', 'choose another one')
      }
    }
  } as unknown as ConstructorParameters<typeof PendingJoins>[0])
  t.after(() => joins.close())
  await joins.start()
  const rows: unknown[] = []
  await assert.rejects(async () => {
    for await (const row of joins.join({})) rows.push(row)
  }, /the address is taken/)
  assert.deepEqual(rows, [step])
})
