/** Decoders of libp2p messages: records, chains, invites, joins, synchronisation, small JSON. */
import { createPatch } from '#core/records/format/patch.ts'
import { deltaToWire } from '#core/records/delta.ts'
import assert from 'node:assert/strict'
import * as z from 'zod'
import { hostIdOf, publicKeyOf } from '#core/admission/host-id.ts'
import { isInvalidChain, maxChainBytes, verifyChain } from '#core/admission/chain.ts'
import {
  verifyGrant,
  answerJoinRequest,
  decodeJoinAnswer,
  encodeJoinAnswer,
  encodeJoinRequest,
  maxJoinBytes,
  parseJoinRequest
} from '#core/admission/join.ts'
import {
  verifyRenewal,
  grantRenewal,
  isRenewRequest,
  encodeRenewRequest,
  checkRenewRequest
} from '#core/records/renewal.ts'
import { linksToWire } from '#core/admission/link.ts'
import { armour, unarmour } from '#core/admission/text.ts'
import { parseToken, encodeToken } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Crypto, HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import {
  decodeBatch,
  encodeBatch,
  maxMessageBytes,
  maxBatchBytes,
  openMessage,
  signRefutation,
  signAccusation
} from '#core/liveness/message.ts'
import { MalformedDataError, decodeCbor, encodeCbor } from '#core/base/cbor.ts'
import {
  type Pointer,
  idPointerKey,
  maxPointerBytes,
  pointerLifeMs,
  signPointer,
  verifyPointer,
  verifyPointerAt
} from '#core/records/pointer.ts'
import { packSpec, unpackSpec } from '#core/records/format/packed-spec.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import {
  type HandoverRecord,
  isInvalidRecord,
  maxRecordBytes,
  signRecord,
  verifyRecord
} from '#core/records/record.ts'
import { confirmEntry } from '#core/records/entries.ts'
import { RecordSet } from '#core/records/set.ts'
import { answerSync, applySync, maxSyncBytes, syncRequest } from '#core/records/sync.ts'
import { accessToScopes } from '../../core/records/access.ts'
import { viewRecords } from '#core/records/view.ts'
import {
  isSignedByAuthor,
  proofOf,
  type RelayedKeyShare,
  relayedHalf,
  signHalf
} from '#daemon/trunks/relayed-key-share.ts'
import { RequestVerifier, signRequest, signedRequest } from '#daemon/peers/owner-request.ts'
import type { Records } from '#daemon/records/records.ts'
import type { Host } from '#daemon/peers/host.ts'
import { knownPeers } from '#daemon/peers/known-peers.ts'
import { createKeyShare } from '#slice/trunks/keys.ts'
import { entityStatus, sliceAnswers, sliceEvent, switchStatus, keyShare } from '#slice/status.ts'
import { decodeJson, encodeJson, maxJsonBytes } from '#daemon/local/wire.ts'
import {
  decodePromotion,
  encodePromotion,
  issueAdminChain,
  verifyPromotion
} from '#core/admission/promotion.ts'
import {
  decodeNetworkAnswer,
  decodeNetworkQuestion,
  encodeNetworkAnswer,
  encodeNetworkQuestion
} from '#core/admission/network-question.ts'
import { handoverFromWire, handoverToWire } from '#core/records/format/handover-body.ts'
import { decodeAppeal, encodeAppeal, isAppealValid, maxAppealBytes } from '#core/records/revocation/appeal.ts'
import { draftHostRevocation } from '#core/records/revocation/drafts.ts'
import { memoryStore } from '../../store/memory-store.ts'
import {
  after,
  crypto,
  dayMs,
  founder,
  invite,
  join,
  root,
  signerFor,
  signerOf,
  start,
  witnessOf
} from '../../core/admission/keys.ts'
import {
  foundingOf,
  entryRecord,
  hostRecord,
  revocation,
  runsRecord,
  setOf,
  specOn,
  violinId,
  violinRecord
} from '../../core/records/records.ts'
import { permanentAdmin, Replica } from '../../core/records/shared.ts'
import { type Target, bytesOf, same, text } from '../target.ts'

