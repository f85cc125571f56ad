/** The results of a class in the daemon's folder, and in a recovery file. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { globSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { classFilePath } from '#api/classes/requests.ts'
import { reportOf } from '#core/checks/report.ts'
import { handInReserveBytes, maxClassesBytes, maxStudentBytes, type ResultKind } from '#core/class/results.ts'
import { Classes } from '#daemon/classes/classes.ts'
import { saveClasses } from '#daemon/classes/saved.ts'
import { classFolder } from '#store/classes/class-file.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { json, runViolin } from '../../cli/violin.ts'
import { classOf, resultsOf } from '../../web/class/classroom.ts'

const root = mkdtempSync(join(tmpdir(), 'violin-stored-'))
after(() => rmSync(root, { recursive: true }))
const content = classOf(['Ada', 'Bob'])

async function openClass() {
  const dir = mkdtempSync(join(root, 'host-'))
  const classes = new Classes(dir, (ended) => rename(ended, join(dir, 'ended')))
  await classes.service.putClass({ content })
  const add = (student: string, kind: ResultKind, data = Buffer.from('work')) => {
    const result = { kind, atMs: 1, version: 1, note: '', report: reportOf('', resultsOf(2)) }
    return classes.service.addClassResult({ name: 'ospf', student, result, work: [{ path: 'a/b', data }] })
  }
  const folder = classFolder(dir, 'ospf')
  return { dir, folder, classes, add, files: new ResultFiles(folder) }
}

test('hand-ins of the same moment all stay, byte for byte, also through a backup', async () => {
  const { dir, add } = await openClass()
  const sent = Array.from({ length: 12 }, () => randomBytes(300))
  await Promise.all(sent.map((data) => add('ada', 'hand-in', data)))
  const saved = await saveClasses(dir)
  const other = await openClass()
  assert.deepEqual(await other.classes.takeOver(saved), ['ospf'])
  assert.deepEqual(await other.files.list('ada'), [])
  await other.classes.service.removeStudents({ name: 'ospf', students: ['ada', 'bob'] })
  assert.deepEqual(await other.classes.takeOver(saved), [])
  const work = await Promise.all((await other.files.list('ada')).map((one) => other.files.workOf('ada', one)))
  assert.deepEqual(
    work.flat().map(({ data }) => data),
    sent
  )
})

test('`grade --before` names a hand-in whose measurement ended after the deadline', async (t) => {
  const { dir, add } = await openClass()
  const deadline = '2027-03-14T18:00Z'
  t.mock.timers.enable({ apis: ['Date'], now: Date.parse(deadline) - 1_000 })
  await add('ada', 'hand-in')
  await add('bob', 'hand-in')
  t.mock.timers.tick(50_000)
  await add('ada', 'hand-in')
  const graded = await runViolin(['--dir', dir, 'class', 'grade', 'ospf', '--before', deadline, '--json'])
  assert.equal(graded.stderr, '! ada: measured until 49 s after the deadline (3/10 in time)\n')
  assert.deepEqual(
    (json(graded) as { note: string }[]).map(({ note }) => note.includes('49 s after')),
    [true, false]
  )
})

test('runs take no room of hand-ins, and a student takes none of another', async () => {
  const { add } = await openClass()
  await add('ada', 'check', randomBytes(maxStudentBytes))
  await assert.rejects(add('ada', 'check'), /checks of ada fill/)
  assert.deepEqual([await add('ada', 'hand-in'), await add('bob', 'check')], [{ number: 2 }, { number: 1 }])
})

test('the last room of a host is for hand-ins', async () => {
  const { folder, add } = await openClass()
  writeFileSync(join(folder, 'filler'), '')
  truncateSync(join(folder, 'filler'), maxClassesBytes - handInReserveBytes)
  await assert.rejects(add('ada', 'check'), /classes of this host fill/)
  assert.deepEqual(await add('ada', 'hand-in'), { number: 1 })
})

test('a later student with the same id has no results', async () => {
  const { classes, add, files } = await openClass()
  await add('ada', 'hand-in')
  await classes.service.removeStudents({ name: 'ospf', students: ['ada'] })
  await assert.rejects(add('ada', 'hand-in'), /no student ada/)
  await classes.service.putClass({ content })
  assert.deepEqual(await files.list('ada'), [])
})

test('ended students return with their hand-ins, and replace no other student', async () => {
  for (const students of [['ada'], ['ada', 'bob']]) {
    const { dir, classes, add, files } = await openClass()
    await add('ada', 'hand-in')
    const results = await files.list('ada')
    await classes.service.removeStudents({ name: 'ospf', students })
    const restore = (name: string): Promise<void> => classes.restore(join(dir, 'ended'), name)
    await restore('ospf')
    await assert.rejects(restore('ospf'), /has a student ada/)
    await assert.rejects(restore('..'), /not a valid name/)
    await restore('old')
    for (const name of ['ospf', 'old'])
      assert.deepEqual(await new ResultFiles(classFolder(dir, name)).list('ada'), results)
    assert.deepEqual(await add('bob', 'check'), { number: 1 })
  }
})

test('a damaged result is named, and not skipped', async () => {
  const { folder, add, files } = await openClass()
  await add('ada', 'hand-in')
  for (const path of globSync(join(folder, 'results/ada/*'))) truncateSync(path, 40)
  await assert.rejects(files.list('ada'), /1-1-hand-in.json.gz cannot be read/)
})

test('no path of a recovery file leaves the folder of the classes', () => {
  for (const path of ['../identity/host.key', 'a/../../b', '/etc/passwd', '.restoring/a', ''])
    assert.doesNotMatch(path, classFilePath)
})
