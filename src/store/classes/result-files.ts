/** Reads `results/STUDENT` of a class. The daemon writes each file there once. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Result, WorkFile } from '#core/class/results.ts'
import { numberedFiles, pack, readPacked } from './packed.ts'

const resultSuffix = '.json.gz'
const workSuffix = '.work.gz'

export function resultsFolder(classFolder: string, student: string): string {
  return join(classFolder, 'results', student)
}

/** Returns the files of a result by name. It exists once the last of them does. */
export async function filesOfResult(
  result: Result,
  work: readonly WorkFile[]
): Promise<Map<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>()
  const texts = work.map(({ path, data }) => ({ path, text: Buffer.from(data).toString('latin1') }))
  if (work.length > 0) files.set(stemOf(result) + workSuffix, await pack(texts))
  return files.set(stemOf(result) + resultSuffix, await pack(result))
}

/** Its methods throw ViolinError `store-damaged`. */
export class ResultFiles {
  readonly #folder: string
  readonly #known = new Map<string, Result>()

  constructor(classFolder: string) {
    this.#folder = classFolder
  }

  /** Returns the results of a student, oldest first. */
  async list(student: string): Promise<Result[]> {
    const folder = resultsFolder(this.#folder, student)
    const results: Result[] = []
    for (const name of (await numberedFiles(folder)).filter((one) => one.endsWith(resultSuffix))) {
      const path = join(folder, name)
      const result = this.#known.get(path) ?? ((await readPacked(path)) as Result)
      this.#known.set(path, result)
      results.push(result)
    }
    return results
  }

  async countHandIns(student: string): Promise<number> {
    const names = await numberedFiles(resultsFolder(this.#folder, student))
    return names.filter((name) => name.endsWith(`hand-in${resultSuffix}`)).length
  }

  hasWork(student: string, result: Result): boolean {
    return existsSync(this.#workPath(student, result))
  }

  async workOf(student: string, result: Result): Promise<WorkFile[]> {
    if (!this.hasWork(student, result)) return []
    const texts = (await readPacked(this.#workPath(student, result))) as { path: string; text: string }[]
    return texts.map(({ path, text }) => ({ path, data: Buffer.from(text, 'latin1') }))
  }

  #workPath(student: string, result: Result): string {
    return join(resultsFolder(this.#folder, student), stemOf(result) + workSuffix)
  }
}

/** With the time, no name returns when a later student gets the same id. */
function stemOf({ number, atMs, kind }: Result): string {
  return `${number}-${atMs}-${kind}`
}
