/**
 * Keeps the ports of this host forwarded by its router if the setting `mapPorts` is on. A program of its own asks the
 * router (port-mapper.ts).
 */
import { createHash } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import * as z from 'zod'
import type { DefaultRoute } from '#core/admission/local-addresses.ts'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { renewalDelayMs } from '#core/run/port-renewal.ts'
import { defaultRoute } from '#mesh/interfaces.ts'
import { run } from '#process/spawn.ts'

/** Interval at which the setting, the ports and the default route are read again. */
const checkEveryMs = 60_000
const programTimeoutMs = 60_000

export interface Port {
  readonly protocol: 'tcp' | 'udp'
  readonly port: number
}

export interface MappingRequest extends DefaultRoute {
  /** 12 bytes that identify this host's mappings for PCP, as hexadecimal digits. */
  readonly nonce: string
  readonly ports: readonly Port[]
}

export interface Grant {
  /** The address that the router forwards. */
  readonly outside: { readonly ip: string; readonly port: number }
  readonly lifetimeSeconds: number
}

export type MappedPort = Port & Grant

const portNumber = z.int().min(1).max(65_535)
const mappedPorts: z.ZodType<readonly MappedPort[]> = z.array(
  z.object({
    protocol: z.enum(['tcp', 'udp']),
    port: portNumber,
    outside: z.object({ ip: z.ipv4(), port: portNumber }),
    lifetimeSeconds: z.int().min(0)
  })
)

export interface PortMappingsOptions {
  /** Secret of this host, from which its identification for PCP is derived. */
  readonly secret: Uint8Array
  readonly isEnabled: () => boolean
  readonly log: Log
}

export class PortMappings {
  readonly #options: PortMappingsOptions
  readonly #nonce: string
  #addresses: readonly string[] = []
  /** The request that was made last, as JSON, and the time of the next one. */
  #requested = ''
  #dueMs = 0
  /** Time at which the first of the granted mappings ends. */
  #expiresMs = 0

  constructor(options: PortMappingsOptions) {
    this.#options = options
    // The same after a restart of the daemon, because routers let nobody else renew a mapping.
    const hash = createHash('sha256').update('port mappings\0').update(options.secret)
    this.#nonce = hash.digest('hex').slice(0, 24)
  }

  /** The multiaddrs that the router forwards to the daemon. */
  get addresses(): readonly string[] {
    return this.#addresses
  }

  /**
   * Keeps ports forwarded until the returned function is called. Calls `onChange` when {@link addresses} has changed.
   */
  keep(ports: () => readonly Port[], onChange: () => void): () => void {
    let timer: NodeJS.Timeout | undefined
    let isStopped = false
    const check = async (): Promise<void> => {
      const former = this.#addresses.join()
      await this.#update(ports())
      if (isStopped) return
      if (this.#addresses.join() !== former) onChange()
      const untilDueMs = this.#requested === '' ? Infinity : this.#dueMs - performance.now()
      timer = setTimeout(() => void check(), Math.max(0, Math.min(untilDueMs, checkEveryMs)))
    }
    void check()
    return () => {
      isStopped = true
      clearTimeout(timer)
    }
  }

  /** Asks the router if the request has changed or a renewal is due. */
  async #update(ports: readonly Port[]): Promise<void> {
    const route = this.#options.isEnabled() ? defaultRoute() : null
    const request =
      route === null ? '' : JSON.stringify({ ...route, nonce: this.#nonce, ports } satisfies MappingRequest)
    const askedMs = performance.now()
    if (request === this.#requested && askedMs < this.#dueMs) return
    // The mappings of a former request may be those of another network.
    if (request !== this.#requested) this.#expiresMs = 0
    this.#requested = request
    const mapped = route === null ? [] : await this.#ask(request)
    if (mapped.length > 0) {
      this.#expiresMs = askedMs + 1_000 * Math.min(...mapped.map(({ lifetimeSeconds }) => lifetimeSeconds))
      this.#addresses = mapped.flatMap(({ protocol, outside }) =>
        protocol === 'tcp' ? `/ip4/${outside.ip}/tcp/${outside.port}` : []
      )
    }
    const now = performance.now()
    if (this.#expiresMs <= now) this.#addresses = []
    this.#dueMs = now + renewalDelayMs(this.#expiresMs - now)
  }

  /** Returns the mappings that the router granted; none if it refuses or does not answer. */
  async #ask(request: string): Promise<readonly MappedPort[]> {
    const { log } = this.#options
    try {
      const answer = await run(process.execPath, [...mapperCommand, request], { timeoutMs: programTimeoutMs })
      const mapped = mappedPorts.parse(JSON.parse(answer))
      log.debug('the router forwards ports', { mapped })
      return mapped
    } catch (error: unknown) {
      log.warn('the router forwards no ports', { reason: errorData(error).message.split('\n')[0] })
      return []
    }
  }
}

const permissions = ['--permission', '--allow-net']

/**
 * The program that asks the router. It reads XML from devices of the network, so it can neither write files nor start
 * programs, and reads only its own folder. Uncompiled, it reads libraries from elsewhere.
 */
export const mapperCommand: readonly string[] = import.meta.url.endsWith('.ts')
  ? [...permissions, '--allow-fs-read=*', fileURLToPath(new URL('port-mapper.ts', import.meta.url))]
  : [
      ...permissions,
      `--allow-fs-read=${fileURLToPath(new URL('.', import.meta.url))}`,
      fileURLToPath(new URL('port-mapper.js', import.meta.url))
    ]
