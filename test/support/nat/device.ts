/** A device in a lab: a host without a daemon, which runs the stock wg-quick. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { succeeded } from '../world.ts'

export class Device implements AsyncDisposable {
  readonly host: LabHost
  /** The name of the file is that of the interface, which wireguard-go needs to be unique on the machine. */
  readonly #file: string
  readonly #resolver: string
  #isUp = false

  constructor(host: LabHost) {
    this.host = host
    mkdirSync(host.folder, { recursive: true, mode: 0o700 })
    this.#file = join(host.folder, `wgt${randomBytes(4).toString('hex')}.conf`)
    this.#resolver = join(host.folder, 'resolv.conf')
    writeFileSync(this.#resolver, '')
  }

  /** Activates a configuration instead of the former one. */
  async up(config: string): Promise<void> {
    await this.down()
    writeFileSync(this.#file, config, { mode: 0o600 })
    await this.#wgQuick('up')
    this.#isUp = true
  }

  async down(): Promise<void> {
    if (this.#isUp) await this.#wgQuick('down')
    this.#isUp = false
  }

  /** Runs a program with the name servers of the configuration. */
  run(...argv: readonly string[]): Promise<Outcome> {
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    return this.host.run([
      'unshare',
      '--mount',
      '--propagation=private',
      'sh',
      '-c',
      script,
      this.#resolver,
      ...argv
    ])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.down()
  }

  async #wgQuick(verb: 'up' | 'down'): Promise<void> {
    // The resolvconf of the machine would change the machine's name servers. wireguard-go inherits the output.
    const script = `resolvconf() { if [ "$1" = -a ]; then cat; fi >"$RESOLVER"; }; export -f resolvconf
wg-quick "$@" >"$RESOLVER.log" 2>&1 || { cat "$RESOLVER.log"; exit 1; }`
    const env = { RESOLVER: this.#resolver }
    succeeded(await this.host.run(['bash', '-c', script, 'bash', verb, this.#file], { env }))
  }
}
