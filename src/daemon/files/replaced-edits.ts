/**
 * Moves the edits that the topology has replaced from a machine with `keep:` to the trash. Only the machine can read its
 * disk, so it sets them aside when it starts (slice/machines/kept-setup.ts). They stay there until this succeeds.
 */
import { rmSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { addAbortSignal } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { editsFolder } from '#slice/machines/kept-setup.ts'
import type { EventLog } from '../events/event-log.ts'
import { scriptCommand } from '../slices/guest-tools.ts'
import type { Slice } from '../slices/slice.ts'
import type { Slices } from '../slices/slices.ts'
import { sessionOutput } from './machine-streams.ts'
import { originOf, type Trash } from './trash.ts'

/** A guest controls the archive. */
const maxEditsMiB = 64
const timeoutMs = 60_000
/** Folders of earlier starts remain after a failure. */
const maxFolders = 4
const firstFolder = `set -- ${editsFolder}/*; [ -d "$1" ] || exit 0`

export interface ReplacedEditsParts {
  readonly slices: Slices
  readonly trash: Trash
  readonly eventLog: EventLog
  readonly hasDiskImage: (machine: MachineSpec) => Promise<boolean>
}

export class ReplacedEdits {
  readonly #parts: ReplacedEditsParts
  readonly #folder: string
  /** The last handled run of each machine. */
  readonly #runs = new WeakMap<Slice, Map<string, string>>()
  readonly #queue = new SerialQueue<Slice>()

  constructor(parts: ReplacedEditsParts) {
    this.#parts = parts
    this.#folder = join(parts.trash.folder, 'incoming')
    rmSync(this.#folder, { recursive: true, force: true })
  }

  /** Handles that a machine runs here. */
  started(violin: ViolinView, machine: MachineSpec, run: string = ''): void {
    const { slices, eventLog } = this.#parts
    const slice = slices.get(violin.id)
    // Files that began with this version have had no other topology.
    const areNew = machine.keptSince === violin.version && machine.keptAs === undefined
    if (slice === null || machine.keptSince === undefined || areNew) return
    const runs = this.#runs.get(slice) ?? new Map<string, string>()
    if (runs.get(machine.name) === run) return
    this.#runs.set(slice, runs.set(machine.name, run))
    this.#queue
      .runFor(slice, () => this.#collect(slice, violin, machine))
      .catch((error: unknown) => {
        const { code, message } = errorData(error)
        // Other errors mean that the machine has stopped.
        if (code === 'too-large' || code === 'disk-full')
          eventLog.add(
            'entity-warning',
            violin,
            `replaced edits of ${machine.name} stay in its ${editsFolder}: ${message}`
          )
      })
  }

  /** Resolves when the machines that run have been handled. */
  async settled(violin: ViolinId): Promise<void> {
    const slice = this.#parts.slices.get(violin)
    if (slice !== null) await this.#queue.settled(slice)
  }

  async #collect(slice: Slice, violin: ViolinView, machine: MachineSpec): Promise<void> {
    const { trash, hasDiskImage } = this.#parts
    if (await hasDiskImage(machine)) return
    const run = async function* (script: string): AsyncGenerator<Uint8Array> {
      const argv = scriptCommand(machine, `${firstFolder}; ${script}`, [])
      const session = await slice.session({ violin: violin.id, entity: machine.name, argv })
      yield* sessionOutput(addAbortSignal(AbortSignal.timeout(timeoutMs), session), maxEditsMiB * 2 ** 20)
    }
    const entry = { folder: this.#folder, name: violin.id }
    const path = join(entry.folder, entry.name)
    for (let count = 0; count < maxFolders && (await buffer(run('echo'))).length > 0; count++)
      try {
        await makeFolder(entry.folder, 0o700)
        await replaceFile(path, (file) => writeFile(file, run('tar -c -f - -C "$1" .')), 0o600)
        await trash.put(entry, originOf(violin.id, violin), { kind: 'edits', name: machine.name })
        await buffer(run('rm -rf "$1"'))
      } finally {
        await rm(path, { force: true })
      }
  }
}
