/** Unpacks an old archive in a jail, and packs its files as copy-tree does. Guests have chosen the content. */
import { chown, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { nullOn } from '#core/base/errors.ts'
import { atRest } from '#process/copy/rounds.ts'
import { allocateUser } from '#process/ids/jail-user.ts'
import { idsProblem } from '#process/ids/subordinate-ids.ts'
import { startTar } from '#process/jailed-tar.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { treeFormat } from '../files/kept-formats.ts'

const treeName = 'tree'

/** The commands of busybox for an archive on their input. `list` prints owners as `UID/GID`. */
interface Unpacker {
  readonly list: string
  readonly extract: string
}

export class ScratchTree implements AsyncDisposable {
  /** Only the daemon can enter it. */
  readonly #outer: string
  /** The folder of the jail. */
  readonly #inner: string

  private constructor(dir: string) {
    this.#outer = join(dir, 'converting')
    this.#inner = join(this.#outer, 'files')
  }

  /** Replaces the tree that a killed daemon has left. So a step must dispose of its tree before it commits a result. */
  static async create(dir: string): Promise<ScratchTree> {
    const tree = new ScratchTree(dir)
    await removeGuestFiles(tree.#outer)
    await mkdir(tree.#inner, { recursive: true, mode: 0o700 })
    if (process.getuid?.() !== 0) return tree
    const user = allocateUser(new Set())
    await chown(tree.#inner, user, user)
    return tree
  }

  /** Makes the tree one file, as the disk of a machine is. */
  async writeDisk(write: (path: string) => Promise<void>): Promise<void> {
    await this.#run(`umask 077; : >${treeName}`, [])
    await write(join(this.#inner, treeName))
  }

  /** Makes the tree a folder with the files of an archive. Returns null, or why the files would lose their owners. Throws ViolinError. */
  async unpack(
    { list, extract }: Unpacker,
    open: () => AsyncIterable<Uint8Array>
  ): Promise<Diagnosis | null> {
    const problem = idsProblem()
    if (problem !== null && /^\S+ (?!0\/0 )\d+\/\d+ /m.test(await this.#run(list, open())))
      return { ...problem, detail: `its files would lose their owners: ${problem.detail}` }
    await this.#run(`/busybox mkdir -m 700 ${treeName}; cd ${treeName}; ${extract}`, open())
    return null
  }

  pack(): AsyncIterable<Uint8Array> {
    return treeFormat('folder').pack({ folder: this.#inner, name: treeName }, atRest)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return removeGuestFiles(this.#outer)
  }

  /** Returns the output of a script. */
  async #run(script: string, input: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<string> {
    const child = startTar(this.#inner, ['sh', '-ec', script])
    // A program can end before the padding of its archive, so only its status counts.
    const [output] = await Promise.all([
      text(child.output),
      pipeline(input, child.input).catch(nullOn('EPIPE', 'ERR_STREAM_PREMATURE_CLOSE'))
    ])
    await child.succeeded()
    return output
  }
}
