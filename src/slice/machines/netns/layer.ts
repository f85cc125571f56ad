/** Copies the files of a `netns` machine without `keep:`: its upper layer, or else its whole root. No program of the guest takes part. */
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { changesArguments, type CopyContent } from '#core/files/copies.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { copyTreePath, receiveTree, senderOf } from '#process/copy/program.ts'
import type { TreeSender } from '#process/copy/rounds.ts'
import { spawn, spawnInGroups } from '#process/spawn.ts'
import { nextTurn } from '#process/trees/tree.ts'
import { foreignCopyPath, installScript } from '../install-script.ts'
import type { IncomingCopy, Layer } from '../contract.ts'
import { PausedProcesses } from '../paused-processes.ts'
import { type Jail, runInside, runScript } from './inside.ts'
import { keptMount } from './kept-root.ts'
import { stagingMount } from './root.ts'

/** Each start creates these again. */
const skipped = ['/run', '/dev', '/proc', '/sys', '/.names']

/** Fills the upper layer of a jail that has not mounted its image yet. Throws ViolinError `boot-failed`. */
export function receiveUpper(
  jail: Pick<Jail, 'pid' | 'groups'>,
  copy: IncomingCopy,
  isKept: boolean
): Promise<void> {
  return receive(jail, ['receive', `${isKept ? keptMount : stagingMount}/upper`, ...skipped], copy)
}

export class JailLayer implements Layer {
  isFrozen = false
  readonly content: CopyContent
  readonly #jail: Jail
  #frozen: { readonly processes: PausedProcesses; readonly end: PromiseWithResolvers<boolean> } | null = null

  constructor(jail: Jail) {
    this.#jail = jail
    this.content = jail.staging === null ? 'whole-root' : 'changes'
  }

  /** Gives a new jail the files of a copy, unless its upper layer has them. Throws ViolinError `boot-failed`. */
  async install(copy: IncomingCopy, isReceived: boolean): Promise<void> {
    const args = copy.hasSameBase ? ['receive', '/', ...skipped] : ['unpack', foreignCopyPath]
    if (!isReceived) await receive(this.#jail, args, copy)
    await runScript(this.#jail, installScript(copy), { name: 'unpacking its files' })
  }

  async run(script: string): Promise<void> {
    if (script !== '') await runInside(this.#jail, [`${this.#jail.tools}/sh`, '-ec', script])
  }

  send(): TreeSender {
    const { pid, staging } = this.#jail
    if (staging === null) return senderOf(startInJail(pid, [], ['send', '/', ...skipped]))
    // No path in the jail leads to the upper layer.
    return senderOf(startInJail(pid, [], ['send', 'upper', ...skipped], `/proc/self/fd/${staging}`))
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
}

/** Keeps the root of a jail readable after its processes have ended, by descriptors of its mounts and its upper layer. */
export class HeldRoot implements Disposable {
  readonly #descriptors: DisposableStack
  readonly #mounts: number
  readonly #staging: number | null

  /** Throws the system's errors if the jail has ended. */
  constructor({ pid, staging }: Jail) {
    using descriptors = new DisposableStack()
    const open = (path: string): number => descriptors.adopt(openSync(path, 'r'), closeSync)
    this.#mounts = open(`/proc/${pid}/ns/mnt`)
    this.#staging = staging === null ? null : open(`/proc/self/fd/${staging}`)
    this.#descriptors = descriptors.move()
  }

  async sendChanges(machine: MachineSpec): Promise<TreeSender> {
    await nextTurn()
    const [tree, cwd] = this.#staging === null ? ['/', '/'] : ['upper', `/proc/self/fd/${this.#staging}`]
    const args = ['--in', '-', 'changes', tree, ...changesArguments(machine), ...skipped]
    return senderOf(spawn(copyTreePath, args, { stdio: ['pipe', 'pipe', 'pipe', this.#mounts], cwd }))
  }

  [Symbol.dispose](): void {
    this.#descriptors.dispose()
  }
}

async function receive(
  { pid, groups }: Pick<Jail, 'pid' | 'groups'>,
  args: readonly string[],
  copy: IncomingCopy
): Promise<void> {
  // The files count towards the memory of the machine.
  await receiveTree(startInJail(pid, groups, args), copy.stream).catch((error: unknown) => {
    const message = `its files could not be unpacked: ${errorData(error).message}`
    throw new ViolinError('boot-failed', message, 'try again')
  })
}

function startInJail(
  pid: number,
  groups: readonly string[],
  args: readonly string[],
  cwd: string = '/'
): ChildProcess {
  return spawnInGroups(groups, copyTreePath, ['--in', `/proc/${pid}`, ...args], { stdio: 'pipe', cwd })
}
