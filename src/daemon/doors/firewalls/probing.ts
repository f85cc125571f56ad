/**
 * Sends the probes of passages through the hooks of this host. They enter on a temporary TAP, and tc moves each to the
 * ingress of its interface. So this needs no descriptor of that interface, and works for any kind of them.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { isContainerBridge } from '#core/doors/containers.ts'
import { candidatesAt, type End, offeredAddress, type Passage } from '#core/doors/firewalls/passages.ts'
import {
  findBlocker,
  type Probe,
  probeFrame,
  probeMac,
  probePort,
  probeRules,
  redirectCommands
} from '#core/doors/firewalls/probes.ts'
import { describeBlocker } from '#core/doors/firewalls/remedies.ts'
import { isDoorInterface, jetwayPrefix } from '#core/doors/interface-names.ts'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { programPath } from '#process/programs.ts'
import { close } from '#syscalls/libc.ts'
import { interfaceIndex } from '#syscalls/sockets/interfaces.ts'
import { configureInterface, openTap, sendFrame } from '#syscalls/tap.ts'
import { ownRoutes } from '../attached.ts'
import { OwnedTable } from '../owned-table.ts'
import { commandMs, ipJson, runIn, traceNft } from '../tools.ts'

/** Interval at which a marker is sent until the trace shows it. */
const markerEveryMs = 10

const routeRows = z.array(
  z.object({ dev: z.string(), type: z.string().optional(), prefsrc: z.string().optional() })
)

/** Returns for each passage which firewall drops it; null: none, or it has no route. Throws ViolinError, SyscallError. */
export async function probePassages(
  passages: readonly Passage[],
  hasLegacyRules: boolean
): Promise<(Diagnosis | null)[]> {
  // Another daemon or `violin doctor` may trace its probes at the same time.
  const firstId = randomInt(1_024, 30_000)
  const probes: Probe[][] = []
  await using flows = new AsyncDisposableStack()
  for (const [index, passage] of passages.entries())
    probes.push(await probesOf(passage, firstId + 2 * index, flows))
  const device = `${jetwayPrefix}-p${randomBytes(4).toString('hex')}`
  const trace = await traceProbes(device, probes.flat())
  return passages.map((passage, index) => {
    for (const [position, { id }] of (probes[index] ?? []).entries()) {
      const blocker = findBlocker(trace, tableOf(device), id)
      if (blocker !== null && (blocker.location !== null || hasLegacyRules))
        return describeBlocker(passage, blocker, position > 0)
    }
    return null
  })
}

/** Returns the first packet of a passage and, if the host routes it, an answer. */
async function probesOf(passage: Passage, id: number, flows: AsyncDisposableStack): Promise<Probe[]> {
  const from = await locate(passage.from)
  if (from === null || interfaceIndex(from.device) === 0) return []
  const first = {
    id,
    device: from.device,
    source: from.address,
    sourcePort: id,
    port: probePort,
    isBridged: false
  }
  if (passage.hook === 'bridge') return [{ ...first, destination: from.address, isBridged: true }]
  if (passage.hook === 'input') {
    const { address, port } = passage.to ?? { address: from.own, port: passage.port }
    return address === undefined ? [] : [{ ...first, destination: address, port }]
  }
  const to = await locate(passage.to)
  if (to === null || interfaceIndex(to.device) === 0) return []
  const request = { ...first, destination: offeredAddress(passage.to, to.address) }
  const back = { device: to.device, source: to.address, destination: from.address, sourcePort: probePort }
  const answer = { ...first, ...back, id: id + 1, port: id + 1 }
  return (await trackFlow(answer, flows)) ? [request, answer] : [request]
}

/** Returns an address of another host at an end, its interface, and this host's address there; null: it has no route. */
async function locate(
  end: End
): Promise<{ address: string; device: string; own?: string | undefined } | null> {
  if (end.address !== undefined && end.device !== undefined)
    return { address: end.address, device: end.device }
  const routes = end.device === undefined && end.network !== undefined ? await ownRoutes('-4') : []
  const lans = routes.flatMap(({ to, dev, table }) =>
    table !== undefined || isContainerBridge(dev) || isDoorInterface(dev) ? [] : to
  )
  for (const address of candidatesAt(end, lans)) {
    // With the mark, the route is not that through an exit.
    const rows = await ipJson('-4', 'route', 'get', address, 'mark', `${bypassMark}`).catch(() => [])
    const [route] = routeRows.parse(rows)
    const device = end.device ?? route?.dev
    // An address of this host has a type.
    if (device !== undefined && route?.type === undefined) return { address, device, own: route?.prefsrc }
  }
  return null
}

/** Creates the flow that a probe answers, because a dropped request leaves none. Returns false without conntrack(8). */
async function trackFlow(
  { source, sourcePort, destination, port }: Probe,
  flows: AsyncDisposableStack
): Promise<boolean> {
  const flow = `-p udp -s ${destination} -d ${source} --sport ${port} --dport ${sourcePort}`.split(' ')
  const conntrack = async (...args: string[]): Promise<boolean> => {
    try {
      await runIn(null, [programPath('conntrack'), ...args, ...flow])
      return true
    } catch {
      return false
    }
  }
  const isTracked = await conntrack('-I', '--timeout', '60')
  if (isTracked)
    flows.defer(async () => {
      await conntrack('-D')
    })
  return isTracked
}

function tableOf(device: string): string {
  return `violin_${device}`
}

/** Sends each probe once, and returns the trace. Leaves nothing behind, even if this process is killed. */
async function traceProbes(device: string, probes: readonly Probe[]): Promise<string> {
  const [sample] = probes
  if (sample === undefined) return ''
  await using cleanup = new AsyncDisposableStack()
  const tag = 2 * randomInt(2 ** 31)
  const rules = probeRules(
    tableOf(device),
    device,
    tag,
    probes.some(({ isBridged }) => isBridged)
  )
  const table = await OwnedTable.open({ table: `inet ${tableOf(device)}`, rules, device, sources: [] })
  cleanup.defer(() => table.close())
  const tap = cleanup.adopt(openTap(device), close)
  // Below the minimum of IPv6, so that the interface gets no address and no route.
  configureInterface(device, { mac: probeMac, mtu: 576, up: true })
  await runIn(null, [programPath('tc'), '-batch', '-'], `${redirectCommands(device, probes).join('\n')}\n`)
  let trace = ''
  const ended = new AbortController()
  const tracing = traceNft((text) => (trace = text), ended.signal).finally(() => ended.abort())
  cleanup.defer(() => {
    ended.abort()
    return tracing
  })
  const deadline = performance.now() + commandMs
  // A marker stays on the TAP. The first shows that nft listens, and the second that it has printed all probes.
  const mark = async (id: number): Promise<void> => {
    while (!new RegExp(`iif "${device}" .* ip id ${id} `).test(trace)) {
      if (ended.signal.aborted || performance.now() > deadline)
        throw new ViolinError('internal', '`nft monitor trace` shows no probe', 'upgrade nftables')
      sendFrame(tap, probeFrame({ ...sample, id, isBridged: false }, tag))
      await pause(markerEveryMs)
    }
  }
  await mark(1)
  for (const probe of probes) sendFrame(tap, probeFrame(probe, tag))
  // The kernel may pass a probe to another processor.
  await pause(markerEveryMs)
  await mark(2)
  return trace
}
