/** A shell in a temporary folder stands for a machine. */
import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { Duplex, PassThrough } from 'node:stream'
import {
  encodeSessionFrame,
  SessionDecoder,
  sessionFrameType,
  type SessionRequest
} from '#core/base/session.ts'
import { busyboxPath } from '#process/guest-system.ts'

export type Texts = Readonly<Record<string, string>>

/** `run` stands for the folders of VIOLIN in the machine's /run and /dev. */
export function session(run: string, { argv }: SessionRequest): Promise<Duplex> {
  const words = argv.map((word) => word.replace(/^\/(?:run\/violin|dev\/mirrors)\//, `${run}/`))
  const child = spawn(busyboxPath, words, { stdio: ['pipe', 'pipe', 'ignore'] })
  const readable = new PassThrough()
  const writable = new PassThrough()
  const decoder = new SessionDecoder()
  child.stdin.on('error', () => undefined)
  writable.on('data', (chunk: Buffer) => {
    for (const { type, payload } of decoder.push(chunk))
      if (type === sessionFrameType.stdin) child.stdin.write(Buffer.from(payload))
      else child.stdin.end()
  })
  child.stdout.on('data', (data: Buffer) => readable.write(encodeSessionFrame(sessionFrameType.stdout, data)))
  child.on('close', (status) =>
    readable.end(encodeSessionFrame(sessionFrameType.exit, Uint8Array.of(0, 0, 0, status ?? 1)))
  )
  return Promise.resolve(Duplex.from({ readable, writable } as never).on('error', () => undefined))
}

export function write(folder: string, texts: Texts): void {
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
}

export function textsOf(...folders: string[]): Texts {
  return Object.fromEntries(
    folders.flatMap((folder) =>
      readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile() && !entry.name.startsWith('.violin-'))
        .map(({ parentPath, name }) => join(parentPath, name))
        .map((file) => [relative(folder, file), readFileSync(file, 'utf8')])
    )
  )
}

/** Returns the type, mode, path and target of all entries. */
export function listOf(folder: string): string[] {
  const lines = execFileSync('find', ['-mindepth', '1', '-printf', '%y %m %P %l\n'], {
    cwd: folder,
    encoding: 'utf8'
  })
  return lines
    .split('\n')
    .map((line) => line.trim())
    .filter(Boolean)
    .toSorted()
}
