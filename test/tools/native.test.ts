import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { test } from 'node:test'
import { loadLibrary } from '#syscalls/libc.ts'
import { hashOfSource } from '../../tools/native-sources.ts'
import { nonEmpty } from '../support/non-empty.ts'

const root = resolve(import.meta.dirname, '../..')

for (const name of nonEmpty(globSync('src/**/*.c', { cwd: root }))) {
  test(`the libraries of ${name} are current, and this machine can load its own`, () => {
    const source = resolve(root, name)
    const library = (arch: string): string => source.replace(/\.c$/, `-${arch}.so`)
    const hash = hashOfSource(source)
    // User-Mode Linux, into which the libraries of images are loaded, runs only on x86-64.
    for (const arch of name.startsWith('src/images/') ? ['x64'] : ['x64', 'arm64'])
      assert.ok(readFileSync(library(arch)).includes(hash), `${library(arch)} is old: run npm run native`)
    assert.notEqual(loadLibrary(library(process.arch)), null)
  })
}
