/** Corrections change only their own paths, while the programs of a student write. */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync, copyFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { firstStartPath } from '#core/files/kept-files.ts'
import { Random } from '../../../sim/random.ts'
import { seed } from '../../support/seed.ts'
import {
  buildTreeTool,
  checkDatabase,
  fillScript,
  listTree,
  startWriter,
  treeDifferences,
  treeToolPath
} from '../../support/tree-tool.ts'
import { inside, meshOf, refused, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('teacher')
after(() => lab[Symbol.asyncDispose]())
const teacher = lab.host('teacher')
const cwd = join(teacher.folder, '../work')
const run = (...args: string[]) => teacher.runViolin(['class', ...args], { cwd })
const sh = (target: string, script: string) => inside(teacher, target, 'sh', '-ec', script)

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), `${text}\n`)
  }
}

function writeExercise(name: string, hosts: string): void {
  write({ [`${name}.violin.yaml`]: `name: ${name}\ndriver: netns\nlans: { l: {} }\nhosts: { ${hosts} }` })
}

write({ 'roster.csv': 'name\nAda' })

test(`random corrections lose no row, owner, mode or link (TEST_SEED=${seed})`, async () => {
  const random = new Random(seed, 'corrections')
  const names = ['edited', 'linked', 'owned', 'plain']
  const texts: Record<string, string> = { 'www/page': '0' }
  for (const name of names) Object.assign(texts, { [`own/${name}`]: '0', [`common/${name}`]: '0' })
  let pc = 'pc'
  let shared = '/shared: common'
  const writeAll = (): void => {
    const common = `lan: l, files: { /own: own, ${treeToolPath}: tool }, shared: { ${shared} }`
    write(texts)
    writeExercise('db', `${pc}: { users: true, ${common} }, vm: { driver: uml, ${common} }`)
  }
  const correct = (folder: string, round: number): void => {
    for (const name of random.sample(names, 3)) texts[`${folder}/${name}`] = String(round)
  }
  const corrections = [
    (round: number) => ['own', 'common'].forEach((folder) => correct(folder, round)),
    () => (shared += ', /srv/www: www'),
    () => (pc = 'client')
  ]
  const target = (driver: string): string => `db-ada/${driver === 'uml' ? 'vm' : pc}`
  const places = [
    ['netns', '/own', 'own'],
    ['uml', '/own', 'own'],
    ['netns', '/shared', 'common']
  ] as const
  const databases = [
    ...['/own/db', '/shared/db', '/srv/www/db'].map((path) => ({ driver: 'netns', path })),
    { driver: 'uml', path: '/srv/www/uml.db' }
  ].map((one) => ({ ...one, rows: [] as string[] }))
  const trees = () =>
    Promise.all(places.map(([driver, path]) => listTree(teacher, target(driver), `${path}/tree`)))
  copyFileSync(buildTreeTool(), join(cwd, 'tool'))
  writeAll()
  succeeded(await run('start', 'db.violin.yaml', 'roster.csv'))
  for (const [driver, path] of places)
    await sh(
      target(driver),
      `mkdir -p /srv/www; cd ${path}; echo mine >edited; ln -sf edited linked; chown 100:101 edited owned; chmod 755 edited owned
      ${fillScript(`${path}/tree`)}`
    )
  await sh(target('netns'), 'cd /srv/www; echo mine >page; chown 100:101 page; chmod 604 page; ln page hard')
  const before = await trees()
  for (const [at, correction] of random.sample(corrections, corrections.length).entries()) {
    const writers = []
    for (const one of databases)
      writers.push({ ...one, stop: await startWriter(teacher, target(one.driver), one.path) })
    correction(at + 1)
    correct(random.pick(['own', 'common']), at + 1)
    writeAll()
    succeeded(await run('update', 'db', '--yes'))
    for (const { driver, path, rows, stop } of writers) {
      rows.push(...(await stop()))
      const { integrity, keys } = await checkDatabase(teacher, target(driver), path)
      assert.deepEqual([path, integrity, rows.filter((key) => !keys.has(key)).length], [path, 'ok', 0])
    }
    for (const [driver, path, source] of places) {
      const script = `cd ${path}; echo $(stat -c '%a %u:%g' edited owned; readlink linked; cat edited
        for name in edited.new linked.new owned plain; do cat $name 2>/dev/null || echo 0; done)`
      const versions = names.map((name) => texts[`${source}/${name}`]).join(' ')
      assert.equal(await sh(target(driver), script), `755 100:101 755 100:101 edited mine ${versions}`)
    }
    assert.deepEqual(
      (await trees()).flatMap((tree, index) => treeDifferences(before[index] ?? assert.fail(), tree)),
      []
    )
  }
  assert.equal(
    await sh(target('netns'), "cd /srv/www; stat -c '%a %u:%g %h' page; cat page page.new"),
    '604 100:101 2\nmine\n0'
  )
  assert.doesNotMatch(await teacher.violin('trash'), /db-ada/)
  succeeded(await run('end', 'db', '--yes'))
})

