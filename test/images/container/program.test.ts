import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ContainerSettings } from '#core/spec/words.ts'
import type { ImageConfig } from '#images/container/format.ts'
import {
  type ImageProgram,
  isInit,
  parseProgram,
  programOf,
  withSettings
} from '#images/container/program.ts'
import { unsupportedBy } from '#images/container/unsupported.ts'

const programFor = (config: ImageConfig['config']): ImageProgram =>
  programOf({ os: 'linux', architecture: 'amd64', rootfs: { diff_ids: [] }, config })

test('a program keeps the settings of its image', () => {
  const program = programFor({
    Env: ['A=b=c', 'a-b=1', 'EMPTY'],
    Entrypoint: ['/start'],
    Cmd: ['a b'],
    WorkingDir: 'srv',
    User: '1000:web',
    StopSignal: 'sigquit',
    Volumes: { '/data': {} },
    ExposedPorts: { '80/tcp': {} },
    Healthcheck: { Test: ['CMD-SHELL', 'exit 0'], Interval: 5e9, Retries: 2, StartPeriod: 1e9 }
  })
  assert.deepEqual(program, {
    env: { A: 'b=c', 'a-b': '1', EMPTY: '' },
    argv: ['/start', 'a b'],
    entrypointWords: 1,
    hasInitFiles: true,
    folder: '/srv',
    user: '1000:web',
    stopSignal: 'QUIT',
    volumes: ['/data'],
    ports: ['80/tcp'],
    health: {
      argv: ['/bin/sh', '-c', 'exit 0'],
      timeoutSeconds: 30,
      limitSeconds: 11,
      timings: { interval: '5000ms', retries: 2, startInterval: '0ms', startPeriod: '1000ms', timeout: '0ms' }
    }
  })
  assert.deepEqual(parseProgram(JSON.stringify(program)), program)
  for (const user of ['', 'root', '0', '0:0', 'root:root']) assert.equal(programFor({ User: user }).user, '')
  assert.equal(programFor({ Healthcheck: { Test: ['NONE'] }, StopSignal: 'x; reboot' }).health, null)
  assert.equal(programFor({ StopSignal: 'x; reboot' }).stopSignal, 'TERM')
})

test('an entity replaces the program and the user of its image as `docker run` does', () => {
  const program = programFor({ Entrypoint: ['/start'], Cmd: ['a', 'b'], User: 'web' })
  const argvWith = (settings: ContainerSettings): readonly string[] => withSettings(program, settings).argv
  assert.deepEqual(withSettings(program, { services: 'none' }), program)
  assert.deepEqual(argvWith({ command: ['c'] }), ['/start', 'c'])
  assert.deepEqual(argvWith({ entrypoint: ['sh'] }), ['sh'])
  assert.deepEqual(argvWith({ entrypoint: ['sh', '-c'], command: ['ls'] }), ['sh', '-c', 'ls'])
  assert.equal(withSettings(program, { user: '0' }).user, '')
})

test('names what a driver cannot give to a program', () => {
  const web = programFor({ Entrypoint: ['/start'], User: 'web' })
  assert.deepEqual(unsupportedBy('uml', web), [])
  assert.match(unsupportedBy('netns', web).join(), /runs as root, not as web/)
  const system = programFor({ Cmd: ['/lib/systemd/systemd'] })
  assert.match(unsupportedBy('netns', system).join(), /not the first process; use `driver: uml`$/)
  assert.deepEqual(unsupportedBy('netns', system, 'program'), [])
  assert.deepEqual(unsupportedBy('uml', system, 'init'), [])
  const { hasInitFiles: _, ...stored } = system
  assert.match(unsupportedBy('uml', parseProgram(JSON.stringify(stored))).join(), /pull the image again$/)
})

test('recognizes an init by its path', () => {
  const inits = [
    ...['/sbin/init', 'init', '/init', '/usr/lib/systemd/systemd', '/sbin/openrc-init'].map((one) => [one]),
    ['/bin/busybox', 'init'],
    ['/bin/sh', '-c', 'exec /sbin/init --log-level=err'],
    ['/usr/local/bin/entrypoint', '/sbin/init']
  ]
  for (const argv of inits) assert.ok(isInit({ argv }), argv.join(' '))
  const others = [
    [],
    ['/app/init'],
    ['terraform', 'init'],
    ['/entrypoint.sh', 'init'],
    ['sh', '-c', 'ls /init']
  ]
  for (const argv of others) assert.ok(!isInit({ argv }), argv.join(' '))
})
