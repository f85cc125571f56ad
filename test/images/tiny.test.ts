import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { type GuestSystem, type KernelFiles, kernelFilesIn } from '#images/system.ts'
import { buildTiny, keepTinyLinks, linkQemuKernel, linkTiny } from '#images/tiny.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { fileNeeds } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

await fileNeeds('the guest system')

test('builds identical images with all tools of a guest, and only once', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'violin-tiny-'))
  try {
    const [one, two] = await Promise.all([buildTiny(join(folder, 'one')), buildTiny(join(folder, 'two'))])
    const bytes = readFileSync(one.initrd)
    assert.deepEqual(readFileSync(two.initrd), bytes)
    const list = execFileSync(busyboxPath, ['cpio', '-t', '--quiet'], {
      input: gunzipSync(bytes)
    }).toString()
    const paths = new Set(list.split('\n'))
    const wanted = [
      'init',
      'bin/busybox',
      'bin/traceroute',
      'bin/ping',
      'bin/nc',
      'lib/violin/agent',
      'etc/inittab'
    ]
    for (const path of wanted) assert.ok(paths.has(path), path)
    assert.match(list, /virtio_console\.ko[^]*virtio_net\.ko/)
    const made = statSync(one.initrd)
    await buildTiny(join(folder, 'one'))
    assert.equal(statSync(one.initrd).ino, made.ino)
    assert.deepEqual(readdirSync(join(folder, 'one')).toSorted(), ['current'])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

/** Returns a small guest system in a folder. Its busybox is the real one, which lists its commands. */
function fakeSystem(folder: string): GuestSystem & { readonly kernel: KernelFiles } {
  const kernel = kernelFilesIn(folder)
  mkdirSync(join(kernel.modules, '1.0'), { recursive: true })
  for (const path of [kernel.kernel, kernel.loader, kernel.libc]) writeFileSync(path, 'old', { mode: 0o700 })
  for (const name of ['virtio_net', 'failover', 'ipv6'])
    writeFileSync(join(kernel.modules, `1.0/${name}.ko`), name)
  writeFileSync(
    join(kernel.modules, '1.0/modules.dep'),
    'failover.ko:\nipv6.ko:\nvirtio_net.ko: failover.ko\n'
  )
  return { busybox: busyboxPath, kernel }
}

test('follows an upgrade, while slices keep their files', async (t) => {
  const folder = scratchFolder(t)
  const tiny = join(folder, 'tiny')
  const slice = join(folder, 'slice')
  const system = fakeSystem(join(folder, 'system'))
  assert.equal(linkTiny(tiny, slice), null)
  utimesSync(system.kernel.kernel, 1, 1)
  await buildTiny(tiny, system)
  linkTiny(tiny, slice)
  // As in a package of npm: only the content differs.
  writeFileSync(join(folder, 'new'), 'new')
  utimesSync(join(folder, 'new'), 1, 1)
  renameSync(join(folder, 'new'), system.kernel.kernel)
  await buildTiny(tiny, system)
  const texts = ['tiny/current/linux.uml', 'slice/current/linux.uml'].map((path) =>
    readFileSync(join(folder, path), 'utf8')
  )
  assert.deepEqual(texts, ['new', 'old'])
  assert.equal(statSync(join(slice, 'current/linux.uml')).mode & 0o777, 0o755)
})

test('gives the links of an ended slice to the next one, unless the image has changed', async (t) => {
  const folder = scratchFolder(t)
  const tiny = join(folder, 'tiny')
  const slice = join(folder, 'slice')
  const system = fakeSystem(join(folder, 'system'))
  await buildTiny(tiny, system)
  linkTiny(tiny, slice)
  writeFileSync(join(slice, 'mark'), '')
  keepTinyLinks(tiny, slice)
  linkTiny(tiny, slice)
  assert.ok(existsSync(join(slice, 'mark')))
  keepTinyLinks(tiny, slice)
  writeFileSync(join(folder, 'new'), 'newer')
  renameSync(join(folder, 'new'), system.kernel.kernel)
  await buildTiny(tiny, system)
  linkTiny(tiny, slice)
  assert.equal(readFileSync(join(slice, 'current/linux.uml'), 'utf8'), 'newer')
})

test('gives a running slice the kernel for QEMU that came later, and keeps its other files', async (t) => {
  const folder = scratchFolder(t)
  const tiny = join(folder, 'tiny')
  const slice = join(folder, 'slice')
  const pc = join(folder, 'pc')
  const system = fakeSystem(join(folder, 'system'))
  await buildTiny(tiny, system)
  linkTiny(tiny, slice)
  linkQemuKernel(tiny, slice)
  for (const text of ['first', 'second']) {
    rmSync(pc, { recursive: true, force: true })
    mkdirSync(pc)
    writeFileSync(join(pc, 'vmlinuz'), text)
    await buildTiny(tiny, { ...system, pc })
    linkQemuKernel(tiny, slice)
    assert.equal(readFileSync(join(slice, 'current/pc/vmlinuz'), 'utf8'), 'first')
  }
})

test('has the modules that virtio needs, and repairs files that a power cut left empty', async (t) => {
  const folder = scratchFolder(t)
  const system = fakeSystem(join(folder, 'system'))
  const { initrd } = await buildTiny(join(folder, 'tiny'), system)
  writeFileSync(initrd, '')
  await buildTiny(join(folder, 'tiny'), system)
  const names = gunzipSync(readFileSync(initrd))
    .toString('latin1')
    .match(/(?<=lib\/modules\/1\.0\/)[\w.]+/g)
  assert.deepEqual(names, ['virtio_net.ko', 'failover.ko', 'modules.dep'])
})

test('has only busybox on a host without a kernel for virtual machines', async (t) => {
  const folder = scratchFolder(t)
  await buildTiny(folder, { busybox: busyboxPath, kernel: null })
  assert.deepEqual(readdirSync(join(folder, 'current')).toSorted(), ['busybox', 'version'])
  await assert.rejects(buildTiny(folder, { busybox: join(folder, 'none'), kernel: null }), {
    code: 'tool-missing'
  })
})
