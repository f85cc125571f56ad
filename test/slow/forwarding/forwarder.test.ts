import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { HostKey, LanKey, Mac } from '#core/base/ids.ts'
import type { Report } from '#slice/forwarder/base/contract.ts'
import { startForwarder } from '#slice/forwarder-client/forwarder.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { needs } from '../../support/abilities.ts'
import { recordTime } from '../../support/time-limits.ts'

const fixedRole = new URL('./fixed-role-worker.ts', import.meta.url)
const self = '00112233aabbccdd' as HostKey
const lan = 7 as LanKey
const ip = (...args: string[]): string => execFileSync('ip', args, { encoding: 'utf8' })

test('a process with a blocked forwarder can exit', async () => {
  const program = fileURLToPath(new URL('./exits.ts', import.meta.url))
  const run = promisify(execFile)(process.execPath, [program], { timeout: 20_000 })
  await assert.rejects(run, { code: 42 })
})

test('a command wakes a blocked worker', async () => {
  const { promise, resolve } = Promise.withResolvers<number>()
  let requestedAt = 0
  await using forwarder = startForwarder({
    self,
    udpFd: -1,
    program: fixedRole,
    onFailed: (error) => assert.fail(error),
    onReport: (report) => {
      if (report.kind === 'ready') {
        requestedAt = performance.now()
        forwarder.post({ kind: 'status', id: 5 })
      }
      if (report.kind === 'status' && report.id === 5) resolve(performance.now() - requestedAt)
    }
  })
  recordTime('command to a blocked forwarder', await promise, 500)
})

test('reports a port that cannot be opened, and continues', async () => {
  const { promise, resolve } = Promise.withResolvers<Report>()
  await using forwarder = startForwarder({
    self,
    udpFd: -1,
    program: fixedRole,
    onFailed: (error) => assert.fail(error),
    onReport: (report) => {
      if (report.kind === 'port') resolve(report)
    }
  })
  forwarder.post({ kind: 'lan', lan, candidates: [self], members: [self] })
  const source = { kind: 'tap', fd: 999_999 } as const
  forwarder.post({ kind: 'port', port: 3, lan, mac: '02:00:00:00:00:01' as Mac, source, link: null })
  const report = await promise
  assert.ok(report.kind === 'port' && report.port === 3 && !report.up)
  assert.match(report.reason, /EBADF/)
})

test(
  'delays many frames at a time in each direction',
  { ...needs('TAP devices'), timeout: 60_000 },
  async () => {
    const names = ['a', 'b'].map((end) => `vb-delay-${process.pid}-${end}`)
    try {
      for (const name of names) ip('netns', 'add', name)
      const taps = names.map((name, index) =>
        inNetworkNamespace(`/run/netns/${name}`, () => {
          const fd = openTap('eth0')
          configureInterface('eth0', { mac: `02:00:00:00:00:0${index + 1}`, up: true })
          return fd
        })
      )
      for (const [index, name] of names.entries())
        ip('-n', name, 'addr', 'add', `192.168.9.${index + 1}/24`, 'dev', 'eth0')
      await using forwarder = startForwarder({
        self,
        udpFd: -1,
        onFailed: (error) => assert.fail(error),
        onReport: () => undefined
      })
      forwarder.post({ kind: 'lan', lan, candidates: [self], members: [self] })
      for (const [index, fd] of taps.entries()) {
        const mac = `02:00:00:00:00:0${index + 1}` as Mac
        const link = { delayMs: index === 0 ? 10 : 5 }
        forwarder.post({ kind: 'port', port: index, lan, mac, source: { kind: 'tap', fd }, link })
      }
      const ping = async (...how: string[]): Promise<string> => {
        const argv = ['netns', 'exec', names[0] as string, 'ping', '-q', ...how, '192.168.9.2']
        return (await promisify(execFile)('ip', argv)).stdout
      }
      // The real election: a host without trunks is its own switch as soon as its worker runs.
      await ping('-c', '1', '-w', '20')
      const output = await ping('-c', '100', '-i', '0.004', '-W', '2')
      assert.match(output, / 0% packet loss/)
      const shortest = Number(/= ([\d.]+)\//.exec(output)?.[1])
      // 10 in, 5 out, and the same back.
      assert.ok(shortest >= 30, `${shortest} ms`)
      recordTime('round trip of ports with delays of 10 and 5 ms', shortest, 33)
    } finally {
      for (const name of names) ip('netns', 'del', name)
    }
  }
)