const first = founder()
const { token, text: tokenLine } = invite(first, 'fuzz', { slots: 8, addresses: ['/ip4/192.0.2.1/tcp/4780'] })
const second = join(token, 'second', witnessOf(first))
const third = join(token, 'third', witnessOf(second))
const founding = foundingOf(first.owner.publicKey, second.owner.publicKey)
const violin = violinId(founding)
const ids = [first, second, third].map(({ chain }) => chain.host as HostId)
const creator = new Replica(first)
const coOwner = new Replica(third)
creator.sign({ founding, spec: specOn(ids), ended: null })
/** Only hosts that announce `sharedViolins` get these. */
const shared = [
  creator.share(coOwner, 'owner'),
  coOwner.pull(creator).change(specOn(ids.slice(1))),
  permanentAdmin().handOver(coOwner.pull(creator), [first.owner.publicKey])
]
const stated = { name: 'beta', addresses: ['192.168.1.9'], routes: ['192.168.7.0/24'] }
const records = [
  hostRecord(first),
  hostRecord(second, { name: 'beta' }),
  hostRecord(third, { name: 'gamma', left: true }),
  violinRecord(first, founding, specOn(ids)),
  violinRecord(second, founding, null, { version: 2 }),
  runsRecord(second, violin),
  entryRecord(second, {
    violin,
    entry: stated,
    confirmation: confirmEntry(violin, ids[1] as HostId, stated, start, first.signer)
  }),
  entryRecord(third, { violin, entry: 'left', confirmation: null }),
  revocation(third.chain, first),
  revocation(second.chain, null, true)
]

/**
 * Also accepts every signature whose first byte is even, so that code behind the signature checks gets input that
 * no owner signed, like that of a malicious owner.
 */
const gullible: Crypto = {
  sha256: (bytes) => crypto.sha256(bytes),
  verify: (key, bytes, signature) =>
    ((signature[0] as number) & 1) === 0 || crypto.verify(key, bytes, signature)
}

/** Samples with signatures that this verification accepts. */
function evened(bytes: Uint8Array): Uint8Array {
  const even = (node: unknown): unknown => {
    if (node instanceof Uint8Array) {
      const copy = node.slice()
      if (copy.length === 64) copy[0] = 0
      return copy
    }
    return Array.isArray(node) ? node.map(even) : node
  }
  return encodeCbor(even(decodeCbor(bytes, 1 << 20)))
}

/** A record set with this verification, cleared before it grows large. */
function gullibleSet(): RecordSet {
  return new RecordSet({ root: root.publicKey, crypto: gullible })
}

let lied = gullibleSet()

const record = (name: string, judge: Crypto, samples: readonly Uint8Array[], weight: number): Target => ({
  name,
  enters: [
    'core/records/record.ts verifyRecord',
    'core/records/set.ts merge',
    'core/records/format/bodies.ts bodyFromWire',
    'core/records/format/entry-body.ts entryBodyFromWire',
    'core/records/format/role-handover-body.ts roleHandoverFromWire',
    'core/records/format/sharing-body.ts grantTermsFromWire',
    'core/records/format/spec-body.ts specFromWire',
    'core/records/format/sharing-body.ts sharingFromWire',
    'core/records/format/host-list.ts hostsFromWire'
  ],
  form: 'cbor',
  samples,
  maxBytes: maxRecordBytes + 16,
  weight,
  decode(bytes) {
    const opened = verifyRecord(bytes, root.publicKey, judge)
    if (isInvalidRecord(opened)) return false
    same(opened.bytes, bytes)
    assert.ok(bytes.length <= maxRecordBytes)
    if (lied.size > 64) lied = gullibleSet()
    lied.merge(bytes, start)
    viewRecords(lied, after(dayMs))
    return true
  }
})

