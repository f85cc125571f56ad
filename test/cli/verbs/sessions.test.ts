import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, stat, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, describe, it } from 'node:test'
import { type Bench, onTerminal, program, refused, runViolin, startBench } from '../violin.ts'

let bench: Bench

before(async () => {
  bench = await startBench()
})

after(() => bench[Symbol.asyncDispose]())

describe('exec', () => {
  const sh = (script: string): string[] => ['exec', 'net/a', '--', 'sh', '-c', script]

  it('returns standard output, standard error and exit status separately', async () => {
    const ended = await bench.violin(sh('echo $GREETING; echo oops >&2; exit 42'))
    assert.deepEqual(ended, { status: 42, stdout: 'hello\n', stderr: 'oops\n' })
  })

  it('passes arguments unchanged, including flags of the program', async () => {
    const args = ['-x', '--json', '--dir', 'a b', '$HOME', "it's", '', '--']
    const { stdout } = await bench.violin(['exec', 'net/a', '--', 'printf', '<%s>', ...args])
    assert.equal(stdout, args.map((arg) => `<${arg}>`).join(''))
  })

  it('streams megabytes of binary data in both directions', async () => {
    const input = Buffer.alloc(
      5 * 1024 * 1024,
      Uint8Array.from({ length: 256 }, (_, byte) => byte)
    )
    const ended = await bench.violin(
      ['exec', 'net/a', '--', 'sh', '-c', 'cat | sha256sum; head -c 3000000 /dev/zero'],
      {
        input
      }
    )
    const { createHash } = await import('node:crypto')
    const sum = createHash('sha256').update(input).digest('hex')
    assert.equal(ended.stdout.length, sum.length + 4 + 3_000_000)
    assert.equal(ended.stdout.slice(0, 64), sum)
    assert.equal(ended.status, 0)
  })

  it('ends with its program while input is pending', async () => {
    const input = Buffer.alloc(4 * 1024 * 1024)
    assert.equal((await bench.violin(sh('exit 3'), { input })).status, 3)
  })

  it('does not read from a terminal by default', async () => {
    const script = `${violin('exec', 'net/a', '--', 'cat')}; read line; echo got $line`
    assert.match(await typed(script, 'pasted\n'), /got pasted/)
  })

  it('reads from a terminal with -i', async () => {
    const output = await typed(
      violin('exec', '-i', 'net/a', '--', 'sh', '-c', '"read line; echo got \\$line"'),
      'x\n'
    )
    assert.match(output, /got x/)
  })

  it('reads no input with -n, which a loop may need itself', async () => {
    const loop = `printf "a\\nb\\n" | while read h; do ${violin('exec', '-n', 'net/$h', '--', 'echo', 'in-$h')}; done`
    assert.match(await typed(loop, ''), /in-a\s+in-b/)
    refused(
      await bench.violin(['exec', '-n', '-i', 'net/a', '--', 'true']),
      2,
      /-i and -n exclude each other/
    )
  })

  /** The command line for a shell. */
  const violin = (...words: readonly string[]): string => [program, '--dir', bench.dir, ...words].join(' ')

  /** Runs a shell command on a terminal with input typed ahead; returns its output. */
  async function typed(line: string, keys: string): Promise<string> {
    const child = spawn('script', ['-qefc', line, '/dev/null'], { env: { ...process.env, SHELL: '/bin/sh' } })
    child.stdin.write(keys)
    const output = await text(child.stdout)
    child.stdin.end()
    return output
  }

  it('ends with 127 for a program that does not exist', async () => {
    const { status, stdout } = await bench.violin(['exec', 'net/a', '--', '/nonexistent'])
    assert.deepEqual([status, stdout], [127, ''])
  })

  it('ends with 125 when the entity cannot be reached', async () => {
    refused(
      await bench.violin(['exec', 'net/nobody', '--', 'true']),
      125,
      'no entity nobody; see violin show'
    )
    refused(await runViolin(['exec', 'net/a', '--dir', '/nonexistent', '--', 'true']), 125, /violin up FILE/)
  })

  it('ends its program when it is killed', async () => {
    const child = spawn(program, ['--dir', bench.dir, ...sh('echo up; exec sleep 1000')])
    await once(child.stdout, 'data')
    assert.equal(bench.service.programs, 1)
    child.kill('SIGKILL')
    await once(child, 'close')
    const deadline = AbortSignal.timeout(20_000)
    while (bench.service.programs > 0) {
      deadline.throwIfAborted()
      await new Promise((resolve) => setImmediate(resolve))
    }
  })
})

