import assert from 'node:assert/strict'
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { installCommand, packageManagers } from '#core/base/packages.ts'
import { findProgram } from '#process/programs.ts'
import { needs } from '../../support/abilities.ts'

const isRoot = process.getuid?.() === 0
// All users can write /tmp, so root accepts no program below it.
const base = mkdtempSync(isRoot ? '/var/lib/violin-programs-' : '/tmp/violin-programs-')
after(() => rmSync(base, { recursive: true }))

/** Creates a folder with one program. */
function folderWith(name: string, program: string): string {
  const folder = join(base, name)
  mkdirSync(folder, { recursive: true, mode: 0o755 })
  writeFileSync(join(folder, program), '', { mode: 0o755 })
  return folder
}

test('finds a program in the first folder that has an executable file of its name', () => {
  const plain = folderWith('plain', 'ip')
  const first = folderWith('a', 'ip')
  const second = folderWith('b', 'ip')
  chmodSync(join(plain, 'ip'), 0o644)
  assert.equal(findProgram('ip', ['', '.', join(base, 'absent'), plain, first, second]), join(first, 'ip'))
  assert.equal(findProgram('nft', [first]), null)
})

test('accepts a link to busybox only where its command has the options that are needed', () => {
  const folder = folderWith('alpine', 'busybox')
  for (const name of ['ip', 'sh']) symlinkSync('busybox', join(folder, name))
  assert.equal(findProgram('ip', [folder]), null)
  assert.equal(findProgram('sh', [folder]), join(folder, 'sh'))
})

test('root ignores programs that another user can replace', needs('root'), () => {
  const below = folderWith('open/bin', 'ip')
  chmodSync(join(base, 'open'), 0o777)
  const staff = folderWith('staff', 'ip')
  chownSync(staff, 0, 50)
  chmodSync(staff, 0o775)
  const owned = folderWith('owned', 'ip')
  chownSync(join(owned, 'ip'), 1000, 1000)
  const linked = folderWith('linked', 'other')
  symlinkSync(join(below, 'ip'), join(linked, 'ip'))
  for (const folder of [below, staff, owned, linked]) assert.equal(findProgram('ip', [folder]), null, folder)
})

test('names the package of a program for each package manager', () => {
  assert.deepEqual(
    [...packageManagers, null].map((manager) => installCommand('conntrack', manager)),
    [
      'apt-get install conntrack',
      'dnf install conntrack-tools',
      'pacman -S conntrack-tools',
      'zypper install conntrack-tools',
      'apk add conntrack-tools',
      'install conntrack-tools'
    ]
  )
  assert.equal(installCommand('criu', 'apk'), 'install criu from its source')
})