const packedSpec: Target = {
  name: 'packed specification',
  enters: ['core/records/format/packed-spec.ts unpackSpec', 'core/records/format/packed-spec.ts unpackList'],
  form: 'cbor',
  samples: [encodeCbor(packSpec(specToWire(specOn(ids))))],
  maxBytes: 8_192,
  weight: 2,
  decode(bytes) {
    try {
      specFromWire(unpackSpec(decodeCbor(bytes, 8_192)))
      return true
    } catch (error: unknown) {
      if (!(error instanceof MalformedDataError)) throw error
      return false
    }
  }
}

const chain: Target = {
  name: 'chain',
  enters: [
    'core/admission/chain.ts verifyChain',
    'core/admission/link.ts linksFromWire',
    'core/admission/link.ts readKey'
  ],
  form: 'cbor',
  samples: [first, second, third].flatMap((host) => [
    evened(host.chain.bytes),
    evened(host.ownerChain.bytes)
  ]),
  maxBytes: maxChainBytes + 16,
  weight: 4,
  decode(bytes) {
    const verified = verifyChain(bytes, root.publicKey, gullible)
    if (isInvalidChain(verified)) return false
    same(verified.bytes, bytes)
    same(encodeCbor(linksToWire(verified.links)), bytes)
    return true
  }
}

const cbor: Target = {
  name: 'cbor',
  enters: ['core/base/cbor.ts decodeCbor'],
  form: 'cbor',
  samples: records.map(({ bytes }) => bytes),
  maxBytes: maxRecordBytes + 16,
  weight: 6,
  decode(bytes) {
    try {
      same(encodeCbor(decodeCbor(bytes, maxRecordBytes)), bytes)
      return true
    } catch (error: unknown) {
      if (error instanceof MalformedDataError) return false
      throw error
    }
  }
}

const armoured: Target = {
  name: 'armour',
  enters: ['core/admission/text.ts unarmour'],
  form: 'text',
  samples: [
    bytesOf(tokenLine),
    bytesOf(armour(new Uint8Array(0))),
    bytesOf(`${tokenLine.slice(0, 70)}\n${tokenLine.slice(70)}`)
  ],
  maxBytes: 8192,
  weight: 2,
  decode(bytes) {
    const payload = unarmour(text(bytes))
    if (typeof payload === 'string') return false
    assert.equal(armour(payload), text(bytes).replaceAll(/\s/g, ''))
    return true
  }
}

const keyOf = (seed: Uint8Array): PublicKey => signerOf(seed).publicKey

const invitation: Target = {
  name: 'token',
  enters: ['core/admission/token.ts parseToken'],
  form: 'cbor',
  samples: [evened(unarmour(tokenLine) as Uint8Array)],
  maxBytes: 4096,
  weight: 2,
  decode(bytes) {
    const parsed = parseToken(armour(bytes), gullible, keyOf)
    if (parsed instanceof ViolinError) {
      assert.equal(parsed.code, 'token-malformed')
      return false
    }
    const again = parseToken(encodeToken(parsed), gullible, keyOf)
    assert.ok(!(again instanceof ViolinError))
    assert.deepEqual(again.addresses, parsed.addresses)
    return true
  }
}

const joiner = signerFor('joiner')
const request = encodeJoinRequest(token, signerOf(token.seed), joiner.publicKey, 3, 'delta')

