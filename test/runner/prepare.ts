/** Provides what jobs share, before any of them starts. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { needs } from '../support/abilities.ts'
import { type Job, quickGroup } from './jobs.ts'

/** Checks the computer for the jobs of groups, and builds what jobs use. Returns false after a message. */
export async function prepare(jobs: readonly Job[], mayInstall: boolean): Promise<boolean> {
  const grouped = jobs.find(({ group }) => group !== quickGroup)
  if (grouped !== undefined) {
    if (!run('scripts/setup-tests', ...(mayInstall ? ['--install'] : []))) return false
    const { skip } = needs('root', 'TAP devices')
    if (skip !== false) {
      console.error(`test: the group ${grouped.group} ${skip}`)
      return false
    }
  }
  // Building the packages replaces the bundle, from which the other jobs run.
  const needsPackages = jobs.some((job) => job.kind === 'program' && job.command.includes('--no-build'))
  const isBuilt = needsPackages
    ? run('npm', 'run', '--silent', 'package')
    : run('scripts/run', 'tools/bundle.ts')
  if (isBuilt) await fillCaches(jobs.filter(({ group }) => group !== quickGroup))
  return isBuilt
}

/** Otherwise the first test that needs an image or a release builds it within its own time-out, while others wait. */
async function fillCaches(jobs: readonly Job[]): Promise<void> {
  const isImported = (name: string): boolean =>
    jobs.some((job) => job.kind === 'file' && readFileSync(job.path, 'utf8').includes(`/${name}'`))
  // These modules work only on Linux.
  if (isImported('router-image.ts')) await (await import('../images/router-image.ts')).routerImage()
  if (!isImported('release.ts')) return
  const { unpackRelease } = await import('../slow/upgrades/release.ts')
  unpackRelease()[Symbol.dispose]()
}

function run(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'inherit' }).status === 0
}
