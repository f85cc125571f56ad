import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { openSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { createServer, connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { HostId, Mac, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import {
  encodeSessionFrame,
  SessionDecoder,
  sessionFrameType,
  type SessionRequest
} from '#core/base/session.ts'
import type { OutputSource } from '#core/run/machine-output.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { environmentOf } from '#slice/machines/guest-setup.ts'
import { MachineMemory, type MachineMemoryParts } from '#daemon/files/machine-memory.ts'
import { criuProblem } from '#daemon/slices/frozen-machine.ts'
import type { SliceEntity } from '#slice/contract.ts'
import type { EntityState } from '#slice/status.ts'
import type { Machine } from '#slice/machines/contract.ts'
import { startNetns } from '#slice/machines/netns/netns.ts'
import { quote } from '#core/base/shell.ts'
import { networkScript } from '#slice/machines/guest-setup.ts'
import { hostsFile } from '#slice/machines/hosts-file.ts'
import { childrenOf } from '#process/children.ts'
import { writeNetworkSettings } from '#syscalls/jails/enter.ts'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespaceFd } from '#syscalls/netns.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { lacking, forMachines, needs } from '../../support/abilities.ts'
import { specEntity } from '../../core/topologies.ts'

const options = { ...needs(...forMachines), timeout: 60_000 }
const withTaps = { ...options, ...needs(...forMachines, 'TAP devices') }
const violin = 'ab'.repeat(32) as ViolinId

interface Started {
  readonly machine: Machine
  /** Resolves with the first state that is `running` or `failed`. */
  readonly settled: Promise<{ readonly state: EntityState; readonly reason: string }>
  /** Reported events in order: `up`, states, and warnings. */
  readonly reported: readonly string[]
  /** All that the machine has printed. */
  readonly output: Readonly<Record<OutputSource, string>>
}

async function start(
  context: TestContext,
  more: Partial<SpecEntity & Pick<SliceEntity, 'start'>> = {},
  name = 'm1',
  movedMemory: string | null = null,
  names = [{ name: 'other', ip: '192.168.9.9' }]
): Promise<Started> {
  const root = await mkdtemp(join(tmpdir(), 'vn-'))
  const folder = join(root, name)
  await mkdir(folder)
  const { promise, resolve } = Promise.withResolvers<{ state: EntityState; reason: string }>()
  const fds: number[] = []
  const reported: string[] = []
  const output = { program: '', script: '', service: '' }
  const entity = specEntity(name, { memoryMiB: 32, ...more })
  const machine = startNetns({
    violin,
    entity,
    macs: new Map(entity.nics.map((nic, index) => [nic.name, `02:00:00:00:00:0${index}` as Mac])),
    names,
    folder,
    images: root,
    movedMemory,
    attach: (_nic, source) => assert.equal(source.kind, 'tap'),
    detach: () => undefined,
    tap: async (namespace, nic) => {
      assert.notEqual(namespace, null)
      const fd = inNetworkNamespaceFd(namespace as number, () => {
        const tap = openTap(nic)
        configureInterface(nic, { mac: '02:00:00:00:00:00' })
        return tap
      })
      fds.push(fd)
      return fd
    },
    events: {
      up: () => void reported.push('up'),
      killed: () => undefined,
      failed: () => undefined,
      program: () => undefined,
      output: (source, bytes) => void (output[source] += Buffer.from(bytes).toString()),
      diskFull: () => undefined,
      scriptFailed: (reason) => {
        reported.push('failed')
        resolve({ state: 'failed', reason })
      },
      state: (state, reason, warnings = []) => {
        reported.push(state, ...warnings)
        if (state === 'running' || state === 'failed') resolve({ state, reason })
      }
    }
  })
  context.after(async () => {
    await machine.stop()
    for (const fd of fds) close(fd)
    await rm(root, { recursive: true, force: true })
  })
  return { machine, settled: promise, reported, output }
}

/** Returns two connected sockets, as daemons and slices use them. */
async function socketPair(): Promise<[near: Socket, far: Duplex]> {
  const folder = await mkdtemp(join(tmpdir(), 'vc-'))
  const path = join(folder, 's')
  const { promise, resolve } = Promise.withResolvers<Duplex>()
  const server = createServer(resolve).listen(path)
  const near = connect(path)
  const far = await promise
  server.close()
  await rm(folder, { recursive: true })
  return [near, far]
}

/** The caller's side of a session. */
class Caller {
  readonly #stream: Socket
  readonly #decoder = new SessionDecoder()
  readonly #checks = new Set<() => void>()
  stdout: Buffer = Buffer.alloc(0)
  stderr: Buffer = Buffer.alloc(0)
  status: number | null = null
  failure: string | null = null

  private constructor(stream: Socket) {
    this.#stream = stream
    stream.on('data', (chunk: Buffer) => this.#take(chunk))
  }

  static async open(machine: Machine, request: Pick<SessionRequest, 'argv' | 'terminal'>): Promise<Caller> {
    const [near, far] = await socketPair()
    const caller = new Caller(near)
    machine.session(request, far)
    return caller
  }

  send(type: number, payload: Uint8Array | string = ''): void {
    this.#stream.write(encodeSessionFrame(type, Buffer.from(payload)))
  }

  /** Stops reading for a while. */
  async stall(ms: number): Promise<void> {
    this.#stream.pause()
    await pause(ms)
    this.#stream.resume()
  }

  leave(): void {
    this.#stream.destroy()
  }

  async until(what: string, done: () => boolean): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<undefined>()
    const check = (): void => {
      if (done()) resolve(undefined)
    }
    const output = (): string => `${this.stdout.toString()}${this.stderr.toString()}${this.failure}`
    const timer = setTimeout(() => reject(new Error(`${what} did not come: ${output()}`)), 20_000)
    this.#checks.add(check)
    check()
    await promise.finally(() => {
      clearTimeout(timer)
      this.#checks.delete(check)
    })
  }

  async end(): Promise<number> {
    await this.until('the end', () => this.status !== null || this.failure !== null)
    return this.status ?? -1
  }

  #take(chunk: Buffer): void {
    for (const { type, payload } of this.#decoder.push(chunk)) {
      if (type === sessionFrameType.stdout) this.stdout = Buffer.concat([this.stdout, payload])
      if (type === sessionFrameType.stderr) this.stderr = Buffer.concat([this.stderr, payload])
      if (type === sessionFrameType.exit) this.status = Buffer.from(payload).readInt32BE(0)
      if (type === sessionFrameType.failed) this.failure = Buffer.from(payload).toString()
    }
    for (const check of this.#checks) check()
  }
}

const terminal = { rows: 30, columns: 99 }
const size = (rows: number, columns: number): Uint8Array =>
  Uint8Array.of(rows >> 8, rows, columns >> 8, columns)

test('quotes addresses and routes for the shell', () => {
  const entity = {
    kind: 'router',
    files: [],
    nics: [{ name: "e'0", lan: 'x', ips: ['10.0.0.1/24', '10.0.1.1/24'] }],
    routes: [{ to: 'default', via: '10.0.0.254' }]
  } as unknown as SpecEntity
  assert.equal(quote("it's"), "'it'\\''s'")
  const lines = networkScript(entity).trim().split('\n')
  assert.ok(lines.pop()?.includes("; echo 0 >'ipv4/conf/e'\\''0/send_redirects';"))
  assert.deepEqual(lines, [
    "ip link set 'lo' up",
    "ip addr add '10.0.0.1/24' broadcast + dev 'e'\\''0'",
    "ip addr add '10.0.1.1/24' broadcast + dev 'e'\\''0'",
    "ip link set 'e'\\''0' up",
    "ip route add 'default' via '10.0.0.254'"
  ])
  assert.match(hostsFile('m', [{ name: 'n', ip: '1.2.3.4' }]), /^1\.2\.3\.4\tn$/m)
})

test(
  'an entity has its addresses, routes, forwarding, host name and name table',
  withTaps,
  async (context) => {
    const { machine, settled } = await start(context, {
      kind: 'router',
      nics: [
        { name: 'eth0', lan: 'a', ips: ['192.168.9.1/24'] },
        { name: 'wan', lan: 'b', ips: ['10.1.0.1/16', '10.2.0.1/16'] }
      ],
      routes: [{ to: '172.16.0.0/12', via: '192.168.9.254' }]
    })
    assert.deepEqual(await settled, { state: 'running', reason: '' })
    const script =
      'hostname; ip -4 -o addr show scope global; ip route; cat /proc/sys/net/ipv4/ip_forward /sys/none /etc/hosts; ip link show eth0'
    const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
    await caller.end()
    const output = caller.stdout.toString()
    assert.match(output, /^m1$/m)
    assert.match(output, /eth0 +inet 192\.168\.9\.1\/24 brd 192\.168\.9\.255/)
    assert.match(output, /wan +inet 10\.2\.0\.1\/16/)
    assert.match(output, /^172\.16\.0\.0\/12 via 192\.168\.9\.254/m)
    assert.match(output, /^1$/m)
    assert.match(output, /^192\.168\.9\.9\tother$/m)
    await machine.updateNames([{ name: 'renamed', ip: '192.168.9.8' }])
    const again = await Caller.open(machine, { argv: ['cat', '/etc/hosts'] })
    await again.end()
    assert.match(again.stdout.toString(), /renamed/)
    assert.doesNotMatch(again.stdout.toString(), /other/)
  }
)

test(
  'system calls configure the same network as the script of virtual machines',
  withTaps,
  async (context) => {
    const network = {
      kind: 'router',
      nics: [
        { name: 'eth0', lan: 'a', ips: ['192.168.9.1/24', '192.168.9.2/24', 'fd00:a::1/64'] },
        { name: 'fifteen-letters', lan: 'b', ips: ['10.1.0.0/31', '10.2.0.1/30', '10.3.0.1/32'] },
        { name: 'bare', lan: 'c', ips: [] }
      ],
      anycast: ['10.9.9.9', 'fd00:9::9'],
      routes: [
        { to: 'default', via: '10.1.0.1' },
        { to: '172.16.0.0/12', via: '192.168.9.254' },
        { to: 'default', via: 'fd00:a::fe' },
        { to: 'fd00:b::/48', via: 'fd00:a::2' }
      ]
    } as const
    const bare = network.nics.map((nic) => ({ ...nic, ips: [] }))
    const down = bare.map(({ name }) => `ip link set ${name} down\n`).join('')
    const run = `set -e\n${down}${networkScript(specEntity('m1', network))}`
    const state = `ip addr; ip route show table all; ip -6 route
cd /proc/sys/net; grep . ipv4/ip_forward ipv4/conf/*/send_redirects ipv6/conf/*/accept_dad ipv6/conf/*/forwarding`
    const states: string[] = []
    for (const entity of [network, { nics: bare, run }]) {
      const { machine, settled } = await start(context, entity)
      assert.deepEqual(await settled, { state: 'running', reason: '' })
      const caller = await Caller.open(machine, { argv: ['sh', '-c', state] })
      assert.equal(await caller.end(), 0)
      // The kernel adds routes to its own IPv6 addresses a moment later.
      states.push(caller.stdout.toString().replaceAll(/ tentative|^(local|anycast) \S*:.*\n/gm, ''))
    }
    assert.match(states[0] as string, /^fd00:b::\/48 via fd00:a::2/m)
    assert.equal(states[0], states[1])
  }
)

test('an entity fails with the route that the kernel rejects', options, async (context) => {
  const { settled } = await start(context, { routes: [{ to: '10.5.0.0/16', via: '10.4.0.1' }] })
  const reason = 'its network cannot be configured: add the route to 10.5.0.0/16 via 10.4.0.1: ENETUNREACH'
  assert.deepEqual(await settled, { state: 'failed', reason })
})

test(
  'the first process of an entity inherits no descriptor and no ignored signal',
  options,
  async (context) => {
    const { machine, settled } = await start(context)
    await settled
    const script =
      'until [ /proc/1/fd/2 -ef /proc/1/fd/1 ] && [ -c /proc/1/fd/0 ] && [ ! -e /proc/1/fd/10 ]; do :; done; for fd in /proc/1/fd/*; do readlink $fd; done; grep SigIgn /proc/1/status'
    const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
    await caller.end()
    // The shell itself ignores SIGQUIT.
    assert.match(
      caller.stdout.toString(),
      /^\/dev\/null\n(.*\.program\n){2}pipe:.*\n(\/run\/violin\/output.*\n){3}SigIgn:\s+0+[04]\n$/
    )
  }
)

test(
  'the machines of a large VIOLIN share /etc/hosts, except those that change it',
  options,
  async (context) => {
    const names = Array.from({ length: 1_001 }, (_, at) => ({
      name: `m${at}`,
      ip: `10.0.${at >> 8}.${at & 255}`
    }))
    const shared = await start(context, {}, 'm1', null, names)
    const own = await start(context, { run: 'echo 10.9.9.9 added >> /etc/hosts' }, 'm2', null, names)
    const twin = await start(context, {}, 'm3', null, names)
    await Promise.all([shared.settled, own.settled, twin.settled])
    const output = async ({ machine }: Started, script: string): Promise<string> => {
      const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
      await caller.end()
      return caller.stdout.toString()
    }
    assert.equal(await output(own, 'tail -n 2 /etc/hosts'), '10.0.3.232\tm1000\n10.9.9.9 added\n')
    assert.equal(
      await output(shared, 'readlink /etc/hosts; tail -n 1 /etc/hosts'),
      '/.names/m1\n10.0.3.232\tm1000\n'
    )
    const inode = 'stat -L -c %i /etc/hosts'
    assert.equal(await output(shared, inode), await output(twin, inode))
    await shared.machine.updateNames([...names, { name: 'later', ip: '10.1.0.1' }])
    assert.equal(await output(shared, 'tail -n 1 /etc/hosts'), '10.1.0.1\tlater\n')
    assert.equal(await output(twin, 'tail -n 1 /etc/hosts'), '10.0.3.232\tm1000\n')
  }
)

test('a link inside an entity does not lead its files to the host', options, async (context) => {
  const outside = await mkdtemp(join(tmpdir(), 'vl-'))
  context.after(() => rm(outside, { recursive: true }))
  const { machine, settled } = await start(context)
  await settled
  const script = `mkdir -p ${outside} && cp /etc/hosts ${outside} && mv /etc /former && ln -s ${outside} /etc`
  assert.equal(await (await Caller.open(machine, { argv: ['sh', '-c', script] })).end(), 0)
  await machine.updateNames([{ name: 'renamed', ip: '192.168.9.8' }])
  const caller = await Caller.open(machine, { argv: ['cat', `${outside}/hosts`] })
  await caller.end()
  assert.match(caller.stdout.toString(), /renamed/)
  assert.deepEqual(await readdir(outside), [])
})

test(
  'an edited /etc/hosts stays whole on a full disk, and gets the missed names later',
  options,
  async (context) => {
    const { machine, settled } = await start(context, { memoryMiB: 16 }, 'm1', null, [])
    await settled
    const output = async (script: string): Promise<string> => {
      const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
      await caller.end()
      return caller.stdout.toString()
    }
    const names = ['a', 'b'].map((name, at) => ({ name, ip: `10.0.0.${at}` }))
    await output('echo 10.9.9.9 mine >>/etc/hosts; cat /dev/zero >/full')
    await assert.rejects(machine.updateNames(names.slice(0, 1)), /No space left/)
    assert.equal(await output('rm /full; ls /etc/.violin*; grep ^10 /etc/hosts'), '10.9.9.9 mine\n')
    await machine.updateNames(names)
    assert.equal(await output('grep ^10 /etc/hosts'), '10.9.9.9 mine\n10.0.0.0\ta\n10.0.0.1\tb\n')
  }
)

test('a file of an entity does not remove one whose name only adds an ending', options, async (context) => {
  const files = ['/srv/k.new', '/srv/k'].map((path) => ({
    path,
    mode: 0o644,
    data: Buffer.from(`${path}\n`)
  }))
  const { machine, settled } = await start(context, { files })
  await settled
  const caller = await Caller.open(machine, { argv: ['sh', '-c', 'ls -A /srv; cat /srv/*'] })
  await caller.end()
  assert.equal(caller.stdout.toString(), 'k\nk.new\n/srv/k\n/srv/k.new\n')
})

test('a session transfers a megabyte unchanged in both directions', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const bytes = Buffer.alloc(1 << 20, 0).map((_, index) => (index * 7 + (index >> 8)) & 255)
  const caller = await Caller.open(machine, { argv: ['cat'] })
  for (let at = 0; at < bytes.length; at += 65_536)
    caller.send(sessionFrameType.stdin, bytes.subarray(at, at + 65_536))
  caller.send(sessionFrameType.stdinEnd)
  assert.equal(await caller.end(), 0)
  assert.ok(caller.stdout.equals(bytes))
})

test('a slow reader receives all output of a program that has ended', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  // With one of these sizes the program ends while its last output is still in the pipe, or in several buffered chunks.
  const sizes = [150_000, 200_000, 250_000, 300_000, 350_000]
  const received = sizes.map(async (size) => {
    const end = 'for piece in 1 2 3; do sleep 0.1; printf x; done'
    const script = `sleep 1000 & head -c ${size - 3} /dev/zero; ${end}`
    const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
    await caller.stall(2_000)
    assert.equal(await caller.end(), 0)
    return caller.stdout.length
  })
  assert.deepEqual(await Promise.all(received), sizes)
})

