/**
 * Provides the previous release beside the working tree, for tests of upgrades. It is built once for a checkout, with the
 * libraries of its own lock file, and cached below node_modules.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'

export const previousRelease = { version: '0.6.0', commit: '7f9135c0' } as const

const root = resolve(import.meta.dirname, '../../..')
const cache = join(root, 'node_modules/.cache/violin', `release-${previousRelease.commit}`)
const archive = join(cache, 'release.tar')

/** Source and programs of the release, which are removed on disposal. */
export interface Release extends Disposable {
  readonly folder: string
  /** Its command line. */
  readonly program: string
}

/** Builds a commit in a folder, and fills the cache. It does nothing if another caller has done that meanwhile. */
const buildScript = `cache=$1 commit=$2 folder=$3
[ ! -e "$cache/release.tar" ] || exit 0
git archive "$commit" | tar -x -C "$folder"
cd "$folder"
VIOLIN_COMMIT=$commit scripts/run tools/bundle.ts
rm -rf "$cache/node_modules"
mv node_modules "$cache"
tar -cf "$cache/release.new" .
mv "$cache/release.new" "$cache/release.tar"`

/** Returns a copy of the release, which the caller may change. It is outside node_modules, where Node runs no TypeScript. */
export function unpackRelease(): Release {
  const folder = mkdtempSync(join(tmpdir(), 'violin-release-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  try {
    if (!existsSync(archive)) build(folder)
    execFileSync('tar', ['-xf', archive, '-C', folder])
    symlinkSync(join(cache, 'node_modules'), join(folder, 'node_modules'))
    symlinkSync(join(root, 'guest-system'), join(folder, 'guest-system'))
  } catch (error: unknown) {
    remove()
    throw error
  }
  return { folder, program: join(folder, 'dist/violin.js'), [Symbol.dispose]: remove }
}

/** Concurrent callers share one build. Throws if a shallow clone lacks the commit. */
function build(folder: string): void {
  const { version, commit } = previousRelease
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0)
    throw new Error(
      `this clone lacks the commit ${commit} of release ${version}; run \`git fetch --unshallow\``
    )
  mkdirSync(cache, { recursive: true })
  const command = ['sh', '-ec', buildScript, 'sh', cache, commit, folder]
  execFileSync('flock', [join(cache, 'lock'), ...command], { cwd: root })
}

/** Restarts the daemon of a host with this release. Its machines keep running. */
export async function upgrade(host: LabHost): Promise<void> {
  await host.stopDaemon()
  host.program = violinProgram()
  await host.startDaemon()
}

/** Cuts the power of hosts, and starts them with this release. */
export async function rebootUpgraded(hosts: readonly LabHost[]): Promise<void> {
  await Promise.all(hosts.map((host) => host.killAll()))
  for (const host of hosts) host.program = violinProgram()
  await Promise.all(hosts.map((host) => host.startDaemon()))
}
