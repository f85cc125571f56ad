/**
 * A network namespace that translates addresses as in nat.ts. pasta turns its packets into sockets of this host, which needs
 * neither root nor IP forwarding.
 *
 *     vLAN ── TAP lan │ namespace: translates │ out ═══ pasta ── real network
 */
import { closeSync, openSync, statSync } from 'node:fs'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import {
  namespaceInterfaces,
  namespaceRules,
  transitLink,
  transitPrefixLength
} from '#core/doors/jetway-rules.ts'
import { whenEnded } from '#process/children.ts'
import { findProgram, installRemedy, programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { writeNetworkSettings } from '#syscalls/jails/enter.ts'
import { openLanTap } from './door.ts'
import { lanCommands, type NatDoor, type NatPlan } from './nat.ts'
import { deleteOnExit } from './owned-table.ts'
import { commandMs, ip, nft, runIn } from './tools.ts'

const nobody = 65_534
/** pasta reads the packets of machines, so it never runs as root. */
const account = process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : {}
const tunPath = '/dev/net/tun'
const pollMs = 20

interface Pasta {
  /** Resolves with its last line. */
  readonly ended: Promise<string>
  stop(): Promise<void>
}

/** Returns the command after which pasta can run; null: it can. */
export function pastaRemedy(): string | null {
  if (findProgram('pasta') === null) return installRemedy('pasta')
  const { mode = 0 } = statSync(tunPath, { throwIfNoEntry: false }) ?? {}
  const isOpen = (mode & 0o006) === 0o006
  return isOpen || process.getuid?.() !== 0 ? null : `chmod 666 ${tunPath}`
}

/** Opens the jetway. Throws ViolinError, and SyscallError. */
export async function openPasta(plan: NatPlan): Promise<NatDoor> {
  const { lan } = namespaceInterfaces
  await using parts = new AsyncDisposableStack()
  using holder = await createNamespaces()
  const namespace = parts.adopt(openSync(`${holder.folder}/net`, 'r'), closeSync)
  writeNetworkSettings(namespace, [
    ['ipv6/conf/default/disable_ipv6', 1],
    ['ipv4/ip_forward', 1]
  ])
  await nft(namespaceRules(), namespace)
  const pasta = parts.adopt(startPasta(holder.folder), (one) => one.stop())
  await untilConnected(pasta, namespace)
  const tap = openLanTap(plan, namespace)
  try {
    const keeper = parts.adopt(deleteOnExit(lan, namespace), (one) => one.close())
    await ip(lanCommands(plan.entity), namespace)
    const open = parts.move()
    const broken = Promise.race([keeper.broken, pasta.ended.then((line) => `pasta has ended: ${line}`)])
    return { tap, namespace, device: lan, text: 'pasta', broken, close: () => open.disposeAsync() }
  } catch (error: unknown) {
    closeSync(tap)
    throw error
  }
}

/** Starts a process in a network namespace in which the account of pasta is root. `folder` has its namespaces. */
async function createNamespaces(): Promise<Disposable & { readonly folder: string }> {
  const argv = ['--user', '--map-root-user', '--net', programPath('sh'), '-c', 'echo && read -r _']
  const holder = spawn(programPath('unshare'), argv, {
    stdio: ['pipe', 'pipe', 'ignore'],
    cwd: '/',
    ...account
  })
  await once(holder.stdout, 'readable')
  const hasStarted = holder.stdout.read() !== null
  holder.stdout.destroy()
  if (hasStarted)
    return { folder: `/proc/${holder.pid}/ns`, [Symbol.dispose]: () => void holder.stdin.destroy() }
  throw new ViolinError('refused', 'pasta needs a user namespace, which this host refuses', doctorRemedy)
}

/** A shell ends pasta when its input closes, and so also after a crash of the daemon. */
function startPasta(namespaces: string): Pasta {
  const { host, inner } = transitLink(0)
  const options = [
    ['--foreground', '--quiet', '--ipv4-only', '--no-netns-quit', '--no-dhcp'],
    ['--netns', `${namespaces}/net`, '--userns', `${namespaces}/user`],
    ['--config-net', '--ns-ifname', namespaceInterfaces.out],
    ['--address', inner, '--netmask', `${transitPrefixLength}`, '--gateway', host],
    // By default, pasta connects the loopback addresses and the ports of both sides.
    [
      '--no-map-gw',
      ...['--tcp-ports', '--udp-ports', '--tcp-ns', '--udp-ns'].flatMap((flag) => [flag, 'none'])
    ]
  ].flat()
  const script = [
    'exec 3<&0',
    '"$@" & id=$!',
    '{ read -r _ <&3; kill -KILL $id; } 2>/dev/null & watcher=$!',
    'wait $id 2>/dev/null; kill $watcher 2>/dev/null'
  ].join('\n')
  const shell = spawn(programPath('sh'), ['-c', script, 'sh', programPath('pasta'), ...options], {
    stdio: ['pipe', 'ignore', 'pipe'],
    detached: true,
    cwd: '/',
    ...account
  })
  const ended = Promise.all([text(shell.stderr), whenEnded(shell)]).then(
    ([errors]) =>
      errors.split('\n').findLast((line) => line !== '' && !line.includes('syslog')) ?? 'no message'
  )
  return {
    ended,
    async stop() {
      shell.stdin.destroy()
      await ended
    }
  }
}

/** Throws ViolinError. */
async function untilConnected({ ended }: Pasta, namespace: number): Promise<void> {
  const deadline = AbortSignal.timeout(commandMs)
  while ((await runIn(namespace, [programPath('ip'), 'route', 'show', 'default'])) === '') {
    const problem = deadline.aborted ? 'it sets no route' : await Promise.race([ended, sleep(pollMs, null)])
    if (problem !== null) throw new ViolinError('refused', `pasta does not start: ${problem}`, doctorRemedy)
  }
}
