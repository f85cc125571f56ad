/** QEMU machines for tests of vNICs, under software emulation: the kernel for PCs of the guest system, and an initrd of busybox. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { type ArchiveEntry, newcArchive } from '#images/newc.ts'
import { findGuestSystem } from '#images/system.ts'
import { pcFiles, systemFolder } from '#process/guest-system.ts'
import { qemuProgram } from '#process/qemu.ts'
import { type QmpCommand } from '#slice/machines/qemu/nics.ts'
import { file, Machine } from './machines.ts'

/** An emulated boot needs several seconds of a processor, which a busy computer spreads over minutes. */
const stepMs = 300_000
/** In the order of their dependencies. */
const modules = [
  'virtio_ring',
  'virtio',
  'virtio_pci_modern_dev',
  'virtio_pci_legacy_dev',
  'virtio_pci',
  'failover',
  'net_failover',
  'virtio_net',
  'e1000'
]

/** Loads the drivers, and runs each line of the serial port as a command. */
const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
for module in ${modules.join(' ')}; do [ ! -e /$module.ko ] || insmod /$module.ko; done
ip link set lo up
stty -echo
echo "booted $(cat /proc/sys/kernel/random/boot_id)"
while read -r line; do eval "$line" </dev/null; done
`

export interface QemuOptions {
  /** Arguments for its vNICs. */
  readonly nics: readonly string[]
  /** Network namespace of QEMU's process. */
  readonly namespace?: string
  /** More for the initrd. */
  readonly files?: readonly ArchiveEntry[]
}

export class QemuMachine implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'violin-qemu-'))
  readonly #machine: Machine
  readonly #input: NodeJS.WritableStream
  #commands = 0
  #boots = 0

  constructor({ nics, namespace, files = [] }: QemuOptions) {
    const initrd = join(this.#folder, 'initrd')
    writeFileSync(initrd, initialFiles(join(systemFolder, pcFiles.modules), files))
    const child = spawn(
      'setpriv',
      [
        ['--pdeathsig', 'KILL', 'nice', '-n', '5'],
        namespace === undefined ? [] : ['ip', 'netns', 'exec', namespace],
        [qemuProgram, '-accel', 'tcg', '-nodefaults', '-display', 'none', '-serial', 'stdio'],
        [
          '-object',
          'memory-backend-memfd,id=memory,size=256M,share=on',
          '-machine',
          'pc,memory-backend=memory'
        ],
        ['-kernel', join(systemFolder, pcFiles.kernel), '-initrd', initrd],
        ['-append', 'console=ttyS0 quiet mitigations=off no_timer_check cryptomgr.notests'],
        ['-qmp', `unix:${this.#folder}/qmp,server=on,wait=off`, ...nics]
      ].flat()
    )
    this.#input = child.stdin
    this.#machine = new Machine(
      child,
      once(child, 'close').then(() => undefined)
    )
  }

  get console(): string {
    return this.#machine.console
  }

  /** Resolves when the machine has booted once more. */
  async booted(): Promise<void> {
    await this.#machine.line(new RegExp(`(booted [^]*?){${++this.#boots}}\\n`), stepMs)
  }

  /** Runs a line of the shell; returns its output. */
  async run(line: string): Promise<string> {
    const id = ++this.#commands
    this.#input.write(`echo "<${id}>"; ${line}; echo "</${id}>"\n`)
    const [, output = ''] = await this.#machine.line(new RegExp(`<${id}>([^]*)</${id}>`), stepMs)
    return output.replaceAll('\r', '').trim()
  }

  /** Runs commands of QMP, and then waits for an event that matches `event`. Throws QEMU's errors. */
  async qmp(commands: readonly QmpCommand[], event?: (data: { device?: string }) => boolean): Promise<void> {
    const socket = connect(join(this.#folder, 'qmp'))
    try {
      const all = [{ execute: 'qmp_capabilities' }, ...commands]
      socket.write(all.map((command) => JSON.stringify(command)).join('\n'))
      let missing = all.length + (event === undefined ? 0 : 1)
      for await (const line of createInterface(socket)) {
        const message = JSON.parse(line) as { error?: unknown; return?: unknown; data?: { device?: string } }
        if (message.error !== undefined) throw new Error(line)
        if (message.return !== undefined || event?.(message.data ?? {}) === true) missing--
        if (missing === 0) return
      }
      throw new Error(`QEMU has ended; console:\n${this.console}`)
    } finally {
      socket.destroy()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#machine.kill()
    await this.#machine.ended
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

function initialFiles(moduleFolder: string, files: readonly ArchiveEntry[]): Uint8Array {
  const paths = readdirSync(moduleFolder, { recursive: true, encoding: 'utf8' })
  return newcArchive([
    ...['bin', 'dev', 'proc', 'sys', 'tmp'].map((path): ArchiveEntry => ({
      kind: 'folder',
      path,
      mode: 0o755
    })),
    { kind: 'character', path: 'dev/console', mode: 0o600, major: 5, minor: 1 },
    file('bin/busybox', readFileSync(findGuestSystem().busybox)),
    ...paths
      .filter((path) => modules.includes(basename(path, '.ko')) && path.endsWith('.ko'))
      .map((path) => file(basename(path), readFileSync(join(moduleFolder, path)))),
    file('init', Buffer.from(init)),
    ...files
  ])
}
