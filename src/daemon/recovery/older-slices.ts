/**
 * Keeps the daemon from starting while a slice from before `oldestPeer` runs. The machines of that slice have files in
 * memory, and its former daemon must be able to adopt it again. So this check only reads files: a hello would raise the
 * slice's generation. config/debian/preinst applies the same rule before the package is unpacked.
 */
import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import type { PublicKey, ViolinId, WallTime } from '#core/base/ids.ts'
import { viewRecords } from '#core/records/view.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { adoptingRelease, compareVersions, isOlderRelease } from '#core/spec/releases.ts'
import { isAlive } from '#process/process-id.ts'
import { peekSection } from '#store/level.ts'
import { movedFolder, readJail } from '../slices/start.ts'
import { recordSetOf } from './stored-state.ts'

/** Throws ViolinError `refused` if an older slice runs in a host's folder. */
export async function assertNoOlderSlices(dir: string, mesh: PublicKey): Promise<void> {
  const folder = join(dir, 'slices')
  const older = new Map<ViolinId, string>()
  for (const name of (await readdir(folder).catch(nullOn('ENOENT'))) ?? []) {
    const home = join(folder, name)
    const jail = await readJail(home)
    if (jail === null || !isAlive(jail)) continue
    const release = await releaseOf(home)
    if (release !== null && isOlderRelease(release)) older.set(jail.violin as ViolinId, release)
  }
  const [oldest] = [...older.values()].toSorted(compareVersions)
  if (oldest === undefined) return
  // Without a readable store, the message has ids instead of names.
  const records = await peekSection(join(dir, 'store'), 'records').catch(() => [])
  const { violins } = viewRecords(recordSetOf(mesh, records), Date.now() as WallTime)
  const names = Array.from(older.keys(), (id) => violins.get(id)?.name ?? id).toSorted()
  throw new ViolinError(
    'refused',
    `a release before ${oldestPeer} still runs ${names.join(', ')} on this host`,
    `with release ${adoptingRelease(oldest)}, save the files of machines without \`keep:\` (\`violin cp\`), then reboot (docs/guides/upgrade.md)`
  )
}

/** Returns the release of a slice; null: it runs from a source tree. */
async function releaseOf(home: string): Promise<string | null> {
  const manifest = await readFile(join(home, 'program/package.json'), 'utf8').catch(nullOn('ENOENT'))
  // Neither release 0.1.0 nor a source tree copies its program. Only release 0.1.0 also lacks the folder for moves.
  if (manifest === null) return existsSync(join(home, 'daemon', movedFolder)) ? null : '0.1.0'
  const { version } = JSON.parse(manifest) as { readonly version: string }
  return version
}
