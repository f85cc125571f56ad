/** Agreement on trunks: directly, and between hosts that a third one relays for. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { hostIdOf } from '#core/admission/host-id.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, Signer, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { Mesh } from '#mesh/contract.ts'
import {
  isSignedByAuthor,
  nonceLifetimeMs,
  proofOf,
  type RelayedKeyShare,
  RelayedHalfGuard,
  signHalf
} from '#daemon/trunks/relayed-key-share.ts'
import { signerOf } from '#daemon/local/crypto.ts'
import type { Records } from '#daemon/records/records.ts'
import type { Slices } from '#daemon/slices/slices.ts'
import type { DatagramRelay } from '#daemon/relay/datagram-relay.ts'
import { TrunkAgreement } from '#daemon/trunks/trunks.ts'
import { encodeJson, parseJsonBytes } from '#daemon/local/wire.ts'
import { createKeyShare } from '#slice/trunks/keys.ts'
import type { KeyShare } from '#slice/status.ts'

const violin = 'ab'.repeat(32) as ViolinId
const { signal } = new AbortController()

interface Joined {
  readonly peer: HostId
  readonly half: KeyShare
}

/** A host with its agreement, and the hosts that are connected to it. */
class Host implements Disposable {
  readonly signer: Signer = signerOf(randomBytes(32))
  readonly id: HostId = hostIdOf(this.signer.publicKey)
  readonly near = new Set<Host>()
  readonly joined: Joined[] = []
  readonly offered: KeyShare[] = []
  /** Changes a message that this host relays. */
  change: (message: RelayedKeyShare) => RelayedKeyShare = (message) => message
  /** Messages that this host relayed, with their receivers. */
  readonly relayed: { readonly to: Host; readonly message: RelayedKeyShare }[] = []
  readonly serves = new Map<string, Parameters<Mesh['serve']>[2]>()
  /** The reasons of its failed agreements. */
  readonly failures: string[] = []
  relays = true
  /** The others have the host's record. */
  hasRecord = true
  #agreement: TrunkAgreement | null = null

  start(all: readonly Host[]): void {
    const mesh: Pick<Mesh, 'isMember' | 'request' | 'serve' | 'on' | 'members' | 'useTrunks' | 'nameOf'> = {
      nameOf: (peer) => `host${all.findIndex(({ id }) => id === peer)}`,
      useTrunks: () => undefined,
      isMember: (peer) => [...this.near].some(({ id }) => id === peer),
      members: () => [...this.near].map(({ id }) => id),
      serve: (protocol, _options, handler) => void this.serves.set(protocol, handler),
      on: () => () => undefined,
      request: async (peer, protocol, body) => {
        const to = [...this.near].find(({ id }) => id === peer)
        if (to === undefined) throw new Error('not connected')
        const message = parseJsonBytes(body) as RelayedKeyShare
        if (protocol !== 'trunk-by' || message.from === this.id) return to.handle(protocol, body, this)
        const changed = this.change(message)
        this.relayed.push({ to, message: changed })
        return to.handle(protocol, encodeJson(changed), this)
      }
    }
    const slice = {
      violin,
      hasTrunkTo: () => false,
      call: async (method: 'status' | 'trunkJoin' | 'trunkRenew', joined: Joined) => {
        if (method === 'trunkJoin') this.joined.push({ peer: joined.peer, half: joined.half })
        return { trunks: this.joined.map(({ peer }) => ({ peer })) }
      },
      createKeyShare: async (_peer: HostId, answers: KeyShare | null) => {
        const { half } = createKeyShare([{ ip: '10.0.0.1', port: 4790 }], answers)
        this.offered.push(half)
        return half
      }
    }
    const spec = { lans: [{ name: 'lan', hosts: all.map(({ id }) => id) }], entities: [] }
    const recordOf = (id: HostId): unknown => {
      const host = all.find((other) => other.id === id)
      return host?.hasRecord === true ? { body: { addresses: [] } } : undefined
    }
    const view = { violins: new Map([[violin, { spec }]]), members: { get: recordOf } }
    this.#agreement = new TrunkAgreement({
      connect: () => undefined,
      connectNow: () => Promise.resolve(),
      mayProbe: () => true,
      isAwaited: () => false,
      slowdown: () => 1,
      self: this.id,
      signer: this.signer,
      records: {
        view,
        membership: { revokedAmong: () => [] },
        excludedAmong: () => [],
        now: Date.now()
      } as unknown as Records,
      slices: { get: () => slice, all: () => [slice] } as unknown as Slices,
      mesh: mesh as Mesh,
      // These hosts have no daemons that forward datagrams.
      relay: {} as DatagramRelay,
      relays: () => this.relays,
      log: { ...silentLog, debug: (_, fields) => void this.failures.push(String(fields?.['reason'])) }
    })
  }

  /** Handles a request as the mesh does. */
  async handle(protocol: string, body: Uint8Array, from: Host): Promise<Uint8Array> {
    const serve = this.serves.get(protocol)
    assert.ok(serve !== undefined)
    return serve(body, from.id, signal)
  }

  want(peer: Host): void {
    this.#agreement?.want(violin, peer.id)
  }

  async sendWithoutNonce(peer: Host, relay: Host, half: KeyShare | null): Promise<RelayedKeyShare> {
    const content = { violin, from: this.id, to: peer.id, half, answers: null }
    const body = encodeJson(signHalf(content, this.signer))
    return parseJsonBytes(await relay.handle('trunk-by', body, this)) as RelayedKeyShare
  }

  [Symbol.dispose](): void {
    this.#agreement?.close()
  }
}