const joinRequests: Target = {
  name: 'join request',
  enters: [
    'core/admission/join.ts parseJoinRequest',
    'core/admission/join.ts answerJoinRequest',
    'core/admission/chain.ts verifyInviteChain'
  ],
  form: 'cbor',
  samples: [request, evened(request)],
  maxBytes: maxJoinBytes + 16,
  weight: 3,
  decode(bytes) {
    const parsed = parseJoinRequest(bytes, gullible)
    const from = parsed instanceof ViolinError ? hostIdOf(joiner.publicKey) : hostIdOf(parsed.host)
    const used = new Map<number, PublicKey>([[3, first.signer.publicKey]])
    const answer = answerJoinRequest(bytes, from, witnessOf(first, used), start, gullible)
    const sent = encodeJoinAnswer(answer)
    assert.ok(sent.length <= maxJoinBytes)
    if (answer.kind !== 'refused') assert.deepEqual(decodeJoinAnswer(sent), answer)
    return answer.kind !== 'refused'
  }
}

const granted = answerJoinRequest(request, hostIdOf(joiner.publicKey), witnessOf(second), start, crypto)

const joinAnswers: Target = {
  name: 'join answer',
  enters: [
    'core/admission/join.ts decodeJoinAnswer',
    'core/admission/join.ts verifyGrant',
    'core/records/renewal.ts verifyRenewal'
  ],
  form: 'cbor',
  samples: [
    encodeJoinAnswer(granted),
    encodeJoinAnswer({ kind: 'granted', chain: second.chain.bytes }),
    encodeJoinAnswer({ kind: 'slot-taken', free: 7 }),
    encodeJoinAnswer({
      kind: 'refused',
      error: { code: 'token-used-up', message: 'the invite is used up', remedy: 'ask for another' }
    })
  ],
  maxBytes: maxJoinBytes + 16,
  weight: 2,
  decode(bytes) {
    const answer = decodeJoinAnswer(bytes)
    if (answer.kind === 'refused') {
      assert.doesNotMatch(answer.error.message + answer.error.remedy, /\p{C}/u)
      return false
    }
    if (answer.kind === 'granted') {
      verifyGrant(token, joiner.publicKey, answer.chain, gullible)
      verifyRenewal(second.chain, answer.chain, gullible)
    }
    return true
  }
}

const renewals: Target = {
  name: 'request to renew',
  enters: ['core/records/renewal.ts checkRenewRequest', 'core/records/renewal.ts isRenewRequest'],
  form: 'cbor',
  samples: [
    encodeRenewRequest(second.chain),
    evened(encodeRenewRequest(third.chain)),
    encodeRenewRequest(first.ownerChain)
  ],
  maxBytes: maxJoinBytes + 16,
  weight: 2,
  decode(bytes) {
    const admin = {
      ...witnessOf(first),
      slotHolder: () => null,
      isCancelled: () => false,
      isLate: () => false,
      isMember: () => true
    }
    const member = checkRenewRequest(bytes, ids[1] as HostId, admin, after(300 * dayMs), gullible)
    const answer = 'path' in member ? grantRenewal(member, admin, after(300 * dayMs), gullible) : member
    assert.ok(encodeJoinAnswer(answer).length <= maxJoinBytes)
    return isRenewRequest(bytes)
  }
}

const adminChain = issueAdminChain(first.chain, first.signer, second.chain, crypto)

const promotions: Target = {
  name: 'promotion',
  enters: ['core/admission/promotion.ts decodePromotion', 'core/admission/promotion.ts verifyPromotion'],
  form: 'cbor',
  samples: [encodePromotion(adminChain)],
  maxBytes: maxJoinBytes,
  weight: 1,
  decode(bytes) {
    const offered = decodePromotion(bytes)
    return offered !== null && verifyPromotion(second.chain, offered, gullible) !== null
  }
}

const networkQuestions: Target = {
  name: 'question about a private network',
  enters: ['core/admission/network-question.ts decodeNetworkQuestion'],
  form: 'cbor',
  samples: [
    encodeNetworkQuestion({ joinRequest: Uint8Array.of(1), invitedTo: 'ab'.repeat(12), ip: '10.84.3.7' })
  ],
  maxBytes: maxJoinBytes,
  weight: 1,
  decode: (bytes) => decodeNetworkQuestion(bytes) !== null
}

