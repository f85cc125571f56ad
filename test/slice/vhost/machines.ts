/**
 * User-Mode Linux machines for tests: the default kernel, an initrd of busybox with modules and one script, and
 * devices that connect to sockets in a folder of the test's own. To use another kernel, set UML_KERNEL to its path.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parentFolders } from '#core/spec/stored-files.ts'
import { jailedKernelCommand } from '#images/kernel-command.ts'
import { type ArchiveEntry, newcArchive } from '#images/newc.ts'
import { debianKernel, findGuestSystem } from '#images/system.ts'
import { preloadPath } from '../../support/kernel.ts'

const system = findGuestSystem()
const kernelFiles = system.kernel ?? debianKernel
const chosen = process.env['UML_KERNEL']
const kernel = {
  ...kernelFiles,
  kernel: chosen ?? kernelFiles.kernel,
  preload: preloadPath,
  isChosen: chosen !== undefined
}
/** Lets a jail use the TAP devices of the network namespace in which it starts. */
const withTaps = ['--share-net', '--dev-bind', '/dev/net/tun', '/dev/net/tun']
/** A machine boots within a second; a busy host takes longer. */
const bootMs = 60_000

/** Loads what vNICs and consoles need; `script` runs after, as /init. */
const prelude = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
for module in failover net_failover virtio_net virtio_console; do insmod /$module.ko; done
`

export interface MachineOptions {
  readonly script: string
  /** virtio_uml.device= of each device: path in {@link Machines.folder}, and number of the kind. */
  readonly devices?: readonly string[]
  /** Other arguments of the kernel. */
  readonly kernelArguments?: readonly string[]
  /** Network namespace of the machine's process. */
  readonly namespace?: string
  readonly memoryMiB?: number
  /** More for the initrd. */
  readonly files?: readonly ArchiveEntry[]
}

/** All machines of a test, which end with it. */
export class Machines implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'violin-vhost-'))
  readonly #children: { child: ChildProcess; ended: Promise<void> }[] = []
  /** Ends the machines however the process ends. */
  readonly #atExit = (): void => this.#remove()
  readonly #atSignal = (): void => process.exit(1)

  constructor() {
    process.once('exit', this.#atExit)
    process.once('SIGTERM', this.#atSignal)
    process.once('SIGINT', this.#atSignal)
  }

  /** Boots a machine. Its console's lines are waited for by {@link Machine.line}. */
  boot(options: MachineOptions): Machine {
    const number = this.#children.length
    const initrd = join(this.folder, `initrd${number}`)
    writeFileSync(initrd, initialFiles(options))
    const { devices = [], kernelArguments = [], memoryMiB = 64, namespace } = options
    const words = [
      `initrd=${initrd}`,
      ...devices.map((one) => `virtio_uml.device=${one}`),
      ...kernelArguments
    ]
    const mounts = ['--ro-bind', this.folder, this.folder, ...(namespace === undefined ? [] : withTaps)]
    const network = namespace === undefined ? [] : ['ip', 'netns', 'exec', namespace]
    const [program = '', ...argv] = [...network, ...jailedKernelCommand({ kernel, memoryMiB, words }, mounts)]
    const child = spawn(program, argv, { stdio: ['ignore', 'pipe', 'pipe'] })
    const ended = new Promise<void>((resolve) => child.once('close', () => resolve()))
    this.#children.push({ child, ended })
    return new Machine(child, ended)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kill()
    await Promise.all(this.#children.map(({ ended }) => ended))
    process.removeListener('exit', this.#atExit)
    process.removeListener('SIGTERM', this.#atSignal)
    process.removeListener('SIGINT', this.#atSignal)
    this.#remove()
  }

  #remove(): void {
    this.#kill()
    rmSync(this.folder, { recursive: true, force: true })
  }

  #kill(): void {
    for (const { child } of this.#children) child.kill('SIGKILL')
  }
}

export class Machine {
  readonly ended: Promise<void>
  readonly #child: ChildProcess
  #console = ''
  readonly #checks = new Set<() => void>()

  constructor(child: ChildProcess, ended: Promise<void>) {
    this.#child = child
    this.ended = ended
    // Otherwise a test that waits for its output would never report the reason.
    child.once('exit', (status, signal) => {
      if (signal !== 'SIGKILL' && status !== 0 && !child.killed)
        process.stderr.write(`machine ended by itself (${signal ?? status}); console:\n${this.#console}\n`)
    })
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        this.#console += chunk.toString('latin1')
        for (const check of this.#checks) check()
      })
  }

  /** The console so far. */
  get console(): string {
    return this.#console
  }

  /** Ends the machine like a power failure. */
  kill(): void {
    this.#child.kill('SIGKILL')
  }

  /** Resolves with the first match in the console; throws if the machine ends before, or after the time-out. */
  async line(pattern: RegExp, timeoutMs: number = bootMs): Promise<RegExpExecArray> {
    const { promise, resolve, reject } = Promise.withResolvers<RegExpExecArray>()
    const check = (): void => {
      const match = pattern.exec(this.#console)
      if (match !== null) resolve(match)
    }
    const fail = (why: string): void =>
      reject(new Error(`${why} without ${pattern}; console:\n${this.#console}`))
    const timer = setTimeout(() => fail(`${timeoutMs} ms`), timeoutMs)
    void this.ended.then(() => fail('ended'))
    this.#checks.add(check)
    check()
    try {
      return await promise
    } finally {
      clearTimeout(timer)
      this.#checks.delete(check)
    }
  }
}

function initialFiles({ script, files = [] }: MachineOptions): Uint8Array {
  const version = readdirSync(kernelFiles.modules)[0] ?? ''
  const folder = join(kernelFiles.modules, version, 'kernel')
  const modules = [
    'net/core/failover',
    'drivers/net/net_failover',
    'drivers/net/virtio_net',
    'drivers/char/virtio_console'
  ]
  return newcArchive([
    ...['bin', 'dev', 'proc', 'sys', 'tmp'].map((path): ArchiveEntry => ({
      kind: 'folder',
      path,
      mode: 0o755
    })),
    { kind: 'character', path: 'dev/console', mode: 0o600, major: 5, minor: 1 },
    file('bin/busybox', readFileSync(system.busybox)),
    ...modules.map((path) => file(`${path.split('/').at(-1)}.ko`, readFileSync(join(folder, `${path}.ko`)))),
    file('init', Buffer.from(prelude + script)),
    ...files
  ])
}

/** A file for an initrd, executable. */
export function file(path: string, data: Uint8Array): ArchiveEntry {
  return { kind: 'file', path, mode: 0o755, data }
}

/** A program of this host and its libraries, with the folders above them. */
export function programFiles(paths: readonly string[]): ArchiveEntry[] {
  const folders = new Set(paths.flatMap((path) => parentFolders(path.slice(1))))
  folders.delete('bin')
  return [
    ...Array.from(folders, (path): ArchiveEntry => ({ kind: 'folder', path, mode: 0o755 })),
    ...paths.map((path) => file(path.slice(1), readFileSync(path)))
  ]
}