interface Apart {
  /** The host that offers first, and the one that requests that. */
  readonly offers: Host
  readonly asks: Host
  readonly relay: Host
}

/** Returns two hosts and a third that both are connected to. */
function apart(stack: DisposableStack): Apart {
  const all = [new Host(), new Host(), new Host()]
  const [relay, ...others] = all as [Host, Host, Host]
  const [offers, asks] = others.toSorted((a, b) => (a.id < b.id ? -1 : 1)) as [Host, Host]
  for (const host of others) {
    host.near.add(relay)
    relay.near.add(host)
  }
  for (const host of all) stack.use(host).start(all)
  return { offers, asks, relay }
}

async function until(done: () => boolean): Promise<void> {
  while (!done()) await new Promise((resolve) => setImmediate(resolve))
}

/** Resolves after everything that waits for promises only. */
async function rest(): Promise<void> {
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve))
}

/** Checks that both hosts joined one session, with ML-KEM. */
function agreed({ offers, asks }: Apart): void {
  assert.deepEqual(offers.joined, [{ peer: asks.id, half: asks.offered[0] }])
  assert.deepEqual(
    asks.joined.map(({ peer, half }) => [peer, half.publicKey]),
    [[offers.id, offers.offered[0]?.publicKey]]
  )
  for (const { joined } of [offers, asks]) assert.ok(joined[0]?.half.kem !== undefined)
}

const both = ['offers', 'asks'] as const

test('agrees with a host whose record has not come yet', async () => {
  using stack = new DisposableStack()
  const hosts = apart(stack)
  for (const host of Object.values(hosts)) host.hasRecord = false
  hosts.offers.want(hosts.asks)
  await until(() => hosts.offers.joined.length === 1)
  agreed(hosts)
})

for (const first of both) {
  test(`hosts that do not reach each other agree through a relay, whichever wants it: ${first}`, async () => {
    using stack = new DisposableStack()
    const hosts = apart(stack)
    hosts[first].want(first === 'offers' ? hosts.asks : hosts.offers)
    await until(() => hosts.offers.joined.length === 1)
    agreed(hosts)
  })
}

