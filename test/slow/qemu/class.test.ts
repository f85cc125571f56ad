/** Updates a class with `qemu` machines, whose shared folders cannot get every kind of file. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { inside, meshOf, succeeded } from '../../support/world.ts'

test('a new shared folder gets a FIFO, or the plan names it', async () => {
  await using lab = await meshOf('teacher')
  const teacher = lab.host('teacher')
  const cwd = join(teacher.folder, '../work')
  const drivers = ['netns', 'uml', 'qemu']
  const run = async (isShared: boolean, ...args: string[]): Promise<string> => {
    const hosts = drivers.map(
      (name) => `${name}: { lan: l, driver: ${name}${isShared ? `, shared: { /${name}: "" }` : ''} }`
    )
    writeFileSync(join(cwd, 'ex.violin.yaml'), `name: ex\nlans: { l: {} }\nhosts: { ${hosts.join()} }\n`)
    return succeeded(await teacher.runViolin(['class', ...args], { cwd })).stderr
  }
  mkdirSync(cwd, { recursive: true })
  writeFileSync(join(cwd, 'roster.csv'), 'name\nAda\n')
  await run(false, 'start', 'ex.violin.yaml', 'roster.csv')
  for (const name of drivers)
    await inside(
      teacher,
      `ex-ada/${name}`,
      'sh',
      '-ec',
      `mkdir /${name}; cd /${name}; touch file; mkfifo 'my pipe'`
    )
  const plan = await run(true, 'update', 'ex', '--yes')
  assert.deepEqual(plan.match(/FIFOs.*/g), ['FIFOs of qemu to a shared folder: /qemu/my pipe'])
  const listings = drivers.map((name) => inside(teacher, `ex-ada/${name}`, 'ls', '-F', `/${name}`))
  assert.deepEqual(await Promise.all(listings), ['file\nmy pipe|', 'file\nmy pipe|', 'file'])
})
