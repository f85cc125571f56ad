/** Puts the guest system into a checkout. A cache of the user spares other checkouts the download. */
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Suite } from './archive.ts'
import { assembleSystem, debian, type Processor } from './assemble.ts'

/** File with the hash of the code that made a guest system. */
const recipeName = 'recipe'
const recipe = createHash('sha256')
  .update(
    ['assemble.ts', 'pc-kernel.ts', 'strip.ts']
      .map((name) => readFileSync(join(import.meta.dirname, name)))
      .join()
  )
  .digest('hex')
  .slice(0, 16)

/**
 * Installs the guest system of a processor unless the checkout has it. `isUpdate`: downloads Debian's present versions
 * in any case. Throws ViolinError.
 */
export async function installSystem(processor: Processor, isUpdate = false): Promise<void> {
  const target = join(import.meta.dirname, '../../guest-system', processor)
  if (!isUpdate && isCurrent(target)) return
  const cached = join(cacheFolder(), `guest-system-${processor}-${recipe}`)
  if (isUpdate || !isCurrent(cached)) {
    const suite = withChosenMirror(debian)
    process.stderr.write(
      `setup: fetching the guest system for ${processor} from Debian ${suite.codename} (what machines are made of)\n`
    )
    await replace(cached, async (work) => {
      const system = await assembleSystem(suite, processor, work)
      writeFileSync(join(system, recipeName), recipe, { mode: 0o644 })
      return system
    })
  }
  await replace(target, async (work) => {
    cpSync(cached, join(work, 'system'), { recursive: true })
    return join(work, 'system')
  })
}

export function cacheFolder(): string {
  return join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'violin')
}

/** Returns the suite at the mirror that the user has named, if any. */
export function withChosenMirror(suite: Suite): Suite {
  const mirror = process.env['VIOLIN_DEBIAN_MIRROR']?.replace(/\/+$/, '')
  return mirror ? { ...suite, mirrors: [mirror] } : suite
}

function isCurrent(folder: string): boolean {
  return existsSync(join(folder, recipeName)) && readFileSync(join(folder, recipeName), 'utf8') === recipe
}

/** Replaces a folder by the one that `make` creates in an empty folder beside it. */
export async function replace(target: string, make: (work: string) => Promise<string>): Promise<void> {
  mkdirSync(dirname(target), { recursive: true })
  const work = mkdtempSync(join(dirname(target), '.new-'))
  try {
    const made = await make(work)
    if (existsSync(target)) renameSync(target, join(work, 'old'))
    renameSync(made, target)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}
