/**
 * Builds the kernel of virtual machines from the source package of Debian's kernel. It is stored as an image, so that
 * hosts share it. Machines of a host that has no such image start the kernel of the guest system, which is slower.
 */
import { existsSync } from 'node:fs'
import { copyFile, mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { ViolinError } from '#core/base/errors.ts'
import { type ImageHash, kernelImageName } from '#core/spec/image.ts'
import { assertCanJail } from '#process/confinement/jail-gap.ts'
import { programPath } from '#process/programs.ts'
import { systemFiles } from '#process/guest-system.ts'
import { run, spawn, systemEnvironment } from '#process/spawn.ts'
import { hostArchitecture } from './architecture.ts'
import {
  downloadPackage,
  fetchIndex,
  findPackage,
  refuseUnpacking,
  type Reporter
} from './debian/archive/archive.ts'
import { kernelSuites } from './debian/archive/suites.ts'
import { filesOf } from './debian/archive/unpack.ts'
import { progressText } from './download/resume.ts'
import { kernelProgram } from './find-kernel.ts'
import { jailedKernelCommand, type KernelBoot } from './kernel-command.ts'
import { tinyNames } from './layout.ts'
import { stagingPrefix } from './partial.ts'
import type { ImageStore } from './store.ts'
import { debianKernel } from './system.ts'
import { buildTiny } from './tiny.ts'

/** Programs that compile the kernel, with their Debian packages. */
const tools: Readonly<Record<string, string>> = {
  make: 'make',
  gcc: 'gcc',
  ld: 'binutils',
  flex: 'flex',
  bison: 'bison',
  bc: 'bc',
  xz: 'xz-utils'
}
/** Approximate number of files that are compiled, for the progress. */
const expectedFiles = 1_350
/** Usually a kernel boots and halts in 0.2 s. */
const bootTimeoutSeconds = 60

/**
 * Builds the kernel and returns the hash of its image. After an interruption, the next call continues. Throws
 * ViolinError `tool-missing`, `refused`, `boot-failed`.
 */
export async function buildKernel(store: ImageStore, reporter: Reporter): Promise<ImageHash> {
  const { report } = reporter
  assertCanJail('a kernel of your own')
  checkTools()
  const folder = join(store.folder, `${stagingPrefix}linux-source`)
  await mkdir(join(folder, 'build'), { recursive: true })
  if (!existsSync(join(folder, 'source'))) await unpackSource(folder, reporter)
  const config = fileURLToPath(
    new URL(`${import.meta.url.endsWith('.ts') ? '../guest' : './guest'}/kernel.config`, import.meta.url)
  )
  report('configuring the kernel')
  await make(folder, [`KCONFIG_ALLCONFIG=${config}`, 'alldefconfig'], () => undefined)
  let files = 0
  await make(folder, [`-j${availableParallelism()}`, 'linux'], (line) => {
    if (/^ {2}(CC|AS) /.test(line)) report(`compiling file ${++files} of some ${expectedFiles}`)
  })
  report('booting the kernel')
  const { initrd } = await buildTiny(join(store.folder, 'tiny'))
  const preload = join(dirname(initrd), tinyNames.preload)
  const kernel = { ...debianKernel, kernel: join(folder, 'build/linux'), preload, isChosen: true }
  await checkBoot(kernel, initrd).catch(async (error: unknown) => {
    // The next call downloads the source again, which may be newer.
    await rm(folder, { recursive: true, force: true })
    throw error
  })
  report('creating the image')
  const staging = await store.staging()
  try {
    await mkdir(join(staging, 'root'))
    const program = join(staging, 'root', kernelProgram)
    await copyFile(join(folder, 'build/linux'), program)
    await run('/usr/bin/strip', [program])
    // The kernel may need a newer C library than other hosts have.
    for (const part of ['loader', 'libc'] as const)
      await copyFile(debianKernel[part], join(staging, 'root', systemFiles[part]))
    const hash = await store.seal(staging)
    await store.name(kernelImageName, hash)
    await rm(folder, { recursive: true, force: true })
    return hash
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

/** Boots a kernel with the initrd of the image `tiny`, and halts it at once. Throws ViolinError `boot-failed`. */
export async function checkBoot(kernel: KernelBoot['kernel'], initrd: string): Promise<void> {
  const words = ['initrd=/initrd', 'rdinit=/bin/busybox', '--', 'poweroff', '-f']
  const command = jailedKernelCommand({ kernel, memoryMiB: 64, words }, ['--ro-bind', initrd, '/initrd'])
  try {
    await run(programPath('timeout'), ['--signal=KILL', String(bootTimeoutSeconds), ...command])
  } catch (error: unknown) {
    throw new ViolinError(
      'boot-failed',
      'the new kernel does not boot, so machines keep the present one',
      'run the command again when Debian has a newer source',
      { cause: error }
    )
  }
}

function checkTools(): void {
  const missing = Object.entries(tools).filter(([name]) => !existsSync(`/usr/bin/${name}`))
  if (missing.length === 0) return
  throw new ViolinError(
    'tool-missing',
    `${missing.map(([name]) => name).join(', ')} is missing, which compiles the kernel`,
    `apt-get install libc6-dev ${missing.map(([, name]) => name).join(' ')}`
  )
}

/**
 * Downloads the newest source package, and unpacks it to the folder `source`. Since Linux 6.16 virtual machines need less
 * time for system calls and page faults, but Debian 13 itself has 6.12.
 */
async function unpackSource(folder: string, reporter: Reporter): Promise<void> {
  const { report } = reporter
  const work = join(folder, 'download')
  await rm(work, { recursive: true, force: true })
  await mkdir(work)
  const index = await fetchIndex(kernelSuites(), hostArchitecture, reporter)
  const name = newestSource(index.map((listed) => listed.name))
  const file = await downloadPackage(findPackage(index, name), (bytes, totalBytes) =>
    report(`downloading ${name}: ${progressText(bytes, totalBytes)}`)
  )
  report(`unpacking ${name}`)
  const extract = async (): Promise<void> => {
    for await (const { name: path, body } of filesOf(file))
      if (path === `/usr/src/${name}.tar.xz`) await writeFile(join(work, 'source.tar.xz'), body)
  }
  await extract().catch(refuseUnpacking(name))
  await step(work, programPath('tar'), ['-xJf', 'source.tar.xz'])
  await rename(join(work, name), join(folder, 'source'))
  await rm(work, { recursive: true })
}

/** Returns the name of the package with the highest version of the kernel's source. */
export function newestSource(names: readonly string[]): string {
  const sources = names.filter((name) => /^linux-source-\d+\.\d+$/.test(name))
  return sources.toSorted(new Intl.Collator('en', { numeric: true }).compare).at(-1) ?? 'linux-source'
}

function make(folder: string, argv: readonly string[], onLine: (line: string) => void): Promise<void> {
  return step(join(folder, 'source'), '/usr/bin/make', ['ARCH=um', 'O=../build', ...argv], onLine)
}

/** Runs a program in a folder. Throws ViolinError `boot-failed` with its last lines if it fails. */
async function step(
  folder: string,
  program: string,
  argv: readonly string[],
  onLine: (line: string) => void = () => undefined
): Promise<void> {
  const child = spawn('/bin/sh', ['-c', 'exec "$@" 2>&1', 'sh', program, ...argv], {
    cwd: folder,
    env: { TMPDIR: process.env['TMPDIR'], ...systemEnvironment },
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const ended = new Promise<number | null>((resolve) => {
    child.once('error', () => resolve(null))
    child.once('close', resolve)
  })
  let last: string[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    last = [...last.slice(-2), line.trim()]
    onLine(line)
  }
  const status = await ended
  if (status === 0) return
  throw new ViolinError(
    'boot-failed',
    `${program} ended with status ${status}: ${last.join(' | ')}`,
    'correct this, and run the command again: it continues'
  )
}
