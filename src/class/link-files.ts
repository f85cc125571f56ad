/**
 * Stores each link of a class in a file that is named by the hash of its token. So the server finds a link without
 * comparing secrets or keeping a copy, and a withdrawal needs no free space.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'
import { type Link, nextLink } from '#core/class/links.ts'
import { makeFolder, removeFile, replaceFile } from '#process/durable.ts'
import { randomToken } from '#client/base/random-token.ts'
import { cannotWrite } from '#client/base/user-file.ts'

const stored: z.ZodType<Link> = z.object({
  token: z.string(),
  holder: z.string().nullable(),
  expiresMs: z.number(),
  canManage: z.literal(true).exactOptional()
})

export class LinkFiles {
  readonly #folder: string

  constructor(classFolder: string) {
    this.#folder = join(classFolder, 'links')
  }

  /** Returns the link with a token, also an expired one; null: there is none. */
  find(token: string): Promise<Link | null> {
    return readLink(this.#pathOf(token))
  }

  async list(): Promise<Link[]> {
    const names = existsSync(this.#folder) ? await readdir(this.#folder) : []
    const links: Link[] = []
    for (const name of names.filter((one) => one.endsWith('.json'))) {
      const link = await readLink(join(this.#folder, name))
      if (link !== null) links.push(link)
    }
    return links
  }

  /** Returns a valid link for each holder, and how many of them are new. Throws ViolinError. */
  async issue(
    holders: readonly Link['holder'][],
    nowMs: number,
    validMs?: number
  ): Promise<{ readonly links: readonly Link[]; readonly created: number }> {
    const before = await this.list()
    const links = holders.map((holder) => nextLink(before, { holder, token: randomToken() }, nowMs, validMs))
    try {
      await makeFolder(this.#folder, 0o700)
      for (const link of links.filter((one) => !before.includes(one)))
        await replaceFile(this.#pathOf(link.token), `${JSON.stringify(link)}\n`, 0o600)
      for (const { token } of before.filter(({ expiresMs }) => expiresMs <= nowMs))
        await removeFile(this.#pathOf(token))
    } catch (error: unknown) {
      throw cannotWrite(this.#folder, error)
    }
    const known = new Set(before.map(({ token }) => token))
    return { links, created: links.filter(({ token }) => !known.has(token)).length }
  }

  /** Removes the links of the chosen holders, and returns them. */
  async withdraw(isChosen: (holder: Link['holder']) => boolean): Promise<readonly Link[]> {
    const links = (await this.list()).filter(({ holder }) => isChosen(holder))
    for (const { token } of links) await removeFile(this.#pathOf(token))
    return links
  }

  #pathOf(token: string): string {
    return join(this.#folder, `${createHash('sha256').update(token).digest('hex')}.json`)
  }
}

/** Throws if a file exists but cannot be read, because a withdrawal must not skip it. */
async function readLink(path: string): Promise<Link | null> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return ''
    throw error
  })
  return stored.safeParse(parseJson(text)).data ?? null
}