test('programs run in all namespaces of their entity', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const script = 'cd /proc; for name in user mnt uts ipc net pid cgroup; do readlink $1/ns/$name; done'
  const namespaces = async (process: string): Promise<string> => {
    const caller = await Caller.open(machine, { argv: ['sh', '-c', script, 'sh', process] })
    assert.equal(await caller.end(), 0)
    return caller.stdout.toString()
  }
  const own = await namespaces('self')
  assert.equal(own.trim().split('\n').length, 7)
  assert.equal(own, await namespaces('1'))
})

test(
  'settings arrive although a machine has covered its /proc, and in none of its files',
  options,
  async (context) => {
    const { machine, settled } = await start(context)
    await settled
    const pid = machine.firstProcess as number
    const network = openSync(`/proc/${pid}/ns/net`, 'r')
    context.after(() => close(network))
    const ttl = 'ipv4/ip_default_ttl'
    const inMachine = async (script: string): Promise<string> => {
      const caller = await Caller.open(machine, { argv: ['sh', '-ec', script] })
      assert.equal(await caller.end(), 0)
      return caller.stdout.toString()
    }
    const file = `/proc/sys/net/${ttl}`
    await inMachine(`echo own >/tmp/file; mount -o bind /tmp/file ${file}`)
    writeNetworkSettings(network, [[ttl, 33]], pid)
    assert.equal(await inMachine(`cat ${file}; umount ${file}`), 'own\n')

    for (const [value, folder] of [
      [34, '/proc/sys'],
      [35, '/proc']
    ] as const) {
      await inMachine(`mount -t tmpfs none ${folder}; mkdir -p /proc/sys/net/ipv4; echo own >${file}`)
      writeNetworkSettings(network, [[ttl, value]], pid)
      assert.equal(await inMachine(`cat ${file}; umount ${folder}; cat ${file}`), `own\n${value}\n`)
    }
  }
)

