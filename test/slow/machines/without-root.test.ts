/** `netns` machines on the host of an ordinary user, whose subordinate ids become those of their users. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chownSync, globSync, lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Check, HostRow } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import type { Outcome } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { assertCached } from '../../support/cache-namespace.ts'
import {
  apply,
  exec,
  inside,
  nearMs,
  refused,
  remove,
  show,
  succeeded,
  until,
  workload
} from '../../support/world.ts'

const lab = await Lab.create(['home', 'guest'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const guest = lab.host('guest')

// An account of every distribution, whose user and group have different numbers.
const account = 'games'
const [uid, gid] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, account]))) as [number, number]
const firstUser = 3_000_000
const firstGroup = 4_000_000
const subuid = join(guest.folder, '..', 'subuid')
const subgid = join(guest.folder, '..', 'subgid')
writeFileSync(subuid, '')
writeFileSync(subgid, `${account}:${firstGroup}:65536\n`)
mkdirSync(guest.folder, { recursive: true, mode: 0o700 })
chownSync(guest.folder, uid, gid)

/** Runs `violin` as the user. It sees the usual mode of /dev/net/tun, and the ranges of this test. */
function asUser(...args: readonly string[]): Promise<Outcome> {
  const script = `mount --bind ${subuid} /etc/subuid; mount --bind ${subgid} /etc/subgid
    mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200
    exec setpriv --reuid ${uid} --regid ${gid} --clear-groups -- "$@"`
  return guest.run(['unshare', '--mount', 'sh', '-ec', script, 'sh', ...guest.violinArgv(...args)])
}

async function check(name: string): Promise<Check | undefined> {
  const { checks } = JSON.parse((await asUser('doctor', '--json')).stdout) as { checks: Check[] }
  return checks.find((one) => one.name === name)
}

function guestRow(what: string, isGood: (row: HostRow) => boolean): Promise<unknown> {
  const rows = async (): Promise<HostRow[]> => (await home.json('hosts')) as HostRow[]
  return until(what, rows, (all) => all.some((row) => row.name === 'guest' && isGood(row)))
}

const topology = (hosts: string): string =>
  `name: net\ndefaults: { driver: netns }\nlans: { a: { subnet: 10.0.0.0/24 } }\nhosts:\n${hosts}\n`
const plain = topology('  near: { lan: a, on: home }\n  far: { lan: a, on: guest }')
const kept = (on: string): string =>
  topology(`  kept: { lan: a, on: ${on}, keep: true, users: true }
  sharing: { lan: a, on: guest, users: true, shared: { /shared: "" } }`)
const sh = (target: string, script: string): Promise<string> => inside(home, target, 'sh', '-ec', script)
const addUser = (folder: string): string => `echo ann:x:1000:1000::/:/bin/sh >>/etc/passwd
  mkdir -p ${folder}; chown 1000:1000 ${folder}; su ann -c 'umask 077; cd ${folder}; mkdir own; id -u >own/secret'`

async function assertOwned(): Promise<void> {
  const script = `stat -c '%u:%g %a' /home/ann/own/secret; su ann -c 'cat /home/ann/own/secret'
    su nobody -s /bin/sh -c 'cat /home/ann/own/secret' 2>&1 | grep -c 'Permission denied'`
  assert.equal(await sh('net/kept', script), '1000:1000 600\n1000\n1')
}

test('the host of an ordinary user without ids runs `netns` machines only with its setting', async () => {
  await home.violin('init', '--name', 'home')
  await home.startDaemon()
  succeeded(await asUser('join', await lab.invite(1), '--name', 'guest'))
  succeeded(await asUser('daemon', '--detach'))
  await guestRow('the host', ({ state }) => state === 'alive')
  refused(await home.runViolin(['apply', '-'], { input: plain }), /guest, which has no netns driver.*setting/)
  succeeded(await asUser('settings', 'set', 'netns', 'true'))
  await until(
    'the driver',
    () => home.runViolin(['plan', '-'], { input: plain }),
    ({ status }) => status === 0
  )
  await apply(home, plain)
  assert.equal(
    await sh('net/far', 'cd /sys/class/net/eth0; cat mtu tx_queue_len'),
    await sh('net/near', 'cd /sys/class/net/eth0; cat mtu tx_queue_len')
  )
  assert.match(await sh('net/far', 'ping -c 1 -w 30 near'), /1 packets received/)
  assert.equal(
    await sh('net/far', 'ls /sys/class/net /sys/class'),
    '/sys/class:\nnet\n\n/sys/class/net:\neth0\nlo'
  )
  assert.equal(
    (await exec(home, 'net/far', 'sh', '-c', 'mount -o remount,bind,rw /usr/bin/busybox')).status,
    1
  )
})

