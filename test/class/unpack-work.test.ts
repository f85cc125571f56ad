import assert from 'node:assert/strict'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { packTar } from 'modern-tar'
import { unpackWork } from '#class/unpack-work.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

type Entry = Parameters<typeof packTar>[0][number]
const file = (name: string): Entry => ({ header: { name, size: 2, mode: 0o4755 }, body: 'ok' })

test("a student's archive gives only regular files below its folder, none of them executable", async (t) => {
  const root = scratchFolder(t)
  const unsafe = ['../outside', 'a/.GIT/config', 'esc\x1b[2J', '..\\up', 'etc/kept', 'etc/kept/below']
  const link: Entry = { header: { name: 'link', type: 'symlink', linkname: root, size: 0 } }
  const archive = await packTar([file('/etc/kept'), link, file('link/through'), ...unsafe.map(file)])
  const warnings: string[] = []
  assert.equal(await unpackWork(archive, join(root, 'm'), (text) => warnings.push(text)), null)
  assert.deepEqual(readdirSync(root, { recursive: true, encoding: 'utf8' }).toSorted(), [
    'm',
    'm/etc',
    'm/etc/kept',
    'm/link',
    'm/link/through'
  ])
  assert.equal(readFileSync(join(root, 'm/etc/kept'), 'utf8'), 'ok')
  assert.equal(statSync(join(root, 'm/etc/kept')).mode & 0o7111, 0)
  assert.deepEqual(warnings, [
    'skipped links, devices and unsafe names: link, ../outside, a/.GIT/config and 4 more'
  ])
})

test('an archive that is damaged or has too many files is reported as incomplete', async (t) => {
  const root = scratchFolder(t)
  const many = await packTar(Array.from({ length: 1_001 }, (_, i) => file(`f${i}`)))
  assert.equal(await unpackWork(many, join(root, 'a'), assert.fail), 'it has more than 1000 files')
  assert.match(
    (await unpackWork(many.subarray(0, 513), join(root, 'b'), assert.fail)) ?? '',
    /archive is invalid/
  )
})