test('a command has one process inside and one outside, and Node does not fork', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  let forks = 0
  const countFork = (): number => forks++
  subscribe('child_process', countFork)
  context.after(() => unsubscribe('child_process', countFork))
  const earlier = childrenOf(process.pid)
  const first = await Caller.open(machine, { argv: ['sh', '-c', 'echo $$; read -r _'] })
  await first.until('its id', () => first.stdout.includes('\n'))
  const outside = childrenOf(process.pid).filter((pid) => !earlier.includes(pid))
  const inside = outside.flatMap(childrenOf)
  const second = await Caller.open(machine, { argv: ['sh', '-c', 'echo $$'] })
  await second.end()
  first.send(sessionFrameType.stdinEnd)
  await first.end()
  const newIds = Number(second.stdout.toString()) - Number(first.stdout.toString())
  assert.deepEqual(
    { forks, outside: outside.length, inside: inside.length, newIds },
    { forks: 0, outside: 1, inside: 1, newIds: 1 }
  )
})

test(
  'a command is the first choice of the OOM killer, and leads no process group',
  options,
  async (context) => {
    const { machine, settled } = await start(context)
    await settled
    // In the leader of a group, `setsid` forks and ends at once.
    const argv = ['setsid', 'sh', '-c', 'cat /proc/self/oom_score_adj; exit 5']
    const session = await Caller.open(machine, { argv })
    assert.deepEqual([await session.end(), session.stdout.toString()], [5, '800\n'])
  }
)

