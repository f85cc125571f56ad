/** `violin class links`, `serve` and `withdraw`, against a daemon in memory. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { classFolder, writeClass } from '#store/classes/class-file.ts'
import { parseAddress } from '#web/class/address.ts'
import {
  browserWarning,
  fingerprintOf,
  readCertificate,
  selfSignedCertificate
} from '#web/class/certificate.ts'
import { LinkFiles } from '#class/link-files.ts'
import { splitCsv } from '#topology/csv.ts'
import { enrol } from '#core/class/enrol.ts'
import { parseRoster } from '#class/roster-file.ts'
import { fileNeeds } from '../../../support/abilities.ts'
import { type Bench, json, program, refused, startBench } from '../../violin.ts'
import { classOf, consoleOf, openSocket, send } from '../../../web/class/classroom.ts'

await fileNeeds('bubblewrap')

const roster = 'name;id;email;host\n"Núñez; Ana";s1;ana@example.edu;\n=Bob;s2;;\nCarol;s3;;laptop\n'

describe('the commands for links', () => {
  let bench: Bench
  before(async () => void (bench = await startBench()))
  after(() => bench[Symbol.asyncDispose]())

  /** Stores a class whose first student has the bench's VIOLIN. */
  const addClass = async (name: string): Promise<void> => {
    const checks = join(bench.dir, 'checks.yaml')
    await writeFile(checks, 'checks:\n  greets: { from: a, run: "true", points: 3 }\n')
    const { students } = enrol(
      { name, students: [] },
      parseRoster(Buffer.from(roster), 'roster.csv'),
      new Set()
    )
    const violin = (await bench.service.show({ name: 'net' })).id
    await writeClass(bench.dir, {
      ...classOf([]),
      name,
      delimiter: ';',
      exercise: { file: bench.file, variables: {}, checks },
      students: students.map((one) => (one.id === 's1' ? { ...one, violin } : one))
    })
  }

  /** Starts the server, and returns what it has printed. */
  const serve = async (stack: AsyncDisposableStack, args: readonly string[]): Promise<string> => {
    const child = spawn(program, ['--dir', bench.dir, 'class', 'serve', ...args])
    const closed = once(child, 'close')
    stack.defer(async () => {
      child.kill()
      assert.deepEqual(await closed, [0, null])
    })
    let output = ''
    const ready = new Promise<void>((resolve) => {
      for (const stream of [child.stderr, child.stdout])
        stream.on('data', (chunk: Buffer) => (output += chunk.toString()).includes('Ctrl-C') && resolve())
    })
    await Promise.race([ready, closed])
    return output
  }

  it('write a CSV for a mail merge, without students who have a host, and withdraw links with their copies', async () => {
    await addClass('mail')
    refused(await bench.violin(['class', 'links', 'mail']), 2, /no address yet; .*--address/)
    const file = join(bench.dir, 'links.csv')
    await bench.violin(['class', 'links', 'mail', '--address', 'lab.example.edu', '-o', file])
    const text = await readFile(file, 'utf8')
    assert.match(text, /^\ufeff/)
    const rows = splitCsv(text, ';').map(({ cells }) => cells)
    assert.deepEqual(
      rows.map((cells) => cells.slice(0, 3)),
      [
        ['student', 'name', 'email'],
        ['s1', 'Núñez; Ana', 'ana@example.edu'],
        ['s2', "'=Bob", '']
      ]
    )
    assert.match(rows[1]?.[3] ?? '', /^https:\/\/lab\.example\.edu:4787\/#[\w-]{32}$/)
    assert.equal((await stat(file)).mode & 0o777, 0o600)
    await bench.violin(['class', 'end', 'mail', '--student', 's2', '--yes'])
    const left = await new LinkFiles(classFolder(bench.dir, 'mail')).list()
    assert.deepEqual(
      left.map(({ holder }) => holder),
      ['s1']
    )
  })

  it('serve a copy with its checks and consoles, until its link is withdrawn', async () => {
    await using stack = new AsyncDisposableStack()
    await addClass('live')
    const printed = await serve(stack, ['live', '--address', '127.0.0.1:0'])
    const certificate = await selfSignedCertificate(bench.dir, '127.0.0.1', Date.now())
    assert.ok(printed.includes(`SHA-256 ${fingerprintOf(certificate)}`), printed)
    assert.match(printed, /listening on 127\.0\.0\.1:\d+/)
    const [{ link }] = json(await bench.violin(['class', 'links', 'live', '--json'])) as [{ link: string }]
    const [origin, token] = link.split('/#') as [string, string]
    const ask = async (path: string): Promise<string> =>
      (await send(origin, certificate.cert, { path, token, body: { student: 's1' } })).text
    let answer = await ask('/class/check')
    while (!answer.includes('"idle"')) answer = await ask('/class/copy')
    assert.match(answer, /"points":3,"maxPoints":3/)
    const shell = await openSocket(origin, certificate.cert, consoleOf(token, 's1', 'a'))
    shell.type('echo $GREETING\n')
    assert.match(await shell.until(/hello/), /hello/)
    const withdrawn = await bench.violin(['class', 'withdraw', 'live', '--all', '--json'])
    assert.deepEqual((json(withdrawn) as { teacher: boolean }).teacher, false)
    await shell.closed
    assert.match(await ask('/class/visit'), /not valid/)
  })

  it('use the teacher’s certificate, and reject a key of another one', async () => {
    await using stack = new AsyncDisposableStack()
    await addClass('own')
    const own = join(bench.dir, 'own.pem')
    const other = join(bench.dir, 'other.pem')
    const certificate = await selfSignedCertificate(join(bench.dir, 'elsewhere'), '127.0.0.1', Date.now())
    await writeFile(own, certificate.cert)
    await writeFile(other, (await selfSignedCertificate(bench.dir, 'lab.example.edu', Date.now())).key)
    assert.throws(() => readCertificate(own, other), /cannot be used: key values mismatch/)
    assert.throws(() => readCertificate(bench.file, own), /the first has no certificate/)
    assert.match(browserWarning(certificate, 'lab.example.edu', Date.now()) ?? '', /not valid for lab/)
    assert.match(browserWarning(certificate, '127.0.0.1', Date.now() + 826 * 86_400_000) ?? '', /expired/)
    const printed = await serve(stack, ['own', '--address', '127.0.0.1:0', '--cert', own, '--key', own])
    const [, origin = '', token = ''] = /(https:\S+)\/#(\S+)/.exec(printed) ?? assert.fail(printed)
    const { text } = await send(origin, certificate.cert, { path: '/class/progress', token, body: {} })
    assert.match(text, /"student":"s1".*"state":"running".*"student":"s2".*"state":"missing"/)
  })
})

describe('the address of a class', () => {
  it('is a name or an address, with a port or the default one', () => {
    const texts = ['Lab.Example.edu', 'https://lab.example.edu:443/', '2001:db8::5', '[2001:db8::5]:8443']
    assert.deepEqual(texts.map(parseAddress), [
      { host: 'lab.example.edu', port: 4787 },
      { host: 'lab.example.edu', port: 443 },
      { host: '2001:db8::5', port: 4787 },
      { host: '2001:db8::5', port: 8443 }
    ])
    for (const text of ['', ':443', 'lab:65536', 'http://lab', 'lab/path', 'a,IP:10.0.0.1'])
      assert.throws(() => parseAddress(text), /is not a name or address/, text)
  })

  it('is no wildcard in any spelling', () => {
    for (const text of ['0.0.0.0', '0', '0x0:443', '::', '[0::0]:443', '::ffff:0.0.0.0'])
      assert.throws(() => parseAddress(text), /a link cannot lead to/, text)
  })
})
