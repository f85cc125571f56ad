/** Fails when package-lock.json has a version that an advisory in advisories.yaml names. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import * as z from 'zod'

const root = join(import.meta.dirname, '..')
const version = /^\d+\.\d+\.\d+/

export interface Advisory {
  readonly package: string
  readonly ids: readonly string[]
  readonly problem: string
  /** The first fixed version of each major version that has one. */
  readonly fixed: readonly string[]
  /** Why VIOLIN is safe. */
  readonly here: string
  /** Path of the test that shows it. */
  readonly test: string
}

const advisoryList: z.ZodType<readonly Advisory[]> = z.array(
  z.strictObject({
    package: z.string(),
    ids: z.array(z.string()).min(1),
    problem: z.string(),
    fixed: z.array(z.string().regex(version)),
    here: z.string(),
    test: z.string()
  })
)
const lockFile = z.object({
  packages: z.record(z.string(), z.object({ name: z.string().optional(), version: z.string().optional() }))
})

export function readAdvisories(): readonly Advisory[] {
  return advisoryList.parse(parse(readFileSync(join(root, 'tools/advisories.yaml'), 'utf8')))
}

/** Returns a line for each locked version that an advisory names. Throws ZodError for an invalid lock file. */
export function affectedPackages(lock: unknown, advisories: readonly Advisory[]): readonly string[] {
  return Object.entries(lockFile.parse(lock).packages).flatMap(([path, { name, version: locked }]) => {
    const installed = name ?? path.split('node_modules/').at(-1)
    return advisories
      .filter((one) => one.package === installed && locked !== undefined && isAffected(locked, one.fixed))
      .map(({ ids, problem, fixed }) => {
        const remedy = `install ${fixed.join(' or ')} or later`
        return `${installed} ${locked} is affected by ${ids.join(', ')} (${problem}): ${remedy}`
      })
  })
}

/** Returns whether a version is older than the fix of its major version, or than the next major version that has one. */
function isAffected(locked: string, fixed: readonly string[]): boolean {
  const [major = 0] = numbersOf(locked)
  const fix = fixed
    .map(numbersOf)
    .toSorted(compare)
    .find(([one = 0]) => one >= major)
  return fix !== undefined && compare(numbersOf(locked), fix) < 0
}

function numbersOf(text: string): readonly number[] {
  return (version.exec(text)?.[0] ?? '0.0.0').split('.').map(Number)
}

function compare(a: readonly number[], b: readonly number[]): number {
  const index = a.findIndex((part, i) => part !== b[i])
  return index < 0 ? 0 : (a[index] ?? 0) - (b[index] ?? 0)
}

if (import.meta.main) {
  const advisories = readAdvisories()
  const lock: unknown = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const affected = affectedPackages(lock, advisories)
  for (const line of affected) console.error(`advisories: ${line}`)
  if (affected.length > 0) process.exitCode = 1
  else console.log(`advisories: no locked version is affected by the ${advisories.length} known ones`)
}
