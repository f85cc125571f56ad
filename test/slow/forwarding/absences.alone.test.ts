/** The hosts of a large vLAN keep exchanging frames, whichever others are off. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { isMeasuring } from '../../support/time-limits.ts'
import { apply, exec, nearMs, until } from '../../support/world.ts'

const names = Array.from({ length: 12 }, (_, index) => `h${index + 1}`)
const lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const [founder, ...others] = lab.hosts as [LabHost, ...LabHost[]]
const numberOf = (host: LabHost): number => names.indexOf(host.name) + 1

for (const host of lab.hosts) {
  await host.wipe()
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: join(host.folder, 'hosts') }))
}
await founder.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
const { token } = (await founder.json('invite', '--uses', '11')) as { token: string }
for (const host of others)
  await host.violin('network', 'join', token, '--name', host.name, '--via', founder.address)
await apply(
  founder,
  `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [${names.join()}] } }
hosts:
${names.map((name, index) => `  m${name}: { lan: lan1, on: ${name}, ip: 10.0.0.${index + 1} }`).join('\n')}
`
)

/** Waits until each of the hosts has pinged each other one, in the private network and in the VIOLIN. */
async function allPairsPing(hosts: readonly LabHost[]): Promise<void> {
  // Only ARP needs the vSwitch for certain: unicast frames outlast it on their shortcuts.
  const script = (subnet: string): string[] => [
    'sh',
    '-ec',
    `ip neigh flush all; for last in ${hosts.map(numberOf).join(' ')}; do ping -c 1 -W 1 ${subnet}.$last; done`
  ]
  const passes = (what: string, run: () => Promise<Outcome>): Promise<unknown> =>
    until(what, run, ({ status }) => status === 0, 120_000)
  await Promise.all(
    hosts.flatMap((host) => [
      passes(`answers in home on ${host.name}`, () => host.run(script('10.84.3'))),
      passes(`answers in net on ${host.name}`, () => exec(host, `net/m${host.name}`, ...script('10.0.0')))
    ])
  )
}

/** Each takes a minute or more. */
const randomSubsets = await fc.sample(fc.subarray(names, { minLength: 1, maxLength: 10 }), {
  numRuns: isMeasuring ? 9 : 1
})
const subsets = [names.slice(0, 3), ...randomSubsets]
for (const subset of subsets)
  test(`all other hosts ping each other while ${subset.join(', ')} are off`, async () => {
    await allPairsPing(lab.hosts)
    const off = subset.map((name) => lab.host(name))
    for (const host of off) host.disconnect()
    await Promise.all(off.map((host) => host.killAll()))
    await allPairsPing(lab.hosts.filter((host) => !off.includes(host)))
    for (const host of off) {
      host.reconnect()
      await host.startDaemon()
    }
  })
