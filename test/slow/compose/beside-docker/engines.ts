/** Plays the steps of a small Compose project under VIOLIN or under Docker. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Show } from '#api/results.ts'
import { busyboxCommands } from '#images/busybox.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { dockerArchive, type Entry, layerOf } from '../../../images/saved-image.ts'

interface Outcome {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

/** Its methods work on one project. */
export interface Engine {
  /** Compose wants `flags` before its command, and `words` after it. */
  up(flags: readonly string[], words?: readonly string[]): Promise<Outcome>
  oneOff(words: readonly string[]): Promise<Outcome>
  down(flags: readonly string[]): Promise<Outcome>
  restart(service: string): Promise<Outcome>
  exec(service: string, flags: readonly string[], argv: readonly string[]): Promise<Outcome>
  /** Returns `running`, the health, `exited STATUS`, or `none` for a service that has not started. */
  state(service: string): Promise<string>
}

/** What a project does and expects. */
export class Player {
  readonly #engine: Engine

  constructor(engine: Engine) {
    this.#engine = engine
  }

  async up(...flags: string[]): Promise<void> {
    const { status, stderr } = await this.#engine.up(flags)
    assert.equal(status, 0, stderr)
  }

  async upOnly(...words: string[]): Promise<void> {
    const { status, stderr } = await this.#engine.up([], words)
    assert.equal(status, 0, stderr)
  }

  /** Expects the status and the output of a one-off command. */
  async once(words: readonly string[], expected: string): Promise<void> {
    const { status, stdout, stderr } = await this.#engine.oneOff(words)
    assert.equal(`${status} ${stdout.trim().replaceAll(/\s+/g, ' ')}`.trim(), expected, stderr)
  }

  async upFails(): Promise<void> {
    assert.equal((await this.#engine.up([])).status, 1)
  }

  async down(): Promise<void> {
    assert.equal((await this.#engine.down([])).status, 0)
  }

  async restart(service: string): Promise<void> {
    assert.equal((await this.#engine.restart(service)).status, 0)
  }

  async run(service: string, script: string, ...flags: string[]): Promise<string> {
    const { stdout, stderr } = await this.#engine.exec(service, flags, ['sh', '-c', script])
    return (stdout + stderr).trim().replaceAll(/\s+/g, ' ')
  }

  /** Waits until a script prints these words. */
  sees(service: string, script: string, expected: string): Promise<void> {
    return becomes(() => this.run(service, script), expected)
  }

  reaches(service: string, state: string): Promise<void> {
    return becomes(() => this.#engine.state(service), state)
  }
}

async function becomes(read: () => Promise<string>, expected: string): Promise<void> {
  const end = performance.now() + 40_000
  let value = await read()
  for (; value !== expected && performance.now() < end; value = await read()) await sleep(300)
  assert.equal(value, expected)
}

export function violinEngine(
  violin: (args: readonly string[]) => Promise<Outcome>,
  { name, folder, driver }: Readonly<Record<'name' | 'folder' | 'driver', string>>
): Engine {
  return {
    up: (flags, words = []) =>
      violin(['up', ...(flags.includes('-f') ? [] : [folder]), '--driver', driver, ...flags, ...words]),
    oneOff: (words) => violin(['one-off', '-f', folder, '--driver', driver, ...words]),
    down: (flags) => violin(['down', name, '--yes', ...flags]),
    restart: (service) => violin(['restart', `${name}/${service}`]),
    exec: (service, flags, argv) => violin(['exec', '-n', ...flags, `${name}/${service}`, '--', ...argv]),
    async state(service) {
      const { entities } = JSON.parse((await violin(['show', name, '--json'])).stdout) as Show
      const {
        state = 'none',
        health = state,
        exitStatus
      } = entities.find((one) => one.name === service)?.program ?? {}
      return state === 'exited' ? `exited ${exitStatus}` : health
    }
  }
}

function run([program = '', ...args]: readonly string[], cwd?: string): Promise<Outcome> {
  return new Promise((resolve) =>
    execFile(program, args, { cwd }, (error, stdout, stderr) =>
      resolve({ status: Number(error?.code ?? 0), stdout, stderr })
    ).stdin?.end()
  )
}

const answers = ([program = '', ...args]: readonly string[]): boolean => spawnSync(program, args).status === 0

/** Returns the command of Compose; undefined: no engine of Docker answers. */
export function findCompose(): readonly string[] | undefined {
  if (!answers(['docker', 'info'])) return undefined
  return [['docker', 'compose'], ['docker-compose']].find((words) => answers([...words, 'version']))
}

export function dockerEngine(compose: readonly string[], name: string, folder: string): Engine {
  const inProject = (...args: readonly string[]) => run([...compose, '-p', name, ...args], folder)
  const format = '{{.State.Status}} {{.State.ExitCode}} {{if .State.Health}}{{.State.Health.Status}}{{end}}'
  return {
    up: (flags, words = []) => inProject(...flags, 'up', '-d', ...words),
    oneOff: (words) => inProject('run', '--rm', '-T', ...words),
    down: (flags) => inProject('--profile', '*', 'down', '--remove-orphans', ...flags),
    restart: (service) => inProject('restart', service),
    exec: (service, flags, argv) => run(['docker', 'exec', ...flags, `${name}-${service}-1`, ...argv]),
    async state(service) {
      const { stdout } = await run(['docker', 'inspect', '-f', format, `${name}-${service}-1`])
      const [state, status, health] = stdout.trim().split(' ')
      if (state === 'exited') return `exited ${status}`
      return state === 'running' || state === 'restarting' ? (health ?? state) : 'none'
    }
  }
}

const second = 1e9
const configs = {
  plain: {},
  web: {
    User: 'web',
    WorkingDir: '/home/web',
    Entrypoint: ['echo', 'entry'],
    Env: ['discovery.type=one', 'PATH=/bin:/usr/sbin:/usr/bin:/sbin:/bin']
  },
  checked: { Healthcheck: { Test: ['CMD-SHELL', 'test -e /tmp/up'], Interval: second, Retries: 6 } },
  terminal: { Env: ['TERM=vt100', 'HOSTNAME=0.0.0.0'] },
  realtime: { StopSignal: 'SIGRTMIN+3' }
}

export const imageNames: readonly string[] = Object.keys(configs).map((name) => `violin-${name}:test`)

/** Returns the archives of {@link imageNames}, all of them busybox. */
export async function imageArchives(): Promise<Uint8Array[]> {
  const text = { mode: 0o644 }
  const layer = await layerOf([
    ['bin/busybox', readFileSync(busyboxPath)],
    ...(await busyboxCommands()).flatMap((name): Entry[] =>
      name === 'busybox' ? [] : [[`bin/${name}`, '', { type: 'symlink', linkname: 'busybox' }]]
    ),
    [
      'etc/passwd',
      'root:x:0:0::/root:/bin/sh\nweb:x:1000:1001::/home/web:/bin/sh\ntwin:x:1000:50::/twin:/bin/sh\n',
      text
    ],
    ['etc/group', 'root:x:0:\nweb:x:1001:\nlogs:x:1002:web\nstaff:x:50:\n', text],
    ['etc/zone', '', { type: 'symlink', linkname: '/missing/zone' }],
    ['home/web/', '', { uid: 1000, gid: 1001 }],
    ['log/', '', { mode: 0o777 }],
    ['tmp/', '', { mode: 0o1777 }]
  ])
  return Array.fromAsync(Object.entries(configs), ([name, config]) =>
    dockerArchive({ layers: [layer], reference: `violin-${name}:test`, config })
  )
}
