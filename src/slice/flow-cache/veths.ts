/** Gives veths to the `netns` vNICs that can use a flow cache. Each forwarding thread has a cache of its own. */
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { cachingLans } from '#core/shortcuts/flow-cache.ts'
import type { SliceSpec } from '../contract.ts'
import type { VethSource } from '../forwarder/base/contract.ts'
import type { TapRequest } from '../tap-requests.ts'
import { CacheNamespace } from './namespace.ts'

export interface VethRequest extends TapRequest {
  readonly lan: string
  readonly namespaceFd: number
}

interface VethsOptions {
  readonly isEnabled: boolean
  readonly threads: number
  readonly tap: (request: TapRequest) => Promise<number>
  readonly log: Log
}

export class Veths {
  readonly #options: VethsOptions
  /** By thread; null: the kernel has refused it. */
  readonly #namespaces = new Map<number, CacheNamespace | null>()
  readonly #namespaceOf = new WeakMap<VethSource, CacheNamespace>()
  /** The thread of each vLAN whose new vNICs get veths. */
  #threadOf = new Map<string, number>()
  #nextTap = 1

  constructor(options: VethsOptions) {
    this.#options = options
  }

  configure({ lans, entities }: SliceSpec): void {
    const { isEnabled, threads } = this.#options
    const names = cachingLans(isEnabled ? lans : [], entities)
    this.#threadOf = new Map(
      lans.filter(({ name }) => names.has(name)).map(({ name, thread = 0 }) => [name, thread % threads])
    )
  }

  /** Creates a vNIC as a veth; null: it has to be a TAP. Throws ViolinError, SyscallError. */
  async create({
    lan,
    entity,
    nic,
    mac,
    mtu,
    offload = true,
    namespaceFd
  }: VethRequest): Promise<VethSource | null> {
    const thread = this.#threadOf.get(lan)
    const namespace = thread === undefined ? null : this.#open(thread)
    if (namespace === null) return null
    const name = `tap${this.#nextTap++}`
    const fd = await this.#options.tap({
      entity,
      nic: name,
      mac,
      mtu,
      offload,
      namespaceFd: namespace.network
    })
    const source = namespace.connect(name, fd, { network: namespaceFd, name: nic, mac, mtu, offload })
    this.#namespaceOf.set(source, namespace)
    return source
  }

  delete(source: VethSource): void {
    this.#namespaceOf
      .get(source)
      ?.disconnect(source)
      .catch((error: unknown) =>
        this.#options.log.warn('veths not deleted', { reason: errorData(error).message })
      )
  }

  async close(): Promise<void> {
    for (const namespace of this.#namespaces.values()) await namespace?.[Symbol.asyncDispose]()
  }

  #open(thread: number): CacheNamespace | null {
    try {
      if (!this.#namespaces.has(thread)) this.#namespaces.set(thread, new CacheNamespace())
    } catch (error: unknown) {
      this.#namespaces.set(thread, null)
      this.#options.log.warn('no flow cache', { reason: errorData(error).message })
    }
    return this.#namespaces.get(thread) ?? null
  }
}
