/** Asks git which files a commit changes. */
import { execFileSync, spawnSync } from 'node:child_process'
import type { Change } from './choice.ts'

const daySeconds = 24 * 60 * 60

/**
 * Returns the change of the checkout since `base`. Without a base that git knows, returns the change of the day before
 * the last commit; if the history is shorter, all files.
 */
export function findChange(folder: string, base: string | undefined): Change & { readonly since: string } {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: folder, encoding: 'utf8' }).trim()
  const paths = (...args: string[]): string[] =>
    git(...args)
      .split('\0')
      .filter(Boolean)
  const number = Number(git('rev-list', '--count', 'HEAD'))
  const changeSince = (commit: string, what: string) => ({
    files: paths('diff', '--name-only', '--no-renames', '-z', commit),
    number,
    since: `${commit.slice(0, 8)}, ${what}`
  })
  const known = spawnSync('git', ['merge-base', '--', base ?? '', 'HEAD'], { cwd: folder, encoding: 'utf8' })
  if (known.status === 0) return changeSince(known.stdout.trim(), 'the base')
  const dayBefore = Number(git('log', '-1', '--format=%ct')) - daySeconds
  const older = git('rev-list', '-1', '--first-parent', `--min-age=${dayBefore}`, 'HEAD')
  if (older !== '') return changeSince(older, 'a day before the last commit, as no base is known')
  return { files: paths('ls-files', '-z'), number, since: 'the beginning, as no base is known' }
}