const networkAnswers: Target = {
  name: 'answer about a private network',
  enters: ['core/admission/network-question.ts decodeNetworkAnswer'],
  form: 'cbor',
  samples: [encodeNetworkAnswer({ name: 'home', subnet: '10.84.3.0/24', ipv6: 'fd00:1::/64' })],
  maxBytes: maxJoinBytes,
  weight: 1,
  decode(bytes) {
    const answer = decodeNetworkAnswer(bytes)
    return answer !== null && !(answer instanceof Error)
  }
}

const revoker = { set: setOf([]), signer: root, chain: null, self: second.chain.subject, now: start }
const overruling = draftHostRevocation(
  { key: first.chain.subject, chain: first.chain, andBelow: false },
  revoker,
  { chains: [second.chain], keys: [] }
).map((draft) => signRecord(draft, root.publicKey, root, crypto))
const disputed = setOf([revocation(second.chain, first)])

const appeals: Target = {
  name: 'appeal',
  enters: ['core/records/revocation/appeal.ts decodeAppeal'],
  form: 'cbor',
  samples: [encodeAppeal(second.chain, overruling)],
  maxBytes: maxAppealBytes,
  weight: 1,
  decode(bytes) {
    const appeal = decodeAppeal(bytes)
    return appeal !== null && isAppealValid(appeal, ids[1] as HostId, disputed, start)
  }
}

const handovers: Target = {
  name: 'handover',
  enters: ['core/records/format/handover-body.ts handoverFromWire'],
  form: 'cbor',
  samples: overruling.flatMap(({ kind, ...record }) =>
    kind === 'handover' ? [encodeCbor(handoverToWire((record as HandoverRecord).body))] : []
  ),
  maxBytes: maxRecordBytes,
  weight: 1,
  decode(bytes) {
    try {
      return handoverFromWire(decodeCbor(bytes, maxRecordBytes)).key.length === 64
    } catch (error) {
      if (error instanceof MalformedDataError) return false
      throw error
    }
  }
}

const mesh = setOf(records.slice(0, 6))
const behind = setOf(records.slice(0, 2))
const scopes = ['mesh', violin] as const
const opening = syncRequest(mesh, scopes, start)
const reply = answerSync(behind, opening, start, accessToScopes(scopes)).answer
const further = applySync(mesh, reply, start, accessToScopes(scopes)).next

/** The opening of release 0.6.0. */
const [, , ranges] = decodeCbor(opening, maxSyncBytes) as [number, number, unknown[][]]
const formerOpening = encodeCbor([2, start, ranges.map((range) => [...range, 3]), []])
const deltas = mesh
  .entries(violin)
  .filter(({ kind }) => kind === 'violin')
  .map(({ author, hash, bytes }) =>
    deltaToWire({
      kind: 'violin',
      author,
      violin,
      base: hash.slice(0, 32),
      patches: [createPatch(bytes, bytes)]
    })
  )

const reconciliation: Target = {
  name: 'reconciliation',
  enters: [
    'core/records/sync.ts answerSync',
    'core/records/sync.ts applySync',
    'core/records/format/bodies.ts readViolin'
  ],
  form: 'cbor',
  samples: [
    opening,
    reply,
    formerOpening,
    encodeCbor([3, start, [], [], deltas]),
    ...(further === null ? [] : [further])
  ],
  maxBytes: 32 * 1024,
  weight: 4,
  decode(bytes) {
    try {
      const { answer } = answerSync(behind, bytes, start, {
        allows: () => true,
        wants: () => false,
        provesHolder: () => true
      })
      assert.ok(answer.length <= maxSyncBytes)
      applySync(behind, bytes, start, { allows: () => true, wants: () => false, provesHolder: () => true })
      return true
    } catch (error: unknown) {
      if (error instanceof ViolinError && error.code === 'refused') return false
      throw error
    }
  }
}

