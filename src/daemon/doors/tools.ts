/** Runs programs that set up interfaces and packet filters: iproute2, nftables, conntrack. */
import type { ChildProcessByStdio } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { release } from 'node:os'
import type { Readable, Writable } from 'node:stream'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { exitTableOf } from '#core/doors/exit-rules.ts'
import { lacksOwnedTables } from '#core/doors/jetway-rules.ts'
import { programPath } from '#process/programs.ts'
import { run as runTool, spawn } from '#process/spawn.ts'
import type { Door } from './door.ts'
import { inNetworkNamespaceFd } from '#syscalls/netns.ts'

/** Time limit of these programs, which all finish quickly. */
const commandMs = 10_000
const maxBytes: number = 8 * 1024 * 1024

/** Returns a path by which other programs can open a network namespace that this process has open. */
export function namespacePath(namespace: number): string {
  return `/proc/${process.pid}/fd/${namespace}`
}

/** Runs `ip` with one command per line, in a network namespace (default: this host's). Throws ViolinError. */
export async function ip(
  commands: readonly string[],
  namespace: number | null = null,
  family?: '-4' | '-6'
): Promise<void> {
  await runBatch(
    [programPath('ip'), ...(family === undefined ? [] : [family]), '-batch', '-'],
    commands,
    namespace
  )
}

/** Returns the output of `ip -json`. Throws ViolinError. */
export async function ipJson(...args: readonly string[]): Promise<unknown> {
  const text = await run([programPath('ip'), '-json', ...args])
  return text.trim() === '' ? [] : (JSON.parse(text) as unknown)
}

const ruleRows = z.array(z.object({ priority: z.number(), protocol: z.string().optional() }))

/** Returns the priority of each routing rule with a protocol number. Throws ViolinError. */
export async function routingRulePriorities(family: '-4' | '-6', protocol: number): Promise<number[]> {
  const rows = ruleRows.parse(await ipJson('-details', '-Numeric', family, 'rule', 'show'))
  return rows.flatMap((row) => (row.protocol === `${protocol}` ? row.priority : []))
}

/** Loads rules, all or none, that last as long as their namespace (default: this host's). Throws ViolinError. */
export async function nft(commands: readonly string[], namespace: number | null = null): Promise<void> {
  await runBatch([programPath('nft'), '-f', '-'], commands, namespace)
}

/** Returns whether a chain of a table of the family `inet` exists and has a rule. */
export async function hasRules(table: string, chain: string): Promise<boolean> {
  const text = await run([programPath('nft'), '-j', 'list', 'chain', 'inet', table, chain]).catch(() => '')
  return text.includes('"rule"')
}

/** Removes a table of the family `inet` if it exists. Throws ViolinError. */
export function deleteTable(table: string): Promise<void> {
  return nft([`add table inet ${table}`, `delete table inet ${table}`])
}

const counterRows = z.object({
  nftables: z.array(z.object({ counter: z.object({ name: z.string(), packets: z.number() }).optional() }))
})

/** Returns the packets counted by a table, by counter name; `table` includes the family. Throws ViolinError. */
export async function nftCounters(table: string): Promise<ReadonlyMap<string, number>> {
  const text = await run([programPath('nft'), '-j', 'list', 'counters', 'table', ...table.split(' ')])
  const rows = counterRows.parse(JSON.parse(text)).nftables
  return new Map(
    rows.flatMap(({ counter }) => (counter === undefined ? [] : [[counter.name, counter.packets]]))
  )
}

/** Traces packets in this host's firewall until the signal aborts; calls `onOutput` with all text so far. */
export async function traceNft(onOutput: (text: string) => void, signal: AbortSignal): Promise<void> {
  const monitor = spawn(programPath('nft'), ['monitor', 'trace'], {
    stdio: ['ignore', 'pipe', 'ignore'],
    cwd: '/'
  })
  let text = ''
  monitor.stdout.on('data', (chunk: Buffer) => {
    text = (text + chunk.toString()).slice(-maxBytes)
    onOutput(text)
  })
  const end = (): void => void monitor.kill('SIGKILL')
  signal.addEventListener('abort', end, { once: true })
  if (signal.aborted) end()
  await new Promise<void>((resolve) => {
    monitor.once('error', () => resolve())
    monitor.once('exit', () => resolve())
  })
  signal.removeEventListener('abort', end)
}

/**
 * Sets a parameter of a network stack, such as `ipv4/ip_forward`. Ignores missing stacks; throws other errors of
 * open(2).
 */
