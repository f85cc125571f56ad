/** Programs write to the bound folders of a lab, while its user reads and edits the mirror. */
import assert from 'node:assert/strict'
import { chmodSync, copyFileSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { after, test, type TestContext } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import { listOf, write } from '../../client/lab-folder/shell-machine.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { buildTreeTool, checkDatabase, startWriter, treeToolPath } from '../../support/tree-tool.ts'
import { inside, meshOf, succeeded, until } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-lab-mirror-'))
// With a second member, namespaces get mirrors instead of mounts.
const mesh = await meshOf('p1', 'drained')
after(async () => {
  await mesh[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = mesh.host('p1')
await mesh.host('drained').violin('drain')
const layer = await layerOf([['bin/busybox', readFileSync(busyboxPath), { mode: 0o755 }]])
const config = {
  Cmd: ['/bin/busybox', 'sh', '-c', 'trap "echo bye >/data/last; exit" TERM; sleep 1000 & wait']
}
writeFileSync(join(work, 'app.tar'), await dockerArchive({ layers: [layer], config, reference: 'app:1' }))
await home.violin('image', 'import', join(work, 'app.tar'))

/** The lab's folder `own` is a bind of the node `a` alone. */
const places = { own: '/var/lib/app', out: '/data' }

async function startLab(
  t: TestContext,
  driver: string,
  exec: string[] = [],
  prepare?: (lab: string) => void
) {
  const lab = mkdtempSync(join(work, 'lab-'))
  for (const source of Object.keys(places)) {
    mkdirSync(join(lab, source))
    writeFileSync(join(lab, source, 'log'), 'first\n')
  }
  prepare?.(lab)
  copyFileSync(buildTreeTool(), join(lab, 'tool'))
  const nodes = {
    a: {
      kind: 'linux',
      image: 'app:1',
      exec,
      binds: ['own:/var/lib/app', 'out:/data', `tool:${treeToolPath}`]
    },
    b: { kind: 'linux', binds: ['out:/data'] }
  }
  const file = join(lab, 'net.clab.yml')
  writeFileSync(file, JSON.stringify({ name: 'net', topology: { nodes } }))
  const apply = async () =>
    succeeded(await home.runViolin(['apply', file, '--driver', driver, '--pull', 'never'])).stderr
  t.after(() => home.runViolin(['down', 'net', '--yes']))
  return { lab, apply, output: await apply() }
}

function keysIn(file: string): Set<string> {
  using database = new DatabaseSync(file)
  assert.equal(database.prepare('pragma integrity_check').get()?.['integrity_check'], 'ok')
  return new Set(
    database
      .prepare('select * from keys')
      .all()
      .map((row) => String(Object.values(row)[0]))
  )
}

for (const driver of testedDrivers) {
  test(`every acknowledged row survives a restart, and is in the mirror after \`down\`: ${driver}`, async (t) => {
    const { lab } = await startLab(t, driver)
    const acknowledged = { own: [] as string[], out: [] as string[] }
    const writeDuring = async (...command: string[]) => {
      const own = await startWriter(home, 'net/a', `${places.own}/x.db`)
      const out = await startWriter(home, 'net/a', `${places.out}/x.db`)
      assert.doesNotMatch(succeeded(await home.runViolin(command)).stderr, /not saved/)
      acknowledged.own.push(...(await own()))
      acknowledged.out.push(...(await out()))
    }
    await writeDuring('restart', 'net/a')
    assert.equal(readFileSync(join(lab, 'out/last'), 'utf8'), 'bye\n')
    assert.equal((await checkDatabase(home, 'net/a', `${places.own}/x.db`)).integrity, 'ok')
    await writeDuring('down', 'net')
    for (const [source, rows] of Object.entries(acknowledged)) {
      const keys = keysIn(join(lab, source, 'x.db'))
      assert.deepEqual(
        rows.filter((key) => !keys.has(key)),
        [],
        source
      )
    }
  })

  test(`the programs find the links and modes of the lab, and theirs reach it: ${driver}`, async (t) => {
    const describe = Object.values(places).map(
      (path) => `stat -c %a ${path}/log ${path}/sub; readlink ${path}/sub/link`
    )
    const { lab, output } = await startLab(
      t,
      driver,
      [`sh -c '(${describe.join('; ')}) >/seen'`],
      (folder) => {
        for (const source of Object.keys(places)) {
          chmodSync(join(folder, source, 'log'), 0o640)
          mkdirSync(join(folder, source, 'sub'), 0o700)
          symlinkSync('..', join(folder, source, 'sub/link'))
        }
      }
    )
    assert.doesNotMatch(output, /not imported/)
    assert.equal(await inside(home, 'net/a', 'cat', '/seen'), '640\n700\n..\n640\n700\n..')
    for (const path of Object.values(places))
      await inside(
        home,
        'net/a',
        'sh',
        '-ec',
        `cd ${path}; chmod 750 sub; touch key; chmod 600 key; ln -s /etc/passwd out`
      )
    await home.violin('down', 'net')
    rmSync(join(lab, 'out/last'))
    for (const source of Object.keys(places))
      assert.deepEqual(listOf(join(lab, source)), [
        'd 750 sub',
        'f 600 key',
        'f 640 log',
        'l 777 out /etc/passwd',
        'l 777 sub/link ..'
      ])
  })

  test(`folders beyond the limit of a lab are whole at the start, and restart no node: ${driver}`, async (t) => {
    const lab = mkdtempSync(join(work, 'lab-'))
    const modules = Array.from({ length: 10_500 }, (_, index) => [`modules/${index % 500}/${index}.js`, 'x'])
    write(join(lab, 'app'), { ...Object.fromEntries(modules), 'main.js': 'first' })
    const exec = [`sh -c 'find /app -type f | wc -l >/seen'`]
    const nodes = { a: { exec, binds: ['app:/app'] }, b: { exec, binds: ['app:/app:ro'] } }
    write(lab, {
      'big.clab.yml': JSON.stringify({ name: 'big', topology: { defaults: { kind: 'linux' }, nodes } })
    })
    t.after(() => home.runViolin(['down', 'big', '--yes']))
    const up = async () =>
      succeeded(await home.runViolin(['up', lab, '--driver', driver, '--pull', 'never'])).stderr
    await up()
    for (const node of ['big/a', 'big/b']) assert.equal(await inside(home, node, 'cat', '/seen'), '10501')
    await inside(home, 'big/a', 'sh', '-c', 'echo result >/app/a-result')
    writeFileSync(join(lab, 'app/main.js'), 'second')
    const shown = () => inside(home, 'big/b', 'sh', '-c', 'cat /app/a-result /app/main.js; :')
    await until('both changes', shown, (text) => text === 'result\nsecond')
    await up()
    for (const node of ['big/a', 'big/b']) assert.equal(await inside(home, node, 'cat', '/seen'), '10501')
    await home.violin('restart', 'big/b')
    assert.equal(await inside(home, 'big/b', 'cat', '/seen'), '10502')
    assert.doesNotMatch(succeeded(await home.runViolin(['down', 'big'])).stderr, /not saved/)
  })

  test(`an edit of an open file is kept and named, and another one arrives: ${driver}`, async (t) => {
    const { lab, apply } = await startLab(t, driver)
    for (const [source, node] of [
      ['own', 'net/a'],
      ['out', 'net/b']
    ] as const) {
      const log = `${places[source]}/log`
      const writer = `exec 7>>${log}; mkfifo /tmp/go; setsid sh -c 'cat /tmp/go >&7' <&- >/dev/null 2>&1 &`
      await inside(home, node, 'sh', '-c', writer)
      writeFileSync(join(lab, source, 'log'), 'edit')
      const mirrored = () => Promise.resolve(readFileSync(join(lab, source, 'log'), 'utf8'))
      await until('the mirror', mirrored, (text) => text === 'first\n')
      await inside(home, node, 'sh', '-c', 'echo later >/tmp/go')
      const { stderr } = succeeded(await home.runViolin(['save', 'net', lab]))
      assert.match(stderr, new RegExp(`not saved: your edit of ${source}/log, which is in`))
      assert.equal(await mirrored(), 'first\nlater\n')
      const kept = globSync(join(lab, '.violin-replaced/rejected/*', source, 'log'))
      assert.deepEqual(
        kept.map((file) => readFileSync(file, 'utf8')),
        ['edit']
      )
    }
    const { stdout } = await home.runViolin(['status'])
    t.diagnostic(stdout)
    assert.match(stdout, /your edits of own\/log, out\/log were rejected/)
    writeFileSync(join(lab, 'own/log'), 'second')
    assert.match(await apply(), /own\/log changed after a started;.*violin restart net\/a/s)
    assert.equal(await inside(home, 'net/a', 'cat', `${places.own}/log`), 'second')
    await home.violin('restart', 'net/a')
    assert.doesNotMatch(await apply(), /changed after/)
  })
}

test('a reader that has a database of the mirror open during `stop` takes no rows from the machine', async (t) => {
  const { lab } = await startLab(t, 'netns')
  using source = new DatabaseSync(join(lab, 'source.db'))
  source.exec('pragma journal_mode = wal; create table keys(key primary key)')
  copyFileSync(join(lab, 'source.db'), join(lab, 'own/x.db'))
  for (const key of ['first', 'second']) {
    source.exec(`insert into keys values ('${key}')`)
    copyFileSync(join(lab, 'source.db-wal'), join(lab, 'own', key))
  }
  const writeLog = (key: string) => inside(home, 'net/a', 'sh', '-c', `cd ${places.own}; cp ${key} x.db-wal`)
  await home.violin('save', 'net')
  await writeLog('first')
  await home.violin('save', 'net')
  {
    using reader = new DatabaseSync(join(lab, 'own/x.db'))
    reader.exec('select * from keys')
    await writeLog('second')
    await home.violin('stop', 'net/a')
  }
  await home.violin('start', 'net/a')
  const { keys } = await checkDatabase(home, 'net/a', `${places.own}/x.db`)
  assert.deepEqual(keys, new Set(['first', 'second']))
})

const changesOfBinds = {
  'another nested bind': ['"out:', `"conf:${places.own}/conf","out:`],
  'a second node in a bind': ['["out:', `["own:${places.own}","out:`]
} as const

for (const [change, [before, later]] of Object.entries(changesOfBinds))
  test(`\`up\` with ${change} keeps every acknowledged row`, async (t) => {
    const { lab, apply } = await startLab(t, 'netns')
    const rows = await startWriter(home, 'net/a', `${places.own}/x.db`)
    const file = join(lab, 'net.clab.yml')
    mkdirSync(join(lab, 'conf'))
    writeFileSync(file, readFileSync(file, 'utf8').replace(before, later))
    assert.match(await apply(), /the changed binds of a begin again/)
    const acknowledged = await rows()
    const { integrity, keys } = await checkDatabase(home, 'net/a', `${places.own}/x.db`)
    assert.deepEqual([integrity, acknowledged.filter((key) => !keys.has(key))], ['ok', []])
  })

test('a start command runs through links, and a key is private in /root/.ssh', async (t) => {
  const lab = mkdtempSync(join(work, 'lab-'))
  const nodes = {
    a: { cmd: 'sh /conf/current/start.sh', binds: ['conf:/conf:ro', 'ssh:/root/.ssh'] },
    b: { cmd: 'sh /conf/start.sh', binds: ['conf:/conf:ro', 'ssh:/root/.ssh:ro'] }
  }
  write(lab, {
    'keys.clab.yml': JSON.stringify({
      name: 'keys',
      topology: { defaults: { kind: 'linux', image: 'absent' }, nodes }
    }),
    'conf/v1/start.sh': 'stat -c %a /root/.ssh/id >/seen',
    'ssh/id': 'key'
  })
  symlinkSync('v1', join(lab, 'conf/current'))
  symlinkSync('v1/start.sh', join(lab, 'conf/start.sh'))
  t.after(() => home.runViolin(['down', 'keys', '--yes']))
  await home.violin('up', lab, '--driver', 'netns', '--pull', 'never')
  for (const node of ['keys/a', 'keys/b']) assert.equal(await inside(home, node, 'cat', '/seen'), '600')
  await inside(home, 'keys/a', 'sh', '-c', 'echo key >/root/.ssh/new')
  await inside(home, 'keys/a', 'chmod', '600', '/root/.ssh/new')
  await home.violin('down', 'keys')
  assert.deepEqual(listOf(join(lab, 'ssh')), ['f 600 id', 'f 600 new'])
})

test("a machine's line ends, links and files with old dates survive `stop` and `up`", async (t) => {
  const { lab, apply } = await startLab(t, 'netns', ['touch -d 2001-01-01 /var/lib/app/old'])
  const script = String.raw`printf '#!/bin/sh\r\nx' >/var/lib/app/dos; ln -s log /data/link; echo more >>/data/log`
  await inside(home, 'net/a', 'sh', '-ec', script)
  await home.violin('save', 'net', lab)
  assert.equal(readFileSync(join(lab, 'own/old'), 'utf8'), '')
  for (const node of ['net/a', 'net/b']) await home.violin('stop', node)
  await apply()
  assert.equal(
    await inside(home, 'net/a', 'cat', '/data/link', '/var/lib/app/dos'),
    'first\nmore\n#!/bin/sh\r\nx'
  )
})

test('`up` warns of binds that stay in memory', async (t) => {
  await home.stopDaemon()
  home.presetSettings({ keptMiB: 16 })
  await home.startDaemon()
  const { output } = await startLab(t, 'netns')
  assert.match(output, /its bound folders are in memory/)
})
