/** The real side of a run: a lab, and the user who types commands in it. */
import type { ChildProcess } from 'node:child_process'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { connectApi } from '#api/client.ts'
import type { Service } from '#api/contract.ts'
import { outcomeOf } from '#test-mesh/host.ts'
import type { Lab } from '#test-mesh/lab.ts'
import type { Disks } from './disks.ts'
import { appFiles, type Host, type Model, owner, topologyText, violin } from './model.ts'

/** Time after which a command counts as hanging; the longest default of `--timeout` is 120 s. */
const hangMs = 180_000

const renamedSuffix = '-renamed'

/** Returns a result of the API with the names that the hosts had first, which the model uses. */
export function withFirstNames<T>(result: T): T {
  return JSON.parse(JSON.stringify(result).replaceAll(renamedSuffix, '')) as T
}

/** A command ended with a status other than 0. */
export class CommandFailed extends Error {}

export class World {
  readonly lab: Lab
  readonly disks: Disks
  /** The user's topology file, on the disk of the owner. */
  readonly file: string
  /** Hosts that have their second name. */
  readonly renamed: Set<string> = new Set()
  #command: ChildProcess | null = null

  constructor(lab: Lab, disks: Disks) {
    this.lab = lab
    this.disks = disks
    this.file = join(disks.path(owner), 'user', `${violin}.violin.yaml`)
    for (const name of appFiles) {
      const path = join(dirname(this.file), 'app', name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, name)
    }
  }

  /** Returns the name that a host has now. */
  nameOf(host: string): string {
    return this.renamed.has(host) ? host + renamedSuffix : host
  }

  api(host: string): Service {
    return connectApi(this.lab.host(host).api)
  }

  /** Runs `violin ARGS` on the owner's host and returns its output. Throws CommandFailed. */
  violin(...args: readonly string[]): Promise<string> {
    return this.run(owner, args)
  }

  /** Runs `violin ARGS` on a host, and passes each line of its output on. Throws CommandFailed. */
  async run(
    name: string,
    args: readonly string[],
    onLine: (line: string) => void = () => undefined
  ): Promise<string> {
    const host = this.lab.host(name)
    const command = (this.#command = host.spawn(host.violinArgv(...args)))
    const hang = AbortSignal.timeout(hangMs)
    hang.addEventListener('abort', () => command.kill('SIGKILL'))
    const { status, stdout, stderr } = await outcomeOf(command, '')
    for (const line of stdout.split('\n').slice(0, -1)) onLine(line)
    if (status === 0) return stdout
    if (hang.aborted) throw new Error(`violin ${args[0]} did not end in ${hangMs} ms`)
    throw new CommandFailed(`violin ${args[0]}: status ${status}: ${stderr.trim().split('\n').at(-1)}`)
  }

  /** Runs a script in a machine and returns its output. Throws CommandFailed. */
  exec(machine: string, script: string): Promise<string> {
    return this.violin('exec', '-n', `${violin}/${machine}`, '--', 'sh', '-ec', script)
  }

  /** Measures how long a command takes that has nothing to do. */
  async commandMs(): Promise<number> {
    const startedAt = performance.now()
    await this.violin('list')
    return performance.now() - startedAt
  }

  /** Kills the command that runs now, if there is one. */
  killCommand(): void {
    this.#command?.kill('SIGKILL')
  }

  /** Starts the daemon of a host, unless it runs. Throws CommandFailed. */
  async startDaemon(name: string): Promise<void> {
    const host = this.lab.host(name)
    if (host.daemonProcesses().length > 0) return
    await host.startDaemon().catch((error: Error) => Promise.reject(new CommandFailed(error.message)))
  }

  hostsFile(host: string): string {
    return join(this.disks.path(host), 'hosts')
  }

  writeTopology(model: Model): void {
    writeFileSync(this.file, topologyText(model))
  }

  writeSettings({ name, settings }: Host): void {
    const path = join(this.lab.host(name).folder, 'settings.json')
    writeFileSync(`${path}.new`, JSON.stringify({ ...settings, hostsFile: this.hostsFile(name), exit: true }))
    renameSync(`${path}.new`, path)
  }
}
