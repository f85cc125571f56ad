/** Runs iperf3 between two network namespaces. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'

/** The cores of two ends, in the order of client and server. */
export type Cores = readonly [number, number]

/** The namespaces of client and server, and the server's address. */
export interface IperfEnds {
  readonly from: string
  readonly to: string
  readonly ip: string
  /** Port of the server; absent: the usual one. */
  readonly port?: string
  /** Absent: both run on any core. */
  readonly cores?: Cores | undefined
}

export interface IperfReport {
  readonly end: Readonly<Record<'sum' | 'sum_received' | 'sum_received_bidir_reverse', IperfSum | undefined>>
}

export interface IperfSum {
  readonly bits_per_second: number
  readonly bytes: number
  readonly packets?: number
  readonly lost_percent?: number
}

/** Runs a program in a namespace. */
export function later(namespace: string, ...command: string[]): Promise<{ stdout: string }> {
  return promisify(execFile)('ip', ['netns', 'exec', namespace, ...command], { maxBuffer: 16e6 })
}

/** Returns a command that runs on one core; without `core`, on any. */
export function onCore(core: number | undefined, ...command: string[]): string[] {
  return core === undefined ? command : ['taskset', '--cpu-list', String(core), ...command]
}

export async function iperf(
  { from, to, ip, port = '5201', cores }: IperfEnds,
  ...options: string[]
): Promise<IperfReport> {
  const serve = onCore(cores?.[1], 'iperf3', '-s', '-1', '--forceflush', '-p', port)
  const send = onCore(cores?.[0], 'iperf3', '-J', '-c', ip, '-p', port, ...options)
  const server = spawn('ip', ['netns', 'exec', to, ...serve], {
    stdio: ['ignore', 'pipe', 'ignore']
  })
  const ended = once(server, 'close')
  await once(server.stdout, 'data')
  server.stdout.resume()
  try {
    return JSON.parse((await later(from, ...send)).stdout) as IperfReport
  } finally {
    server.kill()
    await ended
  }
}
