/** The daemon and the Debian package refuse an upgrade while a slice from before `oldestPeer` runs. */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { quote } from '#core/base/shell.ts'
import { oldestPeer, releaseNumber } from '#core/spec/capabilities.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, exec, inside, nearMs, refused, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const former = unpackRelease()
after(() => former[Symbol.dispose]())
const topology =
  '{ name: net, driver: netns, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { a: { lan: l } } }'

const refusal = new RegExp(
  `violin: a release before ${oldestPeer} still runs net on this host; with release ${oldestPeer}, .*violin cp.* reboot`
)

/** Gives the running slices of a host the version of the release before `oldestPeer`. */
function backdateSlices({ folder }: LabHost): void {
  for (const path of globSync(join(folder, 'slices/*/program/package.json'))) {
    const manifest = JSON.parse(readFileSync(path, 'utf8')) as object
    // Slices share the file by hard links.
    rmSync(path)
    writeFileSync(path, JSON.stringify({ ...manifest, version: `0.${releaseNumber - 2}.0` }))
  }
}

async function restartWith(host: LabHost, program: string): Promise<void> {
  await host.stopDaemon()
  host.program = program
  await host.startDaemon()
}

async function outputOf(host: LabHost, ...argv: string[]): Promise<string> {
  const run = () => exec(host, 'net/a', ...argv)
  return (await until('the machine', run, ({ status }) => status === 0)).stdout.trim()
}

/** Returns the time of the last change of each file of a host, except logs and the files of its running slices. */
function changeTimes({ folder }: LabHost): object {
  const paths = globSync('**', { cwd: folder, exclude: ['slices/*/*', '*.log'] })
  return Object.fromEntries(paths.map((path) => [path, statSync(join(folder, path)).mtimeMs]))
}

/** Returns a function that runs the package's preinst as if the host's present release were the installed one. */
function preinstOf(host: LabHost): () => ReturnType<LabHost['run']> {
  const root = join(host.folder, '../system')
  mkdirSync(join(root, 'var/lib'), { recursive: true })
  symlinkSync(host.folder, join(root, 'var/lib/violin'))
  const command = `#!/bin/sh\nexec ${quote(process.execPath)} ${quote(host.program)} "$@"\n`
  writeFileSync(join(root, 'violin'), command, { mode: 0o755 })
  const source = readFileSync(join(import.meta.dirname, '../../../config/debian/preinst'), 'utf8')
  const script = source.replace('@OLDEST_PEER@', oldestPeer)
  const env = [`DPKG_ROOT=${root}`, `PATH=${root}:/usr/bin:/bin`]
  return () => host.run(['env', ...env, 'sh', '-c', script, 'preinst', 'upgrade'])
}

test('a refused upgrade changes nothing, and succeeds with all files after a drain and a reboot', async () => {
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = h2.program = former.program
  await lab.foundMesh()
  // Without `on:`, h2 would take the machine over if the daemon of h1 stayed down for long.
  await apply(h1, topology.replace('lan: l', 'lan: l, on: h1'))
  await inside(h1, 'net/a', 'sh', '-c', 'echo mine >/root/note')
  backdateSlices(h1)
  const preinst = preinstOf(h1)
  refused(await preinst(), refusal)

  await h1.stopDaemon()
  const before = changeTimes(h1)
  await assert.rejects(restartWith(h1, violinProgram()), refusal)
  assert.deepEqual(changeTimes(h1), before)
  await restartWith(h1, former.program)
  assert.equal(await outputOf(h1, 'cat', '/root/note'), 'mine')

  const saved = join(h1.folder, '../note')
  await h1.violin('cp', 'net/a:/root/note', saved)
  assert.equal(readFileSync(saved, 'utf8'), 'mine\n')
  await apply(h1, topology)
  await until(
    'the drain',
    () => h1.runViolin(['drain']),
    ({ status }) => status === 0
  )
  await h1.killAll()
  succeeded(await preinst())
  await restartWith(h1, violinProgram())
  assert.equal(await outputOf(h1, 'cat', '/root/note'), 'mine')
})
