/** The nodes of a lab mount its bound folders if they run in namespaces on this computer, for root and for an ordinary user. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readdirSync } from 'node:fs'
import {
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { temporaryHost } from '#library/index.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { nearMs, refused, until } from '../../support/world.ts'
import { accountOn, accounts } from '../compose/account.ts'

await fileNeeds(...forBuilds)
const hosts = await Lab.create([...accounts, 'late'].map((name) => ({ name, delayMs: nearMs })))
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-lab-mounts-')))
after(async () => {
  await hosts[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
const users = {
  root: await accountOn(hosts.host('root'), 'root', work),
  games: await accountOn(hosts.host('games'), 'games', work)
}
await users.root.violin(['init', '--name', 'root'])
await hosts.host('root').startDaemon()
await users.games.violin(['init', '--name', 'games'])
await users.games.violin(['daemon', '--detach'])
for (const account of accounts) await users[account].importImages('python')

const flags = ['--driver', 'netns', '--pull', 'never']
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')

function labOf(account: string, name: string, files: Record<string, string>): string {
  const folder = writeFiles(join(work, name), files)
  execFileSync('chown', ['-R', `${account}:`, folder])
  return folder
}

function containerlab(name: string, nodes: object): Record<string, string> {
  return { 'lab.clab.yml': JSON.stringify({ name, topology: { defaults: { kind: 'linux' }, nodes } }) }
}

for (const account of accounts) {
  const { violin, sh } = users[account]

  test(`edits, locks, links and modes pass at once, and \`ro\` is enforced: ${account}`, async () => {
    const name = `live-${account}`
    const nodes = {
      a: { image: 'python:test', cmd: 'sleep 9999', binds: ['data:/data', 'page:/data/page'] },
      b: { binds: ['data:/data:ro', 'empty:/var/empty'] }
    }
    const folder = labOf(account, name, { ...containerlab(name, nodes), 'data/key': 'key', page: 'page' })
    chmodSync(join(folder, 'data/key'), 0o600)
    symlinkSync('key', join(folder, 'data/link'))
    mkdirSync(join(folder, 'empty'))
    const { stderr } = await violin(['up', folder, ...flags])
    assert.doesNotMatch(stderr, /files \(/)
    assert.equal(await sh(`${name}/b`, 'stat -c %a /data/key; readlink /data/link'), '600\nkey')
    assert.equal(await sh(`${name}/a`, 'cat /data/page'), 'page')
    assert.deepEqual(readdirSync(join(folder, 'empty')), [])
    assert.match(await sh(`${name}/b`, '! touch /data/key 2>&1'), /Read-only/)

    const lock = "import fcntl; fcntl.flock(open('/data/key'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    const key = openSync(join(folder, 'data/key'), 'r')
    execFileSync('flock', ['3'], { stdio: ['ignore', 'ignore', 'inherit', key] })
    assert.match(await sh(`${name}/a`, `! python3 -c "${lock}" 2>&1`), /BlockingIOError/)
    closeSync(key)
    await violin(['exec', `${name}/a`, '--', 'python3', '-c', lock])

    await sh(`${name}/a`, 'echo result >/data/out; touch /own')
    assert.equal(statSync(join(folder, 'data/out')).uid, statSync(folder).uid)
    writeFileSync(join(folder, 'data/key'), 'edit')
    await violin(['up', folder, ...flags])
    assert.equal(await sh(`${name}/a`, 'ls /own; cat /data/key'), '/own\nedit')
    await violin(['restart', `${name}/a`])
    assert.equal(await sh(`${name}/a`, 'test ! -e /own; cat /data/out'), 'result')
    // As a database does.
    await sh(`${name}/a`, 'chown 999 /data; chmod 700 /data')
    assert.match((await violin(['up', folder, ...flags])).stderr, /nothing to change/)
    assert.match((await violin(['save', name, folder])).stdout, /nothing changed/)
    await violin(['down', folder])
    assert.ok(!existsSync(join(folder, '.violin-replaced')))
    assert.equal(read(folder, 'data/out'), 'result\n')
  })

  test(`the devices of Kathará share the folder, which only \`up\` creates: ${account}`, async () => {
    const name = `shared-${account}`
    const folder = labOf(account, name, {
      'lab.conf': 'a[0]=A\nb[0]=A\n',
      'shared.startup': 'hostname >>/shared/log\n'
    })
    await violin(['plan', folder, '--driver', 'netns'])
    assert.ok(!existsSync(join(folder, 'shared')))
    await violin(['up', folder, ...flags])
    assert.deepEqual(read(folder, 'shared/log').split('\n').toSorted(), ['', 'a', 'b'])
    await sh(`${name}/a`, 'mkdir /tmp/own; mount -t tmpfs tmpfs /tmp/own')
    await sh(`${name}/a`, 'test "$(stat -c %i /shared/log)" = ' + statSync(join(folder, 'shared/log')).ino)
    await violin(['down', folder])
  })
}

const { violin, attempt, sh } = users.root

test('a mounted folder can outgrow the limits of a lab', async () => {
  const nodes = { a: { binds: ['data:/data', 'data/zz/note:/etc/note'], 'env-files': ['data/zz/env'] } }
  const files = { ...containerlab('large', nodes), 'data/zz/note': 'note', 'data/zz/env': 'WORD=word\n' }
  const folder = labOf('root', 'large', files)
  await violin(['up', folder, ...flags])
  await sh('large/a', 'touch /own; cd /data; mkfifo pipe; ln -s /etc/passwd out; seq 12000 | xargs touch')
  writeFileSync(join(folder, 'data/0.pcap'), '')
  truncateSync(join(folder, 'data/0.pcap'), 3 * 2 ** 30)
  const { stderr } = await violin(['up', folder, ...flags])
  assert.doesNotMatch(stderr, /files \(/)
  assert.equal(await sh('large/a', 'ls /own; cat /etc/note; echo " $WORD"'), '/own\nnote word')
  refused(
    await attempt(['import', folder, '--output', join(work, 'large.violin.yaml')]),
    /more than 10000 files/
  )
  await violin(['down', folder])
})

test('what nodes write to a mount restarts none of them, and an edit of the lab does', async () => {
  const nodes = { a: { binds: ['data:/data'] }, b: { binds: ['data:/data:ro'] } }
  const folder = labOf('root', 'steady', { ...containerlab('steady', nodes), 'data/first': '' })
  await violin(['up', folder, ...flags])
  await sh('steady/a', String.raw`touch /own; printf '#!/bin/sh\r\necho $CLAB_INTFS\r\n' >/data/fetched.sh`)
  for (const round of ['first', 'second'])
    assert.match((await violin(['up', folder, ...flags])).stderr, /nothing to change/, round)
  await sh('steady/b', '! touch /data/first')
  rmSync(join(folder, 'data/fetched.sh'))
  writeFiles(folder, containerlab('steady', { ...nodes, a: { ...nodes.a, env: { WORD: 'new' } } }))
  await violin(['up', folder, ...flags])
  assert.equal(await sh('steady/a', 'test ! -e /own; echo $WORD'), 'new')
  await violin(['down', folder])
})

test("a temporary host changes no file in the lab's folder", async () => {
  const nodes = { a: { binds: ['data:/data'], exec: ['cp /data/first /data/second'] } }
  const folder = labOf('root', 'tested', { ...containerlab('tested', nodes), 'data/first': '' })
  {
    await using host = await temporaryHost()
    const lab = await host.apply(folder, { driver: 'netns', pull: 'never' })
    assert.equal((await lab.exec('a', ['ls', '/data'])).stdout, 'first\nsecond\n')
    await lab.delete()
  }
  assert.deepEqual(readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted(), [
    'data',
    'data/first',
    'lab.clab.yml'
  ])
})

test('a folder with the line ends of Windows is mirrored and converted, as is one that it overlaps', async () => {
  const nodes = {
    a: { binds: ['scripts:/scripts:ro', 'scripts/out:/out', 'data:/data'], exec: ['sh /scripts/start.sh'] }
  }
  const folder = labOf('root', 'dos', {
    ...containerlab('dos', nodes),
    'scripts/start.sh': 'cd /data\r\ntouch started\r\n',
    'scripts/out/log': '',
    'data/first': ''
  })
  const { stderr } = await violin(['up', folder, ...flags])
  assert.match(
    stderr,
    /files \(2\): .*scripts is not mounted, because scripts\/start.sh needs Unix line ends/
  )
  assert.deepEqual(readdirSync(join(folder, 'data')), ['first', 'started'])

  await sh('dos/a', 'touch /own')
  writeFileSync(join(folder, 'data/late.sh'), 'true\r\n')
  writeFileSync(join(folder, 'scripts/start.sh'), 'cd /data\ntouch started\n')
  assert.match((await violin(['up', folder, ...flags])).stderr, /files \(3\): .*started with a mirror/)
  await sh('dos/a', 'test -e /own')
  await violin(['down', folder])
})

test('a new member leaves the mounts of a running lab, and the next one has a mirror and can move', async () => {
  const files = { ...containerlab('grown', { a: { binds: ['data:/data'] } }), 'data/log': '' }
  const folder = labOf('root', 'grown', files)
  await violin(['up', folder, ...flags])
  await sh('grown/a', 'touch /own; echo mounted >>/data/log')
  const late = hosts.host('late')
  await late.violin('join', await hosts.invite(1), '--name', 'late')
  await late.startDaemon()
  await until(
    'the member',
    () => violin(['hosts']),
    ({ stdout }) => /late.*alive/.test(stdout)
  )
  await violin(['up', folder, ...flags])
  await sh('grown/a', 'test -e /own')
  refused(await attempt(['migrate', 'grown/a', '--to', 'late']), /mounts .*data.*violin down/s)

  await violin(['down', folder])
  await violin(['up', folder, ...flags])
  await attempt(['migrate', 'grown/a', '--to', 'root'])
  await violin(['migrate', 'grown/a', '--to', 'late'])
  await sh('grown/a', 'echo mirrored >>/data/log')
  await violin(['down', folder])
  await violin(['up', folder, '--local', ...flags])
  assert.equal(await sh('grown/a', 'stat -c %i /data/log'), String(statSync(join(folder, 'data/log')).ino))
  assert.equal(read(folder, 'data/log'), 'mounted\nmirrored\n')
})
