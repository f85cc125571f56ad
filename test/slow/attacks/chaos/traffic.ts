/**
 * Sends numbered datagrams between all entities of several VIOLINs, from sockets of this process in their
 * namespaces, and reports duplicates and datagrams of another VIOLIN.
 */
import { type Socket, createSocket } from 'node:dgram'
import { readFileSync, readlinkSync } from 'node:fs'
import { argumentsOf } from '#test-mesh/processes.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { close, libc } from '#syscalls/libc.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'

const port = 9_000
/** Disables the error queue (ip(7), IP_RECVERR) that trunk sockets use, because it crashes a socket of Node. */
const ipLevel = 0
const receiveErrors = 11
const setsockopt = libc.func('int setsockopt(int fd, int level, int name, const int *value, uint32_t length)')
/** Interval of datagrams to each other entity, and of broadcasts, which take another way. */
const everyMs = 100
/** Number of datagrams remembered of each flow, to detect duplicates. */
const remembered = 4_096

export interface Place {
  readonly violin: string
  readonly entity: string
  readonly host: LabHost
  readonly ip: string
}

/** A duplicated or leaked datagram, and its time. */
export interface Breach {
  readonly at: number
  readonly what: string
}

interface End {
  readonly place: Place
  /** Network namespace of the entity, and the socket in it; null while it does not run. */
  namespace: string | null
  socket: Socket | null
}

export class Traffic implements Disposable {
  readonly breaches: Breach[] = []
  received = 0
  readonly #ends: readonly End[]
  readonly #heardAt = new Map<string, number>()
  readonly #seen = new Map<string, Set<number>>()
  readonly #timer: NodeJS.Timeout
  readonly #life = process.pid
  #number = 0

  constructor(places: readonly Place[]) {
    this.#ends = places.map((place) => ({ place, namespace: null, socket: null }))
    this.#timer = setInterval(() => this.#send(), everyMs)
  }

  /** Finds the namespaces of restarted entities, and closes the sockets of stopped ones. */
  check(): void {
    const found = new Map<string, string>()
    for (const host of new Set(this.#ends.map(({ place }) => place.host))) {
      for (const { pid } of host.processes()) {
        // Bubblewrap starts the first process of a machine, which has another network than bubblewrap itself.
        const parent = parentOf(pid)
        const argv = argumentsOf(parent)
        const name = argv[0] === '/usr/bin/bwrap' ? argv[argv.indexOf('--hostname') + 1] : undefined
        const namespace = name === undefined ? null : namespaceOf(pid)
        if (name === undefined || namespace === null || namespace === namespaceOf(parent)) continue
        found.set(`${host.name} ${name}`, `${pid} ${namespace}`)
      }
    }
    for (const end of this.#ends) {
      const now = found.get(`${end.place.host.name} ${end.place.entity}`) ?? null
      const [pid, namespace] = now?.split(' ') ?? []
      if ((namespace ?? null) === end.namespace) continue
      end.socket?.close()
      end.socket = null
      end.namespace = null
      if (pid !== undefined && namespace !== undefined) this.#open(end, pid, namespace)
    }
  }

  /** Returns the flows without a datagram since a time, as `FROM > TO`. */
  silentSince(at: number): string[] {
    return this.#pairs().filter((flow) => (this.#heardAt.get(flow) ?? 0) < at)
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    for (const { socket } of this.#ends) socket?.close()
  }

  #pairs(): string[] {
    return this.#ends.flatMap(({ place: from }) =>
      this.#ends
        .filter(({ place: to }) => to !== from && to.violin === from.violin)
        .map(({ place: to }) => `${from.entity} > ${to.entity}`)
    )
  }

  #open(end: End, pid: string, namespace: string): void {
    let fd = -1
    try {
      fd = inNetworkNamespace(`/proc/${pid}/ns/net`, () => openUdp(port, port).fd)
      setsockopt(fd, ipLevel, receiveErrors, [0], 4)
      const socket = createSocket({ type: 'udp4' })
      socket.on('message', (message) => this.#take(end.place, message))
      // The kernel reports cut paths, which the test detects by their silence.
      socket.on('error', () => undefined)
      socket.bind({ fd }, () => socket.setBroadcast(true))
      end.socket = socket
      end.namespace = namespace
    } catch {
      // The entity died meanwhile; the next call finds its successor.
      if (fd >= 0 && end.socket === null) close(fd)
    }
  }

  #send(): void {
    const number = this.#number++
    for (const { place, socket } of this.#ends) {
      if (socket === null) continue
      const targets = this.#ends.filter(({ place: to }) => to.violin === place.violin && to !== place)
      for (const { place: to } of targets) this.#post(socket, place, to.entity, to.ip, number)
      this.#post(socket, place, '*', '10.0.0.255', number)
    }
  }

  #post(socket: Socket, from: Place, to: string, ip: string, number: number): void {
    const message = `${from.violin} ${from.entity} ${to} ${this.#life} ${number}`
    try {
      socket.send(message, port, ip, () => undefined)
    } catch {
      // The socket is not bound yet or was just closed.
    }
  }

  #take(at: Place, message: Buffer): void {
    const [violin = '', from = '', to = '', , number = ''] = message.toString('latin1').split(' ')
    const now = performance.now()
    this.received++
    if (violin !== at.violin || (to !== '*' && to !== at.entity)) {
      this.breaches.push({ at: now, what: `${at.violin}/${at.entity} heard ${message.toString('latin1')}` })
      return
    }
    const flow = `${from} > ${at.entity}`
    this.#heardAt.set(flow, now)
    const name = `${flow} ${to}`
    const seen = this.#seen.get(name) ?? new Set<number>()
    this.#seen.set(name, seen)
    if (seen.has(Number(number))) this.breaches.push({ at: now, what: `${name} ${number} came twice` })
    seen.add(Number(number))
    if (seen.size > remembered) seen.delete(seen.values().next().value as number)
  }
}

function namespaceOf(pid: number): string | null {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`)
  } catch {
    return null
  }
}

/** Returns the id of a process's parent; 0 if the process has ended. */
function parentOf(pid: number): number {
  try {
    return Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1])
  } catch {
    return 0
  }
}
