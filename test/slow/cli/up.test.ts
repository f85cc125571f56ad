/** Tests a host that `violin up` sets up, from an empty folder to a stopped daemon. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chownSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import type { Status } from '#cli/host/status.ts'
import { inside, nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const [host, other] = lab.hosts as [LabHost, LabHost]

const header = 'driver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts:\n'
const pair = `name: net\n${header}  a: { lan: lan1 }\n  b: { lan: lan1, keep: true }\n`
const status = async (): Promise<Status> => (await host.json('status')) as Status

/** Starts a command, and sends it SIGINT when it has printed `awaited`. Returns all its output. */
async function interrupt(args: readonly string[], awaited: RegExp, input = ''): Promise<string> {
  const child = host.spawn(host.violinArgv(...args))
  child.stdin?.end(input)
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk: Buffer) => {
      output += chunk.toString()
      if (awaited.test(output) && !child.killed) child.kill('SIGINT')
    })
  await once(child, 'close')
  return output
}

test('`up` of an invalid file creates no host', async () => {
  refused(await host.runViolin(['up', '-'], { input: `${pair}  c: { lan: none }\n` }), /none/)
  assert.ok(!existsSync(join(host.folder, 'identity')))
})

test('`up` sets up a host, and prints a ping that works without `violin` on the PATH', async () => {
  const { stdout } = succeeded(await host.runViolin(['up', '-'], { input: pair }))
  assert.match(stdout, /^b +running .* 10\.0\.0\.2\/24$/m)
  const [, ping = ''] = /^Try\n(.*)/m.exec(stdout) ?? []
  const typed = await host.run(['sh', '-c', ping], { env: { VIOLIN_DIR: '' } })
  assert.match(succeeded(typed).stdout, /3 packets received/)
  assert.match(await host.violin('logs'), /\[entity-running\] net: a is running/)
  assert.match(await host.violin('logs'), /^\S+ is up at .{1,100}$/m)
})

test('`up` of an ordinary user takes another port than the first host', async () => {
  const nobody = 65_534
  const folder = join(host.folder, '..', 'nobody')
  mkdirSync(folder)
  chownSync(folder, nobody, nobody)
  const as = (...args: readonly string[]): string[] => [
    'setpriv',
    '--reuid',
    String(nobody),
    '--regid',
    String(nobody),
    '--clear-groups',
    '--',
    ...host.violinArgv(...args, '--dir', folder)
  ]
  refused(await host.run(as('up', '-'), { input: pair }), /netns driver.*; use `--driver uml`/)
  assert.match(readFileSync(join(folder, 'identity/host.json'), 'utf8'), /tcp\/4781/)
  assert.match(succeeded(await host.run(as('daemon', 'stop'))).stderr, /^stopped the daemon\n$/)
})

test('`logs` follows a machine on another host, and escapes its output', async () => {
  await joinMesh(other, await lab.invite(1))
  await until(
    'both hosts',
    status,
    ({ hosts }) => hosts.filter(({ state }) => state === 'alive').length === 2
  )
  const run = String.raw`printf "first\033\n"; (until [ -e /tmp/go ]; do usleep 10000; done; echo second) &`
  const input = `name: far\n${header}  c:\n    lan: lan1\n    on: h2\n    run: |\n      ${run}\n`
  succeeded(await host.runViolin(['up', '-'], { input }))
  assert.equal(await host.violin('logs', 'c'), 'first\\x1b\n')
  const following = interrupt(['logs', 'far/c', '--follow'], /second\n/)
  await inside(host, 'far/c', 'touch', '/tmp/go')
  assert.equal(await following, 'first\\x1b\nsecond\n')
  await host.violin('down', 'far')
})

test('a server in the foreground of `run:` is named, and Ctrl-C says what continues', async () => {
  const input = `name: fg\n${header}  web:\n    lan: lan1\n    run: |\n      httpd -f -h /tmp\n`
  const output = await interrupt(['apply', '-'], /web is booting \(its `run:` script has not ended\)/, input)
  assert.match(output, /fg continues to start\n.*violin down fg\n$/)
  assert.match(succeeded(await host.runViolin(['logs', 'fg/web'])).stderr, /fg\/web has printed nothing/)
  assert.match((await status()).attention.find(({ name }) => name === 'fg')?.detail ?? '', /has not ended/)
  await host.violin('down', 'fg')
})

test('a setting applies at once, and `status` reports an invalid file', async () => {
  assert.match(await host.violin('settings', 'set', 'vms', '2'), /no restart is needed: the daemon has/)
  assert.match(await host.violin('events'), /reloaded the settings/)
  writeFileSync(join(host.folder, 'settings.json'), '{ "vms": 2, }')
  assert.match(await host.violin('status'), /! settings: .* line 1, column 11: /)
  writeFileSync(join(host.folder, 'settings.json'), '{}')
})

test('machines outlast `daemon --stop`, and `down` deletes kept files only with --yes', async () => {
  const { stderr } = succeeded(await host.runViolin(['daemon', '--stop']))
  assert.match(stderr, /^stopped the daemon\nthe machines of \d VIOLINs? keep running/)
  const { daemon, slices, attention } = await status()
  assert.deepEqual([daemon, slices > 0, attention.map(({ name }) => name)], [null, true, ['daemon']])
  refused(await host.runViolin(['down']), /net keeps files of b; .*--yes/)
  await inside(host, 'net/b', 'true')
  await host.violin('down', '--yes')
  assert.deepEqual(await host.json('list'), [])
})
