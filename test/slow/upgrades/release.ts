/**
 * Provides an earlier release beside the working tree, for tests of upgrades. Each release is built once for a checkout,
 * without a network, and cached below node_modules.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { ImageHash } from '#core/spec/image.ts'
import type { ImageStore } from '#images/store.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'

const root = resolve(import.meta.dirname, '../../..')
/** The commit of each earlier release, oldest first. They all run with today's dependencies. */
const commits = {
  '0.1.0': 'a949a0d',
  '0.2.0': '049d6d80',
  '0.3.0': 'a46a727c',
  '0.4.0': 'f4e21b5a',
  '0.5.0': '36da81f3'
} as const

export type Version = keyof typeof commits
export const versions = Object.keys(commits) as readonly Version[]

/** Source and programs of a release, which are removed on disposal. */
export interface Release extends Disposable {
  readonly folder: string
  /** Its command line. */
  readonly program: string
}

/** Builds a commit in a folder, and packs it. It does nothing if another caller has made the archive meanwhile. */
const buildScript = `archive=$1 commit=$2 folder=$3 node=$4
[ ! -e "$archive" ] || exit 0
git archive "$commit" | tar -x -C "$folder"
cd "$folder"
VIOLIN_COMMIT=$commit "$node" tools/bundle.ts
tar -cf "$archive.new" --exclude=./node_modules .
mv "$archive.new" "$archive"`

/**
 * Returns a copy of a release, which the caller may change. It is outside node_modules, where Node runs no TypeScript.
 * Concurrent callers share one build. Throws if a shallow clone lacks the commit.
 */
export function unpackRelease(version: Version): Release {
  const folder = mkdtempSync(join(tmpdir(), 'violin-release-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  try {
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    execFileSync('tar', ['-xf', archiveOf(version, folder), '-C', folder])
    // Releases without this program use the kernel and the busybox of Debian's packages.
    if (existsSync(join(folder, 'tools/guest-system.ts')))
      symlinkSync(join(root, 'guest-system'), join(folder, 'guest-system'))
  } catch (error: unknown) {
    remove()
    throw error
  }
  return { folder, program: join(folder, 'dist/violin.js'), [Symbol.dispose]: remove }
}

/** Returns the cached build of a release, and makes it in `folder` if necessary. A build contains the dependencies. */
function archiveOf(version: Version, folder: string): string {
  const commit = commits[version]
  const dependencies = createHash('sha256').update(readFileSync(join(root, 'package-lock.json')))
  const cache = join(root, 'node_modules/.cache/violin')
  const archive = join(cache, `release-${commit}-${dependencies.digest('hex').slice(0, 8)}.tar`)
  if (existsSync(archive)) return archive
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0)
    throw new Error(
      `this clone lacks the commit ${commit} of release ${version}; run \`git fetch --unshallow\``
    )
  mkdirSync(cache, { recursive: true })
  const build = ['sh', '-ec', buildScript, 'sh', archive, commit, folder, process.execPath]
  execFileSync('flock', [`${archive}.lock`, ...build], { cwd: root })
  return archive
}

/** Cuts the power of hosts, and starts them with this release. */
export async function rebootUpgraded(hosts: readonly LabHost[]): Promise<void> {
  await Promise.all(hosts.map((host) => host.killAll()))
  for (const host of hosts) host.program = violinProgram()
  await Promise.all(hosts.map((host) => host.startDaemon()))
}

/** Adds the image `small` to a host's folder with the release's own code. */
export async function addImage(release: Pick<Release, 'folder'>, dir: string): Promise<void> {
  type Store = Pick<ImageStore, 'staging' | 'name' | 'seal'> & { keep?(staging: string): Promise<ImageHash> }
  const { ImageStore: Store } = (await import(join(release.folder, 'src/images/store.ts'))) as {
    ImageStore: new (folder: string) => Store
  }
  const store = new Store(join(dir, 'images'))
  const staging = await store.staging()
  mkdirSync(join(staging, 'root/etc'), { recursive: true })
  writeFileSync(join(staging, 'root/etc/motd'), 'welcome\n')
  // Release 0.1.0 calls the method `keep`.
  await store.name('small', await (store.keep?.(staging) ?? store.seal(staging)))
}
