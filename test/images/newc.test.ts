import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { lstatSync, mkdtempSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parentFolders } from '#core/spec/stored-files.ts'
import { type ArchiveEntry, newcArchive } from '#images/newc.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { needs } from '../support/abilities.ts'

const withBusybox = needs('the guest system')

test('busybox unpacks an archive to the same files, modes and links', withBusybox, async () => {
  const name = fc.string({
    unit: fc.constantFrom('a', 'Z', '0', '.', '_', '-', 'ü'),
    minLength: 1,
    maxLength: 40
  })
  const file = fc.record({
    name,
    mode: fc.integer({ min: 0, max: 0o777 }),
    data: fc.uint8Array({ maxLength: 300, size: 'max' })
  })
  await fc.assert(
    fc.property(fc.uniqueArray(file, { selector: (one) => one.name, maxLength: 12 }), (files) => {
      const folder = mkdtempSync(join(tmpdir(), 'violin-newc-'))
      try {
        const entries = files.map(({ name, mode, data }): ArchiveEntry => {
          return { kind: 'file', path: `in/f${name}`, mode: mode | 0o400, data }
        })
        const archive = newcArchive([
          { kind: 'folder', path: 'in', mode: 0o751 },
          { kind: 'link', path: 'in/link', target: 'to/somewhere' },
          ...entries
        ])
        execFileSync(busyboxPath, ['cpio', '-i', '-m', '--quiet'], { cwd: folder, input: archive })
        assert.equal(lstatSync(join(folder, 'in')).mode, 0o040751)
        assert.equal(readlinkSync(join(folder, 'in/link')), 'to/somewhere')
        for (const entry of entries) {
          if (entry.kind !== 'file') continue
          assert.deepEqual(new Uint8Array(readFileSync(join(folder, entry.path))), new Uint8Array(entry.data))
          assert.equal(lstatSync(join(folder, entry.path)).mode & 0o7777, entry.mode)
        }
      } finally {
        rmSync(folder, { recursive: true, force: true })
      }
    }),
    { numRuns: 25 }
  )
})

test('rejects paths that leave the archive', () => {
  for (const path of ['', '/etc', 'a/../b', 'a//b', './a', 'a\0b'])
    assert.throws(() => newcArchive([{ kind: 'folder', path, mode: 0o755 }]), RangeError)
})

test('returns the parent folders of a path, outermost first', () => {
  assert.deepEqual(parentFolders('a/b/c'), ['a', 'a/b'])
  assert.deepEqual(parentFolders('a'), [])
})
