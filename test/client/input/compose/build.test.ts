/** Tests builds with programs that imitate docker and podman. test/slow/images/build.test.ts uses the real buildah. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { Host } from '#client/base/host.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { buildImages, importLocalImage } from '#client/input/compose/build.ts'
import type { ViolinError } from '#core/base/errors.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { ImageStore } from '#images/store.ts'
import type { ImageBuild } from '#importer/formats/compose/image-build.ts'
import { dockerArchive, layerOf } from '../../../images/saved-image.ts'
import { storedFile } from '../../../images/stored-files.ts'
import { fileNeeds } from '../../../support/abilities.ts'

await fileNeeds('the guest system')

/** Logs its arguments, and has the image of the files `id` and `image.tar` under the name in `local`. */
const stub = `#!/bin/sh
PATH=/usr/bin:/bin
cd "\${0%/*}"
echo "\${0##*/} $*" >>calls
[ ! -e "$0.broken" ] || exit 1
[ "$1" != image ] || { grep -qxF "$4" local && cat id; exit; }
for word; do
  case $word in
    --file=*) cp "\${word#*=}" read-file ;;
    --iidfile=*) [ ! -e failure ] || { cat failure >&2; exit 1; }; cp id "\${word#*=}" ;;
    --output=*) cp image.tar "\${word#*=}" ;;
  esac
done
`

async function setUp(t: TestContext, ...programs: readonly string[]) {
  // Root runs no program below /tmp.
  const folder = mkdtempSync(join(homedir(), '.violin-test-'))
  const { env } = process
  t.after(() => {
    process.env = env
    rmSync(folder, { recursive: true })
  })
  const write = (name: string, content: string | Uint8Array): void =>
    writeFileSync(join(folder, name), content, { mode: 0o755 })
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
  const setImage = async (digit: string): Promise<void> => {
    write('id', `sha256:${digit.repeat(64)}`)
    write('image.tar', await dockerArchive({ layers: [await layerOf([['version', digit]])] }))
  }
  for (const program of programs) write(program, stub)
  write('Dockerfile', 'FROM scratch\n')
  write('calls', '')
  await setImage('1')
  process.env = { ...env, PATH: folder }
  const store = new ImageStore(join(folder, 'host/images'))
  const host = { dir: join(folder, 'host'), service: { images: () => store.list() } } as unknown as Host
  mkdirSync(host.dir)
  const printed: string[] = []
  t.mock.method(process.stderr, 'write', (text: string) => printed.push(text) > 0)
  const api = { service: 'api', image: 'shop-api:latest', context: folder, args: {} }
  return {
    folder,
    host,
    write,
    read,
    setImage,
    printed,
    build: (more: Partial<ImageBuild> = {}) => buildImages(host, [{ ...api, ...more }], false),
    calls: (verb: string) => read('calls').match(new RegExp(`^\\w+ ${verb} .*`, 'gm')) ?? [],
    version: async (image = api.image) => {
      const hash = await store.find(imageNameOf(image))
      return hash && String(storedFile(store.folderOf(hash), 'version'))
    }
  }
}

test('docker builds, and only a changed image is imported', async (t) => {
  const { folder, build, calls, setImage, version } = await setUp(t, 'docker', 'podman')
  await build({ target: 'dev', args: { TEXT: '$(id) "a b"' } })
  assert.equal(
    calls('build')[0]?.replace(/--iidfile=\S+ /, ''),
    `docker build --file=${folder}/Dockerfile --tag=shop-api:latest --target=dev --build-arg=TEXT=$(id) "a b" ${folder}`
  )
  await build()
  assert.deepEqual([await version(), calls('save').length], ['1', 1])
  for (const digit of ['2', '1']) {
    await setImage(digit)
    await build()
    assert.equal(await version(), digit)
  }
})

test('podman builds in a network of its own if docker has no engine', async (t) => {
  const { write, read, build, calls, version } = await setUp(t, 'docker', 'podman')
  write('docker.broken', '')
  await build({ inlineDockerfile: 'FROM inline' })
  const [call = ''] = calls('build')
  assert.match(call, /^podman build --layers --format=docker --network=private /)
  assert.deepEqual([read('read-file'), await version()], ['FROM inline', '1'])
  assert.ok(!existsSync(/--file=(\S+)/.exec(call)?.[1] ?? '/'))
})

