/**
 * The nebula of Debian unstable between two namespaces of a world: a peer that is measured in the same run.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { peerProgram } from '../../tools/bench-peers/cache.ts'
import { run } from '../slice/forwarder/underlay.ts'
import type { TestHost } from '../slice/forwarder/world.ts'
import { type Cores, onCore } from './iperf.ts'

type NebulaHost = Pick<TestHost, 'host' | 'number' | 'underlayIp'>

const certify = peerProgram('nebula', 'nebula-cert')

export class Nebula implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'vb-nebula-'))
  readonly #processes: ChildProcess[] = []

  /** Address of a host inside nebula's network. */
  ip(host: NebulaHost): string {
    return `10.98.0.${host.number}`
  }

  /** Returns the process ids in the order of the hosts. */
  processes(): number[] {
    return this.#processes.map(({ pid }) => pid as number)
  }

  /** Starts it on both hosts; resolves when both have their interface. */
  async start(hosts: readonly NebulaHost[], cores?: Cores): Promise<void> {
    const path = (name: string): string => join(this.#folder, name)
    run(certify, 'ca', '-name', 'bench', '-out-crt', path('ca.crt'), '-out-key', path('ca.key'))
    const lighthouse = hosts[0] as NebulaHost
    for (const [index, host] of hosts.entries()) {
      const name = `h${host.number}`
      const own = ['-name', name, '-ip', `${this.ip(host)}/24`, '-out-crt', path(`${name}.crt`), '-out-key']
      run(certify, 'sign', '-ca-crt', path('ca.crt'), '-ca-key', path('ca.key'), ...own, path(`${name}.key`))
      writeFileSync(path(`${name}.yml`), JSON.stringify(this.#settings(host, lighthouse)))
      const command = onCore(cores?.[index], peerProgram('nebula'), '-config', path(`${name}.yml`))
      const child = spawn('ip', ['netns', 'exec', host.host, ...command], {
        stdio: ['ignore', 'pipe', 'pipe']
      })
      this.#processes.push(child)
      child.stderr.resume()
      for await (const line of createInterface(child.stdout)) if (line.includes('interface is active')) break
      child.stdout.resume()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#processes) {
      const ended = once(child, 'exit')
      if (child.exitCode === null && child.kill()) await ended
    }
    rmSync(this.#folder, { recursive: true })
  }

  #settings(host: NebulaHost, lighthouse: NebulaHost): unknown {
    const name = `h${host.number}`
    const path = (file: string): string => join(this.#folder, file)
    const any = [{ port: 'any', proto: 'any', host: 'any' }]
    return {
      pki: { ca: path('ca.crt'), cert: path(`${name}.crt`), key: path(`${name}.key`) },
      static_host_map: { [this.ip(lighthouse)]: [`${lighthouse.underlayIp}:4242`] },
      lighthouse: {
        am_lighthouse: host === lighthouse,
        hosts: host === lighthouse ? [] : [this.ip(lighthouse)]
      },
      listen: { host: '0.0.0.0', port: 4242 },
      tun: { dev: 'nebula1' },
      firewall: { outbound: any, inbound: any }
    }
  }
}