test('a program that a real-time signal has killed does not count as a success', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const session = await Caller.open(machine, { argv: ['sh', '-c', 'kill -40 $$'] })
  assert.equal(await session.end(), 128 + 40)
})

test('missing and killed programs return the exit status of the shell', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const absent = await Caller.open(machine, { argv: ['no-such-program'] })
  assert.equal(await absent.end(), 127)
  assert.match(absent.stderr.toString(), /no-such-program/)
  for (const [signal, status] of Object.entries({ KILL: 137, TERM: 143, INT: 130, SEGV: 139 })) {
    const killed = await Caller.open(machine, { argv: ['sh', '-c', `kill -${signal} $$`] })
    assert.equal(await killed.end(), status, signal)
  }
})

test(
  'a program can open its standard streams by name, and has no other descriptors',
  options,
  async (context) => {
    const { machine, settled } = await start(context, { run: 'echo set up > /dev/stderr' })
    assert.equal((await settled).state, 'running')
    const script = 'cat /dev/stdin > /dev/stdout; echo aside > /dev/stderr; ls /proc/$$/fd; true'
    const piped = await Caller.open(machine, { argv: ['sh', '-c', script] })
    piped.send(sessionFrameType.stdin, 'typed\n')
    piped.send(sessionFrameType.stdinEnd)
    assert.equal(await piped.end(), 0)
    assert.deepEqual([piped.stdout.toString(), piped.stderr.toString()], ['typed\n0\n1\n2\n', 'aside\n'])
    const shown = await Caller.open(machine, { argv: ['sh', '-c', 'echo there > /dev/stdout'], terminal })
    assert.equal(await shown.end(), 0)
    assert.equal(shown.stdout.toString(), 'there\r\n')
  }
)

