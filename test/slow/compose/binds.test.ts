/** A bind of a service in namespaces is the user's own folder, for root and for an ordinary user. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { realpathSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { clientOf, nearMs, refused, show, until } from '../../support/world.ts'
import { accountOn, accounts } from './account.ts'
import { temporaryHost } from '#library/index.ts'

await fileNeeds(...forBuilds)
const lab = await Lab.create(accounts.map((name) => ({ name, delayMs: nearMs })))
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-binds-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
const users = {
  root: await accountOn(lab.host('root'), 'root', work),
  games: await accountOn(lab.host('games'), 'games', work)
}
await users.root.violin(['init', '--name', 'root'])
await lab.host('root').startDaemon()
await users.games.violin(['join', await lab.invite(1), '--name', 'games'])
await users.games.violin(['daemon', '--detach'])
await lab.waitUntilConverged()
for (const account of accounts) await users[account].importImages('python')

const idle = 'image: "python:test", command: sleep 9999, stop_signal: SIGKILL'

function project(
  account: string,
  name: string,
  services: string,
  files: Record<string, string> = {}
): string {
  const folder = writeFiles(join(work, name), { 'compose.yaml': `services: { ${services} }`, ...files })
  execFileSync('chown', ['-R', `${account}:`, folder])
  return folder
}

const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')

const watcher = `import ctypes, fcntl, os
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b'/app', 0x80)
lock = open('/app/lock', 'w')
fcntl.flock(lock, fcntl.LOCK_EX)
while os.read(events, 4096):
    open('/app/seen', 'w').write(open('/app/page').read())
`

const attempts = `import os, struct
def attempt(action):
    try: action()
    except OSError: print('refused')
    else: print('done')
open('/app/tool', 'w').close()
attempt(lambda: os.chmod('/app/tool', 0o4755))
attempt(lambda: os.fchmod(os.open('/app/tool', os.O_RDONLY), 0o2755))
attempt(lambda: os.open('/app/new', os.O_CREAT, 0o4755))
attempt(lambda: os.mknod('/app/node', 0o104755))
attempt(lambda: os.mknod('/app/device', 0o20666, os.makedev(1, 3)))
attempt(lambda: os.setxattr('/app/tool', 'security.capability', struct.pack('<5I', 0x2000001, 128, 0, 0, 0)))
attempt(lambda: os.chmod('/app/tool', 0o755))
`

for (const account of accounts) {
  const { violin, attempt, sh } = users[account]
  const host = lab.host(account)

  test(`edits, events, locks, modes and new files pass at once: ${account}`, async () => {
    const name = `live-${account}`
    const web = `web: { ${idle}, volumes: ['.:/app', /app/modules], entrypoint: [python3, /app/watch.py] }`
    const folder = project(account, name, web, {
      'watch.py': watcher,
      page: 'one',
      key: 'key',
      '.git/HEAD': 'head'
    })
    chmodSync(join(folder, 'key'), 0o600)
    await violin(['up', folder])
    const isLocked = async () => (await host.run(['flock', '-n', join(folder, 'lock'), 'true'])).status !== 0
    await until('the lock', () => existsSync(join(folder, 'lock')) && isLocked(), Boolean)
    writeFileSync(join(folder, 'draft'), 'two')
    renameSync(join(folder, 'draft'), join(folder, 'page'))
    await until(
      'the event',
      () => existsSync(join(folder, 'seen')) && read(folder, 'seen') === 'two',
      Boolean
    )
    assert.equal(statSync(join(folder, 'seen')).uid, statSync(folder).uid)
    assert.equal(await sh(`${name}/web`, 'stat -c %a /app/key; cat /app/key /app/.git/HEAD'), '600\nkeyhead')
    await sh(`${name}/web`, 'ln -s page /app/link; touch /app/modules/own')
    assert.equal(read(folder, 'link'), 'two')
    assert.deepEqual(readdirSync(join(folder, 'modules')), [])
    const { stdout } = await violin(['plan', folder, '--json'])
    assert.doesNotMatch(stdout, /"restart"/)
    await violin(['reset', `${name}/web`, '--yes'])
    await violin(['down', folder, '--yes', '--volumes', '--no-trash'])
    assert.equal(read(folder, 'link') + read(folder, 'key'), 'twokey')
  })

  test(`a missing folder is created and filled, and a replaced one is mounted again: ${account}`, async () => {
    const name = `data-${account}`
    const folder = project(account, name, `db: { ${idle}, user: '1000', volumes: ['./data/rows:/rows'] }`)
    await violin(['plan', folder])
    assert.ok(!existsSync(join(folder, 'data')))
    await violin(['up', folder])
    const write = `python3 -c "import os; os.setuid(1000); open('/rows/row', 'a').write('row')"`
    await sh(`${name}/db`, write)
    await violin(['down', folder])
    await violin(['up', folder])
    assert.equal(await sh(`${name}/db`, `${write}; stat -c %u /rows/row`), '1000')
    assert.equal(read(folder, 'data/rows/row'), 'rowrow')

    renameSync(join(folder, 'data'), join(folder, 'former'))
    symlinkSync('former', join(folder, 'data'))
    refused(await attempt(['restart', `${name}/db`, '--timeout', '2s']), /has become a link/)
    rmSync(join(folder, 'data'))
    project(account, name, `db: { ${idle}, user: '1000', volumes: ['./data/rows:/rows'] }`, {
      'data/rows/row': 'new'
    })
    await violin(['up', folder])
    assert.equal(await sh(`${name}/db`, 'cat /rows/row'), 'new')
    await violin(['down', folder])
  })

  test(`a single file is the user's file, and the copy of a private one is renewed: ${account}`, async () => {
    const name = `file-${account}`
    const writer = `writer: { ${idle}, user: '1000', volumes: ['./acme.json:/etc/web/acme.json', './site:/site:ro'] }`
    const reader = `reader: { ${idle}, volumes: ['./acme.json:/acme.json:ro'] }`
    const folder = project(account, name, `${writer}, ${reader}`, { 'acme.json': '', site: 'one' })
    chmodSync(join(folder, 'site'), 0o600)
    assert.match((await violin(['up', folder])).stderr, /site is a copy, because not all users can read it/)
    const append = ['sh', '-c', 'printf key >>/etc/web/acme.json']
    await violin(['exec', '--user', 'root', `${name}/writer`, '--', ...append])
    assert.equal(read(folder, 'acme.json'), 'key')
    assert.equal(statSync(join(folder, 'acme.json')).uid, statSync(folder).uid)
    assert.equal(await sh(`${name}/reader`, '(: >/acme.json) 2>/dev/null || cat /acme.json'), 'key')

    writeFileSync(join(folder, 'site'), 'two')
    writeFileSync(join(folder, 'draft'), 'new')
    renameSync(join(folder, 'draft'), join(folder, 'acme.json'))
    await violin(['up', folder])
    await violin(['restart', `${name}/reader`])
    assert.equal(await sh(`${name}/writer`, 'cat /etc/web/acme.json /site'), 'newtwo')
    assert.equal(await sh(`${name}/reader`, 'cat /acme.json'), 'new')
    await violin(['down', folder])
    assert.equal(read(folder, 'acme.json'), 'new')
  })

  test(`root of a machine cannot write a read-only bind, or leave rights in a writable one: ${account}`, async () => {
    const name = `rights-${account}`
    const services = `writer: { ${idle}, volumes: ['./app:/app'] }, reader: { ${idle}, volumes: ['./app:/app:ro'] }`
    const folder = project(account, name, services, { 'app/attempts.py': attempts })
    await violin(['up', folder])
    assert.equal(await sh(`${name}/writer`, 'python3 /app/attempts.py'), `${'refused\n'.repeat(6)}done`)
    const overlay =
      'mkdir /app/u /app/w; mount -t overlay -o lowerdir=/usr,upperdir=/app/u,workdir=/app/w o /mnt'
    assert.equal(
      await sh(`${name}/writer`, `mkdir -p /mnt; ${overlay} 2>/dev/null || echo refused`),
      'refused'
    )
    const filters = 'grep -h Seccomp_filters /proc/1/status /proc/self/status | uniq | wc -l'
    assert.equal(await sh(`${name}/writer`, filters), '1')
    const undo =
      'mount -o remount,bind,rw /app || :; umount /app || :; mount -o remount,bind,rw /app || :; rm /app/tool || :'
    await sh(`${name}/reader`, `test -x /app/tool; ${undo}`)
    assert.equal(statSync(join(folder, 'app/tool')).mode, 0o100755)
    await violin(['down', folder])
  })
}

const { violin, attempt, sh } = users.root

test('a reader gets the missing folder that another service writes', async () => {
  const reader = `reader: { ${idle}, volumes: ['./out:/out:ro', './absent.conf:/absent.conf:ro'] }`
  const folder = project('root', 'pair', `writer: { ${idle}, volumes: ['./out:/out'] }, ${reader}`)
  await violin(['up', folder])
  await sh('pair/writer', 'echo one >/out/x')
  assert.equal(await sh('pair/reader', 'cat /out/x'), 'one')
  assert.ok(!existsSync(join(folder, 'absent.conf')))
  await violin(['down', folder])
})

test('files keep the owners of the disk under root', async () => {
  const folder = project('root', 'owners', `a: { ${idle}, user: '1000', volumes: ['./app:/app'] }`, {
    'app/x': ''
  })
  execFileSync('chown', ['-R', '1000:1001', join(folder, 'app')])
  await violin(['up', folder])
  await violin(['exec', '--user', '1000:1001', 'owners/a', '--', 'touch', '/app/y'])
  assert.equal(await sh('owners/a', 'stat -c %u:%g /app/x'), '1000:1001')
  assert.equal(statSync(join(folder, 'app/y')).uid, 1000)
  await violin(['down', folder])
})

test('an outside folder needs a yes of its own for writing, and must have no socket and no keys', async () => {
  const outside = writeFiles(join(work, 'outside'), { x: 'x' })
  const up = (bind: string, ...flags: string[]) =>
    attempt(['up', project('root', 'asks', `a: { ${idle}, volumes: ['${bind}'] }`), ...flags])
  assert.equal((await up('../outside:/out:ro', '--yes')).status, 0)
  refused(await up('../outside:/out'), /needs your permission to change these folders/)
  refused(await up('../missing:/out'), /needs your permission to change these folders/)
  assert.ok(!existsSync(join(work, 'missing')))
  assert.equal((await up('../outside:/out', '--yes')).status, 0)
  await sh('asks/a', 'echo y >/out/y')
  assert.equal(read(outside, 'y'), 'y\n')
  await using server = createServer().listen(join(outside, 'agent'))
  await once(server, 'listening')
  refused(await up('../outside:/out:ro', '--yes'), /agent is a socket of this computer/)
  refused(await up(`${lab.host('root').folder}:/out:ro`, '--yes'), /keys and files of this host/)
  await violin(['down', 'asks'])
})

test('only the own `up` of a Compose file grants a folder, and another owner cannot change its machine', async () => {
  const folder = project('root', 'owned', `a: { ${idle}, volumes: ['./app:/app:ro'] }`, { 'app/x': 'x' })
  await violin(['up', folder])
  const { api } = clientOf(lab.host('root'))
  const topology = await api.topology({ name: 'owned' })
  const changed = (words: object) => ({
    ...topology,
    entities: topology.entities.map((one) => ({ ...one, ...words }))
  })
  await api.plan({ topology: changed({ env: { EDITED: '1' } }) })
  const message = /only `violin up` of a lab or a Compose file/
  await assert.rejects(api.plan({ topology: changed({ binds: [{ path: '/app', folder: work }] }) }), {
    message
  })
  await assert.rejects(api.plan({ topology: changed({ container: {} }) }), { message })

  await violin(['share', 'owned', '--with', 'games', '--role', 'owner'])
  await users.games.violin(['share', 'owned', '--accept'])
  const other = clientOf(lab.host('games')).api
  const request = {
    topology: { ...changed({ run: 'cat /app/x' }), grantsBinds: true as const },
    wait: false,
    timeoutMs: 30_000
  }
  await Array.fromAsync(other.apply(request))
  const reason = async () => (await show(lab.host('root'), 'owned')).entities[0]?.reason ?? ''
  await until('the refusal', reason, (text) => text.includes('has not permitted this version'))
  await violin(['up', folder, '--yes'])
  assert.equal(await sh('owned/a', 'cat /app/x'), 'x')
  await violin(['down', folder, '--yes'])
})

test('a mounted folder and its mirror in a virtual machine exchange files', async () => {
  const service = (name: string, words = '') =>
    `${name}: { ${idle}, volumes: ['./app:/app'], x-violin: { ${words} } }`
  const folder = project('games', 'mixed', `${service('a')}, ${service('b', 'driver: uml')}`, {
    'app/x': 'x'
  })
  const { violin: asUser, sh: inService } = users.games
  assert.match((await asUser(['up', folder])).stderr, /\.\/app is mirrored, because b is a virtual machine/)
  await inService('mixed/a', 'echo one >/app/y')
  await until(
    'the file',
    () => inService('mixed/b', '[ ! -e /app/y ] || echo two >/app/z; ls /app'),
    (names) => names.includes('z')
  )
  await until(
    'the answer',
    () => inService('mixed/a', 'cat /app/*'),
    (text) => text === 'xone\ntwo'
  )
  await asUser(['down', folder])
})

test('a temporary host changes no file of the project', async () => {
  const text =
    'a: { command: sleep 9999, x-violin: { image: tiny, driver: netns }, volumes: ["./app:/app", "./missing:/data"] }'
  const folder = project('root', 'temporary', text, { 'app/x': 'x' })
  await using host = await temporaryHost()
  await (await host.apply(folder)).exec('a', ['sh', '-ec', 'rm /app/x; touch /data/y'])
  assert.deepEqual(readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted(), [
    'app',
    'app/x',
    'compose.yaml'
  ])
})

test('a machine gets its folder again after a reboot', async () => {
  const folder = project('root', 'reboot', `a: { ${idle}, volumes: ['./app:/app'] }`)
  mkdirSync(join(folder, 'app'))
  await violin(['up', folder])
  await lab.host('root').killAll()
  await lab.host('root').startDaemon()
  await until(
    'the start',
    () => attempt(['exec', 'reboot/a', '--', 'touch', '/app/x']),
    ({ status }) => status === 0
  )
  assert.deepEqual(readdirSync(join(folder, 'app')), ['x'])
})
