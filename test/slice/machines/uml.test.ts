import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { execFileSync } from 'node:child_process'
import { closeSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { after, before, test } from 'node:test'
import { commandKernel } from '#slice/machines/uml/mconsole.ts'
import { call, type Guest, makeWorld, run, type World } from './uml-world.ts'

/** Much longer than any boot, so that only a hang fails. */
const patience = { timeout: 60_000 }

let world: World
let guest: Guest

before(async () => {
  world = await makeWorld()
  guest = await world.start({
    // Some variables have the names of those in the guest's own scripts.
    env: { GREETING: `it's "a" $test`, id: 'mine', out: '/tmp/mine', state: '/tmp/mine', script: 'mine' },
    files: [
      { path: '/etc/deep/er/file', mode: 0o600, data: Buffer.from([0, 255, 10, 13]) },
      { path: '/usr/bin/hello', mode: 0o755, data: Buffer.from('#!/bin/sh\necho "$GREETING"\n') }
    ],
    run: 'hello >/tmp/from-run; echo ran as $USER in $PWD'
  })
  await guest.until('running')
}, patience)

after(async () => {
  await guest.machine.stop()
  world[Symbol.dispose]()
}, patience)

/** Returns the ids of processes with the folder in their command line, outermost first. */
function processIdsOf(folder: string): number[] {
  const ids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return ids.map(Number).filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(folder)
    } catch {
      return false
    }
  })
}

function processesOf(folder: string): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'latin1')
      } catch {
        return ''
      }
    })
    .filter((line) => line.includes(folder))
}

test('returns standard output, standard error and the exit status separately', patience, async () => {
  const { stdout, stderr, status } = await run(guest.machine, ['sh', '-c', 'echo out; echo err >&2; exit 7'])
  assert.deepEqual([stdout.toString(), stderr.toString(), status], ['out\n', 'err\n', 7])
})

test(
  'returns 127 for a missing program, 126 for a non-executable one, 128 and the signal for a killed one',
  patience,
  async () => {
    const statuses = []
    const killed = ['KILL', 'TERM', 'INT', 'SEGV'].map((signal) => ['sh', '-c', `kill -${signal} $$`])
    for (const argv of [['nosuch'], ['/etc/hosts'], ['true'], ['cd', '/'], ...killed])
      statuses.push((await run(guest.machine, argv)).status)
    assert.deepEqual(statuses, [127, 126, 0, 127, 137, 143, 130, 139])
  }
)

test("TCP's buffers can grow as in a machine with much memory", patience, async () => {
  const { stdout } = await run(guest.machine, ['cat', '/proc/sys/net/ipv4/tcp_rmem'])
  assert.match(stdout.toString(), /\t6291456\n/)
})

test('a program can open its standard streams by name, and has no other descriptors', patience, async () => {
  const script = 'cat > /dev/stdout; echo aside > /dev/stderr; ls /proc/$$/fd; true'
  const { stdout, stderr } = await run(guest.machine, ['sh', '-c', script], 'typed\n')
  assert.deepEqual([stdout.toString(), stderr.toString()], ['typed\n0\n1\n2\n', 'aside\n'])
})

test('passes arguments unchanged', patience, async () => {
  const words = ['a b', `it's`, '"', '$HOME', '', '\n', 'ü\t*', '-n', '\\n', '`reboot`', 'x\ny']
  const { stdout } = await run(guest.machine, [
    'sh',
    '-c',
    'for word; do printf "%s\\0" "$word"; done',
    'sh',
    ...words
  ])
  assert.deepEqual(stdout.toString().split('\0'), [...words, ''])
})

test('a session transfers a megabyte unchanged, and closes standard input', patience, async () => {
  const bytes = randomBytes(2 ** 20)
  const { stdout, status } = await run(guest.machine, ['cat'], bytes)
  assert.ok(stdout.equals(bytes))
  assert.equal(status, 0)
})

test('files exist before the `run` script starts with its environment', patience, async () => {
  const script = 'cat /tmp/from-run /var/log/run.log; stat -c %a /etc/deep/er/file; xxd -p /etc/deep/er/file'
  const { stdout } = await run(guest.machine, ['sh', '-c', script])
  assert.equal(stdout.toString(), `it's "a" $test\nran as root in /root\n600\n00ff0a0d\n`)
})

test('host names resolve, and can be replaced while the machine runs', patience, async () => {
  assert.match((await run(guest.machine, ['cat', '/etc/hosts'])).stdout.toString(), /^10\.0\.0\.9\tother$/m)
  const names = Array.from({ length: 300 }, (_, i) => ({
    name: `name-${i}`,
    ip: `10.1.${i >> 8}.${i & 255}`
  }))
  await Promise.all([guest.machine.updateNames(names.slice(1)), guest.machine.updateNames(names)])
  const { stdout } = await run(guest.machine, ['sh', '-c', 'cat /etc/hosts; hostname'])
  assert.match(stdout.toString(), /^10\.1\.0\.0\tname-0$[^]*^10\.1\.1\.43\tname-299$[^]*^h1$/m)
})

