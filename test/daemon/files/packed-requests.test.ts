/** A host answers a request for an archive of cpio or tar with an error, never with "no files". */
import assert from 'node:assert/strict'
import { Duplex, duplexPair } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import { KeptHandover } from '#daemon/files/kept-handover.ts'
import { MachineFiles } from '#daemon/files/machine-files.ts'
import { sessionOutput } from '#daemon/files/machine-streams.ts'
import { SentFiles } from '#daemon/files/sent-files.ts'

const violin = 'a'.repeat(64)
const spec = { entities: [{ name: 'm', hosts: ['peer'], keptSince: 1 }] }
const refusal = { message: /tree/i }

/** Sends a request of another host, and reads the answer. */
async function ask(Server: new (parts: never) => object, request: object): Promise<void> {
  const [client, server] = duplexPair()
  const session = (): Duplex => Duplex.from([encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4))])
  const view = { violins: new Map([[violin, { spec }]]), members: new Map([['peer', {}]]) }
  const serveStream = (_name: string, serve: (stream: Duplex, from: string) => void): void =>
    serve(server, 'peer')
  // oxlint-disable-next-line no-new -- The server registers with the mesh.
  new Server({
    mesh: { serve() {}, serveStream },
    records: { view, runsOfHolders: () => [] },
    slices: { get: () => ({ session }) },
    specOf: () => spec,
    sentFiles: new SentFiles()
  } as never)
  client.write(`${JSON.stringify({ violin, entity: 'm', ...request })}\n`)
  await buffer(sessionOutput(client, 1_000))
}

test('a request for a packed move or snapshot is refused', async () => {
  await assert.rejects(ask(MachineFiles, { startsWith: 'b'.repeat(64) }), refusal)
  await assert.rejects(ask(MachineFiles, {}), refusal)
})

test('a request for packed kept files is refused', async () => {
  await assert.rejects(ask(KeptHandover, { since: 1, transfer: 'c'.repeat(16), claim: 2 }), refusal)
})