test('podman starts in the context, and gets a path with a comma as one file', async (t) => {
  const { folder, write, read, build, calls } = await setUp(t)
  write('podman', stub.replace('cd ', '[ "$1" != build ] || pwd >"${0%/*}/start"\ncd '))
  write('a,b', 'FROM scratch')
  await build({ dockerfile: join(folder, 'a,b') })
  assert.ok(calls('build')[0]?.includes(` --file="${folder}/a,b" `))
  assert.equal(read('start'), `${folder}\n`)
})

test('a failed build prints its last lines without the values of arguments', async (t) => {
  const { write, build, printed } = await setUp(t, 'docker')
  await build()
  write(
    'failure',
    `first\n${'step 12\n'.repeat(30)}key \x1b[2Jline.two\nERROR: "login s3cr(t 1" failed\nsee the log\n`
  )
  const args = { TOKEN: 's3cr(t', LEVEL: '1', KEY: 'line.one\nline.two', EMPTY: '' }
  await assert.rejects(build({ args }), { message: 'docker cannot build api: "login $TOKEN $LEVEL" failed' })
  assert.match(printed.join(''), /step 12\n {2}key \\x1b\[2J\$KEY\n.*\n {2}see the log\n$/)
  assert.doesNotMatch(printed.join(''), /first|s3cr/)
  await assert.rejects(build({ args: { TOKEN: 's3cr\0t' } }), /: docker cannot be started [^']*$/)
})

test("the remedy names BuildKit if Docker's classic builder cannot read the Dockerfile", async (t) => {
  const { write, build } = await setUp(t, 'docker')
  for (const failure of [
    'failed to parse platform : "" is an invalid component of ""',
    'the --mount option requires BuildKit. Refer to https://docs.docker.com/go/buildkit/'
  ]) {
    write('failure', failure)
    await assert.rejects(build(), { remedy: /set DOCKER_BUILDKIT=1/ })
  }
})

test("missing files and the host's network are refused before a build", async (t) => {
  const { folder, build, calls } = await setUp(t, 'podman')
  await assert.rejects(build({ context: join(folder, 'api') }), /the build context \S+\/api is missing/)
  await assert.rejects(build({ dockerfile: join(folder, 'Other') }), /Other cannot be read/)
  const inlineDockerfile = 'FROM a\r\nrun --mount=type=tmpfs,dst=/a \\\r\n  --network=host true'
  await assert.rejects(build({ inlineDockerfile }), /api has a step with the host's network/)
  process.env['BUILDAH_ISOLATION'] = 'chroot'
  await assert.rejects(build(), /podman would use the host's network/)
  assert.deepEqual(calls('build'), [])
})

test('without a builder, the image is used that the user imports as the error says', async (t) => {
  const { folder, host, build, printed } = await setUp(t)
  const { message, remedy } = await build().then(
    () => assert.fail('it was built'),
    (error: ViolinError) => error
  )
  assert.equal(message, 'api cannot be built: docker, podman and buildah are not installed')
  assert.deepEqual(readdirSync(host.dir), [])
  const [, name = ''] = /`violin image import FILE --as (\S+)`/.exec(remedy) ?? []
  await runDaemonTask('import', host.dir, { file: 'image', path: join(folder, 'image.tar'), name })
  await build()
  assert.match(printed.join(''), /^api is not built: .*; it uses this host's shop-api:latest/m)
})

test('a local image is imported from the builder that has it under that name', async (t) => {
  const { host, write, calls, version } = await setUp(t, 'docker', 'podman')
  write('docker.broken', '')
  write('local', 'localhost/web:1\nregistry.example/other/db:1\n')
  assert.equal(await importLocalImage(host, 'db:1'), false)
  assert.equal(await importLocalImage(host, 'web:1'), true)
  assert.equal(await importLocalImage(host, 'registry.example/other/db:1'), true)
  assert.deepEqual([await version('web:1'), await version('db:1')], ['1', null])
  assert.ok(calls('save').every((call) => call.startsWith('podman')))
})