test('connected hosts agree directly', async () => {
  using stack = new DisposableStack()
  const hosts = apart(stack)
  const { offers, asks } = hosts
  offers.near.add(asks)
  asks.near.add(offers)
  asks.want(offers)
  await until(() => offers.joined.length === 1)
  agreed(hosts)
})

test('halves that a relay replays change nothing', async () => {
  using stack = new DisposableStack()
  const hosts = apart(stack)
  const { offers, asks, relay } = hosts
  asks.want(offers)
  await until(() => offers.joined.length === 1)
  // Another host of the VIOLIN may have intercepted it.
  for (const by of [relay, new Host()]) {
    for (const { to, message } of relay.relayed.slice())
      for (let i = 0; i < 3; i++)
        await to.handle('trunk-by', encodeJson(message), by).catch((error: unknown) => {
          assert.ok(error instanceof ViolinError, String(error))
        })
    await rest()
  }
  agreed(hosts)
  assert.deepEqual([offers.offered.length, asks.offered.length], [1, 1])
})

test('ignores a half without a nonce, also from a host whose record has not come yet', async () => {
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  offers.hasRecord = false
  assert.equal((await offers.sendWithoutNonce(asks, relay, createKeyShare([], null).half)).half, null)
  assert.deepEqual(asks.joined, [])
})

test('a relay cannot downgrade two hosts to an agreement without ML-KEM or nonces', async () => {
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  const content = { violin, from: asks.id, to: offers.id, half: null, answers: null }
  const handle = relay.handle.bind(relay)
  // The relay pretends not to know ML-KEM, and then nonces, with an old answer that the peer signed.
  relay.handle = async (protocol, body, from) => {
    if ((parseJsonBytes(body) as RelayedKeyShare).half?.kem === undefined) return handle(protocol, body, from)
    throw new ViolinError('refused', `${from.id} sent what is not understood here`, '')
  }
  offers.want(asks)
  await rest()
  relay.handle = async () => encodeJson(signHalf(content, asks.signer))
  offers.want(asks)
  await rest()
  assert.deepEqual([offers.joined, asks.joined], [[], []])
})

test('hosts do not agree if the relay changes or replays a half', async () => {
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  const { half } = createKeyShare([])
  const sent: RelayedKeyShare[] = []
  relay.change = (message) => {
    sent.push(message)
    return { ...message, half }
  }
  offers.want(asks)
  await rest()
  assert.deepEqual([offers.joined, asks.joined], [[], []])
  relay.change = () => ({ ...(sent[0] as RelayedKeyShare), from: relay.id })
  offers.want(asks)
  await rest()
  assert.deepEqual([offers.joined, asks.joined], [[], []])
  relay.change = () => sent[0] as RelayedKeyShare
  offers.want(asks)
  await rest()
  assert.deepEqual(offers.joined, [])
})

test('relays only between hosts of the VIOLIN that are not connected', async () => {
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  const stranger = new Host()
  const content = { violin, from: offers.id, to: asks.id, half: createKeyShare([]).half, answers: null }
  const message = signHalf(content, offers.signer)
  const send = (to: Host, from: Host, sent: RelayedKeyShare): Promise<unknown> =>
    to.handle('trunk-by', encodeJson(sent), from)
  await assert.rejects(send(asks, stranger, message), /its signature is invalid/)
  offers.near.add(asks)
  asks.near.add(offers)
  await assert.rejects(send(asks, relay, message), /directly connected/)
  assert.deepEqual(asks.joined, [])
  await assert.rejects(send(relay, asks, message), /cannot relay from/)
  await assert.rejects(send(relay, offers, { ...message, to: stranger.id }), /cannot relay from/)
  await assert.rejects(
    send(relay, stranger, signHalf({ ...content, from: stranger.id }, stranger.signer)),
    /cannot relay from/
  )
  // Its operator forbids even a proper request.
  relay.relays = false
  await assert.rejects(send(relay, offers, message), /cannot relay from/)
  assert.deepEqual(relay.relayed, [])
})