test('a route keeps its family, and the plan names the settings that end', async () => {
  write({ 'app/large': '1'.repeat(70_000), 'app/kind': '1', 'data/task': '1', 'data/db': '1' })
  writeExercise('ex', 'pc: { lan: l, files: { /app: app }, shared: { /data: data } }')
  succeeded(await run('start', 'ex.violin.yaml', 'roster.csv'))
  await sh(
    'ex-ada/pc',
    `ip link set eth0 mtu 1400; ip link set eth0 address 02:00:00:00:00:77; ip -6 route add default dev eth0
    echo mine >/app/large; echo rows >/data/db-wal; echo mine >/data/db.new`
  )
  rmSync(join(cwd, 'app/kind'))
  write({ 'app/large': '2'.repeat(70_000), 'app/kind/below': '2', 'data/db': '2' })
  const { stderr } = succeeded(await run('update', 'ex', '--yes'))
  assert.match(stderr, /restart of pc ends the MTU 1400 of eth0, the MAC address 02:00:00:00:00:77/)
  assert.doesNotMatch(stderr, /violin-correct|corrections/)
  assert.match(await sh('ex-ada/pc', 'ip -6 route'), /default dev eth0/)
  assert.doesNotMatch(await sh('ex-ada/pc', 'ip -4 route'), /default/)
})

test('a large file, a database with a journal and an own FILE.new have stayed', async () => {
  const script =
    'echo $(cut -c 1-4 /app/large /app/large.new /app/kind/below /data/db /data/db.new /data/db.new.new)'
  assert.equal(await sh('ex-ada/pc', script), 'mine 2222 2 1 mine 2')
})

test("a new shared folder gets the student's files at its path, but not those of the image", async () => {
  writeExercise('ex', 'pc: { lan: l, files: { /app: app }, shared: { /data: data, /mixed: "" } }')
  // Files that are older than this mark count as those of the image.
  await sh('ex-ada/pc', `mkdir /mixed; touch /mixed/old; sleep 1.1; touch ${firstStartPath} '/mixed/my *'`)
  succeeded(await run('update', 'ex', '--yes'))
  assert.equal(await sh('ex-ada/pc', 'ls /mixed'), 'my *')
})

test('a file in the place of a corrected folder is named before anything changes', async () => {
  await sh('ex-ada/pc', 'touch /data/more /run/mark')
  write({ 'data/more/task': '1' })
  assert.match((await run('update', 'ex', '--yes')).stderr, /\/data\/more is in the way/)
  await sh('ex-ada/pc', 'rm /data/more /run/mark')
})

test('a correction that fails in the machine fails the update, and the next start repeats it', async () => {
  await sh('ex-ada/pc', 'mkdir -p /data/more/.violin-draft')
  const outcome = await run('update', 'ex', '--yes')
  refused(outcome, /not updated: ada/)
  assert.match(outcome.stderr, /pc could not correct its files: .*violin-draft/)
  await sh('ex-ada/pc', 'rmdir /data/more/.violin-draft')
  await teacher.violin('restart', 'ex-ada/pc')
  succeeded(await run('update', 'ex', '--yes'))
  assert.equal(await sh('ex-ada/pc', 'cat /data/more/task'), '1')
})

