import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { type Bench, json, onTerminal, refused, runViolin, topology, startBench } from '../../cli/violin.ts'

let bench: Bench

before(async () => {
  bench = await startBench()
})

after(() => bench[Symbol.asyncDispose]())

describe('a destructive command', () => {
  it('runs without confirmation if there is no terminal', async () => {
    await bench.violin(['apply', '-'], { input: topology.replace('name: net', 'name: doomed') })
    const { status, stderr } = await bench.violin(['delete', 'doomed'])
    assert.deepEqual([status, stderr], [0, '✔ the deletion is stored\n✔ doomed is gone\n'])
    assert.deepEqual(json(await bench.violin(['wait', 'doomed', '--for', 'gone', '--json'])), {
      state: 'gone'
    })
  })

  it('asks at a terminal, and does nothing unless the answer is yes', async () => {
    await bench.violin(['apply', '-'], { input: topology.replace('name: net', 'name: asked') })
    const names = async (): Promise<string[]> => (await bench.service.list({})).map(({ name }) => name)
    const refusal = await onTerminal(bench, ['delete', 'asked'], 'n\n')
    assert.equal(refusal.status, 1)
    assert.match(refusal.stdout, /delete asked and all files in its machines\? \[y\/N\]/)
    assert.ok((await names()).includes('asked'))
    assert.equal((await onTerminal(bench, ['delete', 'asked'], '\x04')).status, 1)
    assert.ok((await names()).includes('asked'))
    const removal = await onTerminal(bench, ['apply', await without('b')], 'n\n')
    assert.match(removal.stdout, /remove b: their files and processes will be lost\. Continue\? \[y\/N\]/)
    assert.equal((await bench.service.show({ name: 'asked' })).entities.length, 2)
    assert.equal((await onTerminal(bench, ['delete', 'asked'], 'y\n')).status, 0)
    assert.ok(!(await names()).includes('asked'))
  })

  it('does not ask if no files or processes are lost', async () => {
    await bench.violin(['apply', '-'], { input: topology.replace('name: net', 'name: asked') })
    await bench.violin(['stop', 'asked/b'])
    const { stdout, status } = await onTerminal(bench, ['apply', await without('b')], '')
    assert.equal(status, 0)
    assert.doesNotMatch(stdout, /y\/N/)
    await bench.violin(['delete', 'asked'])
  })

  it('does not ask with --yes', async () => {
    await bench.violin(['apply', '-'], { input: topology.replace('name: net', 'name: sure') })
    const { stdout, status } = await onTerminal(bench, ['delete', 'sure', '--yes'], '')
    assert.equal(status, 0)
    assert.doesNotMatch(stdout, /y\/N/)
  })

  it('leave is rejected while entities run here, unless --yes is given', async () => {
    refused(await bench.violin(['leave']), 1, /violin leave --yes/)
    assert.equal((await bench.violin(['leave', '--yes'])).status, 0)
  })

  async function without(entity: string): Promise<string> {
    const path = join(bench.dir, 'less.yaml')
    await writeFile(
      path,
      topology.replace('name: net', 'name: asked').replace(new RegExp(`, ${entity}: {[^}]*}`), '')
    )
    return path
  }
})

describe('an invite', () => {
  it('is the only output in a pipe', async () => {
    assert.deepEqual(await bench.violin(['invite']), { status: 0, stdout: 'token-1-member\n', stderr: '' })
  })

  it('has a QR code at a terminal', async () => {
    const { stdout } = await onTerminal(bench, ['invite'], '')
    assert.match(stdout, /▄[\s\S]*\nviolin join --start token-1-member\r?\n$/)
  })

  it('is read from an argument, a file, standard input or the environment', async () => {
    const path = join(bench.dir, 'token')
    await writeFile(path, 'token-file\n')
    const cancel = ['invite', '--cancel']
    await bench.violin([...cancel, 'token-word'])
    await bench.violin([...cancel, `@${path}`])
    await bench.violin([...cancel, '-'], { input: 'token-input\n' })
    const taken = bench.service.requests
      .filter(({ method }) => method === 'cancelInvite')
      .map(({ request }) => request)
    assert.deepEqual(taken, [{ token: 'token-word' }, { token: 'token-file' }, { token: 'token-input' }])
    for (const extra of [
      ['--uses', '2'],
      ['--role', 'admin'],
      ['--expires', '1h']
    ])
      refused(
        await bench.violin([...cancel, 'token-word', ...extra]),
        2,
        new RegExp(`^violin: ${extra[0]} applies only to new invites`)
      )
    const dir = join(bench.dir, 'new')
    const joined = await runViolin(['join', '--dir', dir], { env: { VIOLIN_TOKEN: 'rubbish' } })
    refused(joined, 1, /./)
    refused(await runViolin(['join', '--dir', dir]), 2, /no token given/)
    refused(
      await bench.violin([...cancel, `@${path}.none`]),
      2,
      /\.none cannot be read: .*; choose the file with the token/
    )
  })
})

