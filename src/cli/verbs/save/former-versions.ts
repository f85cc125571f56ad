/**
 * Keeps the files that one `save` replaces. The copies go to the host's folder, because a private file from outside must
 * not get into the topology's folder, which machines and other users may read.
 */
import { existsSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { cannotWrite, isBelow } from '#client/base/user-file.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'

export class FormerVersions {
  readonly #folder: string
  readonly #topologyFolder: string

  constructor(hostDir: string, topologyFile: string) {
    this.#folder = join(hostDir, 'replaced', new Date().toISOString().replaceAll(':', ''))
    this.#topologyFolder = realpathSync(dirname(topologyFile))
  }

  /** Stores the content of a file that is about to be replaced, and reports where. Throws ViolinError. */
  async keep(file: string, content: Uint8Array): Promise<void> {
    const real = realpathSync(file)
    const copy = join(this.#folder, real)
    // The topology file can change several times, and its first version is the user's.
    if (existsSync(copy)) return
    try {
      await makeFolder(dirname(copy), 0o700)
      await replaceFile(copy, content, 0o600)
    } catch (error: unknown) {
      throw cannotWrite(copy, error)
    }
    if (!isBelow(real, this.#topologyFolder))
      reportLine(`warning: replacing ${real}, which is outside the topology's folder`)
    reportLine(`former version: ${copy}`)
  }
}
