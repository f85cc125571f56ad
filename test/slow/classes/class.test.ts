/** A class on a mesh in which one student has a host. docs/tutorials/class.md covers the usual course. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Outcome } from '#test-mesh/host.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { failed, hasFailed } from '../../support/failures.ts'
import { exec, inside, meshOf, refused, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('teacher', 'laptop')
after(() => lab[Symbol.asyncDispose]())
const teacher = lab.host('teacher')
const laptop = lab.host('laptop')
const cwd = join(teacher.folder, '../work')
mkdirSync(cwd)
const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text)
const read = (name: string): string => readFileSync(join(cwd, name), 'utf8')
const run = (...args: string[]): Promise<Outcome> => teacher.runViolin(args, { cwd })
const start = (): Promise<Outcome> => run('class', 'start', 'ex.violin.yaml', 'roster.csv', '--name', 'ex')

write('answer', 'none\n')
write(
  'ex.violin.yaml',
  `name: ex-\${student}
vars: { student: demo, group: x }
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: l, env: { WHO: '\${student} \${group}' }, files: { /etc/answer: answer } }
checks:
  answer: { from: a, run: cat /etc/answer, contains: '\${student}', deadline: 0s }
`
)

test("a student's host gets the role operator in one copy, and runs none", async () => {
  write('roster.csv', 'name;Group;host\nAda;g1;laptop\n')
  succeeded(await start())
  assert.equal(await inside(laptop, 'ex-ada/a', 'sh', '-c', 'echo ada >/etc/answer; echo $WHO'), 'ada g1')
  assert.deepEqual((await show(teacher, 'ex-ada')).entities[0]?.host, 'teacher')
})

test("a student's host cannot enter its copy from `withdraw` until `links` or `start`", async () => {
  const links = (): Promise<Outcome> => run('class', 'links', 'ex', '--address', '127.0.0.1')
  for (const admit of [links, start]) {
    const session = exec(laptop, 'ex-ada/a', 'sh', '-c', 'touch /entered; sleep 600')
    await until(
      'the session',
      () => exec(teacher, 'ex-ada/a', 'rm', '/entered'),
      ({ status }) => status === 0
    )
    succeeded(await run('class', 'withdraw', 'ex', '--all'))
    assert.equal((await exec(laptop, 'ex-ada/a', 'true')).status, 125)
    failed(await session, /role in ex-ada was withdrawn/)
    succeeded(await admit())
    assert.equal(await inside(laptop, 'ex-ada/a', 'cat', '/etc/answer'), 'ada')
  }
})

test('a host that takes the name in the row of another student gets no role there', async () => {
  await laptop.violin('rename', 'later')
  await until(
    'the new name',
    () => teacher.violin('hosts'),
    (text) => text.includes('later')
  )
  write('roster.csv', 'name;Group;host\nAda;g1;laptop\nBob;g2;later\n')
  const { stderr } = succeeded(await start())
  const operatorsOf = async (copy: string): Promise<unknown> =>
    ((await show(teacher, copy)).roles ?? []).flatMap(({ host, role }) => (role === 'operator' ? host : []))
  assert.deepEqual([await operatorsOf('ex-ada'), await operatorsOf('ex-bob')], [['later'], []])
  assert.match(stderr, /bob: a host has taken the name later/)
  assert.match(
    succeeded(await run('class', 'end', 'ex', '--student', 'bob', '--yes')).stderr,
    /moved \d+ items? to the trash/
  )
  await laptop.violin('rename', 'laptop')
  await until(
    'the former name',
    () => teacher.violin('hosts'),
    (text) => text.includes('laptop')
  )
})

test('after a restart of the daemon, a longer roster adds only the new copy, and can withdraw a role', async () => {
  await teacher.stopDaemon()
  await teacher.startDaemon()
  write('roster.csv', 'name;Group;host\nBob;g2;later\nAda;g9;\n')
  assert.match(succeeded(await start()).stderr, /bob: later is not a member of the mesh/)
  assert.equal(await inside(teacher, 'ex-ada/a', 'cat', '/etc/answer'), 'ada')
  assert.deepEqual((await show(teacher, 'ex-ada')).roles?.length, 1)
  const enter = (): Promise<Outcome> => exec(laptop, 'ex-ada/a', 'true')
  await until('the withdrawal', enter, (outcome) => hasFailed(outcome, /knows no VIOLIN ex-ada/))
})

test('a paused copy is neither graded nor collected, and the others are', async () => {
  succeeded(await run('class', 'pause', 'ex', '--student', 'bob'))
  refused(await run('class', 'grade', 'ex', '-o', 'grades.csv'), /not graded: bob/)
  assert.match(
    read('grades.csv'),
    /\nada;Ada;ex-ada;1;1;1;\nbob;Bob;ex-bob;;;;"not graded: the copy is paused/
  )
  write('earlier.csv', 'id;name;copy;points;max points\nbob;Bob;ex-bob;1;1\n')
  refused(await run('class', 'grade', 'ex', '-o', 'earlier.csv'), /not replaced: it has points of ex-bob/)
  write(
    'secret.yaml',
    "vars: { student: x, group: x }\nchecks: { c: { from: a, run: 'echo ada g1', contains: '${student} ${group}' } }"
  )
  const secret = await run(
    'class',
    'grade',
    'ex',
    '--student',
    'ada',
    '--checks',
    'secret.yaml',
    '--deadline',
    '0s'
  )
  assert.match(succeeded(secret).stdout, /1\/1/)
  const links = 'ln -s /nonexistent old; ln -s circle circle; ln -s . here; ln -s ../answer linked'
  await inside(teacher, 'ex-ada/a', 'sh', '-ec', `mkdir -p /etc/frr; cd /etc/frr; ${links}`)
  const collected = await run('class', 'collect', 'ex')
  refused(collected, /not collected: bob/)
  assert.match(collected.stderr, /a: skipped broken links and special files:\s+\/etc\/frr\/circle/)
  assert.equal(read('ex.work/ada/a/files/etc/frr/linked'), 'ada\n')
  assert.equal(read('ex.work/ada/a/files/etc/answer'), 'ada\n')
  refused(await run('class', 'collect', 'ex'), /ex.work\/ada already exists/)
})

test('typed settings outlast a repeated pause, and a start by another command', async () => {
  const routes = (): Promise<string> => inside(teacher, 'ex-ada/a', 'ip', 'route')
  await inside(teacher, 'ex-ada/a', 'ip', 'route', 'add', '10.77.0.0/16', 'dev', 'eth0')
  succeeded(await run('class', 'pause', 'ex', '--student', 'ada'))
  await teacher.violin('start', 'ex-ada')
  refused(await run('class', 'grade', 'ex', '--student', 'ada'), /not graded: ada/)
  for (const verb of ['pause', 'pause', 'resume'])
    succeeded(await run('class', verb, 'ex', '--student', 'ada'))
  assert.match(await routes(), /10.77.0.0\/16/)
  await inside(teacher, 'ex-ada/a', 'ip', 'route', 'del', '10.77.0.0/16')
  succeeded(await run('class', 'resume', 'ex', '--student', 'ada'))
  assert.doesNotMatch(await routes(), /10.77/)
})

test('`save` finds the variable in the name of a copy', async () => {
  succeeded(await run('save', 'ex-ada'))
  assert.equal(read('answer'), 'ada\n')
  write('answer', 'none\n')
})

test('`reset` and `end` delete work only with --yes', async () => {
  refused(await run('class', 'reset', 'ex'), /deletes all work in 2 copies/)
  succeeded(await run('class', 'reset', 'ex', '--yes'))
  for (const copy of ['ex-ada', 'ex-bob'])
    assert.equal(await inside(teacher, `${copy}/a`, 'cat', '/etc/answer'), 'none')
  succeeded(await run('class', 'end', 'ex', '--yes'))
  assert.deepEqual([await teacher.json('list'), await teacher.json('class', 'list')], [[], []])
})

test('the copies of a Kathará lab get tools if all of them fit, and then keep their images', async () => {
  await giveRouterImage(teacher.folder)
  mkdirSync(join(cwd, 'lab'))
  write('lab/lab.conf', 'pc[0]=A\n')
  write('roster.csv', 'name\nAda\nBob\n')
  const flags = ['--local', '--driver', 'netns', '--pull', 'never']
  const startLab = async (name: string) =>
    succeeded(await run('class', 'start', 'lab', 'roster.csv', '--name', name, ...flags))
  const imageOf = async (copy: string) => (await show(teacher, copy)).entities[0]?.image
  // One copy with tools would fit.
  await teacher.violin('settings', 'set', 'ownerMemoryMiB', '50')
  assert.match((await startLab('small')).stderr, /lack tools/)
  await teacher.violin('settings', 'set', 'ownerMemoryMiB', '150')
  succeeded(await run('class', 'reset', 'small', '--student', 'ada', '--yes'))
  assert.equal(await imageOf('small-ada'), 'tiny')
  await startLab('large')
  succeeded(await run('class', 'reset', 'large', '--student', 'ada', '--yes'))
  for (const copy of ['large-ada', 'large-bob']) await inside(teacher, `${copy}/pc`, 'curl', '--version')
})
