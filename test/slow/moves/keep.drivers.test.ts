/** Machines with `keep:` in both drivers: their files survive everything but `reset` and their removal. */
import assert from 'node:assert/strict'
import { globSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { after, test } from 'node:test'
import type { Plan, ShowEntity } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import {
  apply,
  exec,
  inside,
  killSlices,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const other = lab.host('p2')
const names = ['n', 'u']

function topology(
  settings: string,
  files = '/etc/edited: "old\\n", /etc/changed: "1\\n", /etc/removed: "1\\n"'
): string {
  return `
name: net
defaults: { keep: true, files: { ${files}, /opt/deleted/file: "1\\n", /run/own/file: "1\\n" } }
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  n: { lan: lan1, driver: netns, ${settings} }
  u: { lan: lan1, driver: ${vmDriver}, ${settings} }
`
}

function inBoth(script: string): Promise<string[]> {
  return Promise.all(names.map((name) => inside(home, `net/${name}`, 'sh', '-ec', script)))
}

async function entities(): Promise<readonly ShowEntity[]> {
  return (await show(home, 'net')).entities
}

async function untilRunning(): Promise<void> {
  const statuses = (): Promise<unknown[]> =>
    Promise.all(names.map(async (name) => (await exec(home, `net/${name}`, 'true')).status))
  await until('the machines', statuses, (all) => all.every((status) => status === 0), 120_000)
}

function keptOn({ folder }: LabHost): string[] {
  return globSync(join(folder, 'kept', '*', 'files', '*'))
    .map((path) => basename(path).split('.')[0] as string)
    .toSorted()
}

const describeFiles =
  'cd /data; md5sum big "a b"; stat -c "%a %h" big; readlink link; cat /etc/edited /run/own/file; [ ! -e /opt/deleted ]; [ ! -e /etc/shells ]'
let files: string[] = []

async function assertKept(): Promise<void> {
  assert.deepEqual(await inBoth(describeFiles), files)
  assert.deepEqual(
    (await entities()).flatMap(({ warnings = [] }) => warnings),
    []
  )
}

test('files survive a restart, a killed slice and a reboot', async () => {
  await apply(home, topology('on: p1'))
  // The large file does not fit into the memory that files of these machines have otherwise.
  await inBoth(`mkdir /data; cd /data; yes $(hostname) | head -c 70000000 >big; chmod 4710 big; ln big hard
    echo text >"a b"; ln -s /etc/passwd link; echo mine >/etc/edited; rm -rf /etc/shells /opt/deleted; : >/run/pid`)
  files = await inBoth(describeFiles)
  for (const name of names) succeeded(await home.runViolin(['restart', `net/${name}`]))
  await inBoth('[ ! -e /run/pid ] && echo 1 >/root/last')
  killSlices(home)
  await until(
    'the end of the slice',
    () => home.violin('events'),
    (text) => text.includes('its process exited')
  )
  await untilRunning()
  await inBoth('echo 2 >>/root/last')
  await home.killAll()
  await home.startDaemon()
  await untilRunning()
  assert.deepEqual(await inBoth('cat /root/last'), ['1\n2', '1\n2'])
  await assertKept()
})

test('files follow a machine to another host, also a stopped one and one whose host is off for a while', async () => {
  await apply(home, topology('on: p2'))
  await assertKept()
  assert.deepEqual([keptOn(home), keptOn(other)], [[], names])
  await other.killAll()
  refused(
    await home.runViolin(['restart', 'net/n', '--timeout', '1s']),
    /stays stopped until: violin start net\/n/
  )
  succeeded(await home.runViolin(['apply', '-', '--no-wait'], { input: topology('on: p1') }))
  await until('the wait for p2', entities, (all) =>
    all.every(({ reason }) => reason.startsWith('its files are on p2, which does not answer'))
  )
  await other.startDaemon()
  await untilRunning()
  await apply(home, topology(''))
  succeeded(await home.runViolin(['stop', 'net/n']))
  const moved = succeeded(await home.runViolin(['migrate', 'net/n', '--to', 'p2']))
  assert.match(moved.stderr, /the files of n stay on p1 until it starts/)
  await home.violin('migrate', 'net/u', '--to', 'p2')
  succeeded(await home.runViolin(['start', 'net/n']))
  succeeded(await home.runViolin(['stop', 'net/u']))
  refused(await other.runViolin(['leave']), /only this host has the files of net\/u;/)
  const { stdout, stderr } = succeeded(await other.runViolin(['drain']))
  assert.deepEqual(`${stdout}${stderr}`.match(/files of \S+ stay here/g), ['files of net/u stay here'])
  succeeded(await other.runViolin(['drain', '--off']))
  succeeded(await home.runViolin(['start', 'net/u']))
  succeeded(await other.runViolin(['drain']))
  succeeded(await other.runViolin(['drain', '--off']))
  await assertKept()
  assert.deepEqual([keptOn(home), keptOn(other)], [names, []])
})

test('a changed image and changed files of the topology leave the other files', async () => {
  for (const { folder } of lab.hosts) await giveRouterImage(folder)
  const changed = topology('image: router', '/etc/edited: "old\\n", /etc/changed: "2\\n"')
  assert.match(
    succeeded(await home.runViolin(['plan', '-'], { input: changed })).stdout,
    /restart.* n .*keeps its files/
  )
  await inBoth('echo edit >/etc/changed')
  await apply(home, changed)
  const script = 'cat /etc/changed; [ ! -e /etc/removed ]; which vtysh; rm -f /etc/shells'
  assert.deepEqual(
    await inBoth(script),
    names.map(() => '2\n/bin/vtysh')
  )
  await assertKept()
  // A folder that has replaced one of the image still hides its files after a move.
  await inside(home, 'net/n', 'sh', '-ec', 'rm -r /etc/iproute2; mkdir /etc/iproute2; : >/etc/iproute2/own')
  for (const to of ['p2', 'p1']) succeeded(await home.runViolin(['migrate', 'net/n', '--to', to]))
  assert.equal(await inside(home, 'net/n', 'ls', '/etc/iproute2'), 'own')
  await assertKept()
  const input = changed.replace('driver: netns', `driver: ${vmDriver}`)
  refused(await home.runViolin(['apply', '-'], { input }), /the files that n keeps need `driver: netns`/)
})

test('reset returns a machine to its image', async () => {
  for (const name of names) succeeded(await home.runViolin(['reset', `net/${name}`, '--yes']))
  assert.deepEqual(await inBoth('[ ! -e /data ] && cat /etc/edited'), ['old', 'old'])
  assert.deepEqual(
    (await entities()).flatMap(({ warnings = [] }) => warnings),
    []
  )
  await until(
    'one set of files',
    () => home.violin('list').then(() => keptOn(home)),
    (kept) => kept.length === 2
  )
})

test('a host stops a machine above its limit, and does not take over larger files', async () => {
  for (const [host, keptMiB] of [
    [home, 200],
    [other, 16]
  ] as const) {
    writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ keptMiB }))
    await host.stopDaemon()
    await host.startDaemon()
  }
  await lab.waitUntilConverged()
  succeeded(await home.runViolin(['restart', 'net/n']))
  // Only a pause makes the measurement of such a machine exact.
  const renames = 'cd /root; mkdir -p a; for i in $(seq 50000); do mv a b; mv b a; done'
  await inside(home, 'net/n', 'sh', '-c', `setsid sh -c '${renames}' </dev/null >/dev/null 2>&1 &`)
  // The path of the file is longer than PATH_MAX.
  const deep = 'cd /root; n=$(printf %0200d 0); for i in $(seq 24); do mkdir -p $n; cd -P $n; done'
  await exec(home, 'net/n', 'sh', '-ec', `${deep}; fallocate -l 250M big`)
  await until(
    'the end of n',
    entities,
    ([n]) => /above the limit of 200 MiB on this host; use violin restart/.test(n?.reason ?? ''),
    120_000
  )
  succeeded(await home.runViolin(['restart', 'net/n']))
  await inside(home, 'net/n', 'sh', '-ec', `${deep}; rm big; for i in $(seq 24); do cd -P ..; rmdir $n; done`)
  await inside(home, 'net/n', 'sh', '-ec', 'fallocate -l 20M /root/small; : >/run/mark')
  await home.runViolin(['migrate', 'net/n', '--to', 'p2', '--timeout', '1s'])
  await until(
    'the refusal',
    () => other.violin('events'),
    (text) => text.includes('n is pending')
  )
  succeeded(await home.runViolin(['migrate', 'net/n', '--to', 'p1']))
  await inside(home, 'net/n', 'ls', '/run/mark', '/root/small')
})

