/** Runs the script of a container's program with busybox, in a folder instead of a machine. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ImageConfig } from '#images/container/format.ts'
import { programOf } from '#images/container/program.ts'
import { programScript } from '#slice/machines/program-script.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { needs } from '../../support/abilities.ts'
import { launcherFile } from '#slice/machines/launch.ts'

const options = { ...needs('the guest system'), timeout: 60_000 }
const commands = ['sh', 'usleep', 'mkdir', 'awk', 'start-stop-daemon', 'sleep', 'setsid', 'date']

/** Returns functions that start and stop the program, and return the printed warnings and the program's log. */
function machine(
  context: TestContext,
  config: ImageConfig['config']
): Record<'start' | 'stop', () => string[]> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-program-'))
  context.after(() => rmSync(folder, { recursive: true, force: true }))
  mkdirSync(join(folder, 'bin'))
  for (const command of commands) symlinkSync(busyboxPath, join(folder, 'bin', command))
  const program = programOf({ os: 'linux', architecture: 'amd64', rootfs: { diff_ids: [] }, config })
  const launcher = launcherFile({ driver: 'uml' })
  writeFileSync(join(folder, 'launch'), launcher.data, { mode: launcher.mode })
  const script = programScript({ driver: 'uml', image: { hash: '0' }, env: {} } as SpecEntity, program)
    .replaceAll('/usr/lib/violin/bin', join(folder, 'bin'))
    .replaceAll('/run/violin', folder)
    .replaceAll(launcher.path, join(folder, 'launch'))
    .replace('/proc/sys/net/ipv4/ip_unprivileged_port_start', '/dev/null')
  writeFileSync(join(folder, 'program'), script, { mode: 0o755 })
  const run = (...verb: string[]): string[] => {
    const { stdout, stderr, status } = spawnSync(busyboxPath, ['sh', join(folder, 'program'), ...verb], {
      env: { PATH: '/usr/bin:/bin', ...program.env },
      encoding: 'utf8'
    })
    assert.deepEqual([status, stderr], [0, ''])
    return [stdout.trim(), readFileSync(join(folder, 'output.program'), 'utf8').trim()]
  }
  return { start: () => run(), stop: () => run('stop') }
}

test('a program runs in its folder with its variables until it gets its stop signal', options, (t) => {
  const script = 'echo "$PWD $A"; trap "echo end; exit" USR1; while :; do sleep 0.05; done'
  const settings = { Env: ['A=b  c'], WorkingDir: '/usr/lib', StopSignal: 'SIGUSR1' }
  const { start, stop } = machine(t, { Entrypoint: ['/bin/sh', '-c'], Cmd: [script], ...settings })
  assert.equal(start()[0], '')
  assert.equal(stop()[1], '/usr/lib b  c\nend')
})

test('a missing program is named in its output', options, (t) => {
  assert.deepEqual(machine(t, { Cmd: ['/no/such'] }).start(), ['', '/no/such: not found'])
})
