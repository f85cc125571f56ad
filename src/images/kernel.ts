/**
 * Builds the kernel of virtual machines from the source package of Debian's kernel. It is stored as an image, so that
 * hosts share it. Machines of a host that has no such image start the kernel of the guest system, which is slower.
 */
import { existsSync } from 'node:fs'
import { copyFile, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises'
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
import { aptProxyVariables } from './download/proxy.ts'
import { kernelProgram } from './find-kernel.ts'
import { tinyNames } from './layout.ts'
import { stagingPrefix } from './partial.ts'
import type { ImageStore } from './store.ts'
import { debianKernel } from './system.ts'
import { buildTiny } from './tiny.ts'

/**
 * The repository with the newest kernel, whatever the host runs. Since Linux 6.16 virtual machines need less time for
 * system calls and page faults, but Debian 12 and 13 themselves have 6.12.
 */
const repository =
  'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie-backports main\n'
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
 * ViolinError `tool-missing`, `boot-failed`.
 */
export async function buildKernel(store: ImageStore, report: (text: string) => void): Promise<ImageHash> {
  assertCanJail('a kernel of your own')
  checkTools()
  const folder = join(store.folder, `${stagingPrefix}linux-source`)
  await mkdir(join(folder, 'build'), { recursive: true })
  if (!existsSync(join(folder, 'source'))) await unpackSource(folder, report)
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
  await checkBoot(join(folder, 'build/linux'), initrd).catch(async (error: unknown) => {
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
export async function checkBoot(program: string, initrd: string): Promise<void> {
  const limit = ['--signal=KILL', String(bootTimeoutSeconds), programPath('setarch'), '-R']
  // The kernel needs a tmpfs with executable files, which /dev/shm is not on every host.
  const mounts = ['--ro-bind', '/', '/', '--proc', '/proc', '--dev', '/dev', '--tmpfs', '/dev/shm']
  const preload = ['--setenv', 'LD_PRELOAD', join(dirname(initrd), tinyNames.preload)]
  const jail = [
    programPath('bwrap'),
    '--unshare-all',
    '--die-with-parent',
    ...mounts,
    ...preload,
    '--',
    program
  ]
  const machine = [
    'mem=64M',
    `initrd=${initrd}`,
    'uml_dir=/dev/shm',
    'con=null',
    'con0=null,fd:1',
    'ssl=null'
  ]
  const halt = ['quiet', 'panic=-1', 'seccomp=auto', 'root=', 'rdinit=/bin/busybox', '--', 'poweroff', '-f']
  try {
    await run(programPath('timeout'), [...limit, ...jail, ...machine, ...halt])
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

/** Downloads the newest source package, and unpacks it to the folder `source`. */
async function unpackSource(folder: string, report: (text: string) => void): Promise<void> {
  const work = join(folder, 'download')
  await rm(work, { recursive: true, force: true })
  await mkdir(join(work, 'lists/partial'), { recursive: true })
  report('looking for the newest source')
  const { name, options } = await findSource(work)
  report(`downloading ${name} (170 MB)`)
  await step(work, '/usr/bin/apt-get', [...options, 'download', name])
  const file = (await readdir(work)).find((one) => one.endsWith('.deb')) ?? ''
  report(`unpacking ${name}`)
  await step(work, '/usr/bin/dpkg-deb', ['--extract', file, '.'])
  await step(work, programPath('tar'), ['-xJf', `usr/src/${name}.tar.xz`])
  await rename(join(work, name), join(folder, 'source'))
  await rm(work, { recursive: true })
}

/** Returns the newest source package, and the options with which apt downloads it. Throws ViolinError `refused`. */
async function findSource(work: string): Promise<{ name: string; options: readonly string[] }> {
  const sources = join(work, 'sources.list')
  await writeFile(sources, repository)
  const ownLists = [
    `Dir::State::lists=${join(work, 'lists')}`,
    'Dir::State::status=/dev/null',
    `Dir::Etc::sourcelist=${sources}`,
    'Dir::Etc::sourceparts=/dev/null',
    'Dir::Cache::pkgcache=',
    'Dir::Cache::srcpkgcache='
  ].flatMap((option) => ['--option', option])
  // A host that cannot reach or check this repository has its own ones.
  await step(work, '/usr/bin/apt-get', [...ownLists, 'update']).catch(() => undefined)
  for (const options of [ownLists, []]) {
    const search = ['search', '--names-only', '^linux-source-']
    const name = newestSource(await run('/usr/bin/apt-cache', [...options, ...search]).catch(() => ''))
    if (name !== null) return { name, options }
  }
  throw new ViolinError(
    'refused',
    'apt finds no source of the kernel',
    'check that this host reaches http://deb.debian.org, and try again'
  )
}

/** Returns the package of the highest version in the output of `apt-cache search`; null: there is none. */
export function newestSource(packages: string): string | null {
  const versions = Array.from(packages.matchAll(/^linux-source-(\d+)\.(\d+) /gm), ([, major, minor]) => {
    return { major: Number(major), minor: Number(minor) }
  })
  const newest = versions.toSorted((a, b) => b.major - a.major || b.minor - a.minor)[0]
  return newest === undefined ? null : `linux-source-${newest.major}.${newest.minor}`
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
    env: { TMPDIR: process.env['TMPDIR'], ...aptProxyVariables(process.env), ...systemEnvironment },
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
