/** The files of an image stay while machines and saved states need them, and free their space afterwards. */
import assert from 'node:assert/strict'
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { apply, inside, meshOf, refused, remove, until } from '../../support/world.ts'

const lab = await meshOf('p1')
const home = lab.host('p1')
const work = mkdtempSync(join(tmpdir(), 'violin-removal-'))
after(async () => {
  rmSync(work, { recursive: true })
  await lab[Symbol.asyncDispose]()
})

/** Imports an image whose lower layer is always the same, and whose upper layer has its name. */
async function importImage(name: string): Promise<void> {
  const layers = [await layerOf([['base', 'base']]), await layerOf([['version', name]])]
  writeFileSync(join(work, name), await dockerArchive({ layers, reference: `${name}:1` }))
  await home.violin('image', 'import', join(work, name))
}

const topology = (image: string): string => `name: net
lans: { a: { subnet: 10.0.0.0/24 } }
hosts: { x: { lan: a, driver: netns, keep: true, image: ${image} } }
`
const unpackedLayers = (): number => globSync(join(home.folder, 'unpacked/*/*')).length

test('an image stays while a checkpoint needs it, also in the trash', async () => {
  await importImage('first')
  await importImage('second')
  await apply(home, topology('first'))
  await home.violin('checkpoint', 'net', 'early')
  await apply(home, topology('second'))
  refused(await home.runViolin(['image', 'remove', 'first']), /needed by the checkpoint early of net;/)

  await home.violin('checkpoint', 'net', 'early', '--delete')
  await until(
    'the item',
    () => home.violin('trash'),
    (list) => list.includes('early')
  )
  refused(await home.runViolin(['image', 'remove', 'first']), /the checkpoint early of net in the trash/)

  await home.violin('trash', 'empty', 'net', '--yes')
  const before = unpackedLayers()
  await home.violin('image', 'remove', 'first')
  assert.ok(unpackedLayers() < before)
  await home.violin('restart', 'net/x')
  assert.equal(await inside(home, 'net/x', 'cat', '/base', '/version'), 'basesecond')
})

test("a machine cannot damage VIOLIN's own programs, so it starts again", async () => {
  await inside(home, 'net/x', 'sh', '-c', 'chmod 644 /bin/sh; rm -rf /usr/lib/violin; true')
  assert.equal(await inside(home, 'net/x', 'cat', '/version'), 'second')
  await home.violin('restart', 'net/x')
  assert.equal(await inside(home, 'net/x', 'cat', '/version'), 'second')
})

test('a command that the image lacks runs under its name, and a file can replace it alone', async () => {
  const script = `printf '#!/bin/sh\\necho own' >/usr/bin/wget; /usr/bin/wget; /usr/bin/cat /proc/self/comm`
  assert.equal(await inside(home, 'net/x', 'sh', '-ec', script), 'own\ncat')
})

test('kept files in the trash fit over any image, so the last image frees all layers', async () => {
  await remove(home, 'net')
  await home.violin('image', 'remove', 'second')
  assert.equal(unpackedLayers(), 0)
})
