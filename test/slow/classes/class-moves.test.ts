/** The work of a student outlives corrections of a copy that can run on several hosts. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { inside, meshOf, show, succeeded } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2', 'p3')
after(() => lab[Symbol.asyncDispose]())
const teacher = lab.host('p1')
const path = (name: string): string => join(teacher.folder, '../work', name)
mkdirSync(path('common'), { recursive: true })
writeFileSync(path('common/task'), 'task\n')
writeFileSync(path('roster.csv'), 'name\nAda\n')
const sh = (machine: string, script: string) => inside(teacher, `ex-ada/${machine}`, 'sh', '-ec', script)

function writeExercise(hosts: string): void {
  writeFileSync(
    path('ex.violin.yaml'),
    `name: ex
defaults: { driver: netns, shared: { /shared: common } }
lans: { l: { subnet: 10.0.0.0/24 } }
hosts: { ${hosts} }`
  )
}

async function update(hosts: string): Promise<void> {
  writeExercise(hosts)
  const { stderr } = succeeded(await teacher.runViolin(['class', 'update', 'ex', '--yes']))
  assert.doesNotMatch(stderr, /without the files/)
}

async function placeOf(name: string) {
  const machine = (await show(teacher, 'ex-ada')).entities.find((one) => one.name === name)
  return { host: machine?.host ?? '', ips: machine?.nics[0]?.ips }
}

async function otherHost(name: string): Promise<string> {
  return (await placeOf(name)).host === 'p3' ? 'p2' : 'p3'
}

test('a renamed machine keeps its host, its address and its shared folder', async () => {
  writeExercise('first: { lan: l }, a: { lan: l }, mate: { lan: l }')
  await teacher.violin('class', 'start', path('ex.violin.yaml'), path('roster.csv'))
  await update('a: { lan: l }, mate: { lan: l }')
  const to = await otherHost('a')
  for (const name of ['a', 'mate']) await teacher.violin('migrate', `ex-ada/${name}`, '--to', to)
  await sh('a', 'echo mine >/shared/mine; ln -s mine /shared/link')
  const place = await placeOf('a')
  await update('b: { lan: l }, mate: { lan: l }')
  assert.deepEqual(await placeOf('b'), place)
  await sh('b', 'cp /shared/mine /shared/later')
  assert.equal(await sh('mate', 'cat /shared/later'), 'mine')
})

for (const [former, name] of [
  ['b', 'b'],
  ['b', 'c']
] as const)
  test(`a machine takes its shared work to the host that a correction names: ${former} as ${name}`, async () => {
    for (const one of [former, 'mate']) await sh(one, `echo ${name} >/shared/mine`)
    await sh(former, `touch /shared/of-${name}`)
    const to = await otherHost(former)
    await update(`${name}: { lan: l, on: ${to} }, mate: { lan: l }`)
    assert.equal((await placeOf(name)).host, to)
    assert.equal(await sh(name, `cat /shared/link /shared/of-${name}`), name)
    assert.equal(await sh('mate', 'cat /shared/link'), name)
  })

test('a new machine gets the folder of its host, and folders on one host are joined', async () => {
  const { host } = await placeOf('mate')
  const near = `{ lan: l, on: ${host} }`
  const far = `{ lan: l, on: ${await otherHost('mate')} }`
  await update(`c: ${far}, mate: ${near}`)
  for (const name of ['c', 'mate']) await sh(name, `echo ${name} >/shared/own`)
  await update(`c: ${far}, added: ${near}, mate: ${near}`)
  await sh('added', 'cp /shared/own /shared/seen')
  assert.equal(await sh('mate', 'cat /shared/seen'), 'mate')
  await update(`c: ${near}, mate: ${near}`)
  await sh('c', 'cat /shared/own /shared/from-c/own >/shared/both')
  assert.equal(await sh('mate', 'cat /shared/both'), 'mate\nc')
})

test('a machine keeps its shared work if only its folder gets another source', async () => {
  for (const source of ['second', 'third']) {
    mkdirSync(path(source))
    writeFileSync(path(`${source}/task`), source)
    await sh('mate', `echo ${source} >/shared/mine`)
    await update(`c: { lan: l }, mate: { lan: l, shared: { /shared: ${source} } }`)
    assert.equal(await sh('mate', 'cat /shared/link /shared/task'), `${source}\n${source}`)
  }
})

test('machines that swap their sources keep their own work, with the modes of its folders', async () => {
  const hosts = (x: string, y: string): string =>
    `c: { lan: l, shared: { /s: ${x} } }, mate: { lan: l, shared: { /s: ${y} } }`
  for (const source of ['x', 'y']) {
    mkdirSync(path(source))
    writeFileSync(path(`${source}/task`), source)
  }
  await sh('mate', 'rm /shared/mine')
  await update(hosts('x', 'y'))
  await sh('c', 'cd /s; mkdir -m 700 keys; mkdir -m 1777 "all users"; touch keys/mine')
  await update(hosts('y', 'x'))
  assert.equal(await sh('mate', 'ls /s'), 'task')
  assert.equal(await sh('c', 'cd /s; stat -c %a keys all*; ls keys'), '700\n1777\nmine')
  await update('mate: { lan: l, shared: { /s: y } }')
  await sh('mate', 'ls /s/keys/mine')
})

test('work that an update has merged goes to the trash with its folder', async () => {
  await update('mate: { lan: l, shared: { /last: x } }')
  await sh('mate', 'touch /last/mine')
  writeFileSync(path('x/task'), 'corrected')
  await update('mate: { lan: l, shared: { /last: x } }')
  await teacher.violin('trash', 'empty', '--yes')
  await update('mate: { lan: l }')
  assert.match(succeeded(await teacher.runViolin(['trash'])).stdout, /shared +\/last/)
})