const pointer = signPointer(
  {
    founding,
    name: 'figure2',
    hosts: ids,
    version: 1,
    issuedAt: start,
    expiresAt: (start + pointerLifeMs) as WallTime
  },
  first.ownerChain,
  first.owner
) as Uint8Array

const pointers: Target = {
  name: 'pointer',
  enters: ['core/records/pointer.ts verifyPointer', 'core/records/pointer.ts verifyPointerAt'],
  form: 'cbor',
  samples: [evened(pointer)],
  maxBytes: maxPointerBytes + 16,
  weight: 1,
  decode(bytes) {
    const read = verifyPointer(bytes, root.publicKey, gullible)
    if (read === null) return false
    const key = idPointerKey(read.violin)
    const at = (now: number): Pointer | null =>
      verifyPointerAt(key, bytes, root.publicKey, now as WallTime, gullible)
    assert.equal(at(read.expiresAt), null)
    assert.equal(at(read.issuedAt) === null, read.chain.endsAt <= read.issuedAt)
    return true
  }
}

const shapes = {
  entity: entityStatus,
  switch: switchStatus,
  half: keyShare,
  event: sliceEvent,
  hello: sliceAnswers.hello,
  handoff: sliceAnswers.handoff,
  sealed: signedRequest,
  relayed: relayedHalf
}
const entity = {
  name: 'vhost1',
  state: 'running',
  reason: '',
  bootMs: 1,
  nics: [{ name: 'eth0', lan: 'lan1', mac: '02:00:00:00:00:01', up: true }]
}
const vswitch = { lan: 'lan1', active: ids[0], standby: null, term: 3 }
const half = { publicKey: 'ab'.repeat(32), index: 7, candidates: [{ ip: '192.0.2.1', port: 4790 }] }
const sealed = signRequest(
  'handoff',
  ids[0] as HostId,
  violin,
  { lan: 'lan1', to: null },
  root.publicKey,
  first.owner
)
const hybrid = createKeyShare(half.candidates, null).half
const relayed = [
  { half: null, answers: proofOf('ab'.repeat(32), ids[0] as HostId) },
  { half: hybrid, answers: null }
].map((content) =>
  signHalf({ violin, from: ids[0] as HostId, to: ids[1] as HostId, ...content }, first.owner)
)

const json: Target = {
  name: 'JSON between daemons',
  enters: [
    'daemon/local/wire.ts decodeJson',
    'store/codecs.ts parseJsonBytes',
    'core/base/json.ts parseJson'
  ],
  form: 'json',
  samples: [
    entity,
    vswitch,
    half,
    hybrid,
    createKeyShare([], hybrid).half,
    { kind: 'entity', entity },
    { kind: 'switch', status: vswitch },
    { kind: 'trunk-wanted', peer: ids[1] },
    { kind: 'tap-wanted', entity: 'a', nic: 'eth0', mac: '02:00:00:00:00:01', mtu: 1500 },
    {
      contract: 1,
      pid: 1,
      version: 1,
      port: 1,
      memoryBytes: 1,
      entities: [entity],
      switches: [vswitch],
      trunks: []
    },
    { active: ids[0], term: 1 },
    sealed,
    ...relayed
  ].map(encodeJson),
  maxBytes: maxJsonBytes + 16,
  weight: 4,
  decode(bytes) {
    let taken = false
    for (const shape of Object.values(shapes)) {
      try {
        const value = decodeJson<unknown>(bytes, shape as never, () => 'peer')
        // An accepted value must be accepted again after encoding.
        decodeJson<unknown>(encodeJson(value), shape as never, () => 'peer')
        if (shape === relayedHalf) isSignedByAuthor(value as RelayedKeyShare)
        taken = true
      } catch (error: unknown) {
        if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
      }
    }
    return taken
  }
}

