/**
 * Runs Debian's Docker engine, ufw and firewalld in the network namespace of a lab's host. They have their own files,
 * processes and control groups, and can change no kernel setting outside /proc/sys/net.
 */
import { readFileSync } from 'node:fs'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { type CommandOptions, type LabHost, type Outcome } from '#test-mesh/host.ts'
import { execute } from '../slow/systems/execute.ts'
import { bootstrap, cached } from '../slow/systems/systems.ts'
import { succeeded, until } from './world.ts'

const packages = 'docker.io docker-compose ufw firewalld dbus iptables iproute2 procps mount'.split(' ')

/** Returns the folder of the root, whose /busybox.tar is a container image. */
async function cachedRoot(): Promise<string> {
  const folder = await cached('server', packages, async (path) => {
    const root = join(path, 'root')
    const image = join(path, 'image')
    await Promise.all([
      bootstrap('essential', 'bookworm', packages, root),
      bootstrap('extract', 'bookworm', ['busybox'], image)
    ])
    await execute('chroot', [image, '/bin/busybox', '--install', '-s', '/bin'])
    await execute('tar', ['-C', image, '-cf', join(root, 'busybox.tar'), '.'])
  })
  return join(folder, 'root')
}

/** Runs its arguments in new control groups below its own, and then removes these. */
const inControlGroups = String.raw`export groups="$(findmnt -rnt cgroup,cgroup2 -o TARGET | while read -r top; do
  own=$(grep -rlxs --include=cgroup.procs $$ "$top" | head -1)
  echo "$top:$(dirname "$own")/server-$$"
done)"
"$@"
for pair in $groups; do find "$(echo "$pair" | cut -d: -f2-)" -depth -type d -delete; done`

const setUp = readFileSync(new URL('server-root.sh', import.meta.url), 'utf8')

/** Joins the control groups and namespaces of the process $0, and runs its arguments. */
const enter = `for file in /proc/$0/root/sys/fs/cgroup/cgroup.procs /proc/$0/root/sys/fs/cgroup/*/cgroup.procs; do
  echo $$ >$file
  [ ! -e /proc/$0/root/sys/fs/cgroup/cgroup.controllers ] || break
done
exec nsenter --target $0 --mount --pid --cgroup --ipc --uts env -u VIOLIN_DIR HOME=/root "$@"`

/** Its processes and files also end with the lab or the test. Its firewall rules stay in the host's namespace. */
export class ServerRoot implements AsyncDisposable {
  readonly host: LabHost
  readonly #pid: string
  readonly #end: () => Promise<unknown>

  private constructor(host: LabHost, pid: string, end: () => Promise<unknown>) {
    this.host = host
    this.#pid = pid
    this.#end = end
  }

  /** Starts no service. The first call on a computer builds the root, which takes a minute. */
  static async create(host: LabHost): Promise<ServerRoot> {
    const argv = [
      'nsenter',
      `--net=/run/netns/${host.namespace}`,
      'unshare',
      '--mount',
      '--pid',
      '--ipc',
      '--uts',
      '--fork',
      '--kill-child',
      'sh',
      '-ec',
      setUp,
      'sh',
      await cachedRoot()
    ]
    const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' }
    const child = spawn('sh', ['-c', inControlGroups, 'sh', ...argv], { detached: true, env })
    const closed = new Promise((resolve) => child.once('close', resolve))
    const pid = await new Promise<string>((resolve, reject) => {
      let errors = ''
      child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString()))
      child.stdout.on('data', (chunk: Buffer) => resolve(chunk.toString().trim()))
      child.once('close', () => reject(new Error(`the root of ${host.name} did not start: ${errors}`)))
    })
    return new ServerRoot(host, pid, () => {
      child.stdin.destroy()
      return closed
    })
  }

  /** Returns the path at which the test reads and writes a file of the root. */
  path(inside: string): string {
    return `/proc/${this.#pid}/root${inside}`
  }

  run(argv: readonly string[], options: CommandOptions = {}): Promise<Outcome> {
    return this.host.run(['sh', '-c', enter, this.#pid, ...argv], options)
  }

  /** Runs a script, which must succeed, and returns its trimmed output. */
  async sh(script: string, options: CommandOptions = {}): Promise<string> {
    return succeeded(await this.run(['sh', '-ec', script], options)).stdout.trim()
  }

  /** Starts dockerd with `flags`. It has the image `busybox`, with sh, nc, httpd, wget, ping and nslookup. */
  async startDocker(flags = ''): Promise<void> {
    await this.#start('dockerd', flags, 'docker version')
    await this.sh('docker import --change "ENV PATH=/bin" /busybox.tar busybox')
  }

  /** Enables ufw with Debian's defaults, which drop incoming and routed packets. Allow the mesh's ports first. */
  async startUfw(): Promise<void> {
    await this.sh('ufw --force enable')
  }

  /** Starts firewalld with Debian's defaults. `firewall-offline-cmd` allows the mesh's ports before that. */
  async startFirewalld(): Promise<void> {
    await this.sh('[ -e /run/dbus/pid ] || dbus-daemon --system >/dev/null 2>&1')
    await this.#start('firewalld', '--nofork --nopid', 'firewall-cmd --state')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end()
  }

  async #start(program: string, flags: string, probe: string): Promise<void> {
    const log = `/run/${program}.log`
    await this.sh(`setsid ${program} ${flags} >${log} 2>&1 &`)
    await until(
      program,
      () => this.run(['sh', '-c', `${probe} >/dev/null || ! tail -5 ${log}`]),
      ({ status }) => status === 0
    )
  }
}
