/** Runs the script with the busybox of machines, in a root folder of its own. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { packScript } from '#daemon/files/release-0.3/pack-script.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { asNamespaceRoot, needs, program } from '../abilities.ts'

const withMounts = needs('namespaces', 'the guest system', program('mount'))

/** Packs a root with the files `names` in /root; `prelude` runs before the script. */
function pack(t: TestContext, names: readonly string[], prelude = '') {
  const root = mkdtempSync(join(tmpdir(), 'violin-pack-'))
  t.after(() => rmSync(root, { recursive: true }))
  for (const folder of ['bin', 'dev', 'root', 'run/violin'])
    mkdirSync(join(root, folder), { recursive: true })
  copyFileSync(busyboxPath, join(root, 'bin/busybox'))
  for (const name of 'sh stat date find awk tr cpio sed gzip echo rm'.split(' '))
    symlinkSync('busybox', join(root, 'bin', name))
  writeFileSync(join(root, 'run/violin/started'), '')
  for (const name of names) writeFileSync(join(root, 'root', name), name)
  linkSync(join(root, 'root', names[0] as string), join(root, 'root/link'))
  // Busybox starts its own commands through /proc.
  const inside =
    'mkdir "$0/proc" && mount -t proc proc "$0/proc" && exec chroot "$0" /bin/sh -c "$1" sh /bin /run /dev /proc'
  const { status, stdout, stderr } = spawnSync('unshare', [
    ...asNamespaceRoot,
    ...['--mount', '--pid', '--fork'],
    'sh',
    '-c',
    inside,
    root,
    `PATH=/bin\n${prelude}\n${packScript('start')}`
  ])
  const list = (): string[] => {
    const cwd = mkdtempSync(join(root, 'unpacked-'))
    execFileSync(busyboxPath, ['cpio', '-idu'], { cwd, input: gunzipSync(stdout), stdio: 'pipe' })
    return readdirSync(join(cwd, 'root')).toSorted()
  }
  return { status, problem: stderr.toString(), list }
}

test('packs unusual names and hard links, although files vanish after they were listed', withMounts, (t) => {
  const kept = ['first', 'ends ', ' begins', 'back\\slash', 'two\nlines', '\n', '1\\n\\c%s', 'grüße', 'last']
  const vanish = 'cpio() { rm -f /root/gone1 /root/gone2 /root/gone?3; busybox cpio "$@"; }'
  const { status, problem, list } = pack(t, [...kept, 'gone1', 'gone2', 'gone\\3'], vanish)
  assert.equal(status, 0, problem)
  assert.deepEqual(list(), [...kept, 'link'].toSorted())
})

test(
  'fails if cpio fails, if a name would end the archive, and if the clock was set back',
  withMounts,
  (t) => {
    const failed = pack(t, ['one'], 'cpio() { echo "cpio: short read" >&2; return 1; }')
    assert.deepEqual([failed.status, failed.problem], [1, 'cpio: short read\n'])
    const broken = pack(t, ['../TRAILER!!!'])
    assert.deepEqual([broken.status, broken.problem], [1, 'cpio cannot pack a file named /TRAILER!!!\n'])
    const early = pack(t, ['one'], 'date() { echo $(($(busybox date +%s) - 30)); }')
    assert.equal(early.status, 1)
    assert.match(early.problem, /^its clock was set back/)
  }
)
