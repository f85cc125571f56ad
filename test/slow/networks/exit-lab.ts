/** Creates the lab of a test file about exits: `home` and `office` can be exits, and `laptop` is behind a router. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Internet, keepSending, notPublic, seenAs, server } from '../../support/exit-world.ts'
import { nearMs, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['home', 'office', 'laptop', 'phone'].map((name) => ({ name, delayMs: nearMs })))
export const internet = await Internet.create()
after(async () => {
  await lab[Symbol.asyncDispose]()
  await internet[Symbol.asyncDispose]()
})
export const home = lab.host('home')
export const office = lab.host('office')
export const laptop = lab.host('laptop')
export const phone = lab.host('phone')
export const wan = {
  home: await internet.connect(home, '198.51.100'),
  office: await internet.connect(office, '192.0.2'),
  laptop: await internet.connect(laptop, '192.168.5'),
  phone: await internet.connect(phone, '192.0.3')
}
await internet.serveNames(wan.laptop.gateway)
await internet.serveNames(notPublic[0])
await internet.countLeaks(wan.laptop, [wan.home, wan.office, wan.phone])
// As behind a NAT, so the mesh works only if the laptop's own connections bypass the exit.
await internet.sh(`nft add table inet site
nft add chain inet site forward '{ type filter hook forward priority 0; }'
nft add rule inet site forward oifname to2 'tcp flags & (syn | ack) == syn' drop`)
for (const host of lab.hosts) {
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  writeFileSync(
    join(host.folder, 'settings.json'),
    JSON.stringify({ hostsFile: null, dnsServers: [notPublic[0]] })
  )
}

/** Creates the private network `net` on `home`, with all hosts but `phone`. */
export async function createNetwork(): Promise<void> {
  const created = await home.violin('network', 'create', 'net', '--name', 'home', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  for (const host of [office, laptop])
    await host.violin('network', 'join', token, '--name', host.name, '--via', wan.home.ipv4)
}

export const exit = (...args: readonly string[]): string[] => ['network', 'exit', ...args]
export const reports = async (host: LabHost, args: readonly string[]): Promise<string> =>
  succeeded(await host.runViolin(args)).stderr
export const appearsAs = (address: string, to: string = server.ipv4): Promise<string> =>
  until(
    `the address ${address}`,
    () => seenAs(laptop, to),
    (seen) => seen === address
  )

/** Checks that no packet leaves the laptop past an exit during `work`, while it sends in every way. */
export async function withoutLeak(work: () => Promise<unknown>): Promise<void> {
  const before = await internet.leaks()
  {
    await using _sender = await keepSending(laptop, wan.laptop)
    await work()
  }
  assert.equal((await internet.leaks()) - before, 0)
}