describe('cp', () => {
  const folder = (name: string): string => join(bench.dir, name)

  it('copies a file in both directions with its content and mode', async () => {
    const bytes = Buffer.alloc(300_000, 'fiddle')
    await mkdir(folder('cp'))
    await writeFile(folder('cp/tool'), bytes, { mode: 0o751 })
    assert.deepEqual(await bench.violin(['cp', folder('cp/tool'), `net/a:${folder('cp/in')}`]), {
      status: 0,
      stdout: '',
      stderr: ''
    })
    assert.deepEqual(await readFile(folder('cp/in')), bytes)
    assert.equal((await stat(folder('cp/in'))).mode & 0o777, 0o751)
    assert.equal((await bench.violin(['cp', `net/a:${folder('cp/in')}`, folder('cp/out')])).status, 0)
    assert.deepEqual(await readFile(folder('cp/out')), bytes)
    assert.equal((await stat(folder('cp/out'))).mode & 0o777, 0o751)
  })

  it('copies a file into an existing folder', async () => {
    await mkdir(folder('cp/there'))
    await bench.violin(['cp', folder('cp/tool'), `net/a:${folder('cp/there')}`])
    await mkdir(folder('cp/here'))
    await bench.violin(['cp', `net/a:${folder('cp/there/tool')}`, folder('cp/here')])
    assert.equal((await stat(folder('cp/here/tool'))).size, 300_000)
  })

  it('copies a folder in both directions', async () => {
    await mkdir(folder('tree/sub'), { recursive: true })
    await writeFile(folder('tree/run'), 'x', { mode: 0o755 })
    await writeFile(folder(`tree/sub/${'long-'.repeat(40)}`), 'y', { mode: 0o600 })
    await symlink('run', folder('tree/link'))
    for (const [from, to] of [
      [folder('tree'), `net/a:${folder('tree-in')}`],
      [`net/a:${folder('tree-in')}`, folder('tree-out')]
    ] as const) {
      const { status, stderr } = await bench.violin(['cp', from, to])
      assert.deepEqual([status, stderr], [0, ''])
    }
    assert.equal(await readFile(folder('tree-out/link'), 'utf8'), 'x')
    assert.equal(await readFile(folder(`tree-out/sub/${'long-'.repeat(40)}`), 'utf8'), 'y')
    assert.equal((await stat(folder('tree-out/run'))).mode & 0o777, 0o755)
    assert.equal((await stat(folder(`tree-out/sub/${'long-'.repeat(40)}`))).mode & 0o777, 0o600)
  })

  it('reports missing files on both sides', async () => {
    refused(await bench.violin(['cp', folder('none'), 'net/a:/tmp/x']), 2, /none cannot be read/)
    refused(
      await bench.violin(['cp', 'net/a:/nonexistent', folder('none')]),
      1,
      /\/nonexistent does not exist/
    )
    const { status, stderr } = await bench.violin(['cp', folder('cp/tool'), 'net/a:/nonexistent/x'])
    assert.equal(status, 1)
    assert.match(stderr, /violin: copying failed in a \(status [1-9]\d*\); see the message above\n$/)
  })
})

describe('a console', () => {
  it('needs a terminal', async () => {
    refused(await bench.violin(['console', 'net/a']), 2, /a console needs a terminal/)
  })

  it('forwards keys and output until Ctrl-]', async () => {
    const { stdout, status } = await onTerminal(bench, ['console', 'net/a'], 'echo $((6*7))\n', 42, '\x1d')
    assert.match(stdout, /42/)
    assert.equal(status, 0)
  })
})