test("a console has the caller's window size and job control", options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const caller = await Caller.open(machine, { argv: [], terminal })
  await caller.until('its prompt', () => /root@[\w-]+:\/# /.test(caller.stdout.toString()))
  caller.send(sessionFrameType.stdin, 'stty size; tty\n')
  await caller.until('its size', () => /^30 99\r$/m.test(caller.stdout.toString()))
  await caller.until('its name', () => /^\/dev\/pts\/\d+\r$/m.test(caller.stdout.toString()))
  caller.send(sessionFrameType.resize, size(41, 140))
  caller.send(sessionFrameType.stdin, 'stty size\n')
  await caller.until('its new size', () => /^41 140\r$/m.test(caller.stdout.toString()))
  // Ctrl-C reaches the program in the foreground, not the shell.
  const program = `sh -c 'trap "echo caught; exit" INT; echo st""arted; while :; do usleep 20000; done'`
  caller.send(sessionFrameType.stdin, `${program}; echo went on\n`)
  await caller.until('the program', () => /^started\r$/m.test(caller.stdout.toString()))
  caller.send(sessionFrameType.stdin, '\u0003')
  await caller.until('its end', () => /caught\r$/m.test(caller.stdout.toString()))
  caller.send(sessionFrameType.stdin, 'exit 5\n')
  assert.equal(await caller.end(), 5)
  assert.equal(caller.stderr.length, 0)
})

