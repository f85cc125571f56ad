/** What `up`, `plan`, `import` and the library do with a Compose file. */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { composeImage } from '../../support/compose-images.ts'
import { nearMs, refused, succeeded } from '../../support/world.ts'
import { accountOn } from './account.ts'

await fileNeeds(...forBuilds)
await composeImage('python')
const lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-compose-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
await lab.foundMesh()
const host = lab.host('home')
const { attempt, violin, sh, importImages } = await accountOn(host, 'root', work)
await importImages('python')

const idle = 'image: "python:test", command: sleep 9999, stop_signal: SIGKILL'

function project(name: string, text: string, files = {}): string {
  const folder = join(work, name)
  writeFiles(folder, { 'compose.yaml': text, ...files })
  return folder
}

test('a file takes nothing from outside its folder unasked', async () => {
  const text = `services: { a: { ${idle}, volumes: ["../private:/private"] } }`
  const folder = project('download', text, { '../private/key': 'secret' })
  const planned = JSON.parse((await violin(['plan', folder, '--json'])).stdout)
  assert.deepEqual(planned.outsideFiles, [join(work, 'private')])
  refused(await attempt(['up', folder]), /needs your permission for these files; give it with --yes/)
  refused(await attempt(['import', folder], { cwd: folder }), /needs your permission/)
  const apply = (options: string) => {
    const program = `import { connect } from '${import.meta.resolve('#library/index.ts')}'
      await (await connect()).apply('${folder}', { ${options} })`
    return host.run([process.execPath, '--input-type=module', '-e', program])
  }
  assert.match((await apply('')).stderr, /download reads files from outside its folder/)
  assert.deepEqual(await host.json('list'), [])
  succeeded(await apply('allowOutside: true'))
  assert.equal(await sh('download/a', 'cat /private/key'), 'secret')
  await violin(['down', folder, '--yes'])
})

test('`plan` names inherited variables, and shows none of their values', async () => {
  const text = `services: { a: { ${idle}, environment: [TOKEN], hostname: "h\${SUFFIX}" } }`
  const folder = project('variables', text)
  await violin(['up', folder], { env: { TOKEN: 'first-secret', SUFFIX: 'x' } })
  assert.equal(await sh('variables/a', 'echo $TOKEN; hostname'), 'first-secret\nhx')
  const env = { TOKEN: 'second-secret', SUFFIX: 'third-secret' }
  for (const flags of [[], ['--json']]) {
    const { stdout, stderr } = await violin(['plan', folder, ...flags], { env })
    assert.match(stderr, /takes these variables from your environment: SUFFIX, TOKEN/)
    assert.doesNotMatch(stdout + stderr, /-secret/)
  }
  await violin(['down', folder, '--yes'])
})

for (const driver of ['netns', 'uml'])
  test(`volumes survive an edit of the source, which restarts no service: ${driver}`, async () => {
    const text = `services:
  a: { ${idle}, volumes: ["./src:/app", "/app/modules", "./data:/data", "both:/both"] }
  b: { ${idle}, volumes: ["both:/other"] }
volumes: { both: {} }`
    const folder = project(driver, text, { 'src/main': 'one' })
    const up = () => violin(['up', folder, '--driver', driver, '--yes'])
    await up()
    await sh(
      `${driver}/a`,
      'for path in app/written app/modules/m data/d both/b; do echo $path >/$path; done; sync'
    )
    assert.equal(await sh(`${driver}/b`, 'cat /other/b'), 'both/b')
    writeFiles(folder, { 'src/main': 'two' })
    const { stdout } = await violin(['plan', folder])
    assert.doesNotMatch(stdout, /restart/)
    await up()
    assert.equal(
      await sh(`${driver}/a`, 'cat /app/main /app/modules/m /data/d /both/b'),
      'twoapp/modules/m\ndata/d\nboth/b'
    )
    assert.equal(await sh(`${driver}/b`, 'cat /other/b'), 'both/b')
    writeFiles(folder, { 'compose.yaml': text.replace('./data:/data', './data:/moved') })
    await up()
    assert.equal(await sh(`${driver}/a`, 'cat /moved/d'), 'data/d')
    await violin(['down', folder, '--yes'])
  })

test('standard input works, and replicas answer to the name of their service', async () => {
  const input = `name: piped
services:
  node: { ${idle}, deploy: { replicas: 2 }, networks: { default: { aliases: [peer.test] } } }
  client: { ${idle}, networks: { default: { ipv4_address: 172.30.0.9 } } }
networks: { default: { ipam: { config: [{ subnet: 172.30.0.0/24 }] } } }`
  await violin(['up', '-'], { input, cwd: work })
  const count = (name: string) =>
    sh('piped/client', `python -c "import socket; print(len(socket.gethostbyname_ex('${name}')[2]))"`)
  assert.deepEqual([await count('node'), await count('peer.test')], ['2', '2'])
  assert.match(await sh('piped/node', 'ping -c 1 client'), /from .*172\.30\.0\.9/)
  await violin(['down', 'piped', '--yes'])
})

test('`import` writes a topology that runs', async () => {
  const text = `services: { a: { ${idle}, configs: [greeting], volumes: ["./site:/site"] } }
configs: { greeting: { content: "hello $$USER " } }`
  const folder = project('imported', text, { 'site/page': 'page' })
  await violin(['import', 'compose.yaml', '--driver', 'netns'], { cwd: folder })
  rmSync(join(folder, 'compose.yaml'))
  await violin(['up'], { cwd: folder })
  assert.equal(await sh('imported/a', 'cat /greeting /site/page'), 'hello $USER page')
  await violin(['down', 'imported', '--yes'])
})

test('`plan` builds nothing', async () => {
  const folder = project('planned', 'services: { a: { build: . } }', { Dockerfile: 'FROM python:test' })
  assert.match((await violin(['plan', folder])).stderr, /`up` gets planned-a:latest/)
  assert.doesNotMatch((await violin(['image', 'list'])).stdout, /planned/)
})

test('two `up` that import the same image at once both finish', async () => {
  const text = 'services: { a: { build: ., image: "twin:test", command: sleep 9999, stop_signal: SIGKILL } }'
  const names = ['left', 'right']
  const files = { Dockerfile: 'FROM python:test\nCOPY note /note\n', note: 'built' }
  await Promise.all(names.map((name) => violin(['up', project(name, text, files)])))
  for (const name of names) {
    assert.equal(await sh(`${name}/a`, 'cat /note'), 'built')
    await violin(['down', name, '--yes'])
  }
})
