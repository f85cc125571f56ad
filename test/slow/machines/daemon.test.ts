/** Tests how daemons start: folder, ports, storage and users. */
import assert from 'node:assert/strict'
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { EventRow } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { refused, succeeded, until } from '../../support/world.ts'

const nobody = 65_534

const lab = await Lab.create([
  { name: 'h1', delayMs: 0 },
  { name: 'h2', delayMs: 0 }
])
after(() => lab[Symbol.asyncDispose]())
const [first, second] = lab.hosts as [LabHost, LabHost]

test('a second daemon on one folder is rejected', async () => {
  await first.violin('init', '--name', 'h1')
  await first.startDaemon()
  refused(await first.runViolin(['daemon'], { timeoutMs: 30_000 }), /another daemon/)
  assert.equal(((await first.json('hosts')) as unknown[]).length, 1)
})

test('a second daemon on one port is rejected with a remedy', async () => {
  const other = join(first.folder, '..', 'other')
  await first.violin('init', '--name', 'other', '--dir', other)
  refused(await first.runViolin(['daemon', '--dir', other], { timeoutMs: 30_000 }), /4780.*choose another/)
  assert.ok(!existsSync(join(other, 'events')), 'a failed start stores no event')
})

test('a damaged identity ends the service with the status that prevents a restart', async () => {
  const other = join(first.folder, '..', 'other')
  writeFileSync(join(other, 'identity', 'host.key'), '')
  const argv = first.violinArgv('daemon', '--dir', other)
  refused(await first.run(argv), /host\.key is missing or damaged; restore it/)
  const asService = 'JOURNAL_STREAM=$(stat -L -c %d:%i /proc/self/fd/2) exec "$@"'
  const { status } = await first.run(['sh', '-c', asService, 'sh', ...argv])
  const unit = readFileSync(new URL('../../../config/violin.service', import.meta.url), 'utf8')
  assert.ok(unit.includes(`\nRestartPreventExitStatus=${status}\n`), String(status))
})

test('a daemon replaces the socket of a killed one, and continues its events', async () => {
  await first.violin('invite')
  await first.killDaemon()
  refused(await first.runViolin(['hosts']), /no daemon|not running/)
  await first.startDaemon()
  assert.equal(((await first.json('hosts')) as unknown[]).length, 1)
  assert.match(await first.violin('events'), /started\n.*created an invite.*\n.*started; .* was killed.*\n$/)
  assert.match(readFileSync(first.log, 'utf8'), /Z info  \[invited\] created an invite/)
})

/** Starts the first host's daemon for a while. `readEvents` returns the texts of a kind. */
async function whileUp(
  use: (readWarnings: () => string[], readEvents: (kind: string) => Promise<string[]>) => Promise<void>
): Promise<void> {
  const daemon = first.spawn(first.violinArgv('daemon'))
  const log: string[] = []
  daemon.stderr?.on('data', (chunk: Buffer) => log.push(chunk.toString()))
  const ended = new Promise<void>((resolve) => daemon.once('exit', () => resolve()))
  try {
    const up = new Promise<void>((resolve) => daemon.stdout?.once('data', () => resolve()))
    await Promise.race([up, ended])
    const readEvents = async (kind: string): Promise<string[]> => {
      const lines = (await first.violin('events', '--json')).trim().split('\n')
      const rows = lines.map((line) => JSON.parse(line) as EventRow)
      return rows.flatMap((row) => (row.kind === kind ? [row.text] : []))
    }
    await use(() => log.join('').match(/(?<=^\S+ warn  ).*/gm) ?? [], readEvents)
  } finally {
    daemon.kill('SIGTERM')
    await ended
  }
}

test('a daemon repairs a damaged store, and reports it', async () => {
  await first.killDaemon()
  const folder = join(first.folder, 'store')
  for (const name of readdirSync(join(folder, 'db'))) {
    if (!/^MANIFEST|\.(ldb|log)$/.test(name)) continue
    const path = join(folder, 'db', name)
    writeFileSync(
      path,
      readFileSync(path).map((byte, at) => (at % 1000 === 40 ? byte ^ 0xff : byte))
    )
  }
  await whileUp(async (readWarnings, readEvents) => {
    const kept = join(folder, 'db.damaged-1')
    const texts = await readEvents('store-mended')
    assert.equal(texts.length, 1)
    assert.ok(
      texts[0]?.includes(`the damaged copy is in ${kept}; other members send the missing records`),
      texts[0]
    )
    assert.deepEqual(readWarnings(), [`[store-mended] ${texts[0]}`])
    assert.ok(existsSync(kept))
    assert.equal(((await first.json('hosts')) as unknown[]).length, 1)
  })
  await whileUp(async (readWarnings) => assert.deepEqual(readWarnings(), []))
})

