/**
 * Compiles the C files of src for all supported processors: `npm run native`. The libraries are part of the repository,
 * so that only those who change these files need the compilers (Debian 12: gcc, gcc-aarch64-linux-gnu).
 * `--check` fails if a library differs from what its source gives. Other releases of gcc give other bytes.
 */
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { hashOfSource } from './native-sources.ts'

const root = resolve(import.meta.dirname, '..')
/** Compilers by Node's names of processors. */
const compilers = { x64: 'x86_64-linux-gnu-gcc', arm64: 'aarch64-linux-gnu-gcc' } as const
/** Without the C library and without unwind tables, a library has 3 KB. */
const flags = [
  ['-O2', '-Wall', '-Wextra', '-Werror', '-shared', '-fPIC', '-nostdlib'],
  ['-fno-asynchronous-unwind-tables', '-fno-stack-protector', '-fno-ident'],
  ['-Wl,-s,-z,norelro,-z,noseparate-code,--build-id=none,--hash-style=gnu']
].flat()

const scratch = process.argv.includes('--check') ? mkdtempSync(join(tmpdir(), 'violin-native-')) : null
for (const name of globSync('src/**/*.c', { cwd: root })) {
  const source = resolve(root, name)
  const hash = hashOfSource(source)
  for (const [arch, compiler] of Object.entries(compilers)) {
    // These are for User-Mode Linux, which runs only on x86-64.
    if (dirname(name) === 'src/images' && arch !== 'x64') continue
    const library = source.replace(/\.c$/, `-${arch}.so`)
    const output = scratch === null ? library : join(scratch, 'library.so')
    execFileSync(compiler, [...flags, `-DSOURCE_HASH="${hash}"`, '-o', output, source], { stdio: 'inherit' })
    if (readFileSync(output).equals(readFileSync(library))) continue
    console.error(`${relative(root, library)} differs from its source; run \`npm run native\``)
    process.exitCode = 1
  }
}
if (scratch !== null) rmSync(scratch, { recursive: true })
