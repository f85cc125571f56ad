import assert from 'node:assert/strict'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { type Copy, type CustomImage, customImage } from '#images/debian/custom.ts'

const base = { name: 'router', packages: ['frr'] }

function folder(context: TestContext): string {
  const made = mkdtempSync(join(tmpdir(), 'violin-own-'))
  context.after(() => rmSync(made, { recursive: true, force: true }))
  return made
}

function refusal(own: Partial<CustomImage>): string {
  try {
    customImage(base, { name: 'lab', packages: [], copies: [], ...own })
  } catch (error: unknown) {
    assert.ok(error instanceof ViolinError)
    return `${error.code}: ${error.message}`
  }
  return 'accepted'
}

test('a custom image has the packages and files of its base, and its own', async (t) => {
  const work = folder(t)
  const root = folder(t)
  mkdirSync(join(work, 'tools/deep'), { recursive: true })
  writeFileSync(join(work, 'tools/deep/run'), 'run', { mode: 0o755 })
  writeFileSync(join(root, 'of-base'), '')
  const copies: Copy[] = [{ from: join(work, 'tools'), to: '/opt/tools' }]
  let added = 0
  const image = customImage(
    {
      ...base,
      addFiles: async () => {
        added++
      }
    },
    { name: 'lab', packages: ['python3', 'libstdc++6'], copies }
  )
  assert.deepEqual([image.name, image.packages], ['lab', ['frr', 'python3', 'libstdc++6']])
  await image.addFiles?.(root)
  assert.equal(added, 1)
  assert.equal(lstatSync(join(root, 'opt/tools/deep/run')).mode & 0o777, 0o755)
})

test('copying files into an image does not follow links out of it', async (t) => {
  const work = folder(t)
  const root = folder(t)
  const outside = folder(t)
  writeFileSync(join(work, 'file'), 'mine')
  symlinkSync(outside, join(root, 'run'))
  writeFileSync(join(outside, 'other'), 'theirs')
  symlinkSync(join(outside, 'other'), join(root, 'link'))
  const copied = (to: string): Promise<void> | undefined =>
    customImage(base, { name: 'lab', packages: [], copies: [{ from: join(work, 'file'), to }] }).addFiles?.(
      root
    )
  await assert.rejects(
    async () => copied('/run/deep/file'),
    /a link to a folder that exists only in the running machine/
  )
  assert.ok(!existsSync(join(outside, 'deep')))
  await copied('/link')
  assert.equal(readFileSync(join(outside, 'other'), 'utf8'), 'theirs')
  assert.equal(readFileSync(join(root, 'link'), 'utf8'), 'mine')
})

test('an image with the reference of a container image gets the name under which labs look for it', () => {
  const { name } = customImage(base, { name: 'kathara/bird2', packages: ['bird2'], copies: [] })
  assert.equal(name, imageNameOf('docker.io/kathara/bird2:latest'))
})

test('rejects invalid names, packages and paths before the build', () => {
  assert.match(refusal({ name: 'Lab!' }), /^usage: "Lab!" is not a valid name for an image/)
  for (const name of ['?essential', '~i', './x.deb', 'a,b', 'frr/sid', '-x', ''])
    assert.match(refusal({ packages: [name] }), /^usage: .* is not a valid name for a package/, name)
  assert.match(refusal({ copies: [{ from: '/no/such', to: '/a' }] }), /^usage: \/no\/such does not exist/)
  for (const to of ['a', '/', '/a/../../b', '/a/'])
    assert.match(refusal({ copies: [{ from: '/etc', to }] }), /^usage: .* is not an absolute path/, to)
  assert.equal(refusal({ packages: ['python3'] }), 'accepted')
})
