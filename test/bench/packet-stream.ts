/**
 * Sends small UDP packets at a steady rate from one network namespace to another, and counts those that arrive. Both ends
 * handle many packets in one system call. So they take less processor time than iperf3, and more is left to the tunnel.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { type Ip, parseIp } from '#syscalls/sockets/socket-address.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'
import type { IperfEnds } from './iperf.ts'

/** What one end of a stream does until it is told to stop. */
export interface PacketEnd {
  readonly fd: number
  /** Null: this end receives. */
  readonly target: { readonly ip: Ip; readonly port: number; readonly perSecond: number } | null
  /** Length of each payload. */
  readonly bytes: number
  /** Set to 1 to stop. */
  readonly stop: Int32Array<SharedArrayBuffer>
}

export interface PacketCount {
  readonly packets: number
  /** Time for which this end ran. */
  readonly seconds: number
}

/** Time for the last packets to arrive. */
const drainMs = 100

/** Returns the rate at which packets were sent, and the share that was lost. */
export async function packetStream(
  { from, to, ip }: IperfEnds,
  bytes: number,
  perSecond: number,
  seconds: number
): Promise<{ readonly perSecond: number; readonly loss: number }> {
  const open = (namespace: string) => inNetworkNamespace(`/run/netns/${namespace}`, () => openUdp(0, 0))
  const sender = open(from)
  const receiver = open(to)
  const run = (end: Omit<PacketEnd, 'stop' | 'bytes'>): { end(): Promise<PacketCount> } => {
    const stop = new Int32Array(new SharedArrayBuffer(4))
    const worker = new Worker(new URL('./packet-end.ts', import.meta.url), {
      workerData: { ...end, bytes, stop }
    })
    const result = once(worker, 'message')
    return {
      async end() {
        Atomics.store(stop, 0, 1)
        return ((await result) as [PacketCount])[0]
      }
    }
  }
  try {
    const receiving = run({ fd: receiver.fd, target: null })
    const sending = run({ fd: sender.fd, target: { ip: parseIp(ip) as Ip, port: receiver.port, perSecond } })
    await sleep(seconds * 1_000)
    const sent = await sending.end()
    await sleep(drainMs)
    const received = await receiving.end()
    return { perSecond: sent.packets / sent.seconds, loss: 1 - received.packets / sent.packets }
  } finally {
    for (const { fd } of [sender, receiver]) close(fd)
  }
}