test('the next update finishes one that was killed after it had stopped a machine without `keep:`', async () => {
  writeExercise('cut', 'pc: { lan: l, keep: false, shared: { /data: data } }')
  succeeded(await run('start', 'cut.violin.yaml', 'roster.csv'))
  await sh('cut-ada/pc', 'echo mine >/data/mine; ip route add 10.88.0.0/16 dev eth0')
  write({ 'data/task': '2' })
  const { version } = await show(teacher, 'cut-ada')
  const child = teacher.spawn(teacher.violinArgv('class', 'update', 'cut', '--yes'))
  while (child.exitCode === null && (await show(teacher, 'cut-ada')).version === version) continue
  child.kill('SIGKILL')
  await until(
    'a settled machine',
    () => show(teacher, 'cut-ada'),
    ({ entities }) => /stopped|running/.test(entities[0]?.state ?? '')
  )
  succeeded(await run('update', 'cut', '--yes'))
  assert.match(await sh('cut-ada/pc', 'cat /data/mine /data/task; ip route'), /^mine\n2\n.*10.88.0.0/s)
})

test("an added file replaces that of the image, but not a student's with an old mtime", async () => {
  const machines = (ofPc = '', ofVm = ''): string =>
    `pc: { lan: l, files: {${ofPc}} }, vm: { lan: l, driver: uml, files: {${ofVm}} }`
  const targets = ['old-ada/pc', 'old-ada/vm']
  writeExercise('old', machines())
  succeeded(await run('start', 'old.violin.yaml', 'roster.csv'))
  for (const target of targets)
    await sh(target, "ls /bin/yes; sleep 1.1; echo mine >/root/conf; touch -d '2020-01-01 00:00' /root/conf")
  write({ conf: '1', program: '2' })
  writeExercise('old', machines('/root/conf: conf', '/root/conf: conf, /bin/yes: program'))
  succeeded(await run('update', 'old', '--yes'))
  for (const target of targets) assert.equal(await sh(target, 'cat /root/conf*'), 'mine\n1')
  assert.equal(await sh('old-ada/vm', 'head -c 20 /bin/yes'), '2')
  succeeded(await run('end', 'old', '--yes'))
})

test('the plan does not promise to keep an edit in a shared folder that becomes `files:`', async () => {
  write({ 'site/page': '1' })
  writeExercise('own', 'pc: { lan: l, shared: { /site: site } }')
  succeeded(await run('start', 'own.violin.yaml', 'roster.csv'))
  await sh('own-ada/pc', 'echo mine >/site/page')
  writeExercise('own', 'pc: { lan: l, files: { /site: site } }')
  const { stderr } = succeeded(await run('update', 'own', '--yes'))
  assert.match(stderr, /pc loses \/site, which goes to the trash/)
  assert.doesNotMatch(stderr, /keeps the student's/)
})

test('the remedy for a changed `driver:` or `users:` works for a class', async () => {
  const update = (settings: string) => {
    writeExercise('kind', `pc: { lan: l, ${settings} }`)
    return run('update', 'kind', '--yes')
  }
  writeExercise('kind', 'pc: { lan: l, users: true }')
  succeeded(await run('start', 'kind.violin.yaml', 'roster.csv'))
  for (const settings of ['users: false', 'driver: uml'])
    assert.match((await update(settings)).stderr, /run this command once with `keep: false`/)
  succeeded(await update('driver: uml, keep: false'))
  succeeded(await update('driver: uml'))
  const [pc] = (await show(teacher, 'kind-ada')).entities
  assert.deepEqual([pc?.driver, pc?.keep, pc?.state], ['uml', true, 'running'])
  assert.match(await teacher.violin('trash'), /kind-ada/)
})
