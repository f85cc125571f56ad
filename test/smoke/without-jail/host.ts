/** A host of a scenario. The working folder has the installation and the folders of all hosts. */
import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { findProcess, readProc } from '#process/process-id.ts'

process.umask(0o077)
const node = resolve('node')
let nextPort = 5000

interface Command extends Disposable {
  readonly output: () => string
  type(text: string): void
}

export class Host {
  readonly #program: readonly string[]

  /** Runs `init` or `join`, and starts the daemon. */
  constructor(name: string, ...command: readonly string[]) {
    this.#program = [resolve('dist/violin.js'), '--dir', resolve(name)]
    this.run(...command, '--name', name, '--listen', `/ip4/127.0.0.1/tcp/${nextPort++}`)
    this.run('daemon', '--detach')
  }

  try(...args: readonly string[]): { status: number | null; stdout: string; stderr: string } {
    return spawnSync(node, [...this.#program, ...args], { encoding: 'utf8' })
  }

  start(...args: readonly string[]): Command {
    return follow(spawn(node, [...this.#program, ...args]))
  }

  startInTerminal(...args: readonly string[]): Command {
    const line = [node, ...this.#program, ...args].map((word) => quote(word)).join(' ')
    return follow(spawn('script', ['-qc', line, '/dev/null']))
  }

  /** Returns both outputs of a command that must succeed. */
  run(...args: readonly string[]): string {
    const { status, stdout, stderr } = this.try(...args)
    assert.equal(status, 0, stdout + stderr)
    return stdout + stderr
  }

  /** Returns the error of a command that must fail with one line. */
  refusal(...args: readonly string[]): string {
    const { status, stderr } = this.try(...args)
    assert.notEqual(status, 0)
    // A command that takes two seconds also prints its progress.
    assert.match(stderr, /^(.* \(\d+ s\)\n)*violin: .*\n$/)
    return stderr
  }

  exec(machine: string, script: string): string {
    return this.run('exec', '-n', machine, '--', 'sh', '-c', script)
  }
}

/** Writes a topology with these machines on one vLAN, and returns its file. */
export function topology(name: string, machines: Readonly<Record<string, object>>): string {
  const hosts = Object.entries(machines).map(([one, settings]) => [one, { lan: 'lan', ...settings }] as const)
  const lans = { lan: { subnet: '10.0.0.0/24' } }
  writeFileSync(`${name}.yaml`, JSON.stringify({ name, lans, hosts: Object.fromEntries(hosts) }))
  return `${name}.yaml`
}

/** Returns the living processes of other users than root, which are those of slices and machines. */
export function unprivilegedProcesses(): { pid: number; command: string }[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && findProcess(pid) !== null)
    .filter((pid) => (statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid ?? 0) !== 0)
    .map((pid) => ({ pid, command: readProc(pid, 'cmdline') ?? '' }))
}

function follow(child: ChildProcessWithoutNullStreams): Command {
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString('latin1')))
  return {
    output: () => output,
    type: (text) => child.stdin.write(text),
    [Symbol.dispose]: () => child.kill()
  }
}
