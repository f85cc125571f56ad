/**
 * Reads the IPv4 addresses of this host, and notices when a door loses one. NetworkManager and systemd-networkd flush an
 * interface that their configuration matches.
 */
import * as z from 'zod'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { monitorNetwork } from './monitor.ts'
import { ipJson } from './tools.ts'

const addressRows = z.array(
  z.object({
    flags: z.array(z.string()).default([]),
    address: z.string().optional(),
    addr_info: z.array(z.object({ local: z.string().optional() }))
  })
)

/** Throws ViolinError. */
export async function ownAddresses(): Promise<ReadonlySet<string>> {
  const rows = addressRows.parse(await ipJson('-4', 'address', 'show'))
  return new Set(rows.flatMap(({ addr_info: info }) => info.flatMap(({ local }) => local ?? [])))
}

/** Returns whether an interface exists, is up, and has all `addresses`. */
export async function isUpWith(device: string, addresses: readonly string[]): Promise<boolean> {
  const rows = addressRows.safeParse(await ipJson('address', 'show', 'dev', device, 'up').catch(() => null))
  const present = rows.data?.[0]?.addr_info.map(({ local }) => local)
  return present !== undefined && addresses.every((one) => present.includes(withoutPrefixLength(one)))
}

/** Returns whether an interface exists with a MAC address other than `mac`. */
export async function hasOtherMac(device: string, mac: string): Promise<boolean> {
  const link = await readInterface(device)
  return link !== undefined && link.address !== mac
}

async function readInterface(device: string): Promise<z.infer<typeof addressRows>[number] | undefined> {
  return addressRows.safeParse(await ipJson('address', 'show', 'dev', device).catch(() => null)).data?.[0]
}

/** Returns why an interface passes no traffic; empty: it has all `addresses`, or it is gone and its door closes. */
export async function lostAddressReason(device: string, addresses: readonly string[]): Promise<string> {
  const link = await readInterface(device)
  if (link === undefined) return ''
  const present = link.addr_info.map(({ local }) => local)
  const isLost = addresses.some((one) => !present.includes(withoutPrefixLength(one)))
  if (!isLost && link.flags.includes('UP')) return ''
  return `another program ${isLost ? 'removed the address of' : 'disabled'} ${device}; exclude it from NetworkManager and systemd-networkd (docs/guides/jetway.md), then restart the daemon`
}

/**
 * Reports {@link lostAddressReason} after every change of this host's addresses, until the result is closed. With
 * `otherProblem`, also reports its answer after every change of the interfaces and routes.
 */
export function watchAddresses(
  device: string,
  addresses: () => readonly string[],
  onBlocked: (why: string) => void,
  otherProblem?: () => Promise<string>
): { check(): Promise<void>; close(): Promise<void> } {
  const loop: ReconcileLoop = new ReconcileLoop(async () => {
    const why =
      (await lostAddressReason(device, addresses())) || ((await otherProblem?.().catch(() => '')) ?? '')
    if (!loop.isClosed) onBlocked(why)
  })
  const check = (): void => void loop.update()
  // The door also works without the monitor.
  const monitor = monitorNetwork(
    otherProblem === undefined ? 'addresses' : 'interfaces',
    check,
    () => undefined
  )
  check()
  return {
    check: () => loop.update(),
    close() {
      monitor.close()
      return loop.close()
    }
  }
}
