/** An import that is killed leaves its folder to the daemon, which must not take that of a running import. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { apply, inside, meshOf, succeeded, until } from '../../support/world.ts'

test('the daemon deletes the files of a killed import, and the import can be repeated', async () => {
  await using lab = await meshOf('p1')
  const home = lab.host('p1')
  const input = await dockerArchive({ layers: [await layerOf([['data', Buffer.alloc(2 ** 20, 'x')]])] })
  const half = Math.floor(input.length / 2)
  const folders = (): string[] => globSync(join(home.folder, 'images/.new-*/archive'))
  const beginImport = async (name: string) => {
    const before = folders().length
    const child = home.spawn(home.violinArgv('image', 'import', '-', '--as', name))
    await new Promise((resolve) => child.stdin?.write(input.subarray(0, half), resolve))
    await until('its folder', folders, ({ length }) => length > before)
    return child
  }

  await home.killDaemon()
  const running = await beginImport('running')
  const inUse = folders()
  const killed = await beginImport('killed')
  process.kill(-(killed.pid as number), 'SIGKILL')
  await once(killed, 'close')
  await home.startDaemon()
  await until('the sweep', folders, ({ length }) => length === 1, 20_000)
  assert.deepEqual(folders(), inUse)

  running.stdin?.end(input.subarray(half))
  assert.deepEqual(await once(running, 'exit'), [0, null])
  succeeded(await home.runViolin(['image', 'import', '-', '--as', 'killed'], { input }))
  assert.deepEqual(globSync(join(home.folder, 'images/.new-*')), [])
  await apply(home, '{ name: net, lans: { l: {} }, hosts: { a: { lan: l, driver: netns, image: killed } } }')
  assert.equal(await inside(home, 'net/a', 'stat', '-c', '%s', '/data'), String(2 ** 20))
})
