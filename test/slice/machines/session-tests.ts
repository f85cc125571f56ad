/** The tests of sessions, files and names that every driver of virtual machines passes. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Machine } from '#slice/machines/contract.ts'
import { call, run } from './uml-world.ts'

/** The settings of the machine `h1` that the tests expect. */
export const testedEntity: Partial<SpecEntity> = {
  // Some variables have the names of those in the guest's own scripts.
  env: { GREETING: `it's "a" $test`, id: 'mine', out: '/tmp/mine', state: '/tmp/mine', script: 'mine' },
  files: [
    { path: '/etc/deep/er/file', mode: 0o600, data: Buffer.from([0, 255, 10, 13]) },
    { path: '/usr/bin/hello', mode: 0o755, data: Buffer.from('#!/bin/sh\necho "$GREETING"\n') }
  ],
  run: 'hello >/tmp/from-run; echo ran as $USER in $PWD >>/tmp/from-run'
}

/** Declares the tests. `machine` returns the running machine. */
export function testSessions(machine: () => Machine, patience: { readonly timeout: number }): void {
  test('returns standard output, standard error and the exit status separately', patience, async () => {
    const { stdout, stderr, status } = await run(machine(), ['sh', '-c', 'echo out; echo err >&2; exit 7'])
    assert.deepEqual([stdout.toString(), stderr.toString(), status], ['out\n', 'err\n', 7])
  })

  test(
    'returns 127 for a missing program, 126 for a non-executable one, 128 and the signal for a killed one',
    patience,
    async () => {
      const statuses = []
      const killed = ['KILL', 'TERM', 'INT', 'SEGV'].map((signal) => ['sh', '-c', `kill -${signal} $$`])
      for (const argv of [['nosuch'], ['/etc/hosts'], ['true'], ['cd', '/'], ...killed])
        statuses.push((await run(machine(), argv)).status)
      assert.deepEqual(statuses, [127, 126, 0, 127, 137, 143, 130, 139])
    }
  )

  test('a command starts only its program and the leader of its session', patience, async () => {
    const ids: number[] = []
    for (let count = 0; count < 5; count++)
      ids.push(Number((await run(machine(), ['sh', '-c', 'echo $$'])).stdout.toString()))
    // Threads of the kernel take ids, too.
    const newIds = Math.min(...ids.slice(1).map((id, index) => id - (ids[index] as number)))
    assert.equal(newIds, 2)
  })

  test('a program leads no process group, and the OOM killer may end it', patience, async () => {
    // In the leader of a group, `setsid` forks and ends at once.
    const argv = ['setsid', 'sh', '-c', 'cat /proc/self/oom_score_adj; exit 5']
    const { stdout, status } = await run(machine(), argv)
    assert.deepEqual([stdout.toString(), status], ['0\n', 5])
  })

  test('SIGTERM ends the server of the sessions, and the next command starts it', patience, async () => {
    const script = `read -r _ _ _ server _ </proc/$PPID/stat
      [ $server != 1 ] && kill $server && while [ -e /proc/$server/exe ]; do usleep 10000; done`
    assert.equal((await run(machine(), ['sh', '-c', script])).status, 0)
    assert.equal((await run(machine(), ['echo', 'again'])).stdout.toString(), 'again\n')
  })

  test('a program that survives a signal to its process group keeps its output', patience, async () => {
    const { stdout, status } = await run(machine(), ['sh', '-c', 'trap "" TERM; kill 0; echo alive; exit 3'])
    assert.deepEqual([stdout.toString(), status], ['alive\n', 3])
  })

  test("TCP's buffers can grow as in a machine with much memory", patience, async () => {
    const { stdout } = await run(machine(), ['cat', '/proc/sys/net/ipv4/tcp_rmem'])
    assert.match(stdout.toString(), /\t6291456\n/)
  })

  test(
    'a program can open its standard streams by name, and has no other descriptors',
    patience,
    async () => {
      const script = 'cat > /dev/stdout; echo aside > /dev/stderr; ls /proc/$$/fd; true'
      const { stdout, stderr } = await run(machine(), ['sh', '-c', script], 'typed\n')
      assert.deepEqual([stdout.toString(), stderr.toString()], ['typed\n0\n1\n2\n', 'aside\n'])
    }
  )

  test('passes arguments unchanged', patience, async () => {
    const words = ['a b', `it's`, '"', '$HOME', '', '\n', 'ü\t*', '-n', '\\n', '`reboot`', 'x\ny']
    const { stdout } = await run(machine(), [
      'sh',
      '-c',
      'for word; do printf "%s\\0" "$word"; done',
      'sh',
      ...words
    ])
    assert.deepEqual(stdout.toString().split('\0'), [...words, ''])
  })

  test('a session transfers a megabyte unchanged, and closes standard input', patience, async () => {
    const bytes = randomBytes(2 ** 20)
    const { stdout, status } = await run(machine(), ['cat'], bytes)
    assert.ok(stdout.equals(bytes))
    assert.equal(status, 0)
  })

  test('files exist before the `run` script starts with its environment', patience, async () => {
    const script = 'cat /tmp/from-run; stat -c %a /etc/deep/er/file; xxd -p /etc/deep/er/file'
    const { stdout } = await run(machine(), ['sh', '-c', script])
    assert.equal(stdout.toString(), `it's "a" $test\nran as root in /root\n600\n00ff0a0d\n`)
  })

  test('host names resolve, and can be replaced while the machine runs', patience, async () => {
    assert.match((await run(machine(), ['cat', '/etc/hosts'])).stdout.toString(), /^10\.0\.0\.9\tother$/m)
    const names = Array.from({ length: 300 }, (_, i) => ({
      name: `name-${i}`,
      ip: `10.1.${i >> 8}.${i & 255}`
    }))
    await Promise.all([machine().updateNames(names.slice(0, -1)), machine().updateNames(names)])
    const { stdout } = await run(machine(), ['sh', '-c', 'cat /etc/hosts; hostname'])
    assert.match(stdout.toString(), /^10\.1\.0\.0\tname-0$[^]*^10\.1\.1\.43\tname-299$[^]*^h1$/m)
  })

  test('a change of the names keeps the edits of /etc/hosts', patience, async () => {
    const rows = (...all: string[]) => all.map((row) => ({ name: row.slice(0, 1), ip: `10.2.0.${row[1]}` }))
    await machine().updateNames(rows('a1', 'b2', 'c3', 'd4'))
    const edit = `sed -i 's/b$/b www/; /d$/d' /etc/hosts; printf '10.9.9.9  mine # $(x)' >>/etc/hosts`
    await run(machine(), ['sh', '-c', edit])
    await machine().updateNames(rows('a1', 'b5', 'd4', 'e6'))
    const { stdout } = await run(machine(), ['sh', '-c', 'grep ^10 /etc/hosts; stat -c %a /etc/hosts'])
    assert.equal(stdout.toString(), '10.2.0.1\ta\n10.2.0.5\tb www\n10.9.9.9  mine # $(x)\n10.2.0.6\te\n644\n')
  })

  test('a terminal has its window size, can be resized, and has job control', patience, async () => {
    const shell = call(machine(), [], { rows: 33, columns: 99 })
    await shell.untilOutput(/h1:.*# /)
    await shell.stdin('tty; stty size\r')
    await shell.untilOutput(/\/dev\/pts\/\d+\r\n33 99\r\n/)
    shell.resize(50, 255)
    await shell.stdin('stty size\r')
    await shell.untilOutput(/50 255\r\n/)
    await shell.stdin('sh -c "echo begun; exec cat"\r')
    await shell.untilOutput(/^begun\r\n/m)
    await shell.stdin('once\r')
    await shell.untilOutput(/once\r\nonce\r\n/)
    await shell.stdin('\x1a')
    await shell.untilOutput(/Stopped/)
    await shell.stdin('fg\r')
    await shell.untilOutput(/fg\r\nsh -c .*\r\n/)
    await shell.stdin('again\r')
    await shell.untilOutput(/again\r\nagain\r\n/)
    await shell.stdin('\x03')
    await shell.untilOutput(/\^C[^]*# /)
    await shell.stdin('echo status $?\r')
    await shell.untilOutput(/status 130\r\n/)
    await shell.stdin('exit 9\r')
    const { status } = await shell.done
    assert.equal(status, 9)
  })

  test('a terminal transfers every byte until the program ends', patience, async () => {
    const shell = call(
      machine(),
      ['sh', '-c', 'stty -opost; head -c 5000 /dev/zero | tr "\\0" "\\377"; echo; echo end'],
      {
        rows: 24,
        columns: 80
      }
    )
    const { stdout, status } = await shell.done
    assert.equal(status, 0)
    assert.equal(stdout.toString('latin1'), `${'\xff'.repeat(5_000)}\nend\n`)
  })

  test('a program ends when its caller disconnects, even if it ignores SIGHUP', patience, async () => {
    for (const terminal of [undefined, { rows: 24, columns: 80 }]) {
      const gone = call(
        machine(),
        ['sh', '-c', 'trap "" HUP; echo begun; while :; do sleep 1234; done'],
        terminal
      )
      await gone.untilOutput(/begun/)
      gone.leave()
      const script = 'while ps -o args | grep -q "[s]leep 1234"; do usleep 100000; done; echo none'
      assert.equal((await run(machine(), ['sh', '-c', script])).stdout.toString(), 'none\n')
    }
  })

  test('a machine runs eight sessions at once, and rejects more until one ends', patience, async () => {
    const many = Array.from({ length: 8 }, () => call(machine(), ['cat']))
    await Promise.all(
      many.map(async (one, i) => one.stdin(`${i}\n`).then(() => one.untilOutput(new RegExp(`${i}`))))
    )
    const refused = await run(machine(), ['true'])
    assert.match(refused.failed ?? '', /already has 8 sessions/)
    for (const one of many) one.end()
    for (const one of many) assert.equal((await one.done).status, 0)
    assert.equal((await run(machine(), ['true'])).status, 0)
  })

  test('the input of sessions that start together stays open after its first bytes', patience, async () => {
    for (let round = 0; round < 10; round++) {
      const many = Array.from({ length: 8 }, () => call(machine(), ['cat']))
      await Promise.all(many.map((one) => one.stdin('first ').then(() => one.untilOutput(/first/))))
      for (const one of many) await one.stdin('second').then(() => one.end())
      for (const one of many) assert.equal((await one.done).stdout.toString(), 'first second')
    }
  })

  test('a session without program and terminal is a shell that reads standard input', patience, async () => {
    const { stdout, status } = await run(machine(), [], 'echo hello; exit 3\n')
    assert.deepEqual([stdout.toString(), status], ['hello\n', 3])
  })

  test('a session ends while its background programs continue', patience, async () => {
    const { stdout, status } = await run(machine(), ['sh', '-c', 'sleep 30 & echo left'])
    assert.deepEqual([stdout.toString(), status], ['left\n', 0])
  })

  test(
    'background programs that keep all streams use up no session, and can still write',
    patience,
    async () => {
      const script =
        'exec 3<&0; (until [ -e /tmp/go ]; do sleep 0.5; done; echo late && echo >>/tmp/wrote) <&3 &'
      for (let count = 0; count < 12; count++)
        assert.equal((await run(machine(), ['sh', '-c', script])).status, 0)
      const wait = ': >>/tmp/wrote; : >/tmp/go; until [ $(wc -l </tmp/wrote) = 12 ]; do sleep 0.1; done'
      assert.equal((await run(machine(), ['sh', '-c', wait])).status, 0)
    }
  )

  test('a session ends although a background program keeps writing to it', patience, async () => {
    const script =
      'trap "" HUP; (until [ -e /tmp/enough ]; do echo more; sleep 0.05; done) & echo left; exit 3'
    for (const terminal of [undefined, { rows: 24, columns: 80 }]) {
      const { stdout, status } = await call(machine(), ['sh', '-c', script], terminal).done
      assert.deepEqual(
        [
          stdout
            .toString()
            .replaceAll(/more\s*/g, '')
            .trim(),
          status
        ],
        ['left', 3]
      )
    }
    await run(machine(), ['touch', '/tmp/enough'])
  })

  test('a program that closes its outputs keeps its session', patience, async () => {
    assert.equal((await run(machine(), ['sh', '-c', 'exec >&- 2>&-; sleep 3; exit 5'])).status, 5)
  })
}
