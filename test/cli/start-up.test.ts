/** Checks what short commands load. `npm run bench -- commands` measures their time. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { serveApi } from '#api/server.ts'
import { version } from '#client/base/version.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { startBench } from './violin.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const about = await bench.service.about({})

/** Lists the loaded modules at the exit. In the bundle, each lazy module is a function with the name of its source. */
const reporter = `
  import { writeSync } from 'node:fs'
  import { Session } from 'node:inspector'
  import Module from 'node:module'
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true })
  Module.flushCompileCache = () => session.post('Profiler.takePreciseCoverage', (_, { result }) => {
    const called = result.flatMap(({ functions }) => functions).filter(({ ranges }) => ranges[0].count > 0)
    const names = called.map(({ functionName }) => functionName)
    writeSync(2, [...result.map(({ url }) => url), ...names.filter((name) => /[/]|^runDaemonTask$/.test(name))].join('\\n'))
  })`

/** Runs a command against a daemon that reports this release and this folder. */
async function loadedBy(args: readonly string[], release = version, daemonDir?: string): Promise<string[]> {
  const dir = await mkdtemp(join(bench.dir, 'host-'))
  const server = await serveApi(join(dir, 'api.sock'), {
    ...bench.service,
    about: () => Promise.resolve({ ...about, version: release }),
    folder: () => Promise.resolve({ dir: daemonDir ?? dir, name: about.name, slices: 0, checks: [] })
  })
  const preload = ['--import', `data:text/javascript,${encodeURIComponent(reporter)}`]
  const { stderr } = await promisify(execFile)(process.execPath, [...preload, violinProgram(), ...args], {
    env: { VIOLIN_DIR: dir }
  }).finally(() => server.close())
  return stderr.split('\n').filter((name) => !name.startsWith('data:'))
}

const heavy =
  /node_modules\/(?!@stricli)|^src\/(topology|importer|experiment|web|client\/lifecycle)\/|^node:(crypto|tls|zlib)$|^runDaemonTask$/

for (const [command, verbs] of Object.entries({
  '--version': [],
  '--help': [],
  'exec -n net/a true': ['exec'],
  status: ['list', 'status']
}))
  test(`\`${command}\` loads no other command and no heavy module`, async () => {
    const loaded = await loadedBy(command.split(' '))
    assert.ok(loaded.includes('src/terminal/print.ts'))
    assert.deepEqual(
      loaded.flatMap((name) => /^src\/cli\/verbs\/(.*)\.ts/.exec(name)?.[1] ?? []).toSorted(),
      verbs
    )
    assert.deepEqual(
      loaded.filter((name) => heavy.test(name)),
      []
    )
  })

test('`status` checks the folder itself if the daemon has another release or another path', async () => {
  assert.ok((await loadedBy(['status'], oldestPeer)).includes('runDaemonTask'))
  assert.ok((await loadedBy(['status'], version, '/elsewhere')).includes('runDaemonTask'))
})

test('the bundle has the same text of `--version` as the commands', async () => {
  assert.deepEqual(await bench.violin(['--version']), await bench.violin(['-v']))
})
