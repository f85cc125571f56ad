/** Machines whose script fails, in a mesh with a host of release 0.4.0. */
import { test } from 'node:test'
import { Lab } from '#lab/lab.ts'
import { inside, nearMs, refused } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

test('an owner of release 0.4.0 mends a failed machine on a newer host, and its own host shuts one down', async () => {
  await using stack = new AsyncDisposableStack()
  const release = stack.use(unpackRelease('0.4.0'))
  const lab = stack.use(await Lab.create(['newer', 'older'].map((name) => ({ name, delayMs: nearMs }))))
  const [newer, older] = [lab.host('newer'), lab.host('older')]
  older.program = release.program
  await lab.foundMesh()
  const failingOn = (host: string): { input: string } => ({
    input: `name: on-${host}
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan, driver: netns, on: ${host}, keep: true, run: "test -e /etc/mended" } }`
  })
  refused(await older.runViolin(['up', '-'], failingOn('newer')), /a did not start: run ended/)
  await inside(older, 'on-newer/a', 'touch', '/etc/mended')
  await older.violin('restart', 'on-newer/a')
  refused(await newer.runViolin(['up', '-'], failingOn('older')), /run ended.*; change the file/)
  refused(await newer.runViolin(['restart', 'on-older/a']), /a did not start: run ended/)
})
