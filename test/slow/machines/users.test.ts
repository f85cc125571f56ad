/** `netns` machines with `users:`: their users are separate, own no ids of the host, and keep their files. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  globSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import type { Check, HostRow } from '#api/results.ts'
import { criuProblem } from '#daemon/slices/frozen-machine.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { commonMap, inNewUsers } from '#process/ids/user-namespace.ts'
import { lacking } from '../../support/abilities.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { dockerArchive, type Entry, layerOf } from '../../images/saved-image.ts'
import { apply, exec, inside, meshOf, refused, remove, show, until, workload } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
const work = mkdtempSync(join(tmpdir(), 'violin-users-'))
after(async () => {
  rmSync(work, { recursive: true })
  await lab[Symbol.asyncDispose]()
})
const home = lab.host('p1')
const other = lab.host('p2')

function topology(hosts: string, name = 'net'): string {
  const defaults = 'defaults: { driver: netns, users: true }'
  return `name: ${name}\n${defaults}\nlans: { a: { subnet: 10.0.0.0/24 } }\nhosts:\n${hosts}\n`
}

const machines = (on: string, users = true): string =>
  topology(`  kept: { lan: a, on: ${on}, keep: true, users: ${users}, shared: { /shared: "" } }
  moved: { lan: a, files: { /etc/motd: "hello\\n" } }
  plain: { lan: a, on: p1, users: false }`)

const sh = (target: string, script: string): Promise<string> => inside(home, target, 'sh', '-ec', script)
const addUsers = `for row in ann:1000 bob:65535; do
  name=\${row%:*} id=\${row#*:}
  echo "$name:x:$id:$id::/home/$name:/bin/sh" >>/etc/passwd
  mkdir -p /home/$name; chown $id:$id /home/$name; chmod 711 /home/$name
  su $name -c 'umask 077; cd; id -u >secret; mkdir private; : >private/file'
done`

async function assertSeparate(target: string): Promise<void> {
  const script = `cd /home; stat -c '%u:%g %a' */secret */private/file; su ann -c 'cat ann/secret'
    su ann -c 'cat bob/secret; echo >>/etc/passwd' 2>&1 | grep -c 'Permission denied'`
  const owners = '1000:1000 600\n65535:65535 600\n'
  assert.equal(await sh(target, script), `${owners}${owners}1000\n2`)
}

/** Moves a machine to the host on which it does not run. */
async function migrate(name: string): Promise<void> {
  const { host } = (await show(home, 'net')).entities.find((one) => one.name === name) ?? {}
  await home.violin('migrate', `net/${name}`, '--to', host === 'p1' ? 'p2' : 'p1')
}

function keptOwners({ folder }: LabHost): number[] {
  return globSync(join(folder, 'kept/*/files/*/upper/home/*/secret')).map((path) => lstatSync(path).uid)
}

test('two users cannot read the files of each other, and a machine without the word has only root', async () => {
  await apply(home, machines('p1'))
  for (const target of ['net/kept', 'net/moved']) {
    await sh(target, addUsers)
    await assertSeparate(target)
  }
  assert.equal(await sh('net/moved', "su ann -c 'cat /etc/motd; : >/tmp/a; : >/dev/shm/a'"), 'hello')
  assert.match((await exec(home, 'net/plain', 'chown', '1000', '/tmp')).stderr, /Invalid argument/)
  await home.violin('cp', 'net/kept:/home/bob/secret', join(work, 'secret'))
  assert.equal(readFileSync(join(work, 'secret'), 'utf8'), '65535\n')
})

test('no id belongs to a user of the host or to another VIOLIN', async () => {
  await apply(home, topology('  x: { lan: a, on: p1 }', 'second'))
  const maps = workload(home).flatMap((pid) =>
    ['uid_map', 'gid_map'].map((name) => readFileSync(`/proc/${pid}/${name}`, 'utf8'))
  )
  const rows = new Set(maps.flatMap((map) => map.trim().split(/\n\s*/)))
  const ranges = Array.from(rows, (row) => row.split(/\s+/).map(Number) as [number, number, number])
    // The slices themselves are in the namespace of the host.
    .filter(([, , count]) => count <= 65_536)
    .toSorted((a, b) => a[1] - b[1])
  assert.deepEqual(
    ranges.map(([, , count]) => count),
    [1, 1, 65_535, 65_535]
  )
  let free = 0x7000_0000
  for (const [, first, count] of ranges) {
    assert.ok(first >= free)
    free = first + count
  }
  // A machine has a namespace of its own, and cannot make the host's files writable.
  const namespace =
    'readlink /proc/self/ns/user; ! mount -o remount,bind,rw none /bin 2>/dev/null || echo writable'
  const [kept, moved] = await Promise.all([sh('net/kept', namespace), sh('net/moved', namespace)])
  assert.notEqual(kept, moved)
  assert.match(moved, /^user:\[\d+\]$/)
  assert.doesNotMatch(await sh('net/moved', 'ls -l /proc/1/fd'), /user:/)
  await remove(home, 'second')
})

test('owners survive a reboot, a rollback and a move to a host with other ids', async () => {
  await home.killAll()
  // For the next tests: a start applies the settings at once.
  writeFileSync(join(home.folder, 'settings.json'), '{"keptMiB": 16}')
  await home.startDaemon()
  for (const target of ['net/kept', 'net/moved'])
    await until(
      target,
      () => exec(home, target, 'true'),
      ({ status }) => status === 0
    )
  await assertSeparate('net/kept')
  await home.violin('checkpoint', 'net')
  await sh('net/kept', 'chown -R 0 /home')
  await home.violin('rollback', 'net', '--yes')
  // A move leaves out the changes of its last second.
  await sh('net/moved', `${addUsers}; sleep 1`)
  const before = keptOwners(home)
  await apply(home, machines('p2'))
  await migrate('moved')
  for (const target of ['net/kept', 'net/moved']) await assertSeparate(target)
  assert.deepEqual(keptOwners(home), [])
  assert.equal(new Set([...before, ...keptOwners(other)]).size, 4)
  refused(await home.runViolin(['apply', '-'], { input: machines('p2', false) }), /need `users: true`/)
})

test('private files of users count towards the limit, and are deleted', async () => {
  await apply(home, machines('p1'))
  const fill = (folder: string): Promise<unknown> =>
    exec(
      home,
      'net/kept',
      'su',
      'bob',
      '-c',
      `umask 077; mkdir ${folder}; head -c 99m /dev/zero >${folder}/a`
    )
  const failure = (): Promise<unknown> =>
    until(
      'the stop of the machine',
      async () => (await show(home, 'net')).entities.find(({ name }) => name === 'kept')?.reason,
      (reason) => /exceeds 16 MiB|limit of 16 MiB/.test(reason ?? '')
    )
  const big = (): string => execFileSync('find', [home.folder, '-size', '+16M', '-name', 'a']).toString()
  await fill('/shared/bob')
  await failure()
  // The machine can be stopped in the middle of its write, below twice the limit, where it may start again.
  for (const path of globSync(join(home.folder, 'kept/*/files/*/bob/a')))
    appendFileSync(path, Buffer.alloc(32 * 2 ** 20))
  refused(await home.runViolin(['restart', 'net/kept']), /remove the folder from the topology/)
  assert.notEqual(big(), '')
  await apply(home, machines('p1').replace(', shared: { /shared: "" }', ''))
  await until(
    'the removal',
    () => home.violin('trash', 'empty', 'net', '--yes').then(big),
    (paths) => paths === ''
  )
  await fill('/home/bob/more')
  await failure()
  await home.violin('reset', 'net/kept', '--yes', '--no-trash')
  await until(
    'the reset',
    () => Promise.resolve(big()),
    (paths) => paths === ''
  )
  await remove(home, 'net')
})

for (const image of ['tiny', 'moving'])
  test(`a program that moves with its memory keeps its user and its output: ${image}`, async (t) => {
    const problem = await criuProblem()
    if (problem !== null) return t.skip(lacking('criu', problem).skip)
    await home.violin('settings', 'set', 'moveMemory', 'true')
    const layers = [await layerOf([['etc/passwd', 'root:x:0:0::/root:/bin/sh\n', { mode: 0o644 }]])]
    writeFileSync(join(work, 'moving'), await dockerArchive({ layers, reference: 'moving:1' }))
    await home.violin('image', 'import', join(work, 'moving'))
    await apply(home, topology(`  x: { lan: a, on: p1, image: ${image} }`))
    await apply(home, topology(`  x: { lan: a, image: ${image} }`))
    await sh(
      'net/x',
      `${addUsers}; setsid su ann -c 'exec 7>>/tmp/open 8</etc/passwd; echo $$ >/tmp/pid; while :; do echo tick; sleep 1; done' </dev/null >/proc/1/fd/1 2>&1 &
    until [ -s /tmp/pid ]; do sleep 0.1; done; sleep 1`
    )
    const ids = "grep -E '^(Pid|Uid|Gid|CapEff)' /proc/$(cat /tmp/pid)/status"
    const before = await sh('net/x', ids)
    assert.match(before, /Uid:\s+1000/)
    await migrate('x')
    const logs = () => home.violin('logs', 'net/x', '--timestamps', '--tail', '1')
    const moved = await logs()
    await until('a further line', logs, (line) => line !== moved && line.endsWith('tick\n'))
    assert.equal(await sh('net/x', ids), before)
    await remove(home, 'net')
  })

test('a container has the user and the owners of its image, and FRR drops its privileges', async () => {
  const web = { uid: 1000, gid: 1001 }
  const entries: Entry[] = [
    ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:1000:1001::/data:/bin/sh\n', { mode: 0o644 }],
    ['data/', '', { ...web, mode: 0o700 }],
    // Its owner is beyond the ids of a machine.
    ['foreign/', '', { uid: 100_000, gid: 1001, mode: 0o755 }],
    ['etc/key', 'key', { mode: 0o600 }],
    ['usr/share/site/', '', { ...web, mode: 0o750 }],
    ['usr/share/site/page', 'page', { ...web, mode: 0o640 }],
    ['usr/share/key', 'key', { mode: 0o600 }]
  ]
  const config = { User: 'web', Cmd: ['sh', '-c', 'id -u >/data/user; exec sleep 1000'] }
  writeFileSync(join(work, 'web'), await dockerArchive({ layers: [await layerOf(entries)], config }))
  await home.violin('image', 'import', join(work, 'web'))
  await giveRouterImage(home.folder)
  await apply(
    home,
    topology(`  web: { lan: a, on: p1, image: web }
