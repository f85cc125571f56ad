/** Copies the root of a `netns` machine without `keep:`, which is a tmpfs. No program of the guest takes part. */
import type { ChildProcess } from 'node:child_process'
import { dirname } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { quote } from '#core/base/shell.ts'
import { copyTreePath, receiveTree, senderOf } from '#process/copy/program.ts'
import type { TreeSender } from '#process/copy/rounds.ts'
import { spawnInGroups } from '#process/spawn.ts'
import { foreignCopyPath, installScript } from '../install-script.ts'
import type { IncomingCopy, Layer } from '../contract.ts'
import { PausedProcesses } from '../paused-processes.ts'
import { type Jail, runInside, runScript } from './inside.ts'

/** Each start creates these again. */
const skipped = ['/run', '/dev', '/proc', '/sys', '/.names', '/.memory']

export class JailLayer implements Layer {
  isFrozen = false
  readonly #jail: Jail
  #frozen: { readonly processes: PausedProcesses; readonly end: PromiseWithResolvers<boolean> } | null = null

  constructor(jail: Jail) {
    this.#jail = jail
  }

  /** Replaces the files of a new jail, except for these links. Throws ViolinError `boot-failed`. */
  async receive(
    copy: IncomingCopy,
    links: readonly (readonly [path: string, target: string])[]
  ): Promise<void> {
    const { groups } = this.#jail
    const args = copy.hasSameBase ? ['receive', '/', ...skipped] : ['unpack', foreignCopyPath]
    // The files count towards the memory of the machine.
    await receiveTree(this.#start(groups, args), copy.stream).catch((error: unknown) => {
      const message = `its files could not be unpacked: ${errorData(error).message}`
      throw new ViolinError('boot-failed', message, 'try again')
    })
    const relink = links.map(
      ([path, target]) => `mkdir -p ${quote(dirname(path))}; ln -sfn -- ${quote(target)} ${quote(path)}\n`
    )
    await runScript(this.#jail, relink.join('') + installScript(copy), { name: 'unpacking its files' })
  }

  async run(script: string): Promise<void> {
    if (script !== '') await runInside(this.#jail, [`${this.#jail.tools}/sh`, '-ec', script])
  }

  send(): TreeSender {
    return senderOf(this.#start([], ['send', '/', ...skipped]))
  }

  freeze(): Promise<void> {
    this.isFrozen = true
    this.#frozen = { processes: new PausedProcesses(), end: Promise.withResolvers() }
    return this.#frozen.processes.pauseJail(this.#jail.pid)
  }

  thaw(): void {
    this.isFrozen = false
    const isKilled = this.#jail.isKilled()
    if (isKilled) this.#frozen?.processes.killInside()
    this.#frozen?.processes.resume()
    this.#frozen?.end.resolve(isKilled)
  }

  /** Resolves when no freeze lasts, with whether the machine has ended in one. */
  async endedFrozen(): Promise<boolean> {
    return (await this.#frozen?.end.promise) === true
  }

  #start(groups: readonly string[], args: readonly string[]): ChildProcess {
    const options = { stdio: 'pipe', cwd: '/' } as const
    return spawnInGroups(groups, copyTreePath, ['--in', `/proc/${this.#jail.pid}`, ...args], options)
  }
}