for (const [kind, trap] of [
  ['a program', ''],
  ['a program that ignores SIGHUP', 'trap "" HUP; ']
])
  test(`${kind} ends when its caller disconnects`, options, async (context) => {
    const { machine, settled } = await start(context)
    await settled
    const argv = ['sh', '-c', `${trap}echo up; sleep 4321; true`]
    const pipes = await Caller.open(machine, { argv })
    await pipes.until('it', () => pipes.stdout.includes('up'))
    const shell = await Caller.open(machine, { argv, terminal })
    await shell.until('it', () => shell.stdout.includes('up'))
    pipes.leave()
    shell.leave()
    const watch = await Caller.open(machine, {
      argv: ['sh', '-c', 'while ps | grep -q "[s]leep 4321"; do usleep 10000; done; echo gone']
    })
    assert.equal(await watch.end(), 0)
  })

test(
  'an entity runs after its `run` script ended, and background programs continue',
  options,
  async (context) => {
    const run = 'sleep 5432 & \n echo done > /tmp/run'
    const { machine, settled } = await start(context, { run })
    assert.equal((await settled).state, 'running')
    const caller = await Caller.open(machine, {
      // The background shell becomes `sleep` only after a moment.
      argv: [
        'sh',
        '-c',
        'cat /tmp/run; until ps | grep "[s]leep 5432" | wc -l | grep 1; do usleep 10000; done'
      ]
    })
    await caller.end()
    assert.equal(caller.stdout.toString(), 'done\n1\n')
  }
)

test(
  'a background program of the `run` script writes to the log after the script has ended',
  options,
  async (context) => {
    const run = '(until [ -e /tmp/go ]; do usleep 10000; done; /bin/echo later; touch /tmp/done) &'
    const { machine, settled, output } = await start(context, { run })
    await settled
    const script = 'touch /tmp/go; until [ -e /tmp/done ]; do usleep 10000; done'
    const caller = await Caller.open(machine, { argv: ['sh', '-c', script] })
    await caller.end()
    assert.equal(output.script, 'later\n')
  }
)

test('the output of a failed `run` script precedes the failure', options, async (context) => {
  const { machine, settled, output } = await start(context, { run: 'echo the reason >&2\nexit 3' })
  const { state, reason } = await settled
  assert.equal(state, 'failed')
  assert.deepEqual([reason, output.script], ['run ended with status 3', 'the reason\n'])
  const caller = await Caller.open(machine, { argv: ['id'] })
  await caller.end()
  assert.equal(caller.status, 0, 'it still serves sessions')
})

