/**
 * Installs and removes the rules of a host that uses an exit (core/doors/exit-guard.ts). They outlive the daemon, and the
 * files outlive a reboot. Removal needs no daemon.
 *
 *     DIR/exit/
 *       choice.json   the private network, and the exits that the user chose
 *       guard.nft     the packet filter, which violin-exit.service loads at boot
 */
import { existsSync, readFileSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  exitProtocol,
  exitRouteTable,
  type GuardedHost,
  guardRules,
  guardTable,
  routingRules,
  serverPortsRules
} from '#core/doors/exit-guard.ts'
import type { Exit } from '#core/networks/exits.ts'
import { makeFolder, replaceFile, syncPath } from '#process/durable.ts'
import { isIpv6Off } from '#syscalls/sockets/interfaces.ts'
import { deleteTable, hasRules, ip, ipJson, nft, loadedRoutingRules } from '../doors/tools.ts'
import { startBypass, stopBypass } from '../local/bypass.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import { resolveMemberName } from './member-names.ts'

export interface ExitChoice {
  readonly violin: ViolinId
  /** Name of the private network, for a host that has lost its record. */
  readonly name: string
  /** In order of preference; empty: any exit. */
  readonly hosts: readonly HostId[]
}

type Family = '-4' | '-6'

const storedChoice = z.object({ violin: z.string(), name: z.string(), hosts: z.array(z.string()) })
const routeRows = z.array(z.object({ gateway: z.string().optional() }))
/** The metric of the routes that reject packets while there is no route through an exit. */
const lastMetric = 1_024

const folderOf = (dir: string): string => join(dir, 'exit')
const choicePath = (dir: string): string => join(folderOf(dir), 'choice.json')
const rulesPath = (dir: string): string => join(folderOf(dir), 'guard.nft')

/** Returns whether the host of a folder uses an exit. */
export function isGuarded(dir: string): boolean {
  return existsSync(choicePath(dir))
}

/** Returns the user's choice; null: there is none, or its file is damaged. */
export function readChoice(dir: string): ExitChoice | null {
  if (!isGuarded(dir)) return null
  try {
    return storedChoice.parse(parseJsonBytes(readFileSync(choicePath(dir)))) as unknown as ExitChoice
  } catch {
    return null
  }
}

/** Throws ViolinError `refused` if another host of this machine uses an exit, and errors of the file system. */
export async function storeChoice(dir: string, choice: ExitChoice): Promise<void> {
  if (!isGuarded(dir) && (await hasRules(guardTable, 'output')))
    throw new ViolinError(
      'refused',
      'the host of another folder on this machine uses an exit',
      'end that there first: violin network exit off'
    )
  await makeFolder(folderOf(dir), 0o700)
  await replaceFile(choicePath(dir), encodeJson(choice), 0o600)
}

/** Blocks the direct way at the start of a process, if the host uses an exit. The daemon repeats it after a failure. */
export async function resumeGuard(dir: string): Promise<void> {
  if (!isGuarded(dir) || process.getuid?.() !== 0) return
  startBypass(resolveMemberName)
  if (await hasRules(guardTable, 'output')) return
  await readFile(rulesPath(dir), 'utf8')
    .then((text) => nft([text, ...serverPortsRules(listeningPorts())]))
    .catch(() => undefined)
}

/** Installs the packet filter and the routing rules, or what is missing of them. Throws ViolinError, errors of the file system. */
export async function installGuard(dir: string, host: GuardedHost): Promise<void> {
  startBypass(resolveMemberName)
  const text = `${guardRules(host).join('\n')}\n`
  const isChanged = text !== (await readFile(rulesPath(dir), 'utf8').catch(() => ''))
  if (isChanged || !(await hasRules(guardTable, 'output')))
    await nft([text, ...serverPortsRules(listeningPorts())])
  for (const family of families()) {
    const rules = routingRules(host, family === '-6')
    const present = await countRules(family)
    if (!isChanged && present === rules.length) continue
    const unreachable = `route replace unreachable default table ${exitRouteTable} metric ${lastMetric}`
    if (present > 0) await ip([`rule flush protocol ${exitProtocol}`], null, family)
    await ip([unreachable, ...rules], null, family)
  }
  if (isChanged) await replaceFile(rulesPath(dir), text, 0o600)
}

/** Lets this host reach the Internet directly again, and returns a line for the user. Throws ViolinError. */
export async function removeGuard(dir: string): Promise<string> {
  if (process.getuid?.() !== 0)
    throw new ViolinError(
      'needs-root',
      'only root can change the routes of this host',
      'run the command with sudo'
    )
  const wasUsed = isGuarded(dir) || (await hasRules(guardTable, 'output'))
  // The files first, so that a daemon does not restore the rules. A read-only disk must not keep the block in force.
  const failure = await removeFiles(dir).catch((error: unknown) => error as Error)
  for (const family of families()) {
    if ((await countRules(family)) > 0) await ip([`rule flush protocol ${exitProtocol}`], null, family)
    // The kernel has no empty table.
    await ip([`route flush table ${exitRouteTable}`], null, family).catch(() => undefined)
  }
  await deleteTable(guardTable)
  stopBypass()
  if (failure !== undefined)
    throw new ViolinError(
      'internal',
      `the block has ended, but will return: ${failure.message}`,
      `remove ${folderOf(dir)}`
    )
  return wasUsed ? 'this host no longer uses an exit' : 'this host uses no exit'
}

/** Returns the IPv4 address of the exit to which the default route leads; null: there is no such route. */
export async function currentGateway(family: Family = '-4'): Promise<string | null> {
  const rows = await ipJson(family, 'route', 'show', 'table', `${exitRouteTable}`).catch(() => [])
  return routeRows.parse(rows).find(({ gateway }) => gateway !== undefined)?.gateway ?? null
}

/** Leads the default routes to an exit; null: removes them, so that programs get an error at once. Throws ViolinError. */
export async function routeThrough(
  way: { readonly exit: Exit; readonly device: string } | null
): Promise<void> {
  for (const family of families()) {
    const gateway = (family === '-4' ? way?.exit.ipv4 : isIpv6Off() ? null : way?.exit.ipv6) ?? null
    if (gateway === (await currentGateway(family))) continue
    const route = `default table ${exitRouteTable} metric 1`
    await ip(
      [gateway === null ? `route del ${route}` : `route replace ${route} via ${gateway} dev ${way?.device}`],
      null,
      family
    )
  }
}

async function removeFiles(dir: string): Promise<undefined> {
  if (!existsSync(folderOf(dir))) return
  // Without the choice, nothing would report or remove rules that the next boot loads.
  await rm(rulesPath(dir), { force: true })
  await rm(folderOf(dir), { recursive: true, force: true })
  await syncPath(dir)
}

async function countRules(family: Family): Promise<number> {
  return (await loadedRoutingRules(family, exitProtocol)).length
}

function families(): readonly Family[] {
  return existsSync('/proc/sys/net/ipv6') ? ['-4', '-6'] : ['-4']
}

/** Returns the TCP ports on which programs of this host accept connections (proc_net(5)). */
function listeningPorts(): number[] {
  const tables = ['/proc/net/tcp', '/proc/net/tcp6'].filter((path) => existsSync(path))
  const text = tables.map((path) => readFileSync(path, 'latin1')).join('')
  const ports = [...text.matchAll(/^ *\d+: \w+:(\w+) \S+ 0A /gm)].map(([, port = '']) =>
    Number.parseInt(port, 16)
  )
  return [...new Set(ports)]
}
