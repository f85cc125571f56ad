/** Gives a host of a lab its own /etc and /run, with a system bus and Debian's systemd-resolved. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync } from 'node:fs'
import { join } from 'node:path'
import * as dns from 'dns-packet'
import { type DnsServer, startDnsServer } from '#daemon/dns/server.ts'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { cacheFolder } from '../../../tools/guest-system/install.ts'
import { succeeded, until } from '../../support/world.ts'

const unpacked = join(cacheFolder(), 'resolved')
const withLibraries = `env LD_LIBRARY_PATH=${unpacked}/usr/lib/x86_64-linux-gnu/systemd`

/** Its argument is the name server of the host's LAN. */
const setUp = `mount -t tmpfs -o mode=755 run /run
cp -a /etc /run/etc
mount --bind /run/etc /etc
rm -f /etc/hosts /etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts
echo 'hosts: files dns' >/etc/nsswitch.conf
ln -s /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
grep -q ^systemd-resolve: /etc/passwd || echo 'systemd-resolve:x:60053:60053::/:/bin/false' >>/etc/passwd
mkdir -p /run/dbus /run/systemd /etc/systemd
printf '[Resolve]\\nDNS=%s\\nFallbackDNS=\\nLLMNR=no\\nMulticastDNS=no\\nCache=no\\n' "$1" >/etc/systemd/resolved.conf
mount -t tmpfs -o mode=755 programs /usr/local/bin
printf '#!/bin/sh\\nexec ${withLibraries} ${unpacked}/usr/bin/resolvectl "$@"\\n' >/usr/local/bin/resolvectl
chmod 755 /usr/local/bin/resolvectl
cat >/run/dbus/config <<END
<busconfig>
  <listen>unix:path=/run/dbus/system_bus_socket</listen>
  <policy context="default">
    <allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>
  </policy>
</busconfig>
END
exec dbus-daemon --config-file=/run/dbus/config --nofork --print-address`

/** Its processes end with the lab. */
export class ResolvedHost {
  readonly host: LabHost
  readonly #enter: readonly string[]
  #resolved: ChildProcess | null = null

  private constructor(host: LabHost, bus: ChildProcess) {
    this.host = host
    this.#enter = ['nsenter', `--mount=/proc/${bus.pid}/ns/mnt`, '--']
  }

  /** Starts the bus, but not systemd-resolved. */
  static async create(host: LabHost, lanServer: string): Promise<ResolvedHost> {
    if (!existsSync(unpacked)) throw new Error('this test needs systemd-resolved: scripts/setup-tests')
    const bus = host.spawn([
      'unshare',
      '--mount',
      '--propagation',
      'private',
      'sh',
      '-ec',
      setUp,
      'sh',
      lanServer
    ])
    await new Promise((resolve, reject) => {
      let errors = ''
      bus.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()))
      bus.stdout?.once('data', resolve)
      bus.once('close', () => reject(new Error(`the bus did not start: ${errors}`)))
    })
    return new ResolvedHost(host, bus)
  }

  run(...argv: readonly string[]): Promise<Outcome> {
    return this.host.run([...this.#enter, ...argv])
  }

  async sh(script: string): Promise<string> {
    return succeeded(await this.run('sh', '-ec', script)).stdout.trim()
  }

  async violin(...args: readonly string[]): Promise<string> {
    return succeeded(await this.run(...this.host.violinArgv(...args))).stdout
  }

  async startDaemon(): Promise<void> {
    const daemon = this.host.spawn([
      ...this.#enter,
      ...this.host.violinArgv('daemon', '--dir', this.host.folder)
    ])
    daemon.stderr?.resume()
    await once(daemon.stdout as NodeJS.ReadableStream, 'data')
  }

  async startResolved(): Promise<void> {
    const argv = [...withLibraries.split(' '), `${unpacked}/lib/systemd/systemd-resolved`]
    this.#resolved = this.host.spawn([...this.#enter, ...argv])
    this.#resolved.stderr?.resume()
    await until(
      'systemd-resolved',
      () => this.run('resolvectl', 'dns'),
      ({ status }) => status === 0
    )
  }

  async stopResolved(): Promise<void> {
    const resolved = this.#resolved as ChildProcess
    resolved.kill()
    await once(resolved, 'exit')
  }

  /** Returns the addresses that the C library finds for a name, sorted. */
  async addressesOf(name: string): Promise<string[]> {
    const { stdout } = await this.run('getent', '--no-addrconfig', 'ahosts', name)
    return [...new Set(stdout.match(/^\S+/gm))].toSorted()
  }
}

/** Starts a name server on port 53 of a namespace. It gives every name outside `.violin` one address, and lists them. */
export async function startExampleServer(
  host: Pick<LabHost, 'namespace'>,
  address: string,
  answer: string
): Promise<DnsServer & { readonly asked: readonly string[] }> {
  const asked: string[] = []
  const zone = { domain: 'none.violin', addresses: new Map(), networks: [] }
  const forward = (message: Buffer): Promise<Buffer> => {
    const { id, questions = [] } = dns.decode(message)
    asked.push(...questions.map(({ name }) => name))
    const answers = questions.flatMap(({ name, type }) => (type === 'A' ? { name, type, data: answer } : []))
    const flags = dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE
    return Promise.resolve(dns.encode({ id, type: 'response', flags, questions, answers }))
  }
  const namespace = openSync(`/run/netns/${host.namespace}`, 'r')
  const server = await startDnsServer({
    address,
    port: 53,
    namespace,
    sourcesFor: () => ({ zone, forward })
  }).finally(() => closeSync(namespace))
  return { ...server, asked }
}
