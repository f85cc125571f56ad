/**
 * Runs a bundle from the code that V8 had compiled during an earlier run. Node's own cache is written before a program runs,
 * so it lacks the bodies of all functions.
 */
import { createHash } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire, getCompileCacheDir } from 'node:module'
import { join } from 'node:path'
import { Script } from 'node:vm'
import { warmChannel } from './warm-channel.ts'

/** A bundle ends with its digest (tools/bundle.ts), because V8 compares only the length of the source. */
const digestLength = 64
const checksumBytes = 20

/** Runs a bundle in the folder of this program. Runs that need the same code should have the same `cacheName`. */
export function runBundle(file: string, cacheName: string): void {
  const filename = join(import.meta.dirname, file)
  const source = readFileSync(filename, 'latin1')
  const digest = source.slice(-digestLength)
  // scripts/compile-cache.cjs has chosen a folder that no other user can change, or none.
  const folder = getCompileCacheDir()
  const cache = folder === undefined ? undefined : join(folder, cacheName)
  const cachedData = cache === undefined ? undefined : readCache(cache, digest)
  const script = new Script(source, { filename, cachedData })
  if (cache !== undefined) {
    const write = (): void => {
      unsubscribe(warmChannel, write)
      writeCache(cache, digest, script)
    }
    // A small host changes the flags of V8 during a command, so only a cache from before that fits there.
    if (script.cachedDataRejected === true) write()
    else if (cachedData === undefined) subscribe(warmChannel, write)
  }
  const run = script.runInThisContext() as (require: NodeJS.Require, meta: ImportMeta) => void
  run(createRequire(import.meta.url), import.meta)
}

/** V8 would crash on damaged data, and does not check it. */
function checksumOf(digest: string, data: Buffer): Buffer {
  return createHash('sha1').update(digest).update(data).digest()
}

/** Returns undefined if the file is missing or damaged, or belongs to another bundle. */
function readCache(path: string, digest: string): Buffer | undefined {
  try {
    const stored = readFileSync(path)
    const data = stored.subarray(0, -checksumBytes)
    return checksumOf(digest, data).equals(stored.subarray(-checksumBytes)) ? data : undefined
  } catch {
    return undefined
  }
}

function writeCache(path: string, digest: string, script: Script): void {
  const partial = `${path}.${process.pid}`
  try {
    const data = script.createCachedData()
    writeFileSync(partial, Buffer.concat([data, checksumOf(digest, data)]), { mode: 0o600, flag: 'wx' })
    renameSync(partial, path)
  } catch {
    // Without the cache, the next run only starts more slowly.
    rmSync(partial, { force: true })
  }
}
