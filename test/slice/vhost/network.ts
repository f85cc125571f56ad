/**
 * A vLAN of one forwarder in this process, with machines on vhost-user ports.
 */
import { lanMtu } from '#core/spec/words.ts'
import { join } from 'node:path'
import type { HostKey, LanKey, Mac } from '#core/base/ids.ts'
import type { PortSource, Report } from '#slice/forwarder/base/contract.ts'
import { type Forwarder, startForwarder } from '#slice/forwarder-client/forwarder.ts'
import { nicSource, type QemuNic } from '#slice/machines/qemu/nics.ts'
import { listenUnix } from '#syscalls/sockets/unix-socket.ts'

const self = '0011223344556677' as HostKey
const lan = 7 as LanKey

export class Network implements AsyncDisposable {
  readonly reports: Report[] = []
  readonly forwarder: Forwarder
  readonly #waiting = new Set<() => void>()

  constructor() {
    this.forwarder = startForwarder({
      self,
      udpFd: -1,
      program: new URL('./vhost-worker.ts', import.meta.url),
      onReport: (report) => {
        this.reports.push(report)
        for (const check of this.#waiting) check()
      },
      onFailed: (error) => {
        throw error
      }
    })
    this.forwarder.post({ kind: 'lan', lan, candidates: [self], members: [self] })
  }

  /** Adds a port; gives the device's argument for the kernel. */
  port(folder: string, number: number): string {
    const path = join(folder, `port${number}`)
    this.attach(number, macOf(number), { kind: 'vhost-user', mtu: lanMtu, listenFd: listenUnix(path, 0o600) })
    return `${path}:1`
  }

  /** Adds a port for a vNIC of QEMU. */
  qemuPort(folder: string, number: number, place: Pick<QemuNic, 'model' | 'slot'>): QemuNic {
    const nic = { ...place, mac: macOf(number), mtu: lanMtu, socket: join(folder, `port${number}`) }
    const source = nicSource(nic, listenUnix(nic.socket, 0o600))
    this.attach(number, nic.mac, source)
    return nic
  }

  attach(port: number, mac: Mac, source: PortSource): void {
    this.forwarder.post({ kind: 'port', port, lan, mac, source, link: null })
  }

  /** Resolves with the first matching report; throws after a minute. */
  async report<R extends Report>(wanted: (report: Report) => report is R): Promise<R> {
    const { promise, resolve, reject } = Promise.withResolvers<R>()
    const check = (): void => {
      const found = this.reports.find(wanted)
      if (found !== undefined) resolve(found)
    }
    const timer = setTimeout(() => reject(new Error(`not in ${JSON.stringify(this.reports)}`)), 60_000)
    this.#waiting.add(check)
    check()
    try {
      return await promise
    } finally {
      clearTimeout(timer)
      this.#waiting.delete(check)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.forwarder.stop()
  }
}

export function macOf(number: number): Mac {
  return `02:00:00:00:00:${number.toString(16).padStart(2, '0')}` as Mac
}
