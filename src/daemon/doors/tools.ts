/** Runs programs that set up interfaces and packet filters: iproute2, nftables, conntrack. */
import { addAbortListener } from 'node:events'
import { accessSync, closeSync, constants, existsSync, writeFileSync } from 'node:fs'
import * as z from 'zod'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { whenEnded } from '#process/children.ts'
import { programPath } from '#process/programs.ts'
import { run as runTool, spawn } from '#process/spawn.ts'
import { inNetworkNamespaceFd } from '#syscalls/netns.ts'
import { openUserNamespace } from '#syscalls/namespace-owner.ts'

/** Time limit of these programs, which all finish quickly. */
export const commandMs = 10_000
export const maxBytes: number = 8 * 1024 * 1024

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

const ruleRows = z.array(
  z.object({
    priority: z.number(),
    src: z.string().optional(),
    srclen: z.number().optional(),
    dst: z.string().optional(),
    dstlen: z.number().optional(),
    protocol: z.string().optional()
  })
)

/** Returns the routing rules with a protocol number. Throws ViolinError. */
export async function loadedRoutingRules(
  family: '-4' | '-6',
  protocol: number
): Promise<{ readonly priority: number; readonly from: string; readonly to: string }[]> {
  const rows = ruleRows.parse(await ipJson('-details', '-Numeric', family, 'rule', 'show'))
  return rows.flatMap((row) =>
    row.protocol === `${protocol}`
      ? {
          priority: row.priority,
          from: `${row.src}/${row.srclen ?? 32}`,
          to: `${row.dst}/${row.dstlen ?? 32}`
        }
      : []
  )
}

/** Loads rules, all or none, that last as long as their namespace (default: this host's). Throws ViolinError. */
export async function nft(commands: readonly string[], namespace: number | null = null): Promise<void> {
  await runBatch([programPath('nft'), '-f', '-'], commands, namespace)
}

/** Returns whether a chain of a table of the family `inet` exists and has a rule. */
export async function hasRules(table: string, chain: string): Promise<boolean> {
  return (await listChain(table, chain)).includes('"rule"')
}

/** Returns the bytes of the first counter in such a chain; 0: it has none. */
export async function countedBytes(
  table: string,
  chain: string,
  namespace: number | null = null
): Promise<number> {
  return Number(/"bytes": *(\d+)/.exec(await listChain(table, chain, namespace))?.[1] ?? 0)
}

function listChain(table: string, chain: string, namespace: number | null = null): Promise<string> {
  return runIn(namespace, [programPath('nft'), '-j', 'list', 'chain', 'inet', table, chain]).catch(() => '')
}

/** Removes a table of the family `inet` if it exists. Throws ViolinError. */
export function deleteTable(table: string): Promise<void> {
  return nft(deleteTableCommands(table))
}

export function deleteTableCommands(table: string): string[] {
  return [`add table inet ${table}`, `delete table inet ${table}`]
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
  using _listener = addAbortListener(signal, () => monitor.kill('SIGKILL'))
  await whenEnded(monitor)
}

/** Throws ViolinError `refused` if the parameters of network stacks are read-only. No door is safe without its own. */
export function assertSysctlsWritable(): void {
  try {
    accessSync('/proc/sys/net/ipv4/ip_forward', constants.W_OK)
  } catch (error: unknown) {
    if ((error as NodeJS.ErrnoException).code !== 'EROFS') return
    throw new ViolinError(
      'refused',
      'cannot configure interfaces, because /proc/sys/net is read-only',
      'run `mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net`, in a container with the options in docs/install.md'
    )
  }
}

/**
 * Sets a parameter of a network stack, such as `ipv4/ip_forward`. Ignores missing stacks; throws ViolinError, and
 * errors of open(2).
 */
export function setSysctl(name: string, value: string, namespace: number | null = null): void {
  assertSysctlsWritable()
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
export async function runIn(namespace: number | null, argv: readonly string[], input = ''): Promise<string> {
  if (namespace === null) return run(argv, input)
  using descriptors = new DisposableStack()
  const enter = [programPath('nsenter'), `--net=${namespacePath(namespace)}`]
  // An ordinary user has the rights only in the user namespace that owns it.
  if (process.getuid?.() !== 0) {
    const users = descriptors.adopt(openUserNamespace(namespace), closeSync)
    enter.push(`--user=${namespacePath(users)}`, '--preserve-credentials')
  }
  return await run([...enter, '--', ...argv], input)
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
  return new ViolinError('internal', `${argv.join(' ')}: ${output}`, doctorRemedy)
}