test('a terminal has its window size, can be resized, and has job control', patience, async () => {
  const shell = call(guest.machine, [], { rows: 33, columns: 99 })
  await shell.untilOutput(/h1:.*# /)
  await shell.stdin('tty; stty size\r')
  await shell.untilOutput(/\/dev\/pts\/\d+\r\n33 99\r\n/)
  shell.resize(50, 255)
  await shell.stdin('stty size\r')
  await shell.untilOutput(/50 255\r\n/)
  await shell.stdin('sh -c "echo begun; exec cat"\r')
  await shell.untilOutput(/^begun\r\n/m)
  await shell.stdin('once\r')
  await shell.untilOutput(/once\r\nonce\r\n/)
  await shell.stdin('\x1a')
  await shell.untilOutput(/Stopped/)
  await shell.stdin('fg\r')
  await shell.untilOutput(/fg\r\nsh -c .*\r\n/)
  await shell.stdin('again\r')
  await shell.untilOutput(/again\r\nagain\r\n/)
  await shell.stdin('\x03')
  await shell.untilOutput(/\^C[^]*# /)
  await shell.stdin('echo status $?\r')
  await shell.untilOutput(/status 130\r\n/)
  await shell.stdin('exit 9\r')
  const { status } = await shell.done
  assert.equal(status, 9)
})

test('a terminal transfers every byte until the program ends', patience, async () => {
  const shell = call(
    guest.machine,
    ['sh', '-c', 'stty -opost; head -c 5000 /dev/zero | tr "\\0" "\\377"; echo; echo end'],
    {
      rows: 24,
      columns: 80
    }
  )
  const { stdout, status } = await shell.done
  assert.equal(status, 0)
  assert.equal(stdout.toString('latin1'), `${'\xff'.repeat(5_000)}\nend\n`)
})

test('a program ends when its caller disconnects, even if it ignores SIGHUP', patience, async () => {
  for (const terminal of [undefined, { rows: 24, columns: 80 }]) {
    const gone = call(
      guest.machine,
      ['sh', '-c', 'trap "" HUP; echo begun; while :; do sleep 1234; done'],
      terminal
    )
    await gone.untilOutput(/begun/)
    gone.leave()
    const script = 'while ps -o args | grep -q "[s]leep 1234"; do usleep 100000; done; echo none'
    assert.equal((await run(guest.machine, ['sh', '-c', script])).stdout.toString(), 'none\n')
  }
})

test('a machine runs eight sessions at once, and rejects more until one ends', patience, async () => {
  const many = Array.from({ length: 8 }, () => call(guest.machine, ['cat']))
  await Promise.all(
    many.map(async (one, i) => one.stdin(`${i}\n`).then(() => one.untilOutput(new RegExp(`${i}`))))
  )
  const refused = await run(guest.machine, ['true'])
  assert.match(refused.failed ?? '', /already has 8 sessions/)
  for (const one of many) one.end()
  for (const one of many) assert.equal((await one.done).status, 0)
  assert.equal((await run(guest.machine, ['true'])).status, 0)
})

test('a session without program and terminal is a shell that reads standard input', patience, async () => {
  const { stdout, status } = await run(guest.machine, [], 'echo hello; exit 3\n')
  assert.deepEqual([stdout.toString(), status], ['hello\n', 3])
})

test('a session ends while its background programs continue', patience, async () => {
  const { stdout, status } = await run(guest.machine, ['sh', '-c', 'sleep 30 & echo left'])
  assert.deepEqual([stdout.toString(), status], ['left\n', 0])
})

test('root in a guest sees only the jail of the host, and cannot write to it', patience, async () => {
  const script = [
    'mkdir -p /mnt/jail; mount -t hostfs none /mnt/jail -o / || exit 3',
    'cd /mnt/jail; ls; ls -A tmp s; touch x s/x lib/x',
    'find . -type f | grep -v "^./tmp/" | sort; cat /mnt/jail/etc/passwd'
  ].join('\n')
  const { stdout, stderr } = await run(guest.machine, ['sh', '-c', script])
  const lines = stdout.toString().split('\n')
  for (const name of ['proc', 'etc', 'home', 'root', 'usr', 'var', 'sys'])
    if (name !== 'usr') assert.ok(!lines.includes(name), name)
  assert.deepEqual(lines.filter((line) => line.startsWith('./')).toSorted(), [
    './initrd',
    './lib/x86_64-linux-gnu/libc.so.6',
    './lib64/ld-linux-x86-64.so.2',
    './lib64/preload.so',
    './usr/bin/linux.uml'
  ])
  assert.match(stderr.toString(), /touch: x: Read-only file system/)
  assert.match(stderr.toString(), /etc\/passwd': No such file/)
})

test('an entity fails with the last output of its failed `run` script', patience, async () => {
  await using failing = await world.start({
    name: 'failing',
    run: 'echo first; echo the last words >&2; exit 4'
  })
  assert.match(await failing.until('failed'), /run ended with status 4: first \| the last words/)
})

test(
  'output of the start script and marked lines of `run` become warnings of the running entity',
  patience,
  async () => {
    await using warned = await world.start({
      name: 'warned',
      start: "echo 'one | two'; printf 'a\\tb\\033\\n\\n' >&2",
      run: 'echo of no interest; echo violin: three'
    })
    await warned.until('running')
    assert.deepEqual(warned.warnings, ['one | two', 'a b\\x1b', 'three'])
  }
)

test('an entity with a missing vNIC fails and says so', patience, async () => {
  const nics = [{ name: 'eth0', lan: 'lan', ips: ['10.0.0.1/24'] }]
  await using failing = await world.start({ name: 'nicless', nics }, (_nic, _mac, source) => {
    if (source.kind === 'vhost-user') closeSync(source.listenFd)
  })
  assert.match(await failing.until('failed'), /network could not be set up: .*there is no vNIC/)
})

test('reports a program that the kernel kills for lack of memory', patience, async () => {
  await using small = await world.start({ name: 'small' })
  await small.until('running')
  assert.equal((await run(small.machine, ['sh', '-c', 'tail /dev/zero'])).status, 137)
  while (small.warnings.length === 0) await run(small.machine, ['true'])
  assert.match(small.warnings.join(), /^killed 1 at \d+$/)
})

test('a kernel panic fails the entity with its message, and ends its sessions', patience, async () => {
  await using dying = await world.start({ name: 'dying' })
  await dying.until('running')
  const waiting = call(dying.machine, ['sleep', '1000'])
  const panic = call(dying.machine, ['sh', '-c', 'echo c >/proc/sysrq-trigger'])
  const reason = await dying.until('failed')
  assert.match(reason, /Kernel panic - not syncing: sysrq triggered crash/)
  for (const session of [waiting, panic]) assert.match((await session.done).failed ?? '', /not-running-here/)
})

test('the management console can halt a kernel whose agent hangs', patience, async () => {
  await using deaf = await world.start({ name: 'deaf' })
  await deaf.until('running')
  // The suspended agent does not read the command to halt.
  const stopped = await run(deaf.machine, ['sh', '-c', 'kill -STOP $(pidof agent) && echo done'])
  assert.equal(stopped.stdout.toString(), 'done\n')
  const [jail] = processIdsOf(deaf.folder)
  assert.ok(jail !== undefined)
  assert.equal(commandKernel(2 ** 22 + 1, 'halt'), false)
  assert.equal(commandKernel(jail, 'halt'), true)
  assert.match(await deaf.until('failed'), /it ended/)
})

test('stopping a machine leaves only its folder, at any stage of its life', patience, async () => {
  for (const state of ['booting', 'running']) {
    const stopping = await world.start({ name: `stop-${state}` })
    await stopping.until(state)
    await stopping.machine.stop()
    assert.deepEqual(processesOf(stopping.folder), [])
    assert.ok(!readFileSync('/proc/self/mounts', 'utf8').includes(stopping.folder))
    assert.ok(existsSync(join(stopping.folder, 'initrd.img')) || state === 'booting')
    assert.ok(!stopping.states.some(([state]) => state === 'failed'))
  }
})

test('an unprivileged user can run machines, even inside a bubblewrap', patience, () => {
  const program = fileURLToPath(new URL('./uml-one.ts', import.meta.url))
  const nobody = ['--reuid=65534', '--regid=65534', '--clear-groups']
  const outer = [
    'bwrap',
    '--unshare-all',
    '--die-with-parent',
    '--ro-bind',
    '/',
    '/',
    '--proc',
    '/proc',
    '--dev',
    '/dev'
  ]
  // The project may be below /tmp.
  const root = fileURLToPath(new URL('../../..', import.meta.url))
  for (const prefix of [[], [...outer, '--tmpfs', '/tmp', '--ro-bind', root, root]]) {
    const out = execFileSync('setpriv', [...nobody, ...prefix, process.execPath, program], {
      env: { TMPDIR: '/tmp' }
    })
    assert.equal(out.toString(), 'uid=0(root) gid=0(root)\nstopped\n')
  }
})

test('machines boot on a processor with AMX', patience, () => {
  const source = fileURLToPath(new URL('./amx-host.c', import.meta.url))
  const program = fileURLToPath(new URL('./uml-one.ts', import.meta.url))
  const amxHost = join(world.folder, 'amx-host')
  execFileSync('gcc', ['-o', amxHost, source])
  const out = execFileSync(amxHost, [process.execPath, program]).toString()
  assert.match(out, /^uid=0\(root\) gid=0\(root\)\nstopped\nrejected [01]\n$/)
})

test('the default kernel keeps the users of a guest apart', patience, async (t) => {
  if (process.env['UML_KERNEL'] !== undefined) return t.skip('needs the default kernel')
  assert.doesNotMatch((await run(guest.machine, ['cat', '/proc/cmdline'])).stdout.toString(), /seccomp|^$/)
})
