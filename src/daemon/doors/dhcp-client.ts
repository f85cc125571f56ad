/** Gets an address for this host's interface on a vLAN with busybox's DHCP client. */
import type { ChildProcessByStdio } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { isHostAddress, parseIpv4, parseSubnet } from '#core/ip/ipv4.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'

/** Seconds between requests; an answer takes milliseconds. */
const askSeconds = 1

/** The client passes its results to a script, which only prints them. */
const reportScript = '#!/bin/sh\necho "$1 $ip"\n'

/** The shell kills the client when this process closes the input pipe. The output pipe closes when the client exits. */
const clientScript = `"$4" udhcpc -f -R -t 3 -T ${askSeconds} -A ${askSeconds} -i "$1" -x hostname:"$2" -s "$3" 2>/dev/null &
exec >/dev/null
read -r _
kill $!
wait`

export interface DhcpClientOptions {
  readonly device: string
  /** Name of this host in requests. */
  readonly name: string
  /** Network of the vLAN: other addresses are rejected. */
  readonly subnet: string
  /** Folder for the client's script. */
  readonly folder: string
  /** Called with each new address (with prefix length) and the former address; null: no address. */
  readonly onAddress: (address: string | null, formerAddress: string | null) => Promise<void>
}

export class DhcpClient {
  readonly #client: ChildProcessByStdio<Writable, Readable, null>
  /** Resolves when the client ended. */
  readonly ended: Promise<void>

  constructor({ device, name, subnet, folder, onAddress }: DhcpClientOptions) {
    const script = join(folder, 'lease')
    writeFileSync(script, reportScript, { mode: 0o700 })
    this.#client = spawn(programPath('sh'), ['-c', clientScript, 'sh', device, name, script, busyboxPath], {
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
      cwd: '/'
    })
    this.#client.stdin.on('error', () => undefined)
    this.#client.on('error', () => undefined)
    const notifications = new SerialQueue()
    let last: string | null = null
    createInterface({ input: this.#client.stdout }).on('line', (line) => {
      const address = parseLease(line, subnet)
      if (address === undefined || address === last) return
      const formerAddress = last
      last = address
      // The callback fails if the interface is gone; the client then exits as well.
      notifications.run(() => onAddress(address, formerAddress)).catch(() => undefined)
    })
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#client.stdout.once('close', resolve)
    this.ended = promise.then(() => notifications.settled())
  }

  /** Stops the client; resolves when it is gone. */
  async close(): Promise<void> {
    this.#client.stdin.end()
    await this.ended
  }
}

/** Parses a line of the client: an address, its loss (null), or something else (undefined). */
export function parseLease(line: string, subnet: string): string | null | undefined {
  const [what, text = ''] = line.split(' ')
  if (what === 'deconfig') return null
  if (what !== 'bound' && what !== 'renew') return undefined
  const network = parseSubnet(subnet)
  const address = parseIpv4(text)
  // The server is inside the vLAN and cannot be trusted: it may only assign addresses of the vLAN.
  if (network === null || address === null || !isHostAddress(network, address)) return undefined
  return `${text}/${network.prefix}`
}
