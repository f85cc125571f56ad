/** Firewall tables and devices that end with the daemon, even if it is killed. */
import type { ChildProcessByStdio } from 'node:child_process'
import { release } from 'node:os'
import type { Readable, Writable } from 'node:stream'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { exitTableOf } from '#core/doors/exit-rules.ts'
import { forwardTableOf } from '#core/doors/forward-rules.ts'
import { lacksOwnedTables } from '#core/doors/jetway-rules.ts'
import { whenEnded } from '#process/children.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { openRouteSocketIn } from '#syscalls/jails/in-network.ts'
import { linkDeletion } from '#syscalls/jails/rtnetlink.ts'
import { close } from '#syscalls/libc.ts'
import type { Door } from './door.ts'
import { commandMs, maxBytes } from './tools.ts'

/**
 * Script that runs nft, which owns a table. When nft exits, the script removes the interface, its further tables and the tracked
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
${programPath('nft')} delete table inet "${forwardTableOf('${1}')}"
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
    this.ended = whenEnded(this.#keeper).then(() => {
      this.#hasEnded = true
      this.#onOutput?.()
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
        doctorRemedy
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
  // The keeper writes a prepared request to a netlink socket of the namespace. A program that enters the user namespace of
  // an ordinary user would lose its capabilities there.
  const script = `trap '' HUP INT TERM; read -r line; printf "$1"`
  const request = Array.from(linkDeletion(device), (byte) => `\\${byte.toString(8)}`).join('')
  using descriptors = new DisposableStack()
  const socket = descriptors.adopt(openRouteSocketIn(namespace), close)
  // Detached, so that signals of the terminal or the process group do not end it.
  const keeper = spawn(busyboxPath, ['sh', '-c', script, 'sh', request], {
    stdio: ['pipe', socket, 'ignore'],
    detached: true,
    cwd: '/'
  }) as ChildProcessByStdio<Writable, null, null>
  keeper.stdin.on('error', () => undefined)
  const ended = whenEnded(keeper)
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
