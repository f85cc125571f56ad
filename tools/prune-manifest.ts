/** Removes the libraries that dist/ contains from package.json. scripts/prepare runs it in npm's temporary clone of a git URL. */
import { writeFileSync } from 'node:fs'
import manifest from '../package.json' with { type: 'json' }
import { installedDependencies } from './installed-dependencies.ts'

const pruned = {
  ...manifest,
  dependencies: installedDependencies,
  bundleDependencies: Object.keys(installedDependencies)
}
writeFileSync(new URL('../package.json', import.meta.url), `${JSON.stringify(pruned, null, 2)}\n`)
