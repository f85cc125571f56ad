/** The three kinds of root of a `netns` machine show the same files, and each takes the copies of the others. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { importImage } from '#images/container/import.ts'
import { ImageStore } from '#images/store.ts'
import { atRest, copyTree } from '#process/copy/rounds.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import type { IncomingCopy } from '#slice/machines/contract.ts'
import { findRootKind, prepareRoot, type RootKind } from '#slice/machines/netns/image-root.ts'
import { runInside } from '#slice/machines/netns/inside.ts'
import { startJail } from '#slice/machines/netns/jail.ts'
import { JailLayer, receiveUpper } from '#slice/machines/netns/layer.ts'
import { makeTools } from '#slice/machines/netns/root.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-roots-'))
after(() => removeGuestFiles(work))
const store = new ImageStore(join(work, 'images'))
const lower = await layerOf([
  ['data/hidden', 'lower'],
  ['data/deleted', 'lower'],
  ['data/replaced/old', 'lower'],
  ['run/.hidden', 'dot'],
  ['usr/share/page', 'page', { mode: 0o644 }]
])
const layers = [lower, await layerOf([['data/.wh.hidden']])]
writeFileSync(join(work, 'web.tar'), await dockerArchive({ layers }))
const { hash } = await importImage(join(work, 'web.tar'), null, store, () => undefined)
const tools = await makeTools(work)

const kinds: readonly RootKind[] = ['overlay in memory', 'overlay on disk', 'copy on disk']
const changes = `rm -r /data/deleted /data/replaced; mkdir /data/replaced; : >/data/replaced/new
sed -i s/page/edited/ /usr/share/page; chmod 700 /data`
const listing = 'cd /; find data usr/share | sort | xargs stat -c "%n %a"; cat usr/share/page'
const expected =
  'data 700\ndata/replaced 755\ndata/replaced/new 644\nusr/share 755\nusr/share/page 644\nedited'

async function start(kind: RootKind, copy?: IncomingCopy) {
  using image = await prepareRoot(store.folderOf(hash), false, mkdtempSync(join(work, 'machine-')), kind)
  const options = { name: 'a', hostname: 'a', memoryMiB: 64, limitMiB: null, tools, memory: null, filter: '' }
  const jail = await startJail(
    { ...options, image, copy: copy?.content },
    copy && ((staged) => receiveUpper(staged, copy, false))
  )
  return {
    layer: new JailLayer(jail),
    sh: (script: string) => runInside(jail, ['/bin/sh', '-ec', `umask 022; ${script}`]),
    async [Symbol.asyncDispose]() {
      jail.kill()
      await jail.ended
    }
  }
}

for (const from of kinds)
  test(`the changes in a root of the kind "${from}" reach every kind`, async () => {
    await using source = await start(from)
    await source.sh(changes)
    assert.equal(await source.sh(listing), expected)
    const bytes = await buffer(copyTree(source.layer.send(), atRest))
    const { content } = source.layer
    for (const to of kinds) {
      const stream = Readable.from([bytes])
      const copy = {
        id: '',
        stream,
        content,
        hasSameBase: true,
        hasOnlyChanges: false,
        files: [],
        removed: []
      }
      await using target = await start(to, copy)
      assert.equal(await target.sh(listing), expected, to)
    }
  })

test('a /run that has only hidden files keeps them', async () => {
  await using machine = await start('overlay on disk')
  assert.equal(await machine.sh('cat /run/.hidden'), 'dot')
})

test('the changes are in memory from Linux 6.6 on, and on the disk before', async () => {
  const [major = 0, minor = 0] = readFileSync('/proc/sys/kernel/osrelease', 'utf8').split('.').map(Number)
  const hasAttributesInMemory = major > 6 || (major === 6 && minor >= 6)
  assert.equal((await findRootKind(work)) === 'overlay in memory', hasAttributesInMemory)
})