test(
  'output of the start script becomes warnings, and both scripts write to the log',
  options,
  async (context) => {
    const lines = "echo one; printf 'two\\033\\n\\n' >&2"
    const run = 'echo for the log; echo violin: three; nonesuch; true'
    const { settled, reported, output } = await start(context, { start: lines, run })
    await settled
    assert.deepEqual(reported, ['booting', 'up', 'running', 'one', 'two\\x1b'])
    assert.match(output.service, /^one\ntwo/)
    assert.match(output.script, /^for the log\nviolin: three\n.*nonesuch: not found\n$/)
  }
)

test('an entity gets no traffic before its firewall is loaded', options, async (context) => {
  const files = [{ path: '/etc/nftables.conf', mode: 0o644, data: Buffer.from('') }]
  const loaded = await start(context, { files, start: 'true' })
  await loaded.settled
  assert.deepEqual(loaded.reported, ['booting', 'up', 'running'])
  const refused = await start(context, { files, start: 'exit 1' }, 'm2')
  await refused.settled
  assert.deepEqual(refused.reported, ['booting', 'failed'])
})

test('the files of an entity are limited by its memory', options, async (context) => {
  const { machine, settled } = await start(context, { memoryMiB: 8 })
  await settled
  const caller = await Caller.open(machine, {
    argv: ['dd', 'if=/dev/zero', 'of=/root/x', 'bs=1M', 'count=64']
  })
  assert.equal(await caller.end(), 1)
  assert.match(caller.stderr.toString(), /No space left/)
})

test('`env:` reaches programs inside unchanged, and none that enter the jail', options, async (context) => {
  // The loader of nsenter would print an error. The other names are those of variables in the launchers.
  const env = { LD_PRELOAD: '/none.so', fd: 'a "b" $c\n', name: '', IFS: 'x' }
  const { machine, settled } = await start(context, { env })
  await settled
  const caller = await Caller.open(machine, { argv: ['cat', '/proc/self/environ', '/proc/self/cmdline'] })
  assert.equal(await caller.end(), 0)
  assert.equal(caller.stderr.toString(), '')
  const words = caller.stdout.toString().split('\0')
  const all = Object.entries(environmentOf(specEntity('m1', { env }), null)).map((pair) => pair.join('='))
  assert.deepEqual(words.slice(0, -4).toSorted(), all.toSorted())
  assert.equal(words.at(-4), 'cat')
})

test("a program in PATH is preferred to busybox's, also with a terminal", options, async (context) => {
  const files = [{ path: '/usr/local/bin/ls', mode: 0o755, data: Buffer.from('#!/bin/sh\necho own') }]
  const { machine, settled } = await start(context, { files, env: { PATH: '/usr/local/bin:/bin' } })
  await settled
  for (const more of [{}, { terminal: { rows: 24, columns: 80 } }]) {
    const caller = await Caller.open(machine, { argv: ['ls'], ...more })
    assert.equal(await caller.end(), 0)
    assert.equal(caller.stdout.toString().trim(), 'own')
  }
})

test(
  'stopping an entity ends all its processes, even those that ignore signals',
  options,
  async (context) => {
    const { machine, settled } = await start(context, { run: 'trap "" HUP TERM INT; setsid sleep 65432 &' })
    await settled
    const session = await Caller.open(machine, { argv: ['sh', '-c', 'echo up; sleep 65432'] })
    await session.until('it', () => session.stdout.includes('up'))
    await machine.stop()
    assert.equal(await session.end(), 137)
    assert.match(session.stderr.toString(), /was stopped or moved to another host/)
    assert.deepEqual(await commandsWith('65432'), [])
  }
)

test('an entity stops although SIGSTOP has stopped the program of a session', options, async (context) => {
  const { machine, settled } = await start(context)
  await settled
  const script = '(sleep 0.5; echo stopped) & kill -STOP $$'
  const session = await Caller.open(machine, { argv: ['sh', '-c', script] })
  await session.until('it', () => session.stdout.includes('stopped'))
  await machine.stop()
  assert.equal(await session.end(), 137)
})

/** Returns the command lines of this machine that contain a text. */
async function commandsWith(text: string): Promise<string[]> {
  const left = []
  for (const pid of await readdir('/proc')) {
    const command = /^\d+$/.test(pid) ? await readFile(`/proc/${pid}/cmdline`, 'latin1').catch(() => '') : ''
    if (command.includes(text)) left.push(command)
  }
  return left
}

test('an entity can be stopped while it starts', options, async (context) => {
  const { machine, reported } = await start(context, { run: 'exec sleep 65433' })
  await machine.stop()
  assert.ok(!reported.includes('running') && !reported.includes('failed'), reported.join())
  assert.deepEqual(await commandsWith('65433'), [])
})

