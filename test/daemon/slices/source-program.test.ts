/** A daemon that runs from the source tree gives its slices only some packages. The bundle would hide a missing one. */
import assert from 'node:assert/strict'
import { isBuiltin } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import { build } from 'esbuild'
import { defaultProgram } from '#daemon/slices/jail.ts'

test('the jail of a slice has every package that its sources import', async () => {
  const { root, main, modules } = defaultProgram()
  const { metafile } = await build({
    entryPoints: [join(root, main)],
    bundle: true,
    write: false,
    metafile: true,
    format: 'esm',
    platform: 'node',
    packages: 'external'
  })
  const imports = Object.values(metafile.outputs).flatMap((output) => output.imports.map(({ path }) => path))
  const packages = new Set(imports.filter((path) => !isBuiltin(path)).map((path) => path.replace(/\/.*/, '')))
  assert.deepEqual(
    [...packages].filter((name) => !modules.has(name)),
    []
  )
})
