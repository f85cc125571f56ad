/**
 * Requests TAPs in the namespaces of entities from the daemon. The slice sends the
 * namespace as an open descriptor and receives the TAP as one (unix(7), SCM_RIGHTS). For the TAP of a door, the daemon
 * chooses the namespace.
 */
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import type { Mac, ViolinId } from '#core/base/ids.ts'
import { bindDescriptorSocket, receiveDescriptor, sendDescriptor } from '#syscalls/sockets/descriptors.ts'
import { close } from '#syscalls/libc.ts'
import { sliceFiles, sysfsRequest } from './contract.ts'
import type { SliceEvent } from './status.ts'

/** Timeout of a request. The entity then fails and may be restarted. */
const requestTimeoutMs = 60_000

export interface TapRequestsOptions {
  readonly violin: ViolinId
  /** The slice's folder. */
  readonly folder: string
  /** The daemon's folder. */
  readonly daemon: string
  readonly emit: (event: SliceEvent) => void
  /** Receives the pipe of a door's lease, and owns its descriptor. */
  readonly onLease: (entity: string, fd: number) => void
}

export interface TapRequest {
  readonly entity: string
  readonly nic: string
  readonly mac: Mac
  readonly mtu: number
  /** Default: true. */
  readonly offload?: boolean
  /** Null: the daemon chooses the namespace. */
  readonly namespaceFd: number | null
}

interface PendingTap extends TapRequest {
  readonly resolve: (fd: number) => void
  readonly reject: (error: Error) => void
}

export class TapRequests {
  readonly #options: TapRequestsOptions
  readonly #socket: number
  readonly #pending = new Map<string, PendingTap>()

  constructor(options: TapRequestsOptions) {
    this.#options = options
    this.#socket = bindDescriptorSocket(join(options.folder, sliceFiles.descriptors))
  }

  /** Requests a TAP. Throws ViolinError: the daemon's refusal, or `timeout`. */
  async request(request: TapRequest): Promise<number> {
    const { entity, nic } = request
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    const key = keyOf(entity, nic)
    const timer = setTimeout(() => {
      reject(new ViolinError('timeout', `no daemon created the TAP ${nic} of ${entity}`, 'start the daemon'))
    }, requestTimeoutMs)
    const pending: PendingTap = { ...request, resolve, reject }
    this.#pending.set(key, pending)
    this.#send(pending)
    return promise.finally(() => {
      clearTimeout(timer)
      if (this.#pending.get(key) === pending) this.#pending.delete(key)
    })
  }

  /** Requests the /sys of a network namespace as a detached mount. Throws as {@link request} does. */
  requestSysfs(entity: string, namespaceFd: number): Promise<number> {
    return this.request({ entity, nic: sysfsRequest, mac: '00:00:00:00:00:00' as Mac, mtu: 0, namespaceFd })
  }

  /** Repeats all open requests, for a daemon that has just connected. */
  resend(): void {
    for (const pending of this.#pending.values()) this.#send(pending)
  }

  /** Receives the TAP that the daemon has sent to the socket. */
  handleReady(entity: string, nic: string): void {
    for (
      let received = receiveDescriptor(this.#socket);
      received !== null;
      received = receiveDescriptor(this.#socket)
    ) {
      const [kind, violin, ...nicKey] = received.text.split(' ')
      const pending = this.#pending.get(nicKey.join(' '))
      const isRequested = violin === this.#options.violin && pending !== undefined
      if (isRequested && kind === 'lease') this.#options.onLease(pending.entity, received.fd)
      else if (isRequested && kind === 'tap') {
        this.#pending.delete(nicKey.join(' '))
        pending.resolve(received.fd)
      } else close(received.fd)
    }
    if (!this.#pending.has(keyOf(entity, nic))) return
    this.handleRefusal(
      entity,
      nic,
      new ViolinError('internal', 'the daemon sent no TAP', 'start the machine again')
    )
  }

  handleRefusal(entity: string, nic: string, error: Error): void {
    this.#pending.get(keyOf(entity, nic))?.reject(error)
  }

  /** Rejects all requests of a stopped entity. */
  cancel(entity: string): void {
    for (const pending of this.#pending.values())
      if (pending.entity === entity)
        pending.reject(new ViolinError('refused', `${entity} is stopped`, 'start it again'))
  }

  close(): void {
    close(this.#socket)
  }

  #send(pending: PendingTap): void {
    const { violin, daemon, emit } = this.#options
    const { entity, nic, mac, mtu, offload = true, namespaceFd } = pending
    try {
      const path = join(daemon, sliceFiles.descriptors)
      if (namespaceFd !== null) sendDescriptor(this.#socket, path, `netns ${violin} ${entity}`, namespaceFd)
    } catch (error: unknown) {
      // No daemon runs: the request is repeated when one connects.
      if (error instanceof Error && 'syscall' in error) return
      throw error
    }
    emit({ kind: 'tap-wanted', entity, nic, mac, mtu, offload })
  }
}

function keyOf(entity: string, nic: string): string {
  return `${entity} ${nic}`
}
