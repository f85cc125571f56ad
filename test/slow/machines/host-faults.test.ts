/** Hosts that refuse a system call which User-Mode Linux needs, as hardened hosts and emulated containers do. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Check } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { apply, inside, meshOf, refused } from '../../support/world.ts'

const lab = await meshOf('healthy', 'strict')
after(() => lab[Symbol.asyncDispose]())
const [healthy, strict] = lab.hosts as [LabHost, LabHost]
await strict.stopDaemon()

const failingCall = join(strict.folder, 'failing-call')
execFileSync('gcc', ['-o', failingCall, join(import.meta.dirname, 'failing-call.c')])
const callNumbers = { ptrace: 101, personality: 135 }

const oneMachine = (name: string, driver: string): string =>
  `name: ${name}\ndriver: ${driver}\nlans: { lan: { subnet: 10.9.0.0/24 } }\nhosts: { a: { lan: lan, on: strict } }\n`

const faults = [
  { call: 'ptrace', error: 'EPERM', text: /its host forbids ptrace.*; permit ptrace/ },
  { call: 'ptrace', error: 'ENOSYS', text: /its host lacks ptrace.*; run VIOLIN on Linux itself/ },
  { call: 'personality', error: 'EINVAL', text: /address randomisation.*; run VIOLIN on Linux itself/ }
] as const

for (const { call, error, text } of faults)
  test(`up and doctor name the cause on a host where ${call} fails with ${error}`, async (context) => {
    const withFault = (...args: string[]): string[] => [
      failingCall,
      String(callNumbers[call]),
      String(constants.errno[error]),
      ...strict.violinArgv(...args)
    ]
    const daemon = strict.spawn(withFault('daemon'))
    context.after(async () => {
      if (daemon.kill()) await once(daemon, 'exit')
    })
    await once(daemon.stdout as NodeJS.ReadableStream, 'data')
    await strict.violin('ping', 'healthy')

    const failed = await healthy.runViolin(['up', '-'], { input: oneMachine('virtual', 'uml') })
    refused(failed, /a did not start on strict: its host/)
    assert.match(failed.stderr.trimEnd().split('\n').at(-1) ?? '', text)
    assert.doesNotMatch(failed.stderr, /change the file/)
    await healthy.violin('down', 'virtual')

    const { stdout } = await strict.run(withFault('doctor', '--json'))
    const check = (JSON.parse(stdout).checks as Check[]).find(({ name }) => name === 'uml driver')
    assert.match(`${check?.detail}; ${check?.remedy}`, text)

    await apply(healthy, oneMachine('namespace', 'netns'))
    await inside(healthy, 'namespace/a', 'true')
    await healthy.violin('down', 'namespace')
  })
