import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { PassThrough, Duplex } from 'node:stream'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import { Agent } from '#slice/machines/virtual/agent.ts'
import { entityArchive } from '#slice/machines/virtual/archive.ts'
import { encodeSize, encodeTelnet, TelnetDecoder } from '#slice/machines/virtual/telnet.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { needs } from '../../../support/abilities.ts'
import { specEntity } from '../../../core/topologies.ts'

const withBusybox = needs('the guest system')

function listing(change: Partial<SpecEntity>): string[] {
  const archive = entityArchive({
    entity: specEntity('h1', { driver: 'uml', ...change }),
    macs: new Map(),
    names: [],
    program: null
  })
  const text = execFileSync(busyboxPath, ['cpio', '-t', '-v', '--quiet'], {
    input: archive
  }).toString()
  return text.split('\n')
}

function file(path: string): EntityFile {
  return { path, mode: 0o640, data: Buffer.from('x') }
}

test(
  'writes files with their modes, creates missing folders, and follows links of the image',
  withBusybox,
  () => {
    const lines = listing({ files: [file('/opt/a/b'), file('/usr/sbin/tool'), file('/etc/motd')] })
    assert.ok(lines.some((line) => /^-rw-r----- .* opt\/a\/b$/.test(line)))
    assert.ok(lines.some((line) => /^drwxr-xr-x .* opt\/a$/.test(line)))
    assert.ok(lines.some((line) => line.endsWith(' bin/tool')))
    assert.ok(!lines.some((line) => / (etc|usr\/sbin|bin)$/.test(line)))
  }
)

test('rejects files in hidden folders and with invalid paths', () => {
  for (const path of [
    '/proc/x',
    '/sys/y',
    '/dev/z',
    '/etc/../proc/x',
    '/etc',
    '/sbin',
    'etc/x',
    '/',
    '/a\0b'
  ])
    assert.throws(
      () => listing({ files: [file(path)] }),
      (error: unknown) => error instanceof ViolinError && error.code === 'refused'
    )
})

test('omits variables whose names a shell cannot have, and accepts any value', withBusybox, () => {
  assert.deepEqual(listing({ env: { 'A;reboot': '1' } }), listing({}))
  assert.ok(listing({ env: { A: `'"$(reboot)\n` } }).length > 0)
})

/** src/guest/login ends each output with these bytes. Until then, the decoder withholds a last byte that may begin them. */
const endMark = [254, 249, 252, 245, 253, 247, 251, 246]

test('decodes encoded telnet input, however it is split', async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 200, size: 'max' }),
      fc.integer({ min: 1, max: 7 }),
      (bytes, step) => {
        const doubled = [...encodeTelnet(bytes.filter((byte) => byte !== 13))]
        const negotiation = [255, 253, 1, 255, 250, 31, 0, 80, 255, 240]
        const wire = Uint8Array.from([...negotiation, ...doubled, ...encodeSize(24, 80), ...endMark])
        const decoder = new TelnetDecoder()
        const out: number[] = []
        for (let at = 0; at < wire.length; at += step) out.push(...decoder.push(wire.subarray(at, at + step)))
        assert.deepEqual(out, [...bytes.filter((byte) => byte !== 13)])
        assert.ok(decoder.hasEnded)
      }
    ),
    {
      examples: [
        [Uint8Array.of(254), 1],
        [Uint8Array.of(254, 249, 254), 2]
      ]
    }
  )
})

function agentOn(): { agent: Agent; output: string[]; guest: Duplex; sent: () => string } {
  const toGuest = new PassThrough()
  const fromGuest = new PassThrough()
  const output: string[] = []
  const agent = new Agent(Duplex.from({ readable: fromGuest, writable: toGuest } as never), {
    up: () => output.push('up'),
    ready: () => output.push('ready'),
    failed: (reason) => output.push(`failed ${reason}`),
    started: (session) => output.push(`started ${session}`),
    exit: (session, status) => output.push(`exit ${session} ${status}`),
    disconnected: () => output.push('lost')
  })
  const guest = Duplex.from({ readable: toGuest, writable: fromGuest } as never)
  let text = ''
  guest.on('data', (chunk: Buffer) => (text += chunk.toString()))
  return { agent, output, guest, sent: () => text }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(() => setImmediate(resolve)))

test('an invalid or endless line from the guest disconnects its agent once', async () => {
  for (const hostile of ['up\nwhat?\nready\n', `up\n${'x'.repeat(5000)}`]) {
    const { output, guest } = agentOn()
    guest.write(hostile)
    await turn()
    guest.write('\nready\nready\n')
    await turn()
    assert.deepEqual(output.slice(0, 2), ['up', 'lost'])
    assert.ok(!output.includes('ready') && output.filter((word) => word === 'lost').length === 1)
  }
})

test('arbitrary bytes from the guest neither throw nor give an invalid exit status', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 20 }), async (chunks) => {
      const { output, guest } = agentOn()
      for (const chunk of chunks) if (!guest.destroyed) guest.write(chunk)
      guest.write('exit s1 99999\n')
      await turn()
      for (const line of output)
        if (line.startsWith('exit')) assert.match(line, /^exit \S* (\d{1,2}|1\d\d|2[0-5]\d)$/)
    })
  )
})

test('sends nothing while the guest has not confirmed a change', async () => {
  const { agent, guest, sent } = agentOn()
  const done = agent.change('sync\n')
  agent.signal('s1', 'HUP')
  await turn()
  assert.equal(sent(), 'change 5\nsync\n')
  guest.write('taken 0\n')
  await done
  await turn()
  assert.equal(sent(), 'change 5\nsync\nsignal s1 HUP\n')
})