routers:
  r: { nics: [{ lan: a }], on: p1, routing: ospf }`)
  )
  const script = `cat /data/user; stat -c '%u:%g %a' /data /usr/share/site /usr/share/site/page
    su web -c 'cat /etc/key /usr/share/key' 2>&1 | grep -c 'Permission denied'`
  assert.equal(await sh('net/web', script), '1000\n1000:1001 700\n1000:1001 750\n1000:1001 640\n2')
  assert.equal(await sh('net/web', 'touch /foreign/new; stat -c %u:%g /foreign'), '0:1001')
  assert.equal(await sh('net/web', "cd /usr/share/site; su web -c 'echo s >>page'; cat page"), 'pages')
  assert.equal(await sh('net/r', 'stat -c "%u %a" /etc/services /usr/bin/vtysh'), '0 644\n0 755')
  assert.equal(await sh('net/r', 'stat -c %U /proc/$(pidof ospfd)/'), 'frr')
  assert.match(await sh('net/r', "vtysh -c 'show ip ospf interface'"), /eth0 is up/)
  assert.match(await sh('net/r', "su nobody -s /bin/sh -c 'ping -c 1 -w 30 web'"), /1 received/)
  await remove(home, 'net')
})

test('a host in a container with few ids refuses such machines, and their files stay', async () => {
  await apply(home, topology('  x: { lan: a, on: p1, keep: true }'))
  await sh('net/x', addUsers)
  await other.stopDaemon()
  const contained = (...args: string[]): string[] => [
    ...inNewUsers(busyboxPath, commonMap('0 0 65536'), null),
    ...other.violinArgv(...args)
  ]
  const daemon = other.spawn(contained('daemon', '--dir', other.folder))
  daemon.stderr?.resume()
  await once(daemon.stdout as Readable, 'data')
  await until(
    'the record of the host',
    async () =>
      ((await home.json('hosts')) as HostRow[]).map((row) => `${row.state} ${row.hasUsers}`).toSorted(),
    (rows) => rows.join() === 'alive false,alive true'
  )
  const input = topology('  x: { lan: a, on: p2, keep: true }')
  refused(await home.runViolin(['apply', '-'], { input }), /p2, which has no ids for `users:`/)
  await assertSeparate('net/x')
  const { stdout } = await other.run(contained('doctor', '--json'))
  const row = (JSON.parse(stdout) as { checks: Check[] }).checks.find(({ name }) => name === 'netns users')
  assert.deepEqual([row?.limited, row?.detail.includes('too few ids')], [true, true])
  await other.stopDaemon()
  await home.violin('leave', '--yes')
  await until(
    'the end of the machines',
    () => Promise.resolve([...workload(home), ...globSync(join(home.folder, '{kept,slices}/*'))]),
    (rest) => rest.length === 0
  )
})
