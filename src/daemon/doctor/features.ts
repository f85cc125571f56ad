/** Checks the programs of this machine, and the features of its kernel that only some VIOLINs need. */
import { existsSync } from 'node:fs'
import { errorData } from '#core/base/errors.ts'
import { attachedRules } from '#core/doors/jetway-rules.ts'
import { describeRefusals } from '#core/run/kernel-settings/refusals.ts'
import { describeGap, type DriverGap } from '#core/spec/driver-gaps.ts'
import { kernelFeatures } from '#core/spec/kernel-features.ts'
import { findProgram, installRemedy } from '#process/programs.ts'
import { findAcceleration, findUefi, kvmDevice } from '#process/qemu.ts'
import { idsProblem } from '#process/ids/subordinate-ids.ts'
import { CacheNamespace } from '#slice/flow-cache/namespace.ts'
import { isResolvedHere } from '../dns/resolved.ts'
import { testNat } from '../doors/nat.ts'
import { OwnedTable } from '../doors/owned-table.ts'
import { assertSysctlsWritable } from '../doors/tools.ts'
import { findPortsGap } from '../peers/drivers.ts'
import { probeKernel, probeSettings } from '../peers/kernel-probe.ts'
import { criuProblem } from '../slices/frozen-machine.ts'
import { failed, limited, passed } from './check.ts'
import type { Check } from '#api/results.ts'
import { debian } from '#images/debian/archive/suites.ts'

const programs = [
  ['bwrap', 'sandboxes machines and slices'],
  ['ip', 'creates network namespaces and TAP devices'],
  ['setpriv', 'drops privileges of slices'],
  ['nft', 'firewall of jetways and attached hosts'],
  ['conntrack', 'removes the flows of a closed jetway, and lists those of routes']
] as const

/** A missing program fails only if this host would use it. Without root, that is bubblewrap alone. */
export function checkPrograms(isUnjailed: boolean): readonly Check[] {
  return programs.map(([name, why]) => {
    const path = findProgram(name)
    if (path !== null) return passed(name, path)
    const isUsed = !isUnjailed && (name === 'bwrap' || process.getuid?.() === 0)
    const detail = `not installed (${why})`
    return isUsed ? failed(name, detail, installRemedy(name)) : limited(name, detail)
  })
}

/** Opens the firewall table of an attached host and a jetway for a moment. `gap`: why there is no `tap` driver. */
export async function checkDoors(
  gap: DriverGap | undefined,
  allowsJetways: boolean
): Promise<readonly Check[]> {
  if (gap === undefined) return [await networks(), await jetways(allowsJetways)]
  const detail = gap === 'root' ? 'they need root' : `not available: ${describeGap(gap).cause}`
  if (gap !== 'root') return ['networks', 'jetways'].map((name) => limited(name, detail))
  const portsGap = findPortsGap(gap)
  const ports =
    portsGap === null ? 'published ports work' : `no published ports, because ${describeGap(portsGap).cause}`
  return [limited('networks', detail), limited('jetways', `\`nat\` and \`bridge\` need root; ${ports}`)]
}

/** Never fails: a host works without these. */
export async function checkOptionalFeatures(): Promise<readonly Check[]> {
  return [
    multicast('IPv4', '/proc/net/ip_mr_vif', 'CONFIG_IP_MROUTE'),
    multicast('IPv6', '/proc/net/ip6_mr_vif', 'CONFIG_IPV6_MROUTE'),
    await movingMemory(),
    passed('image builder', `built in; it uses Debian ${debian.codename}`),
    portals(),
    names()
  ]
}

/** Adds to the check of a `qemu` machine how it ran, and what firmware is missing. */
export function withQemuFeatures(check: Check): Check {
  const { name, ok, detail } = check
  if (!ok) return check
  const uefi = findUefi() === null ? '; no UEFI without the package ovmf' : ''
  if (findAcceleration() === 'kvm') return passed(name, `${detail}, with KVM${uefi}`)
  const why = process.env['VIOLIN_ACCEL'] === 'tcg' ? 'VIOLIN_ACCEL=tcg' : `no access to ${kvmDevice}`
  return limited(name, `${detail}; slow software emulation (${why})${uefi}`)
}

/** Never fails: virtual machines have a kernel of their own. */
export async function checkKernel(): Promise<Check> {
  const name = 'kernel features'
  try {
    const missing = (await probeKernel()).map((feature) => kernelFeatures[feature]?.label)
    if (missing.length === 0)
      return passed(name, 'netns machines can use VLANs, VRFs, bonds, tunnels, MPLS and netem')
    return limited(name, `netns machines lack ${missing.join(', ')} (docs/guides/drivers.md)`)
  } catch (error: unknown) {
    return limited(name, `not tested: ${errorData(error).message}`)
  }
}

