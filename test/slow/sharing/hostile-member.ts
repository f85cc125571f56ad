/**
 * A member with a modified program: it has a valid membership, and sends requests that skip all checks of its
 * own daemon. Arguments: its folder, the address of the other host, the VIOLIN's id. Prints one line of JSON with the
 * answers to each request.
 */
import { once } from 'node:events'
import { errorData, type ErrorData } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import { signRequest } from '#daemon/peers/owner-request.ts'
import { encodeJson } from '#daemon/local/wire.ts'
import { createMesh } from '#mesh/mesh.ts'

const [dir, address, violin] = process.argv.slice(2) as [string, string, ViolinId]
const identity = await loadIdentity(dir)
const mesh = await createMesh({
  hostSeed: identity.hostSeed,
  listen: [],
  meshId: identity.mesh,
  presentation: () => identity.membership,
  admit: () => true,
  knownPeers: () => [],
  mdns: false,
  log: () => {}
})
const target = await mesh.dial([address], AbortSignal.timeout(10_000))
const sealed = (kind: string, request: unknown): ReturnType<typeof signRequest> =>
  signRequest(kind, target, violin, request, identity.mesh, identity.owner)

async function handOff(): Promise<string> {
  const wish = sealed('handoff', { lan: 'lan1', to: null })
  return mesh.request(target, 'handoff', encodeJson(wish), AbortSignal.timeout(10_000)).then(
    () => 'done',
    (error: unknown) => errorData(error).code
  )
}

async function enter(): Promise<string> {
  const stream = await mesh.openStream(target, 'session', AbortSignal.timeout(10_000))
  const request = { violin, entity: 'a', argv: ['hostname'] }
  stream.write(`${JSON.stringify(sealed('session', request))}\n`)
  const decoder = new SessionDecoder()
  let answer = 'ended'
  stream.on('data', (chunk: Buffer) => {
    for (const { type, payload } of decoder.push(chunk)) {
      const text = Buffer.from(payload).toString()
      if (type === sessionFrameType.failed) answer = (JSON.parse(text) as ErrorData).code
      else if (type === sessionFrameType.stdout) answer = `said ${text}`
    }
  })
  await once(stream, 'end')
  return answer
}

const answers = { handoff: await handOff(), session: await enter() }
process.stdout.write(`${JSON.stringify(answers)}\n`)
await mesh.close()
process.exit()
