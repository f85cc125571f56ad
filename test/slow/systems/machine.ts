/** A booted system, which runs scripts as root. It works on a copy of the system's disk. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync } from 'node:fs'
import { appendFile, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { type Hardware, qemuCommand, umlCommand } from './emulators.ts'
import { execute } from './execute.ts'
import { type System, systemFolder } from './systems.ts'
import { temporaryFolder } from './temporary-folder.ts'

export interface MachineOptions {
  /** File that gets the console, and every script with its output. */
  readonly log: string
  readonly link?: Hardware['link']
}

export interface Outcome {
  readonly status: number
  /** Standard output and standard error. */
  readonly output: string
}

/** Ends a run that hangs. */
const maxScriptMs = { qemu: 40 * 60_000, uml: 5 * 60_000 } as const
const pollMs = 100

export class Machine {
  readonly system: System
  readonly #options: MachineOptions
  readonly #temporary = temporaryFolder()
  readonly #folder = this.#temporary.path
  #emulator: ChildProcess | null = null
  #jobs = 0

  private constructor(system: System, options: MachineOptions) {
    this.system = system
    this.#options = options
  }

  /** Returns a machine that is off, and has booted before: the first boot of a system takes three times as long. */
  static async create(system: System, options: MachineOptions): Promise<Machine> {
    const cache = await systemFolder(system)
    const machine = new Machine(system, options)
    const disk = join(machine.#folder, 'disk.img')
    const booted = join(cache, 'booted.img')
    await mkdir(join(machine.#folder, 'share/jobs'), { recursive: true })
    await machine.copyIn(join(import.meta.dirname, 'agent.sh'))
    await copyDisk(existsSync(booted) ? booted : join(cache, 'disk.img'), disk)
    if (existsSync(booted) || system.emulator === 'uml') return machine
    await machine.boot()
    await machine.powerOff()
    await copyDisk(disk, `${booted}.${basename(machine.#folder)}`)
    await rename(`${booted}.${basename(machine.#folder)}`, booted)
    return machine
  }

  /** Returns when systemd has started all units. */
  async boot(...kernelWords: readonly string[]): Promise<void> {
    const { link, log } = this.#options
    const { countsInstructions = false } = this.system
    const hardware = {
      folder: this.#folder,
      system: await systemFolder(this.system),
      kernelWords,
      countsInstructions,
      link
    }
    const command = this.system.emulator === 'qemu' ? qemuCommand(hardware) : await umlCommand(hardware)
    if (link !== undefined) await rm(link.local, { force: true })
    const output = openSync(log, 'a')
    this.#emulator = spawn('setpriv', ['--pdeathsig', 'KILL', ...command], {
      stdio: ['ignore', output, output],
      detached: true
    })
    closeSync(output)
    await this.attempt('systemctl is-system-running --wait')
  }

  /** Puts a file or folder into the folder in which scripts run. */
  async copyIn(path: string, name: string = basename(path)): Promise<void> {
    await execute('cp', ['-a', path, join(this.#folder, 'share', name)])
  }

  /** Runs a script with `bash -e`, and returns its output. Throws if it fails. */
  async run(script: string): Promise<string> {
    const { status, output } = await this.attempt(script)
    assert.equal(status, 0, `\`${script}\` ended with status ${status}: ${output.trim()}`)
    return output
  }

  /** Runs a script that may fail. Throws if the machine stops. */
  async attempt(script: string): Promise<Outcome> {
    const started = performance.now()
    const job = await this.#submit(script)
    let status = ''
    while (!status.endsWith('\n')) {
      assert.ok(this.#isOn(), `the machine stopped during \`${script}\`; see ${this.#options.log}`)
      assert.ok(performance.now() - started < maxScriptMs[this.system.emulator], `\`${script}\` does not end`)
      await setTimeout(pollMs)
      status = await readFile(`${job}.status`, 'utf8').catch(() => '')
    }
    const output = await readFile(`${job}.out`, 'utf8')
    const seconds = Math.round((performance.now() - started) / 1000)
    await appendFile(this.#options.log, `${output}[status ${status.trim()}, ${seconds} s]\n`)
    await rm(`${job}.sh`)
    return { status: Number(status), output }
  }

  async powerOff(): Promise<void> {
    const ended = once(this.#emulator as ChildProcess, 'exit', {
      signal: AbortSignal.timeout(maxScriptMs[this.system.emulator])
    })
    const job = await this.#submit('systemctl poweroff')
    await ended
    await rm(`${job}.sh`)
  }

  /** Stops the machine at once: whatever its kernel has not written to the disk is lost. */
  async cutPower(): Promise<void> {
    if (this.#emulator === null || !this.#isOn()) return
    const ended = once(this.#emulator, 'exit')
    this.#emulator.kill('SIGKILL')
    await ended
    // The processes of a UML end after its jail, and lock the disk until then.
    await execute('flock', [join(this.#folder, 'disk.img'), 'true'])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cutPower()
    this.#temporary[Symbol.dispose]()
  }

  #isOn(): boolean {
    return this.#emulator?.exitCode === null && this.#emulator.signalCode === null
  }

  async #submit(script: string): Promise<string> {
    const job = join(this.#folder, 'share/jobs', String(++this.#jobs))
    await appendFile(this.#options.log, `$ ${script}\n`)
    await writeFile(`${job}.new`, `${script}\n`)
    await rename(`${job}.new`, `${job}.sh`)
    return job
  }
}

async function copyDisk(from: string, to: string): Promise<void> {
  await execute('cp', ['--sparse=always', from, to])
}
