/** Serves and removes the logs of machines that this host stores, in a folder for each VIOLIN (slices/log-folder.ts). */
import { unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { nullOn } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { LogsRequest } from '#core/base/session.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { namesIn } from '#process/files/read.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { logFilesOf } from '#slice/logs/log-format.ts'
import { assertRenewed } from '../peers/older-host.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { storedViolins } from './last-runs.ts'
import { type StoredLine, LogReader } from './log-reader.ts'

/** The machines of one answer share these limits equally. */
export const maxAnswerLines = 200_000
export const maxAnswerBytes: number = 32 * 2 ** 20
const followEveryMs = 100

export interface MachineLine extends StoredLine {
  readonly machine: string
}

interface Parts extends HostParts<'records' | 'slices'> {
  readonly self: HostId
  readonly nameOf: (host: HostId) => string
  readonly folder: string
}

export class StoredLogs {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Yields the last lines in the order of their times, even if there are none. With `follow`, then yields new lines until the signal.
   * Throws ViolinError.
   */
  async *read(violin: ViolinId, request: LogsRequest, signal: AbortSignal): AsyncGenerator<MachineLine[]> {
    const { machine, tail = Infinity, follow, afterUs = 0 } = request.logs
    const folder = join(this.#parts.folder, violin)
    const { slices, nameOf, self } = this.#parts
    assertRenewed(slices.get(violin), request.violin, nameOf(self), 'keeps the output inside each machine')
    const readers = new Map<string, LogReader>()
    const readAll = async (
      read: (reader: LogReader, machines: number) => Promise<StoredLine[] | null>
    ): Promise<MachineLine[]> => {
      const names = (await this.#machinesIn(violin)).filter((name) => name === (machine ?? name))
      const parts: MachineLine[][] = []
      for (const name of names) {
        const reader = readers.getOrInsertComputed(name, () => new LogReader(folder, name))
        parts.push(((await read(reader, names.length)) ?? []).map((line) => ({ ...line, machine: name })))
      }
      return parts.flat().sort((a, b) => a.timeUs - b.timeUs)
    }
    const last = await readAll((reader, machines) => {
      const lines = Math.min(tail, Math.ceil(maxAnswerLines / machines))
      return reader.last({ lines, bytes: maxAnswerBytes / machines }, !follow)
    })
    yield last.filter(({ timeUs }) => timeUs > afterUs)
    if (!follow) return
    for (;;) {
      signal.throwIfAborted()
      const began = performance.now()
      const lines = await readAll((reader) => reader.next())
      if (lines.length > 0) yield lines
      // Looking at thousands of idle logs must not keep the daemon busy.
      else await sleep(Math.max(followEveryMs, 4 * (performance.now() - began)), undefined, { signal })
    }
  }

  /** Removes the logs of deleted VIOLINs, and of the machines that the record no longer lists for this host. */
  async prune(violins: readonly ViolinId[] = storedViolins(this.#parts.folder)): Promise<void> {
    const { records, slices } = this.#parts
    for (const violin of violins) {
      if (!records.view.violins.has(violin) && records.missingRecordGraceMs(violin) > 0) continue
      const folder = join(this.#parts.folder, violin)
      const kept = new Set(this.#machinesOf(violin).flatMap((name) => Object.values(logFilesOf(name))))
      if (kept.size === 0 && slices.get(violin) === null) await discardGuestFiles(folder)
      // Unlike a removal of folders, this cannot be led out of the folder by a running slice.
      else
        for (const name of await namesIn(folder)) if (!kept.has(name)) await unlinkIfFile(join(folder, name))
    }
  }

  /** Returns the machines that this host may run. */
  #machinesOf(violin: ViolinId): string[] {
    const entities = this.#parts.records.view.violins.get(violin)?.spec?.entities ?? []
    return entities
      .filter((one) => isMachine(one) && one.hosts.includes(this.#parts.self))
      .map(({ name }) => name)
  }

  /** Returns those that have printed anything. */
  async #machinesIn(violin: ViolinId): Promise<string[]> {
    const files = new Set(await namesIn(join(this.#parts.folder, violin)))
    return this.#machinesOf(violin).filter((name) =>
      Object.values(logFilesOf(name)).some((one) => files.has(one))
    )
  }
}

async function unlinkIfFile(path: string): Promise<void> {
  await unlink(path).catch(nullOn('ENOENT', 'EISDIR'))
}