interface TwoHosts {
  readonly there: MachineMemory
  /** Publishes the state of the machine on the other host. */
  readonly report: (state: EntityState, claim: number) => void
}

/** Returns two hosts: the first runs the machine, and can send its programs to the other. */
function twoHosts(machine: Machine, folder: string): TwoHosts {
  const hosts = ['here', 'there'] as unknown as readonly [HostId, HostId]
  const entity = specEntity('m1', { hosts })
  const runs = new Map<HostId, unknown>()
  const listeners = new Set<() => void>()
  const records = {
    hasCapability: () => true,
    view: {
      violins: new Map([[violin, { spec: { entities: [entity] } }]]),
      runs: new Map([[violin, runs]])
    },
    onChange(listener: () => void) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    }
  }
  const slice = {
    pid: process.pid,
    user: 0,
    call: async () => ({ entities: [{ name: 'm1', claim: 1, firstProcess: machine.firstProcess }] }),
    async session(request: SessionRequest): Promise<Duplex> {
      const [near, far] = await socketPair()
      machine.session(request, far)
      return near
    }
  }
  let accept: (stream: Duplex, from: HostId) => void = () => undefined
  const parts = {
    isSupported: true,
    isAllowed: () => true,
    records,
    slices: { get: () => slice },
    folder,
    log: silentLog
  }
  const create = (mesh: object): MachineMemory =>
    new MachineMemory({ ...parts, mesh } as unknown as MachineMemoryParts)
  create({ serveStream: (_protocol: string, serve: typeof accept) => void (accept = serve) })
  const there = create({
    serveStream: () => undefined,
    async openStream() {
      const [near, far] = await socketPair()
      accept(far, hosts[1])
      return near
    }
  })
  const report = (state: EntityState, claim: number): void => {
    runs.set(hosts[1], { body: { entities: [{ name: 'm1', state, claim }] } })
    for (const listener of listeners) listener()
  }
  return { there, report }
}

test('programs and their connections continue in a machine on another host', withTaps, async (context) => {
  const problem = await criuProblem()
  if (problem !== null) return context.skip(lacking('criu', problem).skip)
  // The client keeps its number of lines, and the server its own: both must continue over the same connection.
  const serve = 'n=0; while read line; do n=$((n + 1)); echo $line $n; done'
  const ask = 'n=0; while sleep 0.05; do n=$((n + 1)); echo $n; done'
  const run = `echo '${serve}' > /run/serve
nc -l -p 5000 -e sh /run/serve < /dev/null > /dev/null 2>&1 &
sleep 0.3; (${ask}) | nc 10.0.0.2 5000 > /run/replies 2> /dev/null &`
  const nics = [{ name: 'eth0', lan: 'a', ips: ['10.0.0.2/24'] }]
  const former = await start(context, { nics, run, memoryMiB: 64 })
  assert.deepEqual(await former.settled, { state: 'running', reason: '' })
  const last = async (machine: Machine): Promise<string> => {
    const caller = await Caller.open(machine, { argv: ['tail', '-n', '1', '/run/replies'] })
    await caller.end()
    return caller.stdout.toString().trim()
  }
  await pause(1_000)
  const folder = await mkdtemp(join(tmpdir(), 'vm-'))
  context.after(() => rm(folder, { recursive: true }))
  const { there, report } = twoHosts(former.machine, folder)
  const archive = join(folder, 'archive')
  /** Returns the last reply at the time when the programs were saved. */
  const save = async (): Promise<string> => {
    await there.fetch('here' as HostId, violin, specEntity('m1', { driver: 'netns' }), archive)
    const reply = await last(former.machine)
    await pause(300)
    assert.equal(await last(former.machine), reply)
    assert.match(reply, /^(\d+) \1$/)
    return reply
  }
  // If the machine fails on the other host, the programs continue here.
  const first = await save()
  report('failed', 2)
  await pause(1_000)
  const frozen = await save()
  assert.ok(Number.parseInt(frozen) > Number.parseInt(first))
  const { machine, settled, reported } = await start(context, { nics, run, memoryMiB: 64 }, 'm2', archive)
  assert.deepEqual(
    [await settled, reported],
    [{ state: 'running', reason: '' }, ['booting', 'up', 'running']]
  )
  report('running', 3)
  await pause(1_000)
  const continued = await last(machine)
  assert.match(continued, /^(\d+) \1$/)
  assert.ok(Number.parseInt(continued) > Number.parseInt(frozen))
})