test('a removed entity and a deleted VIOLIN leave no files', async () => {
  const without = topology('image: router').replace(/ {2}n: .*\n/, '')
  assert.match(
    succeeded(await home.runViolin(['plan', '-'], { input: without })).stdout,
    /remove.* n .*its kept files go to the trash/
  )
  await apply(home, without)
  await until(
    'the files of u only',
    () => home.violin('list').then(() => keptOn(home)),
    (kept) => kept.join() === 'u'
  )
  await remove(home, 'net')
  assert.deepEqual(
    lab.hosts.flatMap(({ folder }) => globSync(join(folder, 'kept', '*'))),
    []
  )
})

function sharing(shared = '/shared: ""'): string {
  return `
name: net
defaults: { keep: true, driver: netns }
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  n: { lan: lan1, shared: { ${shared} } }
  u: { lan: lan1, driver: ${vmDriver}, on: p1, shared: { ${shared} } }
  guest: { lan: lan1, on: p1, keep: false, shared: { ${shared}, /scratch: "", /unused: "" } }
`
}

async function sharedWarnings(): Promise<string[]> {
  return (await entities()).flatMap(({ name, warnings = [] }) =>
    warnings.flatMap((text) => text.match(/written to .*/)?.map((loss) => `${name}: ${loss}`) ?? [])
  )
}

function sharedOn(host: LabHost): string[] {
  return keptOn(host).filter((name) => name.startsWith('_shared'))
}

