/**
 * Release 0.3.0 packed the folders of a checkpoint with tar, and its disks as blocks. This step writes the new archive beside
 * the old one, then its hash into `part.json`, and then renames it.
 */
import { createHash } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import * as z from 'zod'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { renameDurably, replaceFile } from '#process/durable.ts'
import { ScratchTree } from './scratch-tree.ts'
import { type HostFolder, pathsIn, readJson, type Step, writeWhole } from './step.ts'

const listName = 'part.json'
const archiveList = z.array(
  z.looseObject({ entity: z.string(), kind: z.string(), bytes: z.number(), sha256: z.string() })
)
const tar = { list: '/busybox tar -tv --numeric-owner', extract: '/busybox tar -x --numeric-owner' }
/** A packed disk is its size, followed by blocks. Each block follows its offset, and holes are left out. */
const blockBytes = 64 * 1_024
const numberBytes = 8

export const packedCheckpoints: Step = {
  subject: 'the checkpoints',
  async run(folder) {
    for (const violin of await pathsIn(join(folder.dir, 'checkpoints')))
      for (const part of await pathsIn(violin)) await convertPart(folder, part)
    for (const item of await pathsIn(join(folder.dir, 'trash')))
      if (await isCheckpoint(item)) await convertPart(folder, join(item, 'files/content'))
  }
}

async function isCheckpoint(item: string): Promise<boolean> {
  return z.object({ kind: z.literal('checkpoint') }).safeParse(await readJson(join(item, 'item.json')))
    .success
}

async function convertPart({ dir, log, postpone }: HostFolder, part: string): Promise<void> {
  const archives = archiveList.safeParse(await readJson(join(part, listName))).data ?? []
  for (const archive of archives) {
    const path = join(part, `${archive.entity}.${archive.kind}`)
    const next = `${path}.new`
    const format = await formatOf(path)
    if (format === null) continue
    if ((await digestOf(path)).sha256 === archive.sha256) {
      log.info('converting a checkpoint', { path })
      const problem = await repack(dir, path, format, next)
      if (problem !== null) {
        postpone(path, problem)
        continue
      }
      // Release 0.6.0 recognises the new format by `isTree`.
      Object.assign(archive, await digestOf(next), { isTree: true })
      await replaceFile(join(part, listName), JSON.stringify(archives))
    } else if (!existsSync(next) || (await digestOf(next)).sha256 !== archive.sha256) {
      log.warn('damaged checkpoint not converted', { path })
      continue
    }
    await renameDurably(next, path)
  }
}

/** Returns null, or why this host cannot write `next`. */
async function repack(
  dir: string,
  path: string,
  format: 'tar' | 'disk',
  next: string
): Promise<Diagnosis | null> {
  await using tree = await ScratchTree.create(dir)
  if (format === 'disk') await tree.writeDisk((disk) => writeBlocks(path, disk))
  const problem = format === 'tar' ? await tree.unpack(tar, () => createReadStream(path)) : null
  if (problem === null) await writeWhole(next, 0o600, tree.pack())
  return problem
}

/** Returns null if an archive is missing or has neither of the old formats. */
async function formatOf(path: string): Promise<'tar' | 'disk' | null> {
  if (!existsSync(path)) return null
  const start = await buffer(createReadStream(path, { end: 511 }))
  // A stream of copy-tree begins with the length of a frame, and the type of a folder or a file.
  if (/^8080(?:01|02)$/.test(start.toString('hex', 4, 7))) return null
  return start.toString('latin1', 257, 262) === 'ustar' ? 'tar' : 'disk'
}

async function digestOf(path: string): Promise<{ readonly bytes: number; readonly sha256: string }> {
  const hash = createHash('sha256')
  const input = createReadStream(path)
  for await (const chunk of input as AsyncIterable<Buffer>) hash.update(chunk)
  return { bytes: input.bytesRead, sha256: hash.digest('hex') }
}

async function writeBlocks(archivePath: string, diskPath: string): Promise<void> {
  await using archive = await open(archivePath)
  await using disk = await open(diskPath, 'r+')
  const entry = Buffer.alloc(numberBytes + blockBytes)
  await archive.read(entry, 0, numberBytes)
  const size = Number(entry.readBigUInt64BE())
  while ((await archive.read(entry, 0, entry.length)).bytesRead > 0) {
    const offset = Number(entry.readBigUInt64BE())
    for (let done = 0; done < blockBytes;)
      done += (await disk.write(entry, numberBytes + done, blockBytes - done, offset + done)).bytesWritten
  }
  await disk.truncate(size)
}
