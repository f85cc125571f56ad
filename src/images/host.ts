/**
 * The image `host` for machines that are hosts themselves, with a VIOLIN inside a VIOLIN. It contains
 * everything in the image `router`, this program, Node, and the tools for jails.
 */
import { existsSync } from 'node:fs'
import { copyFile, cp, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ViolinError } from '#core/base/errors.ts'
import { isRuntimeFile, moduleFolders, nativeModules } from '#process/native-modules.ts'
import type { DebianImage } from './debian/build.ts'
import { routerImage } from './debian/router.ts'

/** Folder of the program in the image. */
const programFolder = 'usr/lib/violin/program'
export const hostImage: DebianImage = {
  name: 'host',
  packages: [
    ...routerImage.packages,
    'bubblewrap',
    'coreutils',
    'util-linux',
    'libatomic1',
    'libstdc++6',
    'ca-certificates'
  ],
  async addFiles(root) {
    const program = join(root, programFolder)
    await mkdir(program, { recursive: true })
    await copyFile(process.execPath, join(root, 'usr/bin/node'))
    const bundle = bundleFolder()
    await cp(bundle, join(program, 'dist'), { recursive: true })
    await copyFile(join(dirname(bundle), 'package.json'), join(program, 'package.json'))
    for (const [module, source] of moduleFolders(...nativeModules)) {
      await cp(source, join(program, 'node_modules', module), {
        recursive: true,
        filter: (path) => isRuntimeFile(path.slice(source.length))
      })
    }
    const script = `#!/bin/sh\nexec node -- /${programFolder}/dist/violin.js "$@"\n`
    await writeFile(join(root, 'usr/bin/violin'), script, { mode: 0o755 })
  }
}

/**
 * Returns the folder of the bundle: the folder of this file, or `dist` if this runs from the source. Throws ViolinError
 * `tool-missing`.
 */
function bundleFolder(): string {
  const source = import.meta.url.endsWith('.ts')
  const folder = fileURLToPath(new URL(source ? '../../dist' : '.', import.meta.url))
  if (existsSync(join(folder, 'violin.js'))) return folder
  throw new ViolinError('tool-missing', `${folder} has no bundle of this program`, 'npm run build')
}