const guard = (): RequestVerifier =>
  new RequestVerifier(
    ids[0] as HostId,
    {
      set: { root: root.publicKey },
      view: {
        violins: new Map([[violin, { spec: specOn(ids), founding, name: 'figure2', ownerHost: ids[0] }]]),
        members: new Map(),
        revoked: new Set()
      }
    } as unknown as Records
  )

const ownerRequests: Target = {
  name: 'owner request',
  enters: ['daemon/peers/owner-request.ts RequestVerifier'],
  form: 'json',
  samples: [encodeJson(sealed)],
  maxBytes: 4096,
  weight: 1,
  decode(bytes) {
    try {
      const shaped = decodeJson(bytes, signedRequest, () => 'peer')
      guard().verify('handoff', shaped, z.unknown(), { host: ids[0] as HostId, needs: 'owner' })
      return true
    } catch (error: unknown) {
      if (error instanceof ViolinError) return false
      throw error
    }
  }
}

const noRecords = {
  set: mesh,
  view: { members: new Map(), violins: new Map(), revoked: new Map() },
  membership: { hasLeft: () => false, revokedAmong: () => new Set() }
} as unknown as Records

const self = { identity: { id: ids[0] as HostId }, addresses: [] } as unknown as Host

const stored: Target = {
  name: 'remembered addresses',
  enters: ['daemon/peers/known-peers.ts knownPeers'],
  form: 'json',
  samples: [encodeJson(['/ip4/192.0.2.1/tcp/4780'])],
  maxBytes: 4096,
  weight: 1,
  decode(bytes) {
    const store = memoryStore(new Map([['peers', new Map([[ids[1] as string, bytes]])]]))
    const [peer] = knownPeers(self, noRecords, store)
    for (const address of peer?.addresses ?? []) assert.equal(typeof address, 'string')
    return (peer?.addresses.length ?? 0) > 0
  }
}

const names: Target = {
  name: 'host id',
  enters: ['core/admission/host-id.ts publicKeyOf'],
  form: 'text',
  samples: ids.map((id) => bytesOf(id)),
  maxBytes: 256,
  weight: 4,
  decode(bytes) {
    const key = publicKeyOf(text(bytes))
    if (key === null) return false
    assert.equal(hostIdOf(key), text(bytes))
    return true
  }
}

const refutation = signRefutation(second.signer, 3, root.publicKey)
const suspicions = [null, refutation].map((known) =>
  signAccusation(first.signer, ids[1] as HostId, known, 1, root.publicKey)
)

const deaths: Target = {
  name: 'word of life and death',
  enters: ['core/liveness/message.ts openMessage', 'core/liveness/message.ts decodeBatch'],
  form: 'cbor',
  samples: [
    refutation.bytes,
    ...suspicions.map(({ bytes }) => bytes),
    ...[refutation, ...suspicions].map(({ bytes }) => evened(bytes)),
    encodeBatch({ published: true, messages: [refutation.bytes, ...suspicions.map(({ bytes }) => bytes)] })
  ],
  maxBytes: maxBatchBytes + 16,
  weight: 6,
  decode(bytes) {
    const batch = decodeBatch(bytes)
    if (batch !== null) {
      same(encodeBatch(batch), bytes)
      return true
    }
    const message = openMessage(bytes, root.publicKey, gullible)
    if (message === null) return false
    same(message.bytes, bytes)
    assert.ok(bytes.length <= maxMessageBytes)
    return true
  }
}

export const controlPlane: readonly Target[] = [
  record(
    'record',
    crypto,
    records.map(({ bytes }) => bytes),
    4
  ),
  record(
    'record of a liar',
    gullible,
    [...records, ...shared].map(({ bytes }) => evened(bytes)),
    8
  ),
  packedSpec,
  chain,
  cbor,
  armoured,
  invitation,
  joinRequests,
  joinAnswers,
  renewals,
  promotions,
  networkQuestions,
  networkAnswers,
  appeals,
  handovers,
  reconciliation,
  pointers,
  json,
  ownerRequests,
  stored,
  deaths,
  names
]
