/** Inspects the process of `violin class serve` that faces the network, and calls its broker as that process can. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { type Method, methodPath, methods } from '#api/methods.ts'
import { classFolder, writeClass } from '#store/classes/class-file.ts'
import { brokerPath, maxCallBytes } from '#web/class/calls.ts'
import { LinkFiles } from '#class/link-files.ts'
import { fileNeeds } from '../../support/abilities.ts'
import { program, startBench } from '../../cli/violin.ts'
import { until } from '../../support/until.ts'
import { classOf } from './classroom.ts'

await fileNeeds('bubblewrap')
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())

const violin = (await bench.service.show({ name: 'net' })).id
const ospf = classOf(['Alice'])
await writeClass(bench.dir, ospf)
await writeClass(bench.dir, {
  ...ospf,
  name: 'other',
  students: ospf.students.map((one) => ({ ...one, violin }))
})

async function teacherKey(name: string): Promise<string> {
  return (await new LinkFiles(classFolder(bench.dir, name)).issue([null], Date.now())).links[0]?.token ?? ''
}

function withDescendants(pid: number): number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  return [pid, ...children.map(Number).flatMap(withDescendants)]
}

/** Starts the command, and finds those of its processes that have the listening socket. */
async function serve() {
  const command = spawn(program, ['--dir', bench.dir, 'class', 'serve', 'ospf', '--address', '127.0.0.1:0'])
  after(() => command.kill('SIGKILL'))
  let output = ''
  for (const stream of [command.stdout, command.stderr])
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const closed = once(command, 'close')
  await until(
    'the start',
    async () => output,
    (now) => now.includes('Ctrl-C') || command.exitCode !== null
  )
  const port = Number(/listening on \S+:(\d+)/.exec(output)?.[1] ?? assert.fail(output))
  const local = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const rows = readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((row) => row.trim().split(/\s+/))
  const socket = `socket:[${rows.find((cells) => cells[1] === local && cells[3] === '0A')?.[9]}]`
  const listening = withDescendants(command.pid ?? 0).filter((pid) =>
    readdirSync(`/proc/${pid}/fd`).some((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`) === socket)
  )
  assert.equal(listening.length, 1)
  return { command, closed, pid: listening[0] as number, output: () => output }
}

const server = await serve()
const root = `/proc/${server.pid}/root`

function call(line: string): Promise<string> {
  const socket = createConnection(join(root, brokerPath))
  socket.write(line)
  return text(socket).catch(() => '')
}

test('the process with the listening socket has no privileges, no file of the host and no network', () => {
  const status = readFileSync(`/proc/${server.pid}/status`, 'utf8')
  assert.doesNotMatch(status, /^(Uid|Gid|Groups):.*\b0\b/m)
  for (const field of [/^CapPrm:\s0+$/m, /^CapBnd:\s0+$/m, /^NoNewPrivs:\s1$/m, /^Seccomp:\s2$/m])
    assert.match(status, field)
  assert.ok(existsSync(join(bench.dir, 'api.sock')))
  for (const path of [bench.dir, '/etc', '/home', '/root', '/run', '/tmp', '/var', '/dev'])
    assert.equal(existsSync(join(root, path)), false, path)
  assert.throws(() => writeFileSync(join(root, 'file'), ''), { code: 'EROFS' })
  for (const kind of ['net', 'pid', 'ipc'])
    assert.notEqual(readlinkSync(`/proc/${server.pid}/ns/${kind}`), readlinkSync(`/proc/self/ns/${kind}`))
})

test('the broker answers only with a link of this class, and only about its copies', async () => {
  const key = await teacherKey('ospf')
  const otherKey = await teacherKey('other')
  const send = (message: object): Promise<string> => call(`${JSON.stringify(message)}\n`)
  const route = { kind: 'route', key, path: '/class/visit', student: '' }
  const shell = { kind: 'console', key, student: 'alice', entity: 'a', rows: 24, columns: 80 }
  assert.match(await send(route), /"class":"ospf"/)
  for (const message of [route, shell])
    for (const wrong of ['', otherKey])
      assert.match(await send({ ...message, key: wrong }), /link is not valid/)
  for (const student of ['net', violin, '../other/alice']) {
    assert.match(await send({ ...route, path: '/class/copy', student }), /does not open that copy/)
    assert.match(await send({ ...shell, student }), /does not open that copy/)
  }
  for (const method of Object.keys(methods) as Method[])
    assert.match(await send({ ...route, path: methodPath(method) }), /no such request/)
  for (const message of [{ ...shell, violin }, { ...shell, argv: ['id'] }, { kind: 'list' }])
    assert.equal(await send(message), '')
  assert.equal(await call('x'.repeat(maxCallBytes + 1)), '')
  assert.match(await send(route), /"class":"ospf"/)
})

test('the command fails when its server exits', async () => {
  process.kill(server.pid, 'SIGKILL')
  assert.deepEqual(await server.closed, [1, null])
  assert.match(server.output(), /the jailed server of the class has exited; /)
})

test('the server ends when the command is killed', async () => {
  const { command, pid } = await serve()
  command.kill('SIGKILL')
  await until(
    'the end of the server',
    async () => existsSync(`/proc/${pid}/root/proc`),
    (isThere) => !isThere
  )
})
