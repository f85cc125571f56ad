/**
 * The DHT of one mesh: kad-dht under its own protocol name, among members only. Every value is validated when
 * it is put, when another host stores it, and when it is found.
 */
import { KEEP_ALIVE } from '@libp2p/interface'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { ViolinError } from '#core/base/errors.ts'
import { dhtRefreshMs, maxDhtKeyBytes, maxDhtValueBytes } from './bounds.ts'
import { BoundedDatastore } from './limits/datastore.ts'
import type { PeerStore } from '@libp2p/interface'
import type { KadDHT, KadDHTComponents } from '@libp2p/kad-dht'
import type { Mesh } from './contract.ts'
import type { MembersOnly } from './membership/members-only.ts'

type Validate = Parameters<Mesh['setDhtValidator']>[0]
type Select = Parameters<Mesh['setDhtValidator']>[1]

/** A setting for which kad-dht has no option. */
interface Refreshing {
  readonly routingTableRefresh: { refreshInterval: number }
}

const prefix = '/violin/'

/**
 * Removes keep-alive tags. kad-dht tags its nearest peers with them, and libp2p redials tagged peers at once
 * and without end, even if one side refuses the other. Only redial.ts decides which peers are redialled.
 */
export function withoutKeepAlive(peerStore: PeerStore): PeerStore {
  const merge: PeerStore['merge'] = (peer, { tags, ...data }, options) => {
    const all = tags instanceof Map ? [...tags] : Object.entries(tags ?? {})
    const otherTags = all.filter(([name]) => !name.startsWith(KEEP_ALIVE))
    return peerStore.merge(peer, { ...data, tags: Object.fromEntries(otherTags) }, options)
  }
  return new Proxy(peerStore, {
    get(store, name) {
      if (name === 'merge') return merge
      const value = Reflect.get(store, name) as unknown
      return typeof value === 'function' ? value.bind(store) : value
    }
  })
}

export class Dht {
  #validate: Validate = () => false
  #select: Select = () => 0
  /** Values found so far by running look-ups, by key. */
  readonly #valuesFound = new Map<string, Set<Uint8Array>>()

  /** Returns the libp2p service, restricted to members. */
  service(protocol: string, membersOnly: MembersOnly): (components: KadDHTComponents) => KadDHT {
    return (components) => {
      const { peerId, privateKey, peerStore, addressManager, events, logger, ping } = components
      const dht = kadDHT({
        protocol,
        clientMode: false,
        peerInfoMapper: passthroughMapper,
        allowQueryWithZeroPeers: true,
        querySelfInterval: dhtRefreshMs,
        validators: { violin: (key, value) => this.#check(keyOf(key), value) },
        selectors: { violin: (key, values) => this.#selectValue(keyOf(key), values) }
      })({
        peerId,
        privateKey,
        peerStore: withoutKeepAlive(peerStore),
        addressManager,
        events,
        logger,
        ping,
        registrar: membersOnly.registrar(components.registrar),
        connectionManager: membersOnly.connectionManager(components.connectionManager),
        datastore: new BoundedDatastore()
      })
      ;(dht as KadDHT & Refreshing).routingTableRefresh.refreshInterval = dhtRefreshMs
      return dht
    }
  }

  setValidator(validate: Validate, select: Select): void {
    this.#validate = validate
    this.#select = select
  }

  /** Stores a value here and at the hosts nearest to the key. */
  async put(dht: KadDHT, key: string, value: Uint8Array, signal: AbortSignal): Promise<void> {
    const bytes = keyBytes(key)
    this.#check(key, value)
    for await (const _ of dht.put(bytes, value, { signal })) signal.throwIfAborted()
    signal.throwIfAborted()
  }

  /**
   * Returns the best value found at the hosts nearest to the key, or null. The look-up of kad-dht fails if one host
   * does not answer, or refuses to replace its older value. This method still returns the values from other hosts.
   */
  async get(dht: KadDHT, key: string, signal: AbortSignal): Promise<Uint8Array | null> {
    const bytes = keyBytes(key)
    const values = this.#valuesFound.getOrInsert(key, new Set())
    try {
      for await (const event of dht.get(bytes, { signal })) {
        if (event.name === 'VALUE') values.add(new Uint8Array(event.value))
        else if (event.name === 'PEER_RESPONSE' && event.record !== undefined)
          values.add(new Uint8Array(event.record.value))
      }
      signal.throwIfAborted()
    } catch (error: unknown) {
      if (this.#bestOf(key, values) === null) throw error
    } finally {
      if (this.#valuesFound.get(key) === values) this.#valuesFound.delete(key)
    }
    return this.#bestOf(key, values)
  }

  /** Called by kad-dht with all values that it found, including this host's own. */
  #selectValue(key: string, values: readonly Uint8Array[]): number {
    for (const value of values) this.#valuesFound.get(key)?.add(value)
    return this.#best(key, values)
  }

  /**
   * Returns the best valid value, or null. Validates again, because a host may return a value of another key, and
   * stored values may have become invalid.
   */
  #bestOf(key: string, values: ReadonlySet<Uint8Array>): Uint8Array | null {
    const valid = [...values].filter((value) => this.#isValid(key, value))
    return valid.length === 0 ? null : (valid[this.#best(key, valid)] as Uint8Array)
  }

  #isValid(key: string, value: Uint8Array): boolean {
    return value.byteLength <= maxDhtValueBytes && this.#validate(key, value)
  }

  #check(key: string, value: Uint8Array): void {
    if (value.byteLength > maxDhtValueBytes) {
      throw new ViolinError(
        'too-large',
        `a DHT value of ${value.byteLength} bytes is too large`,
        `use at most ${maxDhtValueBytes}`
      )
    }
    if (this.#isValid(key, value)) return
    throw new ViolinError(
      'refused',
      `the value of ${JSON.stringify(key)} is not valid`,
      'store a value that the validator accepts'
    )
  }

  #best(key: string, values: readonly Uint8Array[]): number {
    const best = this.#select(key, values)
    return Number.isInteger(best) && best >= 0 && best < values.length ? best : 0
  }
}

function keyBytes(key: string): Uint8Array {
  const bytes = fromString(prefix + key)
  if (key.length > 0 && bytes.byteLength <= maxDhtKeyBytes) return bytes
  throw new ViolinError(
    'too-large',
    `a DHT key of ${bytes.byteLength} bytes is not allowed`,
    `use 1-${maxDhtKeyBytes}`
  )
}

/** Returns the key without its prefix. Throws for keys of other prefixes. */
function keyOf(bytes: Uint8Array): string {
  const key = toString(bytes)
  if (bytes.byteLength > maxDhtKeyBytes || !key.startsWith(prefix)) throw new Error('not a key of this mesh')
  return key.slice(prefix.length)
}
