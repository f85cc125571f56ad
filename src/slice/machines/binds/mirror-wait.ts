/** Delays the programs of a starting machine until the mirror has brought its folders up to date (core/files/mirrored-folders.ts). */
import { randomBytes } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, freezeLeaseMs, sessionFrameType } from '#core/base/session.ts'
import { quote } from '#core/base/shell.ts'
import { busyboxFirst, ownPrefix } from '#core/files/lab-paths.ts'
import {
  labNotePath,
  type MirroredFolder,
  mirroredFoldersOf,
  mirrorWaitMs,
  unfilledWord,
  waitsForItsFolders
} from '#core/files/mirrored-folders.ts'
import { lastPassFile, mirroredVolumesOf, mirrorMount } from '#core/files/mirrored-volumes.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { unfilledWarning } from '#core/status/reasons.ts'
import type { Machine } from '../contract.ts'

/**
 * `check NUMBER PATH MARK NOTE IS_READ_ONLY` prints the number of a folder that no mirror has filled. Releases before 0.6.0 left
 * the mark in a filled folder, beside its base. A read-only folder ends with this run, so its note can replace its mark.
 */
const checkFunction = `check() {
  number=$1 mark=$3 note=$4 is_read_only=$5
  cd "$2" || return 0
  [ -e "$note" ] || echo "$mark" >"$note"
  set -- ${ownPrefix}${'[0-9a-f]'.repeat(8)}
  if [ -e ".$mark" ] && [ ! -e "$1" ]; then
    if $is_read_only; then echo "$mark ${unfilledWord}" >"$note" && rm ".$mark"; else echo $number; fi
  fi
  read -r _ word <"$note"
  [ "$word" != ${unfilledWord} ] || echo $number
}`

/** A guest under emulation can take long, and a machine whose check times out fails. */
const checkTimeoutMs = 300_000

export function hasMirrors(entity: SpecEntity): boolean {
  return mirroredFoldersOf(entity).length + mirroredVolumesOf(entity).length > 0
}

export class MirrorWait {
  /** The holder names it in its sessions. */
  readonly id: string = randomBytes(8).toString('hex')
  readonly #entity: SpecEntity
  readonly #machine: Machine
  readonly #holders = new Set<Duplex>()
  /** Resolves when the last holder has ended; null: the wait accepts no holder. */
  #turn: PromiseWithResolvers<void> | null = null
  #isCancelled = false

  constructor(entity: SpecEntity, machine: Machine) {
    this.#entity = entity
    this.#machine = machine
  }

  /** Resolves with warnings when the programs may start. Rejects after {@link cancel}, and if the machine fails. */
  async finish(): Promise<string[]> {
    for (;;) {
      await this.#untilPassOrTimeout()
      if (!(await this.#hasFilledVolumes())) continue
      const unfilled = await this.#findUnfilled()
      if (unfilled.length === 0) return []
      const mustWait = waitsForItsFolders(this.#entity) && unfilled.some(({ isReadOnly }) => !isReadOnly)
      if (!mustWait) return [unfilledWarning(unfilled.map(({ path }) => path))]
    }
  }

  /** Returns the function that serves a session, for whose end the machine waits. Throws ViolinError. */
  openHold(): (stream: Duplex) => void {
    if (this.#turn === null) throw new ViolinError('refused', `${this.#entity.name} is starting`, 'try again')
    return (stream) => this.#hold(stream)
  }

  cancel(): void {
    this.#isCancelled = true
    this.#turn?.resolve()
    for (const stream of this.#holders) stream.destroy()
  }

  #hold(stream: Duplex): void {
    stream.on('error', () => stream.destroy())
    if (this.#turn === null) return void stream.destroy()
    const lease = setTimeout(() => stream.destroy(), freezeLeaseMs)
    this.#holders.add(stream)
    stream.on('data', () => lease.refresh())
    stream.once('end', () => stream.destroy())
    stream.once('close', () => {
      clearTimeout(lease)
      this.#holders.delete(stream)
      this.#endTurnUnlessHeld()
    })
    stream.write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from(this.id)))
  }

  #endTurnUnlessHeld(): void {
    if (this.#holders.size === 0) this.#turn?.resolve()
  }

  async #untilPassOrTimeout(): Promise<void> {
    this.#turn = Promise.withResolvers()
    using _timer = setTimeout(() => this.#endTurnUnlessHeld(), mirrorWaitMs)
    if (!this.#isCancelled) await this.#turn.promise
    this.#turn = null
    if (this.#isCancelled) throw new Error('it was stopped')
  }

  async #hasFilledVolumes(): Promise<boolean> {
    const files = mirroredVolumesOf(this.#entity).map(({ name }) => `${mirrorMount(name)}/${lastPassFile}`)
    return (await this.#check(files.map((file) => `[ -e ${quote(file)} ] || echo unfilled`))) === ''
  }

  async #findUnfilled(): Promise<MirroredFolder[]> {
    const folders = mirroredFoldersOf(this.#entity)
    const checks = folders.map(({ path, labMark, isReadOnly }, index) => {
      const words = [path, labMark, labNotePath(path)].map((word) => quote(word))
      return `check ${index} ${words.join(' ')} ${isReadOnly}`
    })
    const numbers = (await this.#check(checks)).split('\n')
    return folders.filter((_, index) => numbers.includes(String(index)))
  }

  /** Returns the output of these commands. */
  async #check(checks: readonly string[]): Promise<string> {
    if (checks.length === 0) return ''
    const argv = ['sh', '-c', [busyboxFirst, checkFunction, ...checks].join('\n')]
    const { status, stdout } = await this.#machine.run(argv, { signal: AbortSignal.timeout(checkTimeoutMs) })
    if (status !== 0) throw new Error('its bound folders cannot be checked')
    return stdout
  }
}