export async function checkKernelSettings(): Promise<Check> {
  const name = 'kernel settings'
  try {
    const refusals = describeRefusals(await probeSettings())
    if (refusals.length === 0) return passed(name, 'netns machines start with those of virtual machines')
    const remedies = new Set(refusals.map(({ remedy }) => remedy))
    return limited(name, refusals.map(({ detail }) => detail).join('; '), [...remedies].join('; '))
  } catch (error: unknown) {
    return limited(name, `not tested: ${errorData(error).message}`)
  }
}

/** Never fails: only machines with `users:` need the ids. */
export function checkUsers(): Check {
  const name = 'netns users'
  const problem = idsProblem()
  if (problem === null) return passed(name, 'machines with `users: true` get ids of their own')
  return limited(
    name,
    `${problem.detail}, so machines with \`users: true\` run on other hosts`,
    `${problem.remedy}, or use \`driver: uml\``
  )
}

export async function checkFlowCache(): Promise<Check> {
  const name = 'flow cache'
  try {
    await using _ = new CacheNamespace()
    return passed(name, 'the kernel can forward between netns machines of this host')
  } catch (error: unknown) {
    return limited(
      name,
      `all frames pass the forwarder, which is slower: ${errorData(error).message}`,
      'use Linux 5.7 or later, and load its modules: sudo modprobe -a veth nft_fwd_netdev'
    )
  }
}

export function checkClock(): Check {
  const now = new Date()
  if (now.getUTCFullYear() >= 2026) return passed('clock', now.toISOString())
  return failed('clock', now.toISOString(), 'set the clock: timedatectl set-ntp true')
}

async function networks(): Promise<Check> {
  // No interface has this name, so the rules match no packet.
  const device = `doctor${process.pid}`
  const table = `violin_${device}`
  try {
    assertSysctlsWritable()
    const rules = attachedRules({ table, device, reach: [], subnet: null, ownPorts: ['4780'] })
    await (await OwnedTable.open({ table: `inet ${table}`, rules, device, sources: [] })).close()
    return passed('networks', 'the kernel accepts the firewall rules of an attached host')
  } catch (error: unknown) {
    const { code, message, remedy } = errorData(error)
    const kernel = 'use Linux 5.13 or later with CONFIG_NF_TABLES_INET'
    return limited(
      'networks',
      `this host cannot be attached: ${message}`,
      code === 'internal' ? kernel : remedy
    )
  }
}

/** Can fail only if the operator permits jetways. */
async function jetways(isPermitted: boolean): Promise<Check> {
  const problem = await testNat().catch((error: unknown) => errorData(error).message)
  if (problem === '') return passed('jetways', 'their traffic can leave this host')
  if (isPermitted) return failed('jetways', problem, 'see docs/guides/jetway.md')
  return limited('jetways', `none is allowed on this host, and none would work: ${problem}`)
}

function multicast(family: 'IPv4' | 'IPv6', table: string, option: string): Check {
  const name = `${family} multicast`
  if (existsSync(table)) return passed(name, 'the kernel can forward it for netns routers')
  const instead =
    family === 'IPv4' ? 'only uml routers can forward it' : 'no router on this host can forward it'
  return limited(name, `the kernel is built without ${option}: ${instead} (docs/guides/routing.md)`)
}

async function movingMemory(): Promise<Check> {
  const problem = await criuProblem()
  if (problem !== null)
    return limited('moving memory', `programs of machines that move start again: ${problem}`)
  return passed(
    'moving memory',
    'programs of netns machines continue here; with "moveMemory" in the settings, also those that move from here'
  )
}

function portals(): Check {
  const name = 'portals'
  if (findProgram('wg') === null)
    return limited(name, 'only a portal for devices needs wg, which is not installed', installRemedy('wg'))
  if (existsSync('/sys/module/wireguard')) return passed(name, 'they use the WireGuard of the kernel')
  if (findProgram('wireguard-go') !== null)
    return passed(name, 'they use wireguard-go, unless the kernel has a module for WireGuard')
  return limited(
    name,
    'a portal needs the kernel module wireguard, or wireguard-go',
    installRemedy('wireguard-go')
  )
}

function names(): Check {
  const name = 'systemd-resolved'
  if (!isResolvedHere()) return passed(name, 'not running; private networks use the hosts file')
  const path = findProgram('resolvectl')
  if (path !== null) return passed(name, path)
  return limited(name, 'without resolvectl, private networks use the hosts file', installRemedy('resolvectl'))
}