test('a daemon reports secrets that other users can read', async () => {
  const key = join(first.folder, 'identity', 'host.key')
  chmodSync(key, 0o644)
  await whileUp(async (readWarnings, readEvents) => {
    const text = `other users can read host.key in ${join(first.folder, 'identity')}: chmod 600 ${key}`
    assert.deepEqual(readWarnings(), [`[secrets-open] ${text}`])
    assert.deepEqual(await readEvents('secrets-open'), [text])
    const { status, stdout } = await first.runViolin(['doctor'])
    assert.equal(status, 1)
    assert.match(stdout, /✘ secrets: other users can read host\.key in .*\n  → chmod 600 /)
  })
})

test('an unprivileged user can run a host, a slice and a virtual machine', async () => {
  const folder = join(second.folder, 'nobody')
  mkdirSync(folder)
  chownSync(folder, nobody, nobody)
  chmodSync(folder, 0o700)
  const as = (...args: readonly string[]): string[] =>
    [
      ['setpriv', '--reuid', String(nobody), '--regid', String(nobody), '--clear-groups', '--no-new-privs'],
      ['--bounding-set=-all', '--inh-caps=-all', '--'],
      second.violinArgv(...args, '--dir', folder)
    ].flat()
  const run = (...args: readonly string[]): Promise<string> =>
    second.run(as(...args)).then((outcome) => succeeded(outcome).stdout)
  await run('init', '--name', 'mine', '--listen', '/ip4/127.0.0.1/tcp/4781')
  const daemon = second.spawn(as('daemon'))
  const log: string[] = []
  daemon.stderr?.on('data', (chunk: Buffer) => log.push(chunk.toString()))
  const up = new Promise<void>((resolve) => daemon.stdout?.once('data', () => resolve()))
  const ended = new Promise<void>((resolve) => daemon.once('exit', () => resolve()))
  try {
    await Promise.race([up, ended])
    const topology =
      'name: net\nlans:\n  lan1: { subnet: 10.0.0.0/24 }\nhosts:\n  a: { lan: lan1 }\n  b: { lan: lan1, keep: true }\n'
    succeeded(await second.run(as('apply', '-'), { input: topology }))
    const exec = (command: string): string[] => {
      const argv = as('exec', 'net/a')
      return [...argv, '--', 'sh', '-c', command]
    }
    assert.match(succeeded(await second.run(exec('ping -c 2 -W 5 b'))).stdout, /2 packets received/)
    // It is root only in its namespace, so files of other users are not accessible.
    assert.match(succeeded(await second.run(exec('id -u; ls /'))).stdout, /^0\n/)
    const inKept = (...argv: readonly string[]): Promise<unknown> =>
      second.run([...as('exec', 'net/b'), '--', ...argv]).then(succeeded)
    await inKept('touch', '/root/kept')
    await run('restart', 'net/b')
    await inKept('ls', '/root/kept')
    const netns = topology.replace('name: net\n', 'name: ns\ndriver: netns\n')
    refused(
      await second.run(as('apply', '-', '--timeout', '20s'), { input: netns }),
      /netns driver.*; use `--driver uml`/
    )
    // Only root can create devices, so this host cannot attach itself or open jetways.
    refused(await second.run(as('attach', 'net/lan1')), /does not run as root.*; run the daemon as root/)
    const door =
      topology.replace('name: net', 'name: door') + 'jetways:\n  out: { lan: lan1, on: mine, mode: nat }\n'
    refused(
      await second.run(as('apply', '-', '--timeout', '20s'), { input: door }),
      /out cannot run on mine, which cannot create network devices, because its daemon does not run as root; /
    )
    assert.match(
      await run('doctor', '--all'),
      /✔ uml driver: a machine booted.*\n.*qemu driver.*\n! netns driver: .* root/
    )
    await run('delete', 'net', '--yes')
    assert.deepEqual(readdirSync(join(folder, 'kept')), [])
  } finally {
    daemon.kill('SIGTERM')
    await ended
  }
  await until(
    'all of it ended',
    async () => second.processes(),
    (left) => left.length === 0
  )
  assert.match(log.join(''), /^(\S+ info .*\n)+$/)
})

test('a daemon with --detach answers when the command returns, and reports why it did not start', async () => {
  refused(await second.runViolin(['daemon', '--detach']), /contains no host; begin with `violin up FILE`/)
  await second.violin('init', '--name', 'h2')
  await second.violin('daemon', '--detach')
  assert.equal(((await second.json('hosts')) as unknown[]).length, 1)
  refused(await second.runViolin(['daemon', '--detach']), /already runs/)
  await second.violin('leave', '--yes')
  await until(
    'the daemon ended',
    async () => second.processes(),
    (left) => left.length === 0,
    20_000
  )
})
