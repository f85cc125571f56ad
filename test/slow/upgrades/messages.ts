/** Messages of the last release, as `released-messages.json` has them, and the decoders of either release. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Target } from '../../fuzz/target.ts'

/** All bytes are in base64. */
export interface ReleasedMessages {
  /** The mesh of the hosts that sent them, and when, ms since 1970. */
  readonly mesh: string
  readonly at: number
  /** Samples of each format that has a decoder for fuzzing. `isRead`: the release itself accepts it. */
  readonly formats: Readonly<Record<string, readonly { readonly bytes: string; readonly isRead: boolean }[]>>
  /** What two hosts and their command line sent, by channel and name. */
  readonly sent: Readonly<Record<string, readonly string[]>>
  /** Sealed datagrams, and the receiver's session as a line of slice control. */
  readonly trunk: { readonly session: string; readonly datagrams: readonly string[] }
}

export function readReleasedMessages(): ReleasedMessages {
  return JSON.parse(
    readFileSync(join(import.meta.dirname, 'released-messages.json'), 'utf8')
  ) as ReleasedMessages
}

export function decoded(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'base64'))
}

/** The formats between hosts; their samples contain no fresh keys and do not expire. */
const names = [
  'record',
  'chain',
  'token',
  'join request',
  'join answer',
  'request to renew',
  'reconciliation',
  'JSON between daemons',
  'word of life and death',
  'host id',
  'election message',
  'control items',
  'rekey',
  'frames of a trunk',
  'rekeying of a session',
  'liveness message',
  'told of lives',
  'session frames',
  'control line of a slice',
  'request of the API'
]

/** Returns the decoders in the source of a release, with samples that its own encoders make. */
export async function messageFormats(folder: string): Promise<readonly Target[]> {
  const files = ['control-plane', 'data-plane', 'liveness', 'local']
  const modules = await Promise.all(
    files.map((file) => import(join(folder, 'test/fuzz/targets', `${file}.ts`)) as Promise<object>)
  )
  const targets = modules.flatMap((module) => Object.values(module).flat() as Target[])
  return names.map((name) => {
    const target = targets.find((one) => one.name === name)
    if (target === undefined) throw new Error(`${folder} has no decoder of ${name}`)
    return target
  })
}