test('the kernel forwards between the machines of the user', async () => {
  await apply(home, topology('  m: { lan: a, on: guest, count: 2 }'))
  await assertCached(guest, 'net/m1', 'm2', home)
  await apply(home, plain)
})

test('the user can copy a folder that its owner may not read', async () => {
  const target = join(guest.folder, 'copy')
  const own = topology(
    '  x: { lan: a, on: guest, run: "mkdir -p /a/b; echo text >/a/b/c; chmod 0 /a/b/c /a/b" }'
  )
  writeFileSync(`${target}.yaml`, own.replace('name: net', 'name: own'))
  succeeded(await asUser('apply', `${target}.yaml`))
  succeeded(await asUser('cp', 'own/x:/a', target))
  assert.equal(readFileSync(join(target, 'b/c'), 'utf8'), 'text\n')
  succeeded(await asUser('delete', 'own', '--yes'))
})

test('`users:` needs a range of ids, and `doctor` says so', async () => {
  refused(
    await home.runViolin(['apply', '-'], { input: kept('guest') }),
    /guest, which has no ids for `users:`/
  )
  assert.match(
    (await check('netns users'))?.detail ?? '',
    /^games has no range of 65536 ids in \/etc\/subuid/
  )
})

test('a setting that forbids the driver stops its machines', async () => {
  succeeded(await asUser('settings', 'set', 'netns', 'false', '--yes'))
  await until(
    'the refusal',
    async () => (await show(home, 'net')).entities.find(({ name }) => name === 'far')?.reason,
    (reason) => /allows no `netns` machines/.test(reason ?? '')
  )
  await remove(home, 'net')
})

test('the users of a machine have subordinate ids, and its slice has no capabilities', async () => {
  writeFileSync(subuid, `other:100000:65536\n${uid}:200000:10\n${account}:${firstUser}:65536\n`)
  succeeded(await asUser('settings', 'unset', 'netns'))
  await guestRow('the new default', ({ hasOnlyOwnNetns }) => hasOnlyOwnNetns === true)
  succeeded(await asUser('settings', 'set', 'netns', 'true'))
  await guestRow('the ids', ({ hasUsers }) => hasUsers)
  await apply(home, kept('guest'))
  await sh('net/kept', addUser('/home/ann'))
  await sh('net/sharing', addUser('/shared/ann'))
  await assertOwned()
  const [secret = ''] = globSync(join(guest.folder, 'kept/*/files/*/upper/home/ann/own/secret'))
  assert.deepEqual([lstatSync(secret).uid, lstatSync(secret).gid], [firstUser + 999, firstGroup + 999])
  const slices = workload(guest).filter((pid) => argumentsOf(pid).at(-1)?.endsWith('/slice.js') === true)
  const slice = slices.find((pid) => argumentsOf(pid)[0]?.endsWith('node') === true)
  assert.doesNotMatch(readFileSync(`/proc/${slice}/status`, 'utf8'), /^Cap\w+:\s+0*[1-9a-f]/m)
})

test('the trash gets the private files of another user in a machine that restarts', async () => {
  await sh('net/sharing', addUser('/home/ann'))
  await home.violin('restart', 'net/sharing')
  const { items } = (await home.json('trash')) as TrashList
  const folder = join(home.folder, '../restored')
  await home.violin('trash', 'restore', items.findLast(({ name }) => name === 'sharing')?.id ?? '', folder)
  assert.equal(readFileSync(join(folder, 'home/ann/own/secret'), 'utf8'), '1000\n')
})

