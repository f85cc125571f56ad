/** A bind that a service cannot mount is a volume, which the mirror keeps in sync with the user's folder. */
import assert from 'node:assert/strict'
import { chmodSync, existsSync, globSync, readdirSync, readFileSync, readlinkSync, renameSync } from 'node:fs'
import { chownSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { TrashList } from '#api/trash.ts'
import { ignoring } from '#core/base/errors.ts'
import { writeFiles } from '../../daemon/up.ts'
import { vmDriver } from '../../support/drivers.ts'
import { clientOf, meshOf, refused, show, until } from '../../support/world.ts'
import { idle, importApp, Project } from './volume-project.ts'

const lab = await meshOf('home', 'far')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
for (const host of lab.hosts) await importApp(host, '1', 'SIGTERM')

const places = { vm: `driver: ${vmDriver}`, far: 'on: far' }
const service = (name: string, place: string, mounts: readonly string[], words = idle): string =>
  `  ${name}: { ${words}, volumes: ${JSON.stringify(mounts)}, x-violin: { ${place} } }\n`

function textOf(project: Project, path: string): string | null {
  const file = join(project.folder, path)
  return existsSync(file) ? readFileSync(file, 'utf8') : null
}

async function untilEqual<T>(read: () => T | Promise<T>, expected: T): Promise<void> {
  await until(JSON.stringify(expected), read, (value) => isDeepStrictEqual(value, expected))
}

/** Ends the background process of a project, as a reboot does. */
async function endMirror(project: Project): Promise<void> {
  const find = (): number[] =>
    home.processes().flatMap(({ pid }) => {
      const line = ignoring(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/cmdline`, 'utf8')) ?? ''
      return line.includes('lab-folder') && line.includes(`\0${project.folder}\0`) ? pid : []
    })
  // A second process, which a command has just started, would take over.
  await until('one mirror', find, ({ length }) => length === 1)
  for (const pid of find()) process.kill(pid, 'SIGKILL')
  await untilEqual(find, [])
}

for (const [kind, place] of Object.entries(places)) {
  test(`files, links and modes pass in both directions, and nothing leaves a read-only bind: ${kind}`, async () => {
    const project = new Project(home, `live-${kind}`, 'netns')
    const { folder } = project
    writeFiles(folder, {
      key: 'key',
      'lib/tool': 'tool',
      'modules/own': '',
      'site/page': 'one',
      '.git/HEAD': ''
    })
    chmodSync(join(folder, 'key'), 0o600)
    symlinkSync('lib/tool', join(folder, 'link'))
    const mounts = ['.:/data', '/data/modules', './site:/site:ro']
    const text = `services:\n${service('web', place, mounts, `${idle}, user: web`)}`
    assert.match(await project.up(text), /\.\/site is mirrored, because web/)
    const first = 'cd /data; echo $(ls -A . modules); stat -c "%a %U" key; readlink link; cat /site/page'
    assert.equal(
      await project.sh('web', first),
      '.: compose.yaml key lib link modules site modules:\n600 web\nlib/tool\none'
    )

    writeFiles(folder, { 'site/page': 'two' })
    rmSync(join(folder, 'lib'), { recursive: true })
    await untilEqual(
      () => project.sh('web', 'cat /site/page /data/site/page; [ ! -e /data/lib ] || echo lib'),
      'twotwo'
    )
    const write =
      'cd /data; mkdir -m 750 out; echo new >out/new; chmod 4751 out/new; ln -s /etc/passwd out/link; mkfifo out/pipe'
    const asRoot = (script: string) =>
      home.violin('exec', '--user', 'root', `live-${kind}/web`, '--', 'sh', '-ec', script)
    await project.sh('web', write)
    await asRoot('touch /data/modules/hidden')
    const modeOf = (path: string) => statSync(join(folder, path), { throwIfNoEntry: false })?.mode
    await untilEqual(
      () => [modeOf('out'), modeOf('out/new'), modeOf('out/link') !== undefined],
      [0o40750, 0o100751, true]
    )
    assert.equal(readlinkSync(join(folder, 'out/link')), '/etc/passwd')

    assert.match(await asRoot('rm /site/page 2>&1 || :'), /Read-only file system/)
    await asRoot('mount -o remount,bind,rw /site; echo root >/site/page; touch /site/added')
    assert.doesNotMatch(await project.up(text), /restart/)
    await home.violin('down', `live-${kind}`, '--yes')
    const names = ['out', 'modules', 'site'].map((path) => readdirSync(join(folder, path)).toSorted().join())
    assert.deepEqual([...names, textOf(project, 'site/page')], ['link,new', 'own', 'page', 'two'])
    assert.deepEqual(globSync('.violin-*', { cwd: folder }), [])
  })

  test(`the last writes survive a restart, a change, a mount and \`down\`, also without the mirror's process: ${kind}`, async () => {
    const name = `last-${kind}`
    const project = new Project(home, name, 'netns')
    // The trap stands for a database that writes while it shuts down.
    const script =
      'trap "sleep 2; echo bye >>/rows/log; exit" TERM; echo hello >>/rows/log; sleep 9999 & wait'
    const words = `image: "app:1", tmpfs: /declared, command: [sh, -c, '${script}']`
    const up = (where: string, more = '') =>
      project.up(`services:\n${service('db', where, ['./rows:/rows'], words + more)}`)
    const lines = (count: number): string => 'hello\nbye\n'.repeat(count)
    const untilStart = (count: number) =>
      untilEqual(() => project.sh('db', 'cat /rows/log || :'), `${lines(count)}hello`)
    await up(place)
    await untilStart(0)
    await home.violin('restart', `${name}/db`)
    await untilStart(1)
    await endMirror(project)
    await project.sh('db', 'echo unseen >/rows/unseen')
    writeFiles(project.folder, { 'rows/edit': 'edit' })
    await up(place, ', environment: [A=1]')
    await untilStart(2)
    assert.deepEqual(
      [await project.sh('db', 'cat /rows/edit'), textOf(project, 'rows/unseen')],
      ['edit', 'unseen\n']
    )
    await endMirror(project)
    await up('driver: netns')
    await untilStart(3)
    await up(place)
    await untilStart(4)
    await endMirror(project)
    await home.violin('down', name, '--yes')
    assert.equal(textOf(project, 'rows/log'), lines(5))
  })
}

test('a volume moves with its service, and a rollback leaves the folder as it is', async () => {
  const project = new Project(home, 'moves', 'netns')
  writeFiles(project.folder, { 'app/main': 'one', 'app/old': '' })
  const up = (on: string) =>
    project.up(`services:\n${service('web', `${places.vm}, on: ${on}`, ['./app:/app'])}`)
  await up('home')
  await project.sh('web', 'echo row >/app/row; chown 7 /app/row')
  await up('far')
  assert.equal((await show(home, 'moves')).entities[0]?.host, 'far')
  assert.equal(await project.sh('web', 'stat -c %u /app/row'), '7')
  await home.violin('checkpoint', 'moves', 'early')
  rmSync(join(project.folder, 'app/old'))
  writeFiles(project.folder, { 'app/main': 'two' })
  const read = () => project.sh('web', 'cd /app; echo $(ls) $(cat main)')
  await untilEqual(read, 'main row two')
  await home.violin('rollback', 'moves', 'early', '--yes')
  await untilEqual(read, 'main row two')
  await project.down()
  assert.deepEqual(
    [readdirSync(join(project.folder, 'app')).toSorted(), textOf(project, 'app/main')],
    [['main', 'row'], 'two']
  )
})

test('a service gets the files of those before it, and an edit reaches a program that cannot start', async () => {
  const project = new Project(home, 'order', 'netns')
  const run = (script: string): string => `image: "app:1", command: [sh, -ec, '${script}']`
  const after = 'depends_on: { build: { condition: service_completed_successfully } }, restart: always'
  writeFiles(project.folder, { 'out/main': 'exit 1' })
  const text = `services:\n${service('build', places.far, ['./out:/out'], run('echo built >/out/result'))}`
  const script = 'cp /out/result /tmp/first || touch /tmp/lacking; exec sh /out/main'
  await project.tryUp(text + service('web', places.far, ['./out:/out:ro'], `${run(script)}, ${after}`))
  const web = async () => (await show(home, 'order')).entities.find(({ name }) => name === 'web')
  await until('the failure', web, (machine) => machine?.program?.exitStatus === 1)
  writeFiles(project.folder, { 'out/main': 'touch /tmp/mended; sleep 9999' })
  await untilEqual(
    () => project.sh('web', 'cd /tmp; echo $(ls first lacking mended 2>/dev/null)'),
    'first mended'
  )
  await project.down()
})

test('a moved project keeps its volume, and no change gives up files that are not saved', async () => {
  const first = new Project(home, 'unsaved', 'netns')
  const text = (...mounts: string[]) => `services:\n${service('web', places.far, mounts)}`
  await first.up(text('./app:/app'))
  await first.sh('web', 'mkdir /app/.git; echo head >/app/.git/HEAD')
  refused(await first.tryUp(text()), /replaces binds of web, whose files are not saved/)
  writeFiles(first.folder, { 'compose.yaml': `name: unsaved\n${text('./app:/app')}` })
  const moved = `${first.folder}-moved`
  renameSync(first.folder, moved)
  await first.sh('web', 'echo late >/app/late')
  await home.violin('up', moved, '--yes')
  await untilEqual(() => readdirSync(join(moved, 'app')), ['late'])
  assert.equal(await first.sh('web', 'cat /app/.git/HEAD'), 'head')
  await first.down()
  const trash = async () => ((await home.json('trash', 'list', 'unsaved')) as TrashList).items
  await until('the volume in the trash', trash, (items) => items.some(({ kind }) => kind === 'volume'))
})

test('no service starts on a part of its folder, or on a copy from before its last write', async () => {
  const project = new Project(home, 'whole', 'netns')
  writeFiles(project.folder, { 'rows/pg/table': 'rows' })
  const script = 'trap "echo bye >/rows/log; exit" TERM; sleep 9999 & wait'
  const words = `image: "app:1", command: [sh, -c, '${script}']`
  const text = (place: string) =>
    `services:\n${service('db', place, ['./rows:/rows', 'v:/v'], words)}volumes: { v: }`
  chownSync(project.folder, 1_000, 1_000)
  chownSync(join(project.folder, 'rows'), 1_000, 1_000)
  chmodSync(dirname(project.folder), 0o755)
  chmodSync(join(project.folder, 'rows/pg'), 0o700)
  refused(await project.tryUp(text(places.far)), /db would start without a part of its bind.*rows\/pg/)
  chmodSync(join(project.folder, 'rows/pg'), 0o755)
  await project.up(text(places.far))
  refused(await project.tryUp(text('snapshot: 10m')), /becomes a copy, but db still writes it/)
  await home.violin('stop', 'whole/db')
  await project.up(text('snapshot: 10m'))
  assert.equal(await project.sh('db', 'cat /rows/log /rows/pg/table'), 'bye\nrows')
  await project.down()
})

test('only the own `up` grants a mirror, and it ends when another owner changes the service', async () => {
  const project = new Project(home, 'owned', 'netns')
  writeFiles(project.folder, { 'app/x': 'x', 'secret/key': 'key' })
  const text = `services:\n${service('a', places.far, ['./app:/app:ro'])}`
  await project.up(text)
  const { api } = clientOf(home)
  const { labFolder: _, ...topology } = await api.topology({ name: 'owned' })
  const changed = (words: object) => ({
    ...topology,
    entities: topology.entities.map((one) => ({ ...one, ...words }))
  })
  const volumes = topology.entities[0]?.volumes?.map((one) =>
    one.mirror ? { ...one, mirror: join(project.folder, 'secret') } : one
  )
  await api.plan({ topology: changed({ env: { EDITED: '1' } }) })
  for (const words of [{ volumes }, { container: {} }])
    await assert.rejects(api.plan({ topology: changed(words) }), {
      message: /only `violin up` of a lab or a Compose file/
    })

  await home.violin('share', 'owned', '--with', 'far', '--role', 'owner')
  await lab.host('far').violin('share', 'owned', '--accept')
  const request = {
    topology: { ...changed({ volumes }), grantsBinds: true as const },
    wait: false,
    timeoutMs: 30_000
  }
  await Array.fromAsync(clientOf(lab.host('far')).api.apply(request))
  await untilEqual(
    async () => (await api.topology({ name: 'owned', withOwnLab: true })).ownMirrors,
    undefined
  )
  await project.up(text)
  await untilEqual(() => project.sh('a', 'ls /app'), 'x')
  await project.down()
})
