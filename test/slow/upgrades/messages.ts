/** The decoders of messages in the source of either release. */
import { join } from 'node:path'
import type { Target } from '../../fuzz/target.ts'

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