test('machines of all drivers start in a slice with these ids', async () => {
  const { checks } = JSON.parse((await asUser('doctor', '--json')).stdout) as { checks: Check[] }
  const tried = checks.filter(({ name }) => /^(uml driver|netns driver|netns users|vLAN)$/.test(name))
  assert.deepEqual(
    tried.map(({ ok, limited }) => ok && limited !== true),
    [true, true, true, true],
    JSON.stringify(tried)
  )
})

test('faults reach a program of another user in the machines of the user', async () => {
  const words = 'lan: a, on: guest, user: "1000", command: [sh, -c, "setsid sleep 601 & sleep 601"]'
  const machines = topology(`  ns: { ${words}, users: true }\n  vm: { ${words}, driver: uml }`)
  await apply(home, machines.replace('name: net', 'name: faulty'))
  for (const target of ['faulty/ns', 'faulty/vm']) {
    const states = () =>
      sh(target, 'ps -o stat,args | awk \'/ sleep 60[1]$/ && !/ -c / { printf "%.1s", $1 }\'')
    for (const [action, expected] of Object.entries({ pause: 'tt', kill: '', resume: 'SS' })) {
      await home.violin('fault', action, target)
      await until(`the ${action} of ${target}`, states, (found) => found === expected)
    }
  }
  await home.violin('fault', 'clock', 'faulty/vm', '+1d')
  assert.ok(Number(await sh('faulty/vm', 'date +%s')) > Date.now() / 1_000 + 86_000)
  await remove(home, 'faulty')
})

test('owners survive a rollback, and moves to a root daemon and back', async () => {
  await home.violin('checkpoint', 'net')
  await sh('net/kept', 'chown -R 0 /home')
  await home.violin('rollback', 'net', '--yes')
  await assertOwned()
  for (const host of ['home', 'guest']) {
    await apply(home, kept(host))
    await assertOwned()
  }
})

test('files keep their owners while the range is missing or different', async () => {
  const range = readFileSync(subuid, 'utf8')
  for (const [other, why] of [
    ['', /has no range/],
    [`${account}:5000000:65536\n`, /ids of the user have changed/]
  ] as const) {
    writeFileSync(subuid, other)
    refused(await home.runViolin(['checkpoint', 'net', 'lost']), why)
    refused(await home.runViolin(['rollback', 'net', '--yes']), why)
  }
  const moved = await home.runViolin(['apply', '-', '--timeout', '3s'], { input: kept('home') })
  assert.equal(moved.status, 1, moved.stderr)
  writeFileSync(subuid, range)
  await until(
    'the move',
    () => exec(home, 'net/kept', 'true'),
    ({ status }) => status === 0
  )
  await assertOwned()
})

test('the user can delete the files of all users of its machines', async () => {
  await remove(home, 'net')
  await until(
    'the end of the machines',
    () => Promise.resolve(globSync(join(guest.folder, '{kept,slices}/*'))),
    (rest) => rest.length === 0
  )
})

test('after a reboot with another range, a machine with users does not start', async () => {
  await apply(home, kept('guest'))
  await sh('net/kept', addUser('/home/ann'))
  const range = readFileSync(subuid, 'utf8')
  const reboot = async (ranges: string): Promise<void> => {
    await guest.killAll()
    writeFileSync(subuid, ranges)
    succeeded(await asUser('daemon', '--detach'))
  }
  await reboot(`${account}:5000000:65536\n`)
  await until(
    'the refusal',
    async () => (await show(home, 'net')).entities.find(({ name }) => name === 'kept')?.reason,
    (reason) => /lacked the ids for `users:`.*restore them/.test(reason ?? '')
  )
  await reboot(range)
  await home.violin('wait', 'net', '--for', 'running')
  await assertOwned()
})

test('a user who has lost its ids can still leave', async () => {
  await sh('net/sharing', addUser('/shared/ann'))
  writeFileSync(subuid, '')
  await remove(home, 'net')
  assert.match(succeeded(await asUser('leave', '--yes')).stderr, /the trash in/)
  assert.deepEqual(globSync(join(guest.folder, '{kept,slices}*')), [])
})
