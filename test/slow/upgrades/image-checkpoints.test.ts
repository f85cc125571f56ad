/** The checkpoints of the previous release do not name their images, and still protect them. */
import { after, test } from 'node:test'
import type { ImageRow } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { inside, refused, until } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'
import { assertChanged, changes, importImage, meshWithImage, projectOf } from './web-image.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())

const kept = 'kept: { lan: l, keep: true }'
const keptTiny = 'kept: { lan: l, keep: true, image: tiny, users: true }'
const remove = (host: LabHost, image: string) => host.runViolin(['image', 'remove', image])

async function hashOfWeb(host: LabHost): Promise<string> {
  const rows = (await host.json('image', 'list')) as ImageRow[]
  return rows.find(({ names }) => names.includes('web'))?.hash ?? ''
}

test('a rollback gives exactly the saved files, and only their image must stay', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  const unused = await hashOfWeb(home)
  await importImage(home, ['version', '2'])
  await home.violin('up', projectOf(lab, kept))
  await inside(home, 'net/kept', 'sh', '-ec', changes)
  await inside(home, 'net/kept', 'sh', '-c', 'echo edited >/version')
  await home.violin('checkpoint', 'net', 'early')
  await inside(home, 'net/kept', 'sh', '-ec', 'rm /root/note /srv/key /version; : >/opt/later')
  await upgrade(home)
  const rollBack = async (): Promise<void> => {
    await home.violin('rollback', 'net', 'early', '--yes')
    await assertChanged(home, 'kept')
    await inside(home, 'net/kept', 'grep', '-x', 'edited', '/version')
  }
  // The slice of the previous release does this rollback. Only the next slice shows the true owners in /usr.
  await home.violin('rollback', 'net', 'early', '--yes')
  await home.violin('up', projectOf(lab, kept), '--update')
  await assertChanged(home, 'kept')
  await inside(home, 'net/kept', 'sh', '-ec', 'rm /usr/local/bin/tool; : >/srv/old/later')
  await rollBack()

  refused(await remove(home, 'web'), /web is used by net/)
  await home.violin('up', projectOf(lab, keptTiny), '--yes')
  refused(await remove(home, 'web'), /needed by the checkpoint early of net;/)
  await home.violin('image', 'remove', unused)
  await home.violin('up', projectOf(lab, kept), '--yes')
  await rollBack()
})

test('a checkpoint of changed machines protects its image, also from the trash', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  await home.violin('up', projectOf(lab, kept))
  for (const name of ['early', 'deleted']) await home.violin('checkpoint', 'net', name)
  await home.violin('checkpoint', 'net', 'deleted', '--delete')
  await home.violin('up', projectOf(lab, keptTiny), '--yes')
  const findItem = async () =>
    ((await home.json('trash', 'net')) as TrashList).items.find(({ name }) => name === 'deleted')
  const item = await until('the item', findItem, (found) => found !== undefined)
  await upgrade(home)
  refused(await remove(home, 'web'), /checkpoint early of net, the checkpoint deleted of net in the trash/)
  await home.violin('trash', 'restore', item?.id ?? '')
  refused(await remove(home, 'web'), /checkpoint deleted of net[,;]/)
  await home.violin('down', 'net', '--yes', '--no-trash')
  await home.violin('image', 'remove', 'web')
})
