/** The format of versions and results: JSON, compressed with gzip, whose checksum reveals damage. */
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { namesIn } from '#process/files/read.ts'

export function pack(value: unknown): Promise<Buffer> {
  return promisify(gzip)(JSON.stringify(value))
}

/** Throws ViolinError `store-damaged`. */
export async function readPacked(path: string): Promise<unknown> {
  try {
    return JSON.parse((await promisify(gunzip)(await readFile(path))).toString())
  } catch (error: unknown) {
    const remedy = 'copy it from a restored backup, or remove it'
    throw new ViolinError('store-damaged', `${path} cannot be read: ${reasonOf(error)}`, remedy)
  }
}

/** Returns the names in a folder that begin with a number, in the order of these numbers. */
export async function numberedFiles(folder: string): Promise<string[]> {
  const names = await namesIn(folder)
  return names.filter((name) => /^\d.*\.gz$/.test(name)).toSorted((a, b) => numberOf(a) - numberOf(b))
}

export function numberOf(name: string = '0'): number {
  return Number.parseInt(name, 10)
}
