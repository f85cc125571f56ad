/**
 * Runs Debian's Docker engine, ufw and firewalld in the network namespace of a lab's host. They have their own files,
 * processes and control groups, and can change no kernel setting outside /proc/sys/net.
 */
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

/** Its argument is the cached root. It prints its process id, and ends with its standard input. */
const setUp = String.raw`read -r pid rest </proc/self/stat
mount -t tmpfs changes /mnt
cd /mnt
mkdir upper work root
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root root
cd root
mkdir -p var/lib/docker outer
for folder in run dev var/lib/docker; do mount -t tmpfs -o mode=755 empty $folder; done
cp -a --parents /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/net/tun /dev/fd /dev/std* .
mkdir dev/shm run/lock run/dbus
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t tmpfs groups sys/fs/cgroup
echo "$groups" | while IFS=: read -r top group; do
  mkdir -p "$group" ".$top"
  [ ! -e "$group/cpuset.effective_cpus" ] || cp "$group/../cpuset.cpus" "$group/../cpuset.mems" "$group"
  echo 1 >"$group/cgroup.procs"
  mount --bind "$group" ".$top"
done
echo '127.0.0.1 localhost' >etc/hosts
: >etc/resolv.conf
pivot_root . outer
umount -l outer
mount --make-rshared /
exec unshare --cgroup tini -- sh -c "echo $pid; exec cat"`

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
