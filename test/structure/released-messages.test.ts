/** Checks that this release reads the messages of the previous one. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { zstdDecompressSync } from 'node:zlib'
import type { Method } from '#api/methods.ts'
import { requests } from '#api/requests.ts'
import { decodeJoinAnswer, parseJoinRequest } from '#core/admission/join.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import { decodeBatch, isLivenessMessage, openMessage } from '#core/liveness/message.ts'
import { isInvalidRecord, verifyRecord } from '#core/records/record.ts'
import { isRenewRequest } from '#core/records/renewal.ts'
import { RecordSet } from '#core/records/set.ts'
import { answerSync } from '#core/records/sync.ts'
import { accessToScopes } from '../core/records/access.ts'
import { contentBytesOf, decodeManifest, imageHashOf } from '#core/spec/image.ts'
import '#daemon/daemon.ts'
import { decodeJson, jsonProtocols } from '#daemon/local/wire.ts'
import type { Protocol } from '#mesh/protocols.ts'
import { sliceAnswers, sliceEvent } from '#slice/status.ts'
import { isDatagram } from '#frame/trunk/datagram.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import { TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'
import { decodeLine } from '#slice/json-lines.ts'
import { allocate } from '#syscalls/libc.ts'
import { crypto } from '../core/admission/keys.ts'
import { decoded, messageFormats, readReleasedMessages } from '../slow/upgrades/messages.ts'
import { openDatagram } from '../slice/forwarder/open-datagram.ts'

const released = readReleasedMessages()

/** Returns the recorded messages of a channel with their names. */
function sent(channel: string): [name: string, bytes: Uint8Array][] {
  const found = Object.entries(released.sent).flatMap(([kind, samples]) => {
    const [of, name = ''] = kind.split(' ')
    return of === channel ? samples.map((one): [string, Uint8Array] => [name, decoded(one)]) : []
  })
  assert.ok(found.length > 0, channel)
  return found
}

test('every format that the last release reads and writes is read', async () => {
  const formats = await messageFormats(join(import.meta.dirname, '../..'))
  assert.deepEqual(formats.map(({ name }) => name).toSorted(), Object.keys(released.formats).toSorted())
  for (const { name, decode } of formats)
    for (const [at, { bytes, isRead }] of released.formats[name]?.entries() ?? [])
      assert.equal(await decode(decoded(bytes)), isRead, `${name}, sample ${at}`)
})

const mesh = released.mesh as PublicKey
const at = released.at as WallTime
const from = 'h1' as HostId

test('requests and answers between daemons of the last release are read', () => {
  const set = new RecordSet({ root: mesh, crypto })
  const access = { ...accessToScopes(['mesh']), allows: () => true }
  /** Protocols that are not JSON. */
  const others: Readonly<Record<string, (bytes: Uint8Array, isQuestion: boolean) => unknown>> = {
    sync: (bytes) => assert.equal(answerSync(set, bytes, at, access).rejected, 0),
    join: (bytes, isQuestion) =>
      isQuestion
        ? assert.ok(isRenewRequest(bytes) || !(parseJoinRequest(bytes, crypto) instanceof ViolinError))
        : assert.equal(decodeJoinAnswer(bytes).kind, 'granted'),
    liveness: (bytes, isQuestion) => assert.ok(!isQuestion || decodeBatch(bytes) !== null)
  }
  for (const channel of ['question', 'answer'] as const)
    for (const [name, bytes] of sent(channel)) {
      const schema = jsonProtocols.get(name as Protocol)?.[channel]
      if (schema === undefined) (others[name] ?? assert.fail(name))(bytes, channel === 'question')
      else if (name !== 'image' || channel === 'question') decodeJson(bytes, schema, from)
    }
  assert.ok(set.size >= 4)
})

test('an image part of the last release has the requested hash', () => {
  const parts = (released.sent['answer image'] ?? []).map((one) => zstdDecompressSync(decoded(one)))
  const requested = (released.sent['question image'] ?? []).map(
    (one) => (JSON.parse(new TextDecoder().decode(decoded(one))) as { image: string }).image
  )
  const manifest = parts.find((part) => requested.includes(imageHashOf(part, crypto))) ?? assert.fail()
  const { entries } = decodeManifest(manifest)
  assert.deepEqual(
    parts.filter((part) => part !== manifest).map((part) => part.length),
    [contentBytesOf(entries)]
  )
})

test('gossip of the last release is read', () => {
  for (const [name, bytes] of sent('gossip')) {
    const read = isLivenessMessage(bytes)
      ? openMessage(bytes, mesh, crypto)
      : verifyRecord(bytes, mesh, crypto)
    assert.ok(read !== null && !isInvalidRecord(read), name)
  }
})

test('requests of the command line and answers of slices of the last release are read', () => {
  for (const [name, bytes] of sent('api')) {
    const { error } = requests[name as Method].safeParse(JSON.parse(new TextDecoder().decode(bytes)))
    assert.equal(error, undefined, name)
  }
  for (const [name, bytes] of sent('slice')) {
    const line = decodeLine(new TextDecoder().decode(bytes)) as { event?: unknown; result?: { contract?: 1 } }
    if (name !== 'result') sliceEvent.parse(line.event)
    else if (line.result?.contract !== undefined) sliceAnswers.hello.parse(line.result)
  }
})

test('sealed datagrams of the last release are opened', () => {
  const memory = allocate(1 << 16)
  const session = new TrunkSession(memory, decodeLine(released.trunk.session) as TrunkSessionParams, 0)
  for (const bytes of released.trunk.datagrams.map(decoded)) {
    const place = 1024
    memory.bytes.set(bytes, place)
    assert.ok(isDatagram(memory.view, place, bytes.length))
    assert.equal(openDatagram(session, place, bytes.length, 1), 100)
  }
  session.close()
})
