/**
 * Builds the image `router` for tests with the user's command, once for a checkout, and caches it below
 * node_modules. A build takes half a minute.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, mkdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { ImageHash } from '#core/spec/image.ts'
import { ImageStore } from '#images/store.ts'

const root = resolve(import.meta.dirname, '../..')
/** Sources of the image, whose change requires a new build. */
const recipe = globSync(
  ['src/images/{debian/**/*,tree,busybox,layout}.ts', 'src/images/debian/*.sh', 'src/core/debian/*.ts'],
  {
    cwd: root
  }
).toSorted()

/** Returns the folder of a host with the image, and its hash. It also has `packages`. Concurrent callers share one build. */
export async function routerImage(
  packages: readonly string[] = []
): Promise<{ readonly folder: string; readonly hash: ImageHash }> {
  const key = createHash('sha256').update(packages.join())
  for (const path of recipe) key.update(readFileSync(join(root, path)))
  const folder = join(root, 'node_modules/.cache/violin', key.digest('hex').slice(0, 16))
  mkdirSync(folder, { recursive: true })
  const name = packages.length === 0 ? 'router' : 'more'
  const build = [join(root, 'bin/violin'), '--dir', folder, 'image', 'build', 'router']
  if (packages.length > 0) build.push('--as', name, ...packages.flatMap((one) => ['--with', one]))
  const script = `[ -e "$0/images/names/${name}" ] || exec "$@"`
  execFileSync('flock', [join(folder, 'lock'), 'sh', '-c', script, folder, ...build], {
    stdio: ['ignore', 'ignore', 'inherit']
  })
  const hash = await new ImageStore(join(folder, 'images')).find(name)
  if (hash === null) throw new Error(`the image router in ${folder} is not whole`)
  return { folder, hash }
}

/** Adds the image to a host's folder, as if it had been built there. */
export async function giveRouterImage(dir: string, packages: readonly string[] = []): Promise<ImageHash> {
  const { folder, hash } = await routerImage(packages)
  const images = join(dir, 'images')
  mkdirSync(join(images, 'names'), { recursive: true, mode: 0o755 })
  // Images are read-only, so their files can be hard links on the same file system.
  const copy = `cp -al "$1/$3" "$2/$3" 2>/dev/null || { rm -rf "$2/$3"; cp -a "$1/$3" "$2/$3"; }`
  execFileSync('sh', ['-c', copy, 'sh', join(folder, 'images'), images, hash])
  await new ImageStore(images).name('router', hash)
  return hash
}