test('a nonce is valid once, for a limited time, and for its sender and relay only', () => {
  const host = new Host()
  const relay = new Host()
  const other = new Host()
  const guard = new RelayedHalfGuard()
  const request = (answers: string, from = host): RelayedKeyShare =>
    signHalf({ violin, from: from.id, to: other.id, half: null, answers }, from.signer)
  const issue = (): string => guard.issue(request(''), relay.id, 0)
  const proof = proofOf(issue(), relay.id)
  assert.equal(guard.accept(request(proofOf('00', relay.id)), relay.id, 1), false)
  assert.equal(guard.accept(request(proof, other), relay.id, 1), false)
  assert.equal(guard.accept(request(proof), other.id, 1), false)
  assert.equal(guard.accept(request(proof), relay.id, 1), true)
  assert.equal(guard.accept(request(proof), relay.id, 1), false)
  assert.equal(guard.accept(request(proofOf(issue(), relay.id)), relay.id, nonceLifetimeMs), false)
  // Requests that another relay repeats do not use up a nonce.
  const kept = proofOf(issue(), relay.id)
  guard.issue(request(''), other.id, 0)
  assert.equal(guard.accept(request(kept), relay.id, 1), true)
})

test('a signature covers every part of a half', () => {
  const host = new Host()
  const other = new Host()
  const { half } = createKeyShare([{ ip: '10.0.0.1', port: 1 }], null)
  const message = signHalf({ violin, from: host.id, to: other.id, half, answers: null }, host.signer)
  assert.ok(isSignedByAuthor(message))
  for (const change of [
    { violin: 'cd'.repeat(32) as ViolinId },
    { from: other.id },
    { to: host.id },
    { half: null },
    { half: { publicKey: half.publicKey, index: half.index, candidates: half.candidates } },
    { half: { ...half, kem: '0'.repeat(2176) } },
    { half: { ...half, index: half.index ^ 1 } },
    { half: { ...half, candidates: [] } },
    { half: { ...half, publicKey: '0'.repeat(64) } },
    { answers: '0'.repeat(64) },
    { signature: '0'.repeat(128) }
  ])
    assert.equal(isSignedByAuthor({ ...message, ...change }), false, JSON.stringify(change))
})

test('the hourly renewal asks relays only for the trunks that a host has', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  const passHour = async (): Promise<void> => {
    t.mock.timers.tick(3600_000)
    await new Promise((resolve) => setImmediate(resolve))
  }
  await passHour()
  assert.deepEqual(relay.relayed, [])
  offers.want(asks)
  await until(() => offers.joined.length === 1)
  await passHour()
  await until(() => offers.joined.length > 1)
})

test('the errors of an agreement name hosts', async () => {
  using stack = new DisposableStack()
  const { offers, asks, relay } = apart(stack)
  const nonce = 'cd'.repeat(32)
  const attempt = async (): Promise<void> => {
    offers.want(asks)
    await rest()
  }
  relay.relays = false
  await attempt()
  relay.relays = true
  relay.change = (message) => ({ ...message, answers: nonce })
  await attempt()
  const content = { violin, from: asks.id, to: offers.id, half: null }
  for (const [answers, { signer }] of [
    [null, relay],
    [null, asks],
    [nonce, asks]
  ] as const) {
    relay.handle = async () => encodeJson(signHalf({ ...content, answers }, signer))
    await attempt()
  }
  assert.deepEqual(
    [...new Set(offers.failures.map((reason) => reason.replaceAll(/host[12]/g, 'HOST')))],
    [
      'host0 cannot relay from HOST to HOST',
      'no relay reaches HOST',
      'HOST is directly connected, or its signature is invalid',
      'host0 relayed an answer that HOST did not sign',
      'host0 relayed an old answer of HOST',
      'HOST answered another request'
    ]
  )
})
