/**
 * A temporary host without a mesh, which runs one slice as a daemon does. It has its own folder, control groups and UDP
 * port, so it does not disturb a daemon. The folder is inside that of the real host if possible, because the file
 * system and the length of the path can prevent a start.
 */
import { randomBytes } from 'node:crypto'
import { accessSync, constants, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { cp, mkdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import * as z from 'zod'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { GroupLimits } from '#core/run/control-groups.ts'
import { kernelImageName } from '#core/spec/image.ts'
import { findKernel } from '#images/find-kernel.ts'
import { buildTiny } from '#images/tiny.ts'
import { imageFolder } from '../local/build.ts'
import { ControlGroups } from '../slices/control-groups.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import { findProcess, isAlive } from '#process/process-id.ts'
import { copyPrograms } from '../slices/program-copy.ts'
import type { Slice } from '../slices/slice.ts'
import { Slices, type SlicesEvent, type SlicesOptions } from '../slices/slices.ts'
import { existingFolder } from './folder.ts'

/** Names of trial folders. They are as long as `slices`, so the paths of sockets are as long as the daemon's. */
const folderName = /^_[0-9a-f]{5}$/
/** File in a trial's folder that names the process of its `doctor`. */
const ownerName = 'violin-doctor.json'
const owner = z.object({ pid: z.int(), startTicks: z.int() })
const violin = 'd0c'.padEnd(64, '0') as ViolinId

export class TrialHost {
  readonly id: HostId
  readonly #folder: string
  readonly #groups: ControlGroups
  #slices: Slices

  private constructor(folder: string, limits: GroupLimits) {
    this.id = `doctor${basename(folder).slice(1)}` as HostId
    this.#folder = folder
    this.#groups = new ControlGroups(this.id, () => limits)
    this.#slices = this.#openSlices({ onEvent: () => undefined })
  }

  /** Creates the folder, and removes the trials of a `doctor` that was killed. */
  static async create(dir: string, limits: GroupLimits): Promise<TrialHost> {
    const parent = isOwnFolder(existingFolder(dir)) ? existingFolder(dir) : tmpdir()
    for (const name of readdirSync(parent))
      if (folderName.test(name) && isAbandoned(join(parent, name)))
        await new TrialHost(join(parent, name), limits)[Symbol.asyncDispose]()
    const folder = join(parent, `_${randomBytes(3).toString('hex').slice(1)}`)
    await mkdir(folder, { mode: 0o700 })
    removeDefaultAcl(folder)
    return new TrialHost(folder, limits)
  }

  get images(): string {
    return imageFolder(this.#folder)
  }

  /** Starts the slice with the files that the host in `dir` would use. Throws ViolinError. */
  async startSlice(dir: string, isUnjailed: boolean, onEvent: (event: SlicesEvent) => void): Promise<Slice> {
    await writeFile(join(this.#folder, ownerName), JSON.stringify(findProcess(process.pid)))
    const { images } = this
    await buildTiny(join(images, 'tiny'))
    await copyChosenKernel(imageFolder(dir), images)
    const { slice: program } = await copyPrograms(join(this.#folder, 'programs'))
    this.#slices = this.#openSlices({ onEvent, program, runsWithoutJail: () => isUnjailed })
    return this.#slices.ensure(violin, 1, 'doctor')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Without a connection the slice is killed: its machines have nothing to save, and one may hang.
    this.#slices.close()
    await this.#slices.remove(violin)
    await this.#groups.removeAll()
    await rm(this.#folder, { recursive: true, force: true })
  }

  #openSlices(options: Pick<SlicesOptions, 'onEvent' | 'program' | 'runsWithoutJail'>): Slices {
    return new Slices({
      folder: this.#folder,
      self: this.id,
      ports: { first: 0, last: 0 },
      images: this.images,
      generation: 1,
      groups: this.#groups,
      log: silentLog,
      ...options
    })
  }
}

/** Returns whether this user owns a folder and can write it. Root must not run files that another user can replace. */
function isOwnFolder(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    const stats = statSync(path)
    return stats.isDirectory() && stats.uid === process.getuid?.() && (stats.mode & 0o022) === 0
  } catch {
    return false
  }
}

function isAbandoned(folder: string): boolean {
  try {
    if (lstatSync(folder).uid !== process.getuid?.()) return false
    return !isAlive(owner.parse(JSON.parse(readFileSync(join(folder, ownerName), 'utf8'))))
  } catch {
    // The folder is not that of a trial, or its trial is just starting.
    return false
  }
}

/** Copies the kernel that the host's operator built or pulled, if there is one. */
async function copyChosenKernel(from: string, to: string): Promise<void> {
  const kernel = findKernel(from)
  if (kernel === null) return
  for (const path of [relative(from, dirname(kernel)), join('names', kernelImageName)])
    await cp(join(from, path), join(to, path), { recursive: true })
}
