/** Converts a folder without starting its daemon. */
import { join } from 'node:path'
import { type Log, silentLog } from '#core/base/log.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import { migrateFolder } from '#daemon/migrations/migrate.ts'
import { openStore } from '#store/level.ts'

export async function migrate(dir: string, log: Log = silentLog): Promise<void> {
  const { mesh } = await loadIdentity(dir)
  await using cleanup = new AsyncDisposableStack()
  const store = cleanup.adopt(await openStore(join(dir, 'store')), (one) => one.close())
  await migrateFolder(dir, mesh, store, log)
}
