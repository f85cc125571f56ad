/** Puts the guest system into a checkout. A cache of the user spares other checkouts the download. */
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  globSync,
  lchownSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { pcFiles } from '#process/guest-system.ts'
import { debian, type Suite, withChosenMirror } from '#images/debian/archive/suites.ts'
import { assemblePart, type Part } from './assemble.ts'

/** File with the hash of the code that made a part. */
const recipeName = 'recipe'
const recipe = createHash('sha256')
  .update(
    ['assemble.ts', 'pc-kernel.ts', 'strip.ts']
      .map((name) => readFileSync(join(import.meta.dirname, name)))
      .join()
  )
  .digest('hex')
  .slice(0, 16)

const workPrefix = '.new-'
/** Age at which a work folder is taken for that of an interrupted download. */
const abandonedMs: number = 24 * 3_600_000

const titles: Readonly<Record<Part, string>> = {
  x64: 'the guest system for x64',
  arm64: 'the guest system for arm64',
  qemu: 'the kernel for QEMU'
}

/** Where parts come from, and where they go. */
export interface Places {
  /** Called only for a download. */
  readonly suite: () => Suite
  readonly cache: string
  /** The folder `guest-system` of a checkout. */
  readonly root: string
}

const usualPlaces: Places = {
  suite: () => withChosenMirror(debian),
  cache: cacheFolder(),
  root: join(import.meta.dirname, '../../guest-system')
}

/** Installs a part unless the checkout has it. `qemu` needs `x64`. Throws ViolinError. */
export async function installPart(part: Part, places: Places = usualPlaces): Promise<void> {
  if (isCurrent(targetOf(part, places))) return
  if (!isCurrent(cachedOf(part, places))) await fetchPart(part, places)
  await copyPart(part, places)
}

/** Replaces a part by Debian's present versions, if the checkout or the cache has it. Throws ViolinError. */
export async function updatePart(part: Part, places: Places = usualPlaces): Promise<void> {
  const isInstalled = isCurrent(targetOf(part, places))
  if (isInstalled || isCurrent(cachedOf(part, places))) await fetchPart(part, places)
  if (isInstalled) await copyPart(part, places)
}

function targetOf(part: Part, { root }: Places): string {
  return part === 'qemu' ? join(root, 'x64', pcFiles.folder) : join(root, part)
}

function cachedOf(part: Part, { cache }: Places): string {
  return join(cache, `guest-system-${part}-${recipe}`)
}

async function fetchPart(part: Part, places: Places): Promise<void> {
  const suite = places.suite()
  process.stderr.write(`setup: fetching ${titles[part]} from Debian ${suite.codename}\n`)
  await replace(cachedOf(part, places), async (work) => {
    const folder = await assemblePart(suite, part, work)
    writeFileSync(join(folder, recipeName), recipe, { mode: 0o644 })
    return folder
  })
}

async function copyPart(part: Part, places: Places): Promise<void> {
  await replace(targetOf(part, places), async (work) => {
    const copy = join(work, 'system')
    const qemu = targetOf('qemu', places)
    cpSync(cachedOf(part, places), copy, { recursive: true })
    if (part === 'x64' && isCurrent(qemu)) cpSync(qemu, join(copy, pcFiles.folder), { recursive: true })
    // A daemon of root may fetch into the checkout of a user, who must be able to replace the files.
    const { uid, gid } = statSync(places.root)
    if (uid !== statSync(copy).uid && process.getuid?.() === 0)
      for (const path of ['.', ...globSync('**', { cwd: copy })]) lchownSync(join(copy, path), uid, gid)
    return copy
  })
}

export function cacheFolder(): string {
  return join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'violin')
}

function isCurrent(folder: string): boolean {
  return existsSync(join(folder, recipeName)) && readFileSync(join(folder, recipeName), 'utf8') === recipe
}

/** Replaces a folder by the one that `make` creates in an empty folder beside it. Throws ViolinError `disk-full`. */
export async function replace(target: string, make: (work: string) => Promise<string>): Promise<void> {
  try {
    await replaceFolder(target, make)
  } catch (error: unknown) {
    if (errorData(error).code !== 'disk-full') throw error
    const message = `the disk of ${dirname(target)} is full`
    throw new ViolinError('disk-full', message, 'free space there, and try again', { cause: error })
  }
}

async function replaceFolder(target: string, make: (work: string) => Promise<string>): Promise<void> {
  mkdirSync(dirname(target), { recursive: true })
  for (const path of globSync(`${workPrefix}*`, { cwd: dirname(target) }).map((one) =>
    join(dirname(target), one)
  ))
    if (Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0) > abandonedMs)
      rmSync(path, { recursive: true, force: true })
  const work = mkdtempSync(join(dirname(target), workPrefix))
  try {
    const made = await make(work)
    if (existsSync(target)) renameSync(target, join(work, 'old'))
    renameSync(made, target)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}
