/** Provides what jobs share, before any of them starts. */
import { spawnSync } from 'node:child_process'
import { needs } from '../abilities.ts'
import { type Job, quickGroup } from './jobs.ts'

/** Checks the computer for the jobs of groups, and builds what jobs use. Returns false after a message. */
export function prepare(jobs: readonly Job[], mayInstall: boolean): boolean {
  const grouped = jobs.find(({ group }) => group !== quickGroup)
  if (grouped !== undefined) {
    if (!run('bin/setup-tests', ...(mayInstall ? ['--install'] : []))) return false
    const { skip } = needs('root', 'TAP devices')
    if (skip !== false) {
      console.error(`test: the group ${grouped.group} ${skip}`)
      return false
    }
  }
  // Building the packages replaces the bundle, from which the other jobs run.
  const needsPackages = jobs.some((job) => job.kind === 'program' && job.command.includes('--no-build'))
  return needsPackages ? run('npm', 'run', '--silent', 'package') : run('bin/run', 'tools/bundle.ts')
}

function run(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'inherit' }).status === 0
}
