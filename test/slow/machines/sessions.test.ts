/** Tests access to real machines: exec, cp, console, and files from the topology file. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { outcomeOf } from '#test-mesh/host.ts'
import { exec, inside, sharedMesh, remove, succeeded, until } from '../../support/world.ts'

const lab = await sharedMesh()
const work = mkdtempSync(join(tmpdir(), 'violin-e2e-'))
after(() => rmSync(work, { recursive: true, force: true }))
const here = lab.host('p1')

writeFileSync(join(work, 'motd.txt'), 'welcome\n')
writeFileSync(join(work, 'setup.sh'), '#!/bin/sh\necho "$GREETING from setup" > /tmp/was-run\n')
chmodSync(join(work, 'setup.sh'), 0o755)
writeFileSync(
  join(work, 'net.violin.yaml'),
  `
name: net
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: p2, files: { /etc/motd: motd.txt }, run: setup.sh, env: { GREETING: hello } }
  b: { lan: lan1, on: p1 }
`
)

test('a machine has the files, script and environment of the topology', async () => {
  succeeded(await here.runViolin(['apply'], { cwd: work }))
  assert.equal(await inside(here, 'net/a', 'cat', '/etc/motd'), 'welcome')
  assert.equal(await inside(here, 'net/a', 'cat', '/tmp/was-run'), 'hello from setup')
  assert.equal(await inside(here, 'net/a', 'sh', '-c', 'echo $GREETING'), 'hello')
})

test('machines resolve the names of all machines', async () => {
  await inside(here, 'net/a', 'ping', '-c', '1', '-W', '5', 'b')
  await inside(here, 'net/b', 'ping', '-c', '1', '-W', '5', 'a')
})

test('exec keeps stdout and stderr apart and exits with the command’s status', async () => {
  const outcome = await exec(here, 'net/a', 'sh', '-c', 'echo out; echo err >&2; exit 42')
  assert.deepEqual(outcome, { status: 42, stdout: 'out\n', stderr: 'err\n' })
})

test('exec returns 125 if the entity is not reached, 126 if not executable, 127 if not found', async () => {
  assert.equal((await exec(here, 'net/nobody', 'true')).status, 125)
  assert.equal((await exec(here, 'net/a', '/etc/motd')).status, 126)
  assert.equal((await exec(here, 'net/a', 'no-such-command')).status, 127)
})

test('exec passes arguments unchanged', async () => {
  const words = ['a b', '$HOME', "it's", '"', '*', '', 'ä\n']
  const outcome = succeeded(
    await exec(here, 'net/a', 'sh', '-c', 'for w; do printf "%s\\0" "$w"; done', 'sh', ...words)
  )
  assert.deepEqual(outcome.stdout.split('\0').slice(0, -1), words)
})

test('exec transfers a megabyte unchanged in both directions', async () => {
  const bytes = randomBytes(2 ** 20)
  writeFileSync(join(work, 'in'), bytes)
  const script = `exec 3< ${work}/in; exec "$@" <&3 > ${work}/out`
  succeeded(await here.run(['sh', '-c', script, 'sh', ...here.violinArgv('exec', 'net/a', '--', 'cat')]))
  assert.ok(bytes.equals(readFileSync(join(work, 'out'))))
})

test('cp copies files and folders with their modes in both directions', async () => {
  mkdirSync(join(work, 'tree/deep'), { recursive: true })
  writeFileSync(join(work, 'tree/deep/file'), randomBytes(100_000))
  chmodSync(join(work, 'tree/deep/file'), 0o750)
  await inside(here, 'net/a', 'sh', '-c', 'echo mine >/tmp/copied.part')
  await here.violin('cp', join(work, 'in'), 'net/a:/tmp/copied')
  assert.equal(await inside(here, 'net/a', 'cat', '/tmp/copied.part'), 'mine')
  await here.violin('cp', 'net/a:/tmp/copied', join(work, 'back'))
  assert.ok(readFileSync(join(work, 'in')).equals(readFileSync(join(work, 'back'))))
  await here.violin('cp', join(work, 'tree'), 'net/a:/tmp')
  mkdirSync(join(work, 'got'))
  await here.violin('cp', 'net/a:/tmp/tree', join(work, 'got'))
  assert.ok(readFileSync(join(work, 'tree/deep/file')).equals(readFileSync(join(work, 'got/tree/deep/file'))))
  assert.equal(statSync(join(work, 'got/tree/deep/file')).mode & 0o777, 0o750)
})

test('cp merges a folder into an existing one, and changes nothing if the disk of the machine is full', async () => {
  const folder = join(work, 'merged')
  mkdirSync(join(folder, '.sub'), { recursive: true })
  writeFileSync(join(folder, '.sub/a b'), randomBytes(200_000))
  const sh = (script: string): Promise<string> => inside(here, 'net/a', 'sh', '-ec', script)
  await sh(`mkdir /small; mount -t tmpfs -o size=64k none /small; mkdir -p /small/merged/.sub
cd /small/merged/.sub; echo former >'a b'; echo other >c`)
  const content = (): Promise<string> => sh('find /small | sort; cat /small/merged/.sub/* | head -c 99')
  const before = await content()
  for (const target of ['/small', '/small/new']) {
    assert.equal((await here.runViolin(['cp', folder, `net/a:${target}`])).status, 1)
    assert.equal(await content(), before)
  }
  writeFileSync(join(folder, '.sub/a b'), 'new\n')
  await here.violin('cp', folder, 'net/a:/small')
  assert.equal(await content(), before.replace('former', 'new'))
})

test('an interrupted cp leaves the former file, and no part of the new one', async () => {
  await inside(here, 'net/b', 'sh', '-c', 'mkdir /tmp/cut; echo former >/tmp/cut/file')
  const pipe = join(work, 'pipe')
  succeeded(await here.run(['mkfifo', pipe]))
  await using source = await open(pipe, 'r+')
  await source.write('part\n')
  const copy = here.spawn(here.violinArgv('cp', pipe, 'net/b:/tmp/cut/file'))
  const contents = async (): Promise<string> =>
    (await exec(here, 'net/b', 'grep', '-rh', '.', '/tmp/cut')).stdout
  await until('a part has arrived', contents, (text) => text.includes('part'))
  copy.kill('SIGKILL')
  await until('the part is gone', contents, (text) => text === 'former\n')
})

test('console opens a terminal until Ctrl-]', async () => {
  const line = here.violinArgv('console', 'net/a').join(' ')
  const child = here.spawn(['script', '-qec', `stty rows 24 cols 80; ${line}`, '/dev/null'])
  const seen = Promise.withResolvers<void>()
  let output = ''
  child.stdout?.on('data', (chunk: Buffer) => {
    output += chunk.toString()
    if (/^42-/m.test(output)) seen.resolve()
  })
  const ended = outcomeOfOpen(child)
  // Typed before the shell starts: the terminal buffers it.
  child.stdin?.write('tty; echo $((6*7))-$(stty size)\r')
  await Promise.race([seen.promise, ended])
  child.stdin?.write('\x1d')
  const { status } = await ended
  assert.match(output, /\/dev\/(tty|pts|hvc|vport)/)
  assert.match(output, /^42-\d+ \d+/m)
  assert.equal(status, 0, output)
})

test('sessions end with their VIOLIN', async () => {
  await remove(here, 'net')
  assert.equal((await exec(here, 'net/a', 'true')).status, 125)
})

/** Returns the result of a child whose standard input stays open. */
function outcomeOfOpen(child: Parameters<typeof outcomeOf>[0]): Promise<{ readonly status: number }> {
  const { promise, resolve, reject } = Promise.withResolvers<{ readonly status: number }>()
  const timer = setTimeout(() => child.kill('SIGKILL'), 30_000)
  child.once('error', reject)
  child.once('close', (code) => {
    clearTimeout(timer)
    resolve({ status: code ?? 137 })
  })
  return promise
}
