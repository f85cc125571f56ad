import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import {
  type Bench,
  json,
  jsonLines,
  onTerminal,
  program,
  refused,
  runViolin,
  topology,
  startBench
} from '../../cli/violin.ts'
import { nonEmpty } from '../../support/non-empty.ts'

let bench: Bench

before(async () => {
  bench = await startBench()
})

after(() => bench[Symbol.asyncDispose]())

describe('the output', () => {
  it('of hosts is a table that marks this host and shows unknown values as -', async () => {
    const { stdout, stderr, status } = await bench.violin(['hosts'])
    assert.equal(
      stdout,
      [
        'NAME         STATE            RTT  LOAD  ENTITIES  MEMORY    VERSION',
        'princeton *  alive, draining  -    0.5   2         4096 MiB  0.1.0',
        'purdue       dead             -    -     -         -         -',
        ''
      ].join('\n')
    )
    assert.deepEqual([stderr, status], ['', 0])
    const wide = await bench.violin(['hosts', '--wide'])
    assert.match(wide.stdout, /^princeton +2027-11-25 +12D3KooWPrinceton$/m)
  })

  it('of a pinged host is its path and the round trip, also of frames', async () => {
    const { stdout, status } = await bench.violin(['ping', 'purdue'])
    const frames =
      'frames of net: direct, 9.0 ms, 94 Mbit/s, 1472 bytes\n  no frame sent: the hosts share no vLAN'
    assert.deepEqual([stdout, status], [`purdue: relayed by princeton, 12 ms\n${frames}\n`, 0])
  })

  it('of a pinged entity is each step to it, up to the first that fails', async () => {
    const reached = await bench.violin(['ping', 'net/a'])
    assert.deepEqual(
      [reached.stdout, reached.status],
      [
        'a: running on princeton\neth0 on lan1: vSwitch on the same host\nno frame sent: a runs on this host\n',
        0
      ]
    )
    await bench.violin(['stop', 'net/a'])
    const stopped = await bench.violin(['ping', 'net/a'])
    await bench.violin(['start', 'net/a'])
    assert.equal(stopped.status, 1)
    assert.match(stopped.stderr, /a: stopped/)
    assert.match((await bench.violin(['ping', 'net/nobody'])).stderr, /net has no machine nobody/)
  })

  it('of show lists the paths that are not direct, and with --wide all', async () => {
    const { stdout } = await bench.violin(['show', 'net'])
    assert.match(stdout, /^purdue – washington +relayed by princeton +9\.0 ms +- +94 Mbit\/s +1472$/m)
    assert.doesNotMatch(stdout, /princeton – purdue/)
    assert.match(
      (await bench.violin(['show', 'net', '--wide'])).stdout,
      /^princeton – purdue +direct +9\.0 ms +- +94 Mbit\/s +1472$/m
    )
  })

  it('of a network lists its members with their connections', async () => {
    const { stdout } = await bench.violin(['network', 'show', 'home'])
    assert.match(stdout, /^purdue +10\.70\.1\.2 +relayed by washington +12 ms +192\.168\.7\.0\/24$/m)
    assert.match(stdout, /--accept-routes$/m)
    assert.match(
      (await bench.violin(['network', 'list'])).stdout,
      /^home +10\.70\.1\.1 +10\.70\.1\.0\/24 +2 +princeton$/m
    )
  })

  it('of show lists vSwitches, entities and hosts that did not answer', async () => {
    const { stdout } = await bench.violin(['show', 'net'])
    assert.match(stdout, /^net is running\n/)
    assert.match(stdout, /\nversion 1, owned by princeton, signed until 2027-11-25\n$/)
    assert.match(stdout, /no answer from purdue/)
    assert.match(stdout, /^lan1 +10\.0\.0\.0\/24 +princeton +- +1 +2$/m)
    assert.match(stdout, /^NAME +STATE +HOST +NIC +VLAN +ADDRESS$/m)
    assert.match(stdout, /^b +running +princeton +eth0 +lan1 +10\.0\.0\.9\/24\n {2}! FRR refused a line$/m)
    const wide = await bench.violin(['show', 'net', '--wide'])
    assert.match(wide.stdout, /^b +host +- +eth0 +02:00:00:00:00:01$/m)
  })

  it('of show has no signature, standby or term with one host, unless it is wide', async (t) => {
    const show = await bench.service.show({ name: 'net' })
    t.mock.method(bench.service, 'show', async () => ({ ...show, hosts: ['princeton'] }))
    const { stdout } = await bench.violin(['show', 'net'])
    assert.match(stdout, /^version 1, owned by princeton/m)
    assert.doesNotMatch(stdout, /signed|standby|term/i)
    assert.match((await bench.violin(['show', 'net', '--wide'])).stdout, /STANDBY +TERM[^]*signed/)
  })

  it('of show --config is the configuration of all entities or of one', async () => {
    const { stdout } = await bench.violin(['show', 'net', '--config'])
    assert.equal(stdout, '# a: /etc/frr/frr.conf\nhostname a\n\n# a: start script\nvtysh -b\n')
    const one = await bench.violin(['show', 'net/b', '--config', '--json'])
    assert.deepEqual(json(one), [{ entity: 'b', files: [], start: '' }])
    refused(await bench.violin(['show', 'net/c', '--config']), 1, 'net has no machine c; choose one of a, b')
  })

  it('of show --watch is the state, then a line for each event', async () => {
    const { stdout, status } = await bench.violin(['show', 'net', '--watch'])
    assert.match(stdout, /^net is running\n/)
    assert.match(stdout, /\n2030-01-01T00:00:00\.000Z {2}the VIOLIN is degraded\nnet was deleted\n$/)
    assert.equal(status, 0)
  })

  it('of show --stats has the counters of vNICs, vLANs and trunks', async () => {
    const { stdout } = await bench.violin(['show', 'net', '--stats'])
    assert.match(stdout, /^b:eth0 +lan1 +100 +1 +2000000 +2\b/m)
    assert.match(stdout, /^lan1 +200 +2\b/m)
    assert.match(stdout, /^princeton +purdue +100 +1 +2000000 +2 +0$/m)
  })

  it('of an apply is the plan, then progress, on standard error', async () => {
    const { stdout, stderr, status } = await bench.violin([
      'apply',
      bench.file,
      '--no-wait',
      '--timeout',
      '5m'
    ])
    assert.deepEqual([stdout, status], ['', 0])
    assert.match(stderr, /net: nothing to change\n! purdue did not get the version\n✔ net is being made\n$/)
    const last = bench.service.requests.findLast(({ method }) => method === 'apply')
    assert.deepEqual(
      { ...(last?.request as object), topology: null },
      { topology: null, wait: false, timeoutMs: 300_000 }
    )
  })

  it('of a long operation in a pipe has no control characters', async () => {
    const slow = topology.replace('name: net', 'name: late').replace('b:', 'slow:')
    const piped = await bench.violin(['apply', '-'], { input: slow })
    assert.match(piped.stderr, /\n1 of 2 run; slow is booting\\x1b\[31m \(\d s\)\n✔ late runs\n$/)
    const file = join(bench.dir, 'late.yaml')
    await writeFile(file, slow)
    const { stdout } = await onTerminal(bench, ['apply', file], '')
    const drawn = stdout.split('\r\x1b[K')
    const seconds = drawn.filter((text) => /^1 of 2 run; slow is booting\\x1b\[31m \(\d+ s\)$/.test(text))
    assert.ok(new Set(seconds).size >= 2, stdout)
    assert.match(drawn.at(-1) ?? '', /✔.* late runs\r\n$/)
    const json = jsonLines(await bench.violin(['apply', file, '--json'])) as { kind: string }[]
    assert.ok(nonEmpty(json).every(({ kind }) => kind !== 'waiting'))
    await bench.violin(['delete', 'late'])
  })

  it('of a plan is a table on standard output', async () => {
    const { stdout } = await bench.violin(['plan', '-'], { input: topology.replace('a:', 'c:') })
    assert.match(stdout, /^ +WHAT +NAME +HOSTS +WHY\n/)
    assert.match(stdout, /^add +machine +c +princeton +the least loaded$/m)
    assert.match(stdout, /^remove +machine +a +princeton +not in the file\n1 unchanged\n$/m)
  })

  it('without arguments is an overview of the daily commands', async () => {
    const { stdout, status } = await runViolin([])
    assert.equal(status, 0)
    for (const verb of ['up', 'down', 'exec', 'invite', 'join', 'demo'])
      assert.match(stdout, new RegExp(`^  ${verb} `, 'm'))
    assert.equal((await runViolin(['--help'])).stdout, stdout)
  })

  it('with --help is the usage of a command', async () => {
    const { stdout, status } = await runViolin(['apply', '--help'])
    assert.equal(status, 0)
    assert.match(stdout, /--no-wait/)
    assert.equal((await runViolin(['help', 'apply'])).stdout, stdout)
  })

  it('with --version names the version of the package, then build and formats', async () => {
    const manifest = JSON.parse(
      await readFile(new URL('../../../package.json', import.meta.url), 'utf8')
    ) as {
      version: string
    }
    const [version, build, peers] = (await runViolin(['--version'])).stdout.split('\n')
    assert.equal(version, manifest.version)
    assert.match(build ?? '', /^build \w+; formats: record \d+, exchange \d+, image \d+, invite \d+$/)
    assert.equal(peers, 'shares a mesh with release 0.6.0 and later')
  })

  it('ends silently when the reader closes the pipe', async () => {
    const script = `"$1" --dir "$2" show net | true; echo "\${PIPESTATUS[0]}"`
    const child = spawn('bash', ['-c', script, 'bash', program, bench.dir])
    const errors: Buffer[] = []
    child.stderr.on('data', (chunk: Buffer) => errors.push(chunk))
    await once(child, 'close')
    assert.equal(Buffer.concat(errors).toString('utf8'), '')
  })
})

describe('control characters', () => {
  const title = '\x1b]0;owned\x07'
  const printed = /^[\n\x20-\x7e\xa1-\u024f\u2010-\u2027]*$/

  it('of a topology file are escaped in its error', async () => {
    for (const name of ['a\\u009b31m\\u202Eb', '\\e[31mred']) {
      const input = `name: "${name}"\nlans: { l: { subnet: 10.0.0.0/24 } }\n"${name}": 1\n`
      const { stderr, status } = await bench.violin(['plan', '-'], { input })
      assert.equal(status, 1)
      assert.match(stderr, printed)
      assert.match(stderr, /\\x9b31m\\u202eb|\\x1b\[31mred/)
    }
  })

  it('of an event are escaped in text and JSON', async () => {
    bench.service.note(`${title}\x9b31m`)
    const { stdout } = await bench.violin(['events'])
    assert.match(stdout, printed)
    assert.ok(stdout.includes('\\x1b]0;owned\\x07\\x9b31m'))
    const json = await bench.violin(['events', '--json'])
    assert.match(json.stdout, printed)
    const rows = jsonLines(json) as { text: string }[]
    assert.equal(rows.at(-1)?.text, `${title}\x9b31m`)
  })

  it('of an argument are escaped in its error', async () => {
    for (const args of [[title], ['show', title], ['list', `--${title}`], ['exec', title, '--', 'true']]) {
      const { stderr } = await bench.violin(args)
      assert.match(stderr, printed)
      assert.match(stderr, /\\(x|u00)1b/)
    }
  })
})

describe('with --json a command prints one document', () => {
  it('hosts', async () => {
    const rows = json(await bench.violin(['hosts', '--json'])) as Record<string, unknown>[]
    assert.deepEqual(Object.keys(rows[0] ?? {}), [
      'architecture',
      'acceleration',
      'hasUsers',
      'role',
      'hasBackup',
      'isAbsent',
      'id',
      'name',
      'state',
      'self',
      'rttMs',
      'via',
      'load',
      'memoryMiB',
      'entities',
      'version',
      'draining',
      'clockAheadMs',
      'membershipEndsAt'
    ])
    assert.deepEqual([rows[1]?.['state'], rows[1]?.['rttMs']], ['dead', null])
  })

  it('show', async () => {
    const shown = json(await bench.violin(['--json', 'show', 'net'])) as Record<string, never>
    assert.deepEqual(shown, await bench.service.show({ name: 'net' }))
  })

  it('list, plan, wait, migrate, invite', async () => {
    assert.deepEqual(json(await bench.violin(['list', '--json'])), await bench.service.list({}))
    const planned = json(await bench.violin(['plan', bench.file, '--json'])) as {
      name: string
      steps: unknown[]
    }
    assert.deepEqual([planned.name, planned.steps.length], ['net', 2])
    assert.deepEqual(json(await bench.violin(['wait', 'net', '--for', 'running', '--json'])), {
      state: 'running'
    })
    assert.deepEqual(json(await bench.violin(['migrate', 'net/lan1', '--to', 'purdue', '--json'])), {
      active: 'purdue',
      term: 3
    })
    assert.deepEqual(
      json(
        await bench.violin([
          'invite',
          '--uses',
          '3',
          '--role',
          'admin',
          '--expires',
          '2h',
          '--for',
          'x',
          '--json'
        ])
      ),
      { token: 'token-3-admin', expiresAt: '2030-01-01T00:00:00.000Z' }
    )
    assert.deepEqual(bench.service.requests.at(-1)?.request, {
      expiresMs: 7_200_000,
      uses: 3,
      role: 'admin',
      for: 'x'
    })
  })

  it('streams print one line per row', async () => {
    const rows = jsonLines(await bench.violin(['apply', bench.file, '--json'])) as { kind: string }[]
    assert.deepEqual(
      rows.map(({ kind }) => kind),
      ['plan', 'warning', 'done']
    )
    bench.service.note('first')
    assert.deepEqual(jsonLines(await bench.violin(['events', '--json'])).at(-1), {
      at: '2030-01-01T00:00:00.000Z',
      kind: 'note',
      violin: null,
      text: 'first'
    })
  })

  it('errors print nothing on standard output', async () => {
    refused(
      await bench.violin(['show', 'nope', '--json']),
      1,
      'this host knows no VIOLIN nope; create one: violin up FILE'
    )
  })
})

describe('an error', () => {
  it('is one line with its remedy', async () => {
    refused(
      await bench.violin(['show', 'nope']),
      1,
      'this host knows no VIOLIN nope; create one: violin up FILE'
    )
    refused(await bench.violin(['wait', 'net', '--for', 'gone', '--timeout', '1s']), 1, /not gone after 1 s/)
  })

  it('has a stack trace with --debug, at any position', async () => {
    for (const args of [
      ['--debug', 'show', 'nope'],
      ['show', 'nope', '--debug']
    ]) {
      const { stderr, status } = await bench.violin(args)
      assert.equal(status, 1)
      assert.match(stderr, /^violin: .*\n(.*\n)*\s+at /)
    }
  })

  it('without a daemon explains how to start one', async () => {
    const dir = join(bench.dir, 'empty')
    const line = `no daemon is running (${dir}/api.sock); begin with \`violin up FILE\`, \`violin init\` or \`violin join TOKEN\``
    refused(await runViolin(['list', '--dir', dir]), 1, line)
    refused(await runViolin(['list', `--dir=${dir}`]), 1, line)
    refused(await runViolin(['list'], { env: { VIOLIN_DIR: dir } }), 1, line)
  })

  it('of a topology file has its file, line and column', async () => {
    const bad = join(bench.dir, 'bad.yaml')
    await writeFile(bad, topology.replace('subnet', 'subnett'))
    refused(
      await bench.violin(['plan', bad]),
      1,
      `${bad}:2:17: unknown key \`subnett\`; did you mean \`subnet\`?`
    )
    refused(await bench.violin(['plan', '-'], { input: 'name: x\n' }), 1, /^violin: standard input:1:1: /)
  })

  for (const [what, args, line] of [
    ['an unknown verb', ['aply'], /`aply`; did you mean `violin --dir \S+ apply`\?/],
    ['an unknown flag', ['list', '--jsn'], /no flag --jsn; did you mean `violin --dir \S+ list --json`\?/],
    ['an unknown short flag', ['list', '-z'], 'no flag -z; see violin list --help'],
    ['a flag without its value', ['migrate', 'a/b', '--to'], '--to needs a value; see violin migrate --help'],
    [
      'a flag that is given twice',
      ['list', '--json', '--json'],
      '--json is given twice; see violin list --help'
    ],
    [
      'a value that is none of those allowed',
      ['graph', 'a', '--format', 'png'],
      '--format: "png" is not one of svg, mermaid, dot; see violin graph --help'
    ],
    ['a verb that owns its output and is given --json', ['exec', 'net/a', '--json', '--', 'true'], /--json/],
    ['a missing argument', ['link', 'set'], 'NAME/MACHINE:NIC is missing; see violin link set --help'],
    ['too many arguments', ['show', 'a', 'b'], 'unexpected argument "b"; see violin show --help'],
    ['a duration without a unit', ['wait', 'net', '--for', 'gone', '--timeout', '5'], /60s, 5m or 24h/],
    ['a state that is none', ['wait', 'net', '--for', 'ever'], /running/],
    ['an entity that no VIOLIN has', ['exec', 'z', '--', 'true'], /has the machine z/],
    ['no command to run', ['exec', 'net/a'], /no command/],
    ['a copy within this host', ['cp', './a', './b'], /one path must be local/],
    ['a file that is not there', ['apply', '/nonexistent.yaml'], /cannot be read/],
    ['--dir without a folder', ['list', '--dir'], /--dir/]
  ] as const) {
    it(`of usage has the exit status 2: ${what}`, async () => refused(await bench.violin(args), 2, line))
  }
})

describe('an omitted topology file', () => {
  it('is the only one of the folder', async () => {
    const { stderr, status } = await bench.violin(['apply'], { cwd: bench.dir })
    assert.equal(status, 0, stderr)
  })

  it('is an error if there is none, or several', async () => {
    const cwd = join(bench.dir, 'several')
    await mkdir(cwd)
    refused(await bench.violin(['plan'], { cwd }), 2, /no \*\.violin\.yaml is in this folder/)
    for (const name of ['x', 'y']) await writeFile(join(cwd, `${name}.violin.yaml`), topology)
    refused(await bench.violin(['plan'], { cwd }), 2, /2 \*\.violin\.yaml are in this folder/)
  })

  it('resolves its files relative to itself', async () => {
    await writeFile(join(bench.dir, 'motd'), 'hi\n')
    await writeFile(join(bench.dir, 'setup.sh'), '#!/bin/sh\n', { mode: 0o755 })
    const near = join(bench.dir, 'near.yaml')
    await writeFile(
      near,
      topology.replace('lan: lan1,', 'lan: lan1, files: { /etc/motd: motd, /s: setup.sh },')
    )
    assert.equal((await bench.violin(['plan', near], { cwd: '/' })).status, 0)
    const requests = bench.service.requests.findLast(({ method }) => method === 'plan')?.request as {
      topology: { entities: { files: unknown }[] }
    }
    assert.deepEqual(requests.topology.entities[0]?.files, [
      { path: '/etc/motd', mode: 0o644, data: new TextEncoder().encode('hi\n') },
      { path: '/s', mode: 0o755, data: new TextEncoder().encode('#!/bin/sh\n') }
    ])
  })
})
