/**
 * The entry point of the built command line. Runs the bundle of main.ts from the code that V8 had compiled at the end of an earlier
 * command. Node's own cache is written before a program runs, so it lacks the bodies of all functions.
 */
import { subscribe } from 'node:diagnostics_channel'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire, getCompileCacheDir } from 'node:module'
import { join } from 'node:path'
import { Script } from 'node:vm'
import { exitChannel } from '#process/exit-channel.ts'

/** The digest of the bundle, from tools/bundle.ts. V8 compares only the length of the source. */
declare const commandsDigest: string

/** These commands need much code, or run often. The others share one file of the cache. */
const ownCaches = ['up', 'apply', 'plan', 'down', 'exec', 'logs', 'cp', 'restart', 'status']

/** Returns undefined if the file is missing, or belongs to another bundle. */
function readCache(path: string): Buffer | undefined {
  try {
    const stored = readFileSync(path)
    const isCurrent = stored.toString('latin1', 0, commandsDigest.length) === commandsDigest
    return isCurrent ? stored.subarray(commandsDigest.length) : undefined
  } catch {
    return undefined
  }
}

/** V8 would crash on a part of the data, so the file appears whole or not at all. */
function writeCache(path: string, script: Script): void {
  const partial = `${path}.${process.pid}`
  try {
    const data = Buffer.concat([Buffer.from(commandsDigest), script.createCachedData()])
    writeFileSync(partial, data, { mode: 0o600, flag: 'wx', flush: true })
    renameSync(partial, path)
  } catch {
    // Without the cache, the next command only starts more slowly.
    rmSync(partial, { force: true })
  }
}

// scripts/compile-cache.cjs has chosen a folder that no other user can change, or none.
const folder = getCompileCacheDir()
const command = process.argv.slice(2).find((word) => ownCaches.includes(word)) ?? 'other'
const cache = folder === undefined ? undefined : join(folder, `violin-${command}`)
const cachedData = cache === undefined ? undefined : readCache(cache)
const filename = join(import.meta.dirname, 'commands.js')
const script = new Script(readFileSync(filename, 'latin1'), { filename, cachedData })
// A small host changes the flags of V8 during a command, so only a cache from before that fits there.
if (cache !== undefined && script.cachedDataRejected === true) writeCache(cache, script)
// A command that has failed has compiled too little.
if (cache !== undefined && cachedData === undefined)
  subscribe(exitChannel, (status) => status === 0 && writeCache(cache, script))
const run = script.runInThisContext() as (require: NodeJS.Require, meta: ImportMeta) => void
run(createRequire(import.meta.url), import.meta)
