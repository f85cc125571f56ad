/** Measures how long a vLAN was interrupted, by the longest gap in the replies to frequent pings from inside. */
import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import type { LabHost } from './host.ts'

const intervalMs = 10
/** The ping ends after this many requests: about two minutes. */
const maxPings = 12_000
/** Replies after an event which show that the interruption is over. Earlier ones may still have been in a pipe. */
const repliesAfter = 100
/** Time for the last replies after the ping has ended. */
const drainSeconds = 0.5
/** Prints a line with the names of the kernel's ICMP counters, and a line with their values. */
const printCounters = 'grep ^Icmp: /proc/net/snmp'

export interface PingGap {
  /** Longest time between two answered pings; 10 ms if none was lost. */
  readonly gapMs: number
  readonly sent: number
  readonly lost: number
}

interface Reply {
  readonly seq: number
  /** Time of its arrival here, in ms. */
  readonly at: number
}

/**
 * A running ping with an interval of 10 ms. Its machine must send no other pings meanwhile.
 *
 * The socket of BusyBox's ping holds only about a dozen packets, and overflows on a busy computer. So a ping counts as
 * lost only if the machine's kernel lacks a reply, too.
 */
export class RunningPing {
  readonly #host: LabHost
  readonly #target: string
  readonly #child: ChildProcess
  readonly #countersAtStart: string[] = []
  readonly #replies: Reply[] = []
  #hasEnded = false
  #errorOutput = ''
  #wake: () => void = () => undefined

  /** Pings `address` from the entity `target` (`VIOLIN/ENTITY`), by a command on `host`. */
  constructor(host: LabHost, target: string, address: string) {
    this.#host = host
    this.#target = target
    const script = `${printCounters}; exec ping -i ${intervalMs / 1000} -c ${maxPings} "$1"`
    this.#child = host.spawn(host.violinArgv('exec', target, '--', 'sh', '-c', script, 'sh', address))
    this.#child.stdin?.end()
    this.#child.stderr?.on('data', (chunk: Buffer) => (this.#errorOutput += chunk.toString()))
    createInterface({ input: this.#child.stdout as Readable }).on('line', (line) => {
      if (line.startsWith('Icmp:')) this.#countersAtStart.push(line)
      const seq = /seq=(\d+)/.exec(line)?.[1]
      if (seq !== undefined) this.#replies.push({ seq: Number(seq), at: performance.now() })
      this.#wake()
    })
    for (const event of ['close', 'error'])
      this.#child.once(event, () => {
        this.#hasEnded = true
        this.#wake()
      })
  }

  /** Resolves after `count` further replies. Throws if the ping ends earlier. */
  async waitForReplies(count: number): Promise<void> {
    const wanted = this.#replies.length + count
    while (this.#replies.length < wanted) {
      if (this.#hasEnded)
        throw new Error(`no reply after ping ${this.#replies.at(-1)?.seq ?? 0} ${this.#errorOutput.trim()}`)
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }

  /** Waits until replies arrive again, ends the ping, and returns its longest gap. */
  async finish(): Promise<PingGap> {
    await this.waitForReplies(repliesAfter)
    this.#child.kill()
    const gap = longestGap(this.#replies)
    return gap.lost === 0 ? gap : { ...gap, lost: Math.min(gap.lost, await this.#countUnanswered()) }
  }

  async #countUnanswered(): Promise<number> {
    const script = `sleep ${drainSeconds}; ${printCounters}`
    const counters = await this.#host.violin('exec', this.#target, '--', 'sh', '-c', script)
    // A duplicate reply must not make up for a lost one.
    const duplicates = this.#replies.length - new Set(this.#replies.map(({ seq }) => seq)).size
    return unansweredOf(counters.split('\n')) - unansweredOf(this.#countersAtStart) + duplicates
  }
}

/** Returns the echo requests without a reply, from the lines of {@link printCounters}. */
function unansweredOf([names = '', values = '']: readonly string[]): number {
  const counter = (name: string): number => Number(values.split(' ')[names.split(' ').indexOf(name)])
  return counter('OutEchos') - counter('InEchoReps')
}

/**
 * Starts pings from one machine to a broadcast address, which only another machine answers. They always pass the vSwitch.
 */
export async function pingByBroadcast(
  host: LabHost,
  from: string,
  to: string,
  address: string
): Promise<RunningPing> {
  await host.violin('exec', to, '--', 'sh', '-c', 'echo 0 >/proc/sys/net/ipv4/icmp_echo_ignore_broadcasts')
  return new RunningPing(host, from, address)
}

/** Returns the longest gap between the first reply and the last. */
export function longestGap(arrivals: readonly Reply[]): PingGap {
  const replies = arrivals.toSorted((a, b) => a.seq - b.seq)
  const first = replies[0] as Reply
  const last = replies.at(-1) as Reply
  // A busy guest pings less often than requested; the times of the replies show the real interval.
  const realMs = Math.max(intervalMs, (last.at - first.at) / Math.max(1, last.seq - first.seq))
  let longest = 1
  for (let index = 1; index < replies.length; index++)
    longest = Math.max(longest, (replies[index] as Reply).seq - (replies[index - 1] as Reply).seq)
  const sent = last.seq + 1
  return {
    gapMs: Math.round(longest * realMs),
    sent,
    lost: sent - new Set(replies.map(({ seq }) => seq)).size
  }
}