export function setSysctl(name: string, value: string, namespace: number | null = null): void {
  // /proc/sys/net contains the parameters of the calling process's own network namespace.
  const write = (): void => {
    if (existsSync(`/proc/sys/net/${name.split('/')[0]}`)) writeFileSync(`/proc/sys/net/${name}`, value)
  }
  if (namespace === null) write()
  else inNetworkNamespaceFd(namespace, write)
}

async function runBatch(
  argv: readonly string[],
  lines: readonly string[],
  namespace: number | null
): Promise<void> {
  await runIn(namespace, argv, `${lines.join('\n')}\n`)
}

/** Runs a program in a network namespace (null: this host's), and returns its output. Throws ViolinError. */
export function runIn(namespace: number | null, argv: readonly string[], input = ''): Promise<string> {
  const enter = namespace === null ? [] : [programPath('nsenter'), `--net=${namespacePath(namespace)}`, '--']
  return run([...enter, ...argv], input)
}

/** Runs a program to its end and returns its output. Throws ViolinError `internal`, `tool-missing`. */
async function run(argv: readonly string[], input = ''): Promise<string> {
  const [program, ...args] = argv as [string, ...string[]]
  try {
    return await runTool(program, args, { input, timeoutMs: commandMs })
  } catch (error: unknown) {
    throw toolError(argv, error as ToolError)
  }
}

type ToolError = Error & {
  readonly code?: string | number
  readonly signal?: string
  readonly stderr?: string
}

function toolError(argv: readonly string[], error: ToolError): ViolinError {
  const output =
    (error.stderr ?? '').trim().split('\n')[0] || `exited with ${error.signal ?? `status ${error.code}`}`
  return new ViolinError('internal', `${argv.join(' ')}: ${output}`, 'run `violin doctor`')
}

/**
 * Script that runs nft, which owns a table. When nft exits, the script removes the interface, its table as an exit and the tracked
 * flows, even if the daemon was killed. Its arguments are the interface and the addresses of the flows. conntrack can stop at a flow
 * that has just expired, so the script repeats it until none is left. The shell reports a killed nft on its output, which has no
 * reader after the daemon's end; so it ignores SIGPIPE.
 */
const keeperScript = (cleanup: readonly string[]): string => `trap '' HUP INT PIPE TERM
${programPath('nft')} -i 2>&1
exec >/dev/null 2>&1
${programPath('ip')} link del "$1"
${cleanup.map((command) => `${programPath('ip')} ${command}`).join('\n')}
${programPath('nft')} delete table inet "${exitTableOf('${1}')}"
shift
for source; do
  for attempt in 1 2 3 4 5; do
    ${programPath('conntrack')} -D -s "$source"
    [ -n "$(${programPath('conntrack')} -L -s "$source")" ] || break
  done
done`

type Keeper = ChildProcessByStdio<Writable, Readable, null>

export interface TableOptions {
  /** Family and name, `inet violin_x`. */
  readonly table: string
  readonly rules: readonly string[]
  /** Interface to remove with the table. */
  readonly device: string
  /** Source addresses whose tracked flows are deleted with the table. */
  readonly sources: readonly string[]
  /** Commands for ip(8) that run after the removal of the interface. They are part of a shell script. */
  readonly cleanup?: readonly string[]
  /** Descriptors that the keeper has open until it exits. */
  readonly inherited?: readonly number[]
}

/**
 * A firewall table of this host that belongs to a separate process, the keeper (nftables: `flags owner`). The keeper
 * exits when this process exits, because it reads its input from this process. Then the kernel removes the table, and
 * the keeper's shell removes the interface and the flows. A lease (lease.ts) delays this.
 */
export class OwnedTable {
  /** Includes the family. */
  readonly name: string
  readonly #keeper: Keeper
  /** Resolves when the table, its interface and its flows are removed. */
  readonly ended: Promise<void>
  #output = ''
  #onOutput: (() => void) | null = null
  #hasEnded = false
  #isClosed = false

