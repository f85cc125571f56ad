/** Provides an earlier release beside the working tree, for tests of upgrades. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { ImageHash } from '#core/spec/image.ts'
import type { ImageStore } from '#images/store.ts'

const root = resolve(import.meta.dirname, '../..')
/** The commit of each earlier release. They all run with today's dependencies. */
const commits = { '0.1.0': 'a949a0d', '0.2.0': '049d6d80' } as const

export type Version = keyof typeof commits
export const versions = Object.keys(commits) as readonly Version[]

/** Source and programs of a release, which are removed on disposal. */
export interface Release extends Disposable {
  readonly folder: string
  /** Its command line. */
  readonly program: string
}

/**
 * Checks out the release from this repository, changes its source by `edit`, and builds it. Throws if a shallow clone
 * lacks its commit.
 */
export function buildRelease(version: Version, edit?: (folder: string) => void): Release {
  const folder = mkdtempSync(join(tmpdir(), 'violin-release-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  try {
    const archive = execFileSync('git', ['archive', commits[version]], { cwd: root, maxBuffer: 2 ** 28 })
    execFileSync('tar', ['-x', '-C', folder], { input: archive })
    symlinkSync(resolve(root, 'node_modules'), join(folder, 'node_modules'))
    edit?.(folder)
    execFileSync(process.execPath, [join(folder, 'tools/bundle.ts')], { cwd: folder })
  } catch (error: unknown) {
    remove()
    throw error
  }
  return { folder, program: join(folder, 'dist/violin.js'), [Symbol.dispose]: remove }
}

/** Adds the image `small` to a host's folder with the release's own code. */
export async function addImage(release: Release, dir: string): Promise<void> {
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
