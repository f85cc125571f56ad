/** The words of the watched program beside hosts and slices of release 0.5.0. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Plan } from '#api/results.ts'
import { ImageStore } from '#images/store.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { inside, jails, nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.5.0')
after(() => release[Symbol.dispose]())

function folderWith(host: LabHost, machines: string): string {
  const text = `name: net\ndriver: netns\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts:\n${machines}\n`
  return writeFiles(join(host.folder, '..', 'net'), { 'net.violin.yaml': text })
}

test('a machine of release 0.5.0 ignores its command until `--update`, and new words need a new slice', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await new ImageStore(join(home.folder, 'images')).name('built', await giveRouterImage(home.folder))
  const machines = (words = ''): string => `
  a: { lan: l, image: built, command: "sh -c 'echo started; exec sleep 600'"${words} }
  b: { lan: l, image: built, command: "sh -c 'echo started; exec sleep 600'", driver: uml }
  other: { lan: l, keep: true }`
  const folder = folderWith(home, machines())
  await home.violin('up', folder)
  await inside(home, 'net/other', 'touch', '/root/kept', '/run/mark')
  const running = jails(home)
  await home.stopDaemon()
  home.program = violinProgram()
  await home.startDaemon()

  for (const _ of ['first', 'second']) {
    const { notes = [] } = (await home.json('plan', folder)) as Plan
    assert.match(
      notes.join('\n'),
      /^a, b: kept from an earlier release: an ignored `command:`; `violin up --update`/m
    )
    await home.violin('up', folder)
  }
  assert.deepEqual(jails(home), running)
  refused(await home.runViolin(['logs', 'net/a']), /code of an earlier release.*violin stop net/)

  await home.violin('up', folder, '--update')
  for (const name of ['a', 'b']) await inside(home, `net/${name}`, 'pidof', 'sleep')
  await inside(home, 'net/other', 'ls', '/run/mark')

  for (const name of ['a', 'b'])
    refused(
      await home.runViolin(['fault', 'pause', `net/${name}`]),
      /release 0\.5\.0 on home, which has no faults/
    )

  folderWith(home, machines(', respawn: always'))
  refused(
    await home.runViolin(['up', folder]),
    /release 0\.5\.0 on home.*`violin stop net`, and then `violin up FILE`/
  )
  await home.violin('stop', 'net', '--yes')
  await home.violin('up', folder)
  const states = async () =>
    (await show(home, 'net')).entities.map(({ program, state }) => program?.state ?? state)
  assert.deepEqual(await states(), ['running', 'running', 'running'])
  assert.equal((await show(home, 'net')).entities[0]?.program?.restarts, 0)
  await inside(home, 'net/other', 'ls', '/root/kept')
})

test('a host of release 0.5.0 gets no machine with the new words, and `up` says so', async () => {
  await using lab = await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs })))
  const home = lab.host('new')
  lab.host('old').program = release.program
  await lab.foundMesh()
  const up = (words: string) => home.runViolin(['up', folderWith(home, `  m: { lan: l, ${words} }`)])
  for (const words of ['command: sleep 600', 'workdir: /app', 'ready: ls /', 'env: { a.b: c }'])
    refused(await up(`on: old, ${words}`), /cannot run on old, which has an older release/)
  succeeded(await up('on: old, driver: uml'))
  refused(
    await home.runViolin(['fault', 'clock', 'net/m', '+5s']),
    /release 0\.5\.0 on old, which has no faults/
  )
  await home.violin('down', 'net', '--yes')
  const { stderr, stdout } = succeeded(await up('count: 4, command: sleep 600, respawn: always'))
  assert.match(stdout + stderr, /old runs no part of net: it has an older release, which does not know `/)
  const { entities } = await until(
    'all run',
    () => show(home, 'net'),
    ({ state }) => state === 'running'
  )
  assert.deepEqual(new Set(entities.flatMap(({ hosts }) => hosts)), new Set(['new']))
})
