import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { closeSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { after, before, test } from 'node:test'
import { findProcess, kill } from '#process/process-id.ts'
import { childrenOf } from '#process/children.ts'
import { commandKernel } from '#slice/machines/uml/mconsole.ts'
import { fileNeeds, forMachines } from '../../../support/abilities.ts'
import { testedEntity, testSessions } from '../session-tests.ts'
import { call, type Guest, makeWorld, processIdsOf, run, type World } from '../uml-world.ts'

await fileNeeds(...forMachines)

/** Much longer than any boot, so that only a hang fails. */
const patience = { timeout: 60_000 }

let world: World
let guest: Guest

before(async () => {
  world = await makeWorld()
  guest = await world.start(testedEntity)
  await guest.until('running')
}, patience)

after(async () => {
  await guest.machine.stop()
  world[Symbol.dispose]()
}, patience)

testSessions(() => guest.machine, patience)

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

test('io_uring, with which Node would crash the kernel, is disabled', patience, async () => {
  const { stdout } = await run(guest.machine, ['cat', '/proc/sys/kernel/io_uring_disabled'])
  assert.equal(stdout.toString(), '2\n')
})

test('a machine and its programs survive SIGSTOP and SIGCONT of all its processes', patience, async () => {
  await using paused = await world.start({ name: 'paused' })
  await paused.until('running')
  const busy = call(paused.machine, ['sh', '-c', 'echo started; until [ -e /end ]; do :; done'])
  await busy.untilOutput(/started/)
  const kernel = processIdsOf(paused.folder).flatMap(childrenOf)
  const processes = [...kernel, ...kernel.flatMap(childrenOf)].flatMap((pid) => findProcess(pid) ?? [])
  for (const signal of ['SIGSTOP', 'SIGCONT'] as const) for (const id of processes) kill(id, signal)
  assert.equal((await run(paused.machine, ['touch', '/end'])).status, 0)
  assert.equal((await busy.done).status, 0)
})

test('the output of a failed `run` script precedes the failure', patience, async () => {
  await using failing = await world.start({
    name: 'failing',
    run: 'echo first; echo the last words >&2; exit 4'
  })
  assert.equal(await failing.until('failed'), 'run ended with status 4')
  assert.equal(failing.output.script, 'first\nthe last words\n')
})

test('output of the start script becomes warnings, and both scripts write to the log', patience, async () => {
  await using warned = await world.start({
    name: 'warned',
    start: "echo 'one | two'; printf 'a\\tb\\033\\n\\n' >&2",
    run: 'echo of no interest; echo violin: three'
  })
  await warned.until('running')
  assert.deepEqual(warned.warnings, ['one | two', 'a b\\x1b'])
  assert.match(warned.output.service, /^one \| two\n/)
  assert.equal(warned.output.script, 'of no interest\nviolin: three\n')
})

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
    assert.deepEqual(processIdsOf(stopping.folder), [])
    assert.ok(!readFileSync('/proc/self/mounts', 'utf8').includes(stopping.folder))
    assert.ok(existsSync(join(stopping.folder, 'initrd.img')) || state === 'booting')
    assert.ok(!stopping.states.some(([state]) => state === 'failed'))
  }
})

test('an unprivileged user can run machines, even inside a bubblewrap', patience, () => {
  const program = fileURLToPath(new URL('./uml-one.ts', import.meta.url))
  const nobody = ['--reuid=65534', '--regid=65534', '--clear-groups']
  // Only root can become that user, who cannot read a checkout in a private folder.
  const [launcher, options] =
    spawnSync('setpriv', [...nobody, 'test', '-r', program]).status === 0
      ? ['setpriv', nobody]
      : ['unshare', ['--map-user=1000', '--map-group=1000']]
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
  const root = fileURLToPath(new URL('../../../..', import.meta.url))
  for (const prefix of [[], [...outer, '--tmpfs', '/tmp', '--ro-bind', root, root]]) {
    const out = execFileSync(launcher, [...options, ...prefix, process.execPath, program], {
      env: { TMPDIR: '/tmp' }
    })
    assert.equal(out.toString(), 'uid=0(root) gid=0(root)\nstopped\n')
  }
})

test('the default kernel keeps the users of a guest apart', patience, async (t) => {
  if (process.env['UML_KERNEL'] !== undefined) return t.skip('UML_KERNEL names another kernel')
  assert.doesNotMatch((await run(guest.machine, ['cat', '/proc/cmdline'])).stdout.toString(), /seccomp|^$/)
})