  private constructor({ table, device, sources, cleanup = [], inherited = [] }: TableOptions) {
    this.name = table
    // Detached, so that signals of the terminal or the process group do not end it.
    this.#keeper = spawn(programPath('sh'), ['-c', `${keeperScript(cleanup)}\n`, 'sh', device, ...sources], {
      stdio: ['pipe', 'pipe', 'ignore', ...inherited],
      detached: true,
      cwd: '/'
    }) as Keeper
    this.#keeper.stdin.on('error', () => undefined)
    this.ended = new Promise((resolve) => {
      const end = (): void => {
        this.#hasEnded = true
        this.#onOutput?.()
        resolve()
      }
      this.#keeper.once('error', end)
      this.#keeper.once('exit', end)
    })
    this.#keeper.stdout.on('data', (chunk: Buffer) => {
      this.#output = (this.#output + chunk.toString()).slice(-maxBytes)
      this.#onOutput?.()
    })
  }

  /** Creates a table with its rules. Throws ViolinError `internal`, `tool-missing`. */
  static async open(options: TableOptions): Promise<OwnedTable> {
    const table = new OwnedTable(options)
    try {
      await table.load(options.rules)
      return table
    } catch (error: unknown) {
      await table.close()
      // The version alone does not decide, because distributions add features to old kernels.
      if (!lacksOwnedTables(release())) throw error
      // Without an owner, `nft flush ruleset` would remove the rules that protect the host while the door stays open.
      throw new ViolinError(
        'kernel-feature-missing',
        `jetways and attached hosts need Linux 5.12 or later, and this host has ${release()}`,
        'upgrade its kernel, or use a jetway of `mode: ports`',
        { cause: error }
      )
    }
  }

  /** The keeper's input. The keeper runs as long as any process has it open. */
  get input(): Writable {
    return this.#keeper.stdin
  }

  /** The keeper's process id. */
  get pid(): number | undefined {
    return this.#keeper.pid
  }

  /** Runs commands. Throws ViolinError `internal` with the message of nft. */
  async load(rules: readonly string[]): Promise<void> {
    this.#output = ''
    // nft answers the last command after it has executed all others.
    this.#keeper.stdin.write(`${[...rules, `list table ${this.name}`].join('\n')}\n`)
    const deadline = AbortSignal.timeout(commandMs)
    while (!this.#hasEnded && !deadline.aborted && !/^}$|^Error: .*\n/m.test(this.#output)) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onOutput = resolve
      deadline.addEventListener('abort', () => resolve(), { once: true })
      await promise
    }
    this.#onOutput = null
    const error = /^Error: .*$/m.exec(this.#output)?.[0]
    if (error !== undefined || this.#hasEnded || deadline.aborted)
      throw new ViolinError(
        'internal',
        `nft rejected the rules of ${this.name}: ${error ?? 'no answer'}`,
        'run `violin doctor`'
      )
  }

  /** Stops the keeper; resolves when the table, its interface and its flows are removed. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#keeper.stdin.end()
    await this.ended
  }

  /** Returns the part of a door that depends on this table: the door is open as long as the table exists. */
  asDoor(): Pick<Door, 'broken' | 'close'> {
    const broken = new Promise<string>((resolve) => {
      void this.ended.then(
        () => this.#isClosed || resolve('the process that holds its firewall rules exited')
      )
    })
    return { broken, close: () => this.close() }
  }
}

/**
 * Deletes an interface of a network namespace when the result is closed or this process ends, even if it is killed. A
 * slice that has the interface's TAP open would otherwise keep it.
 */
export function deleteOnExit(device: string, namespace: number): Pick<Door, 'broken' | 'close'> {
  const script = `trap '' HUP INT TERM; read -r line; exec ${programPath('ip')} link delete "$1"`
  const enter = [`--net=${namespacePath(namespace)}`, '--', programPath('sh'), '-c', script, 'sh', device]
  // Detached, so that signals of the terminal or the process group do not end it.
  const keeper = spawn(programPath('nsenter'), enter, {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
    cwd: '/'
  })
  keeper.stdin.on('error', () => undefined)
  const ended = new Promise<void>((resolve) => {
    keeper.once('error', () => resolve())
    keeper.once('exit', () => resolve())
  })
  let isClosed = false
  return {
    broken: new Promise((resolve) => {
      void ended.then(() => isClosed || resolve('the process that removes its interface exited'))
    }),
    async close() {
      isClosed = true
      keeper.stdin.end()
      await ended
    }
  }
}

/** Objects that `ip monitor` can watch. */
const monitors = {
  routes: ['-4', 'monitor', 'route', 'address'],
  addresses: ['-4', 'monitor', 'address', 'link'],
  interfaces: ['monitor', 'address', 'link', 'route'],
  routing: ['-4', 'monitor', 'route', 'rule'],
  links: ['monitor', 'link']
} as const

/** Calls `onChange` at every change on this host, and `onFailure` when the monitor fails. */
export function monitorNetwork(
  what: keyof typeof monitors,
  onChange: () => void,
  onFailure: () => void
): { close(): void } {
  const monitor = spawn(programPath('ip'), monitors[what], {
    stdio: ['ignore', 'pipe', 'ignore'],
    cwd: '/'
  })
  let isClosed = false
  const end = (): void => {
    if (!isClosed) onFailure()
  }
  monitor.stdout.on('data', onChange)
  monitor.once('error', end)
  monitor.once('exit', end)
  return {
    close() {
      isClosed = true
      monitor.kill('SIGKILL')
    }
  }
}