describe('completion', () => {
  const complete = async (...words: string[]): Promise<string[]> =>
    (await bench.violin(['__complete', ...words])).stdout.split('\n').filter((line) => line !== '')

  it('proposes verbs, flags and values', async () => {
    assert.deepEqual(await complete('mi'), ['migrate'])
    assert.deepEqual(await complete('lab', ''), ['up', 'link', 'off', 'on', 'down'])
    assert.deepEqual(await complete('wait', '--f'), ['--for'])
    assert.deepEqual(await complete('wait', '--for', ''), ['running', 'gone', 'exit'])
  })

  it('proposes names from the daemon', async () => {
    assert.deepEqual(await complete('show', 'n'), ['net'])
    assert.deepEqual(await complete('exec', 'net/'), ['net/a', 'net/b'])
  })

  it('proposes vNICs, settings and hosts', async () => {
    assert.deepEqual(await complete('link', 'down', 'net/a'), ['net/a:eth0'])
    assert.deepEqual(await complete('capture', 'net/b:'), ['net/b:eth0'])
    assert.deepEqual(await complete('settings', 'set', 'md'), ['mdns'])
    const hosts = await bench.service.hosts({})
    assert.deepEqual(
      await complete('migrate', 'net/a', '--to', ''),
      hosts.map(({ name }) => name)
    )
    const other = hosts.find(({ self }) => !self)?.name ?? assert.fail('no other host')
    for (const verb of ['ping', 'revoke']) assert.deepEqual(await complete(verb, other), [other])
  })

  it('completes the text after the colon of a vNIC in bash', async () => {
    const script = `source config/completions/violin.bash
      COMP_LINE='bin/violin link down net/a:e' COMP_POINT=99 _violin bin/violin e; echo "\${COMPREPLY[@]}"`
    const options = {
      cwd: join(import.meta.dirname, '../../..'),
      env: { ...process.env, VIOLIN_DIR: bench.dir }
    }
    assert.equal((await promisify(execFile)('bash', ['-c', script], options)).stdout, 'eth0\n')
  })

  it('prints nothing without a daemon', async () => {
    const ended = await runViolin(['--dir', '/nonexistent', '__complete', 'show', 'n'])
    assert.deepEqual(ended, { status: 0, stdout: '', stderr: '' })
  })
})

describe('programs beside the command line', () => {
  it('check this machine without a daemon', async () => {
    const ended = await runViolin(['doctor', '--json', '--dir', join(bench.dir, 'doctor')])
    const { checks } = JSON.parse(ended.stdout) as { checks: { name: string; ok: boolean }[] }
    assert.ok(checks.length > 3)
    assert.equal(ended.status, checks.every(({ ok }) => ok) ? 0 : 1)
  })

  it('create a mesh only once', async () => {
    const dir = join(bench.dir, 'founded')
    const founded = json(await runViolin(['init', '--name', 'princeton', '--json', '--dir', dir])) as Record<
      string,
      unknown
    >
    assert.equal(founded['name'], 'princeton')
    assert.ok((await stat(founded['rootKeyFile'] as string)).isFile())
    refused(await runViolin(['init', '--dir', dir]), 1, /./)
  })

  it('refuse to start a daemon in an empty folder', async () => {
    const { status, stderr } = await runViolin(['daemon', '--dir', join(bench.dir, 'unfounded')])
    assert.equal(status, 1)
    assert.match(stderr, /violin init/)
  })
})

describe('an unknown image', () => {
  it('is rejected with its place by plan and apply', async () => {
    const input = topology.replace('ip: 10.0.0.9', 'image: routr')
    for (const verb of ['plan', 'apply'])
      refused(
        await bench.violin([verb, '-'], { input }),
        1,
        /standard input:3:77: b uses the image routr, which this host does not have; did you mean router\?/
      )
    assert.equal((await bench.violin(['plan', '-'], { input: input.replace('routr', 'router') })).status, 0)
  })
})