test('a shared folder survives a killed slice, `stop` and a reboot if a machine with `keep:` names it', async () => {
  await apply(home, sharing().replace('n: { lan', 'n: { on: p1, lan'))
  await inBoth('hostname >/shared/$(hostname)')
  await inside(home, 'net/guest', 'ln', '-s', '/', '/scratch/link')
  const exits = async (): Promise<number> => (await home.violin('events')).split('its process exited').length
  const before = await exits()
  killSlices(home)
  await until('the end of the slice', exits, (count) => count > before)
  await home.violin('wait', 'net', '--for', 'running')
  const losses = ['guest: written to /scratch before that folder began again']
  assert.deepEqual(await sharedWarnings(), losses)
  await inside(home, 'net/guest', 'touch', '/scratch/file')
  await home.violin('stop', 'net', '--yes')
  await home.killAll()
  await home.startDaemon()
  assert.match(
    succeeded(await home.runViolin(['start', 'net'])).stderr,
    /guest: it started without the files/
  )
  assert.deepEqual(await inBoth('cat /shared/n /shared/u'), ['n\nu', 'n\nu'])
  assert.equal(await inside(home, 'net/guest', 'ls', '/scratch'), '')
  assert.deepEqual(await sharedWarnings(), losses)
  await home.violin('restart', 'net/guest')
  assert.deepEqual(await sharedWarnings(), [])
})

test('a shared folder above the limit stops its machines, and keeps its files', async () => {
  await exec(home, 'net/n', 'fallocate', '-l', '300M', '/shared/big')
  await until(
    'the end of the machines',
    entities,
    (all) => all.every(({ reason }) => reason.includes('/shared exceeds 200 MiB')),
    120_000
  )
  await home.violin('restart', 'net', '--yes')
  assert.equal(await inside(home, 'net/u', 'sh', '-ec', 'rm /shared/big; cat /shared/n'), 'n')
})

test('a move without the shared folder is announced and reported', async () => {
  await apply(home, sharing())
  const input = sharing().replace('n: { lan', 'n: { on: p2, lan')
  const { steps } = JSON.parse((await home.runViolin(['plan', '-', '--json'], { input })).stdout) as Plan
  assert.match(steps.find(({ name }) => name === 'n')?.why ?? '', /except those in \/shared$/)
  const moved = succeeded(await home.runViolin(['migrate', 'net/n', '--to', 'p2']))
  assert.match(moved.stdout + moved.stderr, /n moves without the files written to \/shared on p1/)
  assert.deepEqual(await sharedWarnings(), ['n: written to /shared on p1'])
  assert.match(await other.violin('events'), /n starts without the files written to \/shared on p1/)
  await inside(home, 'net/n', 'touch', '/shared/far')
  refused(await other.runViolin(['leave']), /only this host has the files written to \/shared of net/)
  const drained = succeeded(await other.runViolin(['drain']))
  assert.match(drained.stdout + drained.stderr, /net\/n moves without the files written to \/shared on p2/)
  await untilRunning()
  assert.deepEqual(await sharedWarnings(), ['n: written to /shared on p2'])
  assert.deepEqual(await inBoth('cat /shared/n'), ['n', 'n'])
})

test('a shared folder ends when no machine names it, and with its VIOLIN', async () => {
  await apply(home, sharing('/other: ""'))
  const counts = (): Promise<string> => Promise.resolve(lab.hosts.map((host) => sharedOn(host).length).join())
  await until('the removal of /shared', counts, (text) => text === '3,0')
  assert.deepEqual(await sharedWarnings(), [])
  await remove(home, 'net')
  assert.deepEqual(
    lab.hosts.flatMap(({ folder }) => globSync(join(folder, '{kept,shared-notes}', '*'))),
    []
  )
})

for (const state of ['running', 'stopped'])
  test(`a second set of kept files of a ${state} machine goes to the trash, and is never used`, async () => {
    const on = (host: string): string =>
      `name: ${state}\nlans: { a: {} }\nhosts: { n: { lan: a, driver: netns, keep: true, on: ${host} } }`
    await other.violin('drain', '--off')
    await until(
      'the end of the drain',
      () => home.runViolin(['plan', '-'], { input: on('p2') }),
      ({ status }) => status === 0
    )
    await apply(home, on('p2'))
    const older = join(home.folder, 'older')
    succeeded(await home.run(['cp', '-a', join(other.folder, 'kept'), older]))
    await inside(home, `${state}/n`, 'touch', '/root/newer')
    if (state === 'stopped') await home.violin('stop', `${state}/n`)
    // The state after both hosts have created the files.
    await home.stopDaemon()
    succeeded(await home.run(['cp', '-aT', older, join(home.folder, 'kept')]))
    succeeded(await home.run(['rm', '-r', older]))
    await home.startDaemon()
    await apply(home, on('p1'))
    await inside(home, `${state}/n`, 'ls', '/root/newer')
    assert.match(await home.violin('trash', 'list', state), /kept/)
    await remove(home, state)
  })
