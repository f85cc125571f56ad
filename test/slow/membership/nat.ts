/**
 * Prints which connections and paths hosts behind NATs and firewalls get: `npm run test:tool -- nat`. Real daemons run in
 * namespaces behind nftables. `office` is a public member that listens on port 443 too. Needs root.
 */
import { interruptions } from '../../support/nat/life.ts'
import { type PairResult, startMesh, tryPair } from '../../support/nat/pairs.ts'
import { type Site, Sites } from '../../support/nat/sites.ts'

/** Two hosts, and what is between them. */
type Pair = readonly [one: string, other: string, kind: string]

const places: readonly Site[] = [
  { nat: 'public', hosts: ['office'] },
  { nat: 'public', hosts: ['cloud'], hasDeadAddresses: true },
  { nat: 'cone', hosts: ['home', 'laptop'], hasDeadAddresses: true },
  { nat: 'cone', hosts: ['cafe'] },
  { nat: 'carrier', hosts: ['farm'] },
  { nat: 'symmetric', hosts: ['phone'] },
  { nat: 'symmetric', hosts: ['hotel'] },
  { nat: 'forwarded', hosts: ['shop'] },
  { nat: 'one-to-one', hosts: ['server'] },
  { nat: 'no-udp', hosts: ['school'] },
  { nat: 'https', hosts: ['bank'] },
  { nat: 'ipv6', hosts: ['six'] },
  { nat: 'ipv6', hosts: ['lodge'] }
]
const announcing = ['shop', 'server']

const withMember: readonly Pair[] = [
  ['cloud', 'home', 'public – NAT'],
  ['home', 'laptop', 'behind the same NAT'],
  ['home', 'cafe', 'NAT – NAT'],
  ['cafe', 'farm', 'NAT – carrier-grade NAT'],
  ['phone', 'home', 'symmetric NAT – NAT'],
  ['phone', 'hotel', 'symmetric NAT – symmetric NAT'],
  ['home', 'shop', 'NAT – NAT with forwarded ports'],
  ['phone', 'server', 'symmetric NAT – one-to-one NAT'],
  ['cloud', 'school', 'public – without UDP'],
  ['home', 'school', 'NAT – without UDP'],
  ['home', 'bank', 'NAT – only TCP 443'],
  ['school', 'bank', 'without UDP – only TCP 443'],
  ['six', 'lodge', 'IPv6 only – IPv6 only'],
  ['cloud', 'six', 'both – IPv6 only'],
  ['home', 'six', 'IPv4 only – IPv6 only']
]
/** A third host runs a part of the VIOLIN. */
const withPart: readonly Pair[] = [['phone', 'hotel', 'symmetric NAT – symmetric NAT']]
const alone: readonly Pair[] = [
  ['cloud', 'phone', 'public – symmetric NAT'],
  ['server', 'home', 'one-to-one NAT – NAT'],
  ['server', 'shop', 'one-to-one NAT – NAT with forwarded ports']
]

const columns = ['hosts', 'third member', 'connection', 'frames', 'first ping', 'rate', '`apply`', '`exec`']
const maxInterruptionMs = 5_000
let isWhole = true

function print(kind: string, third: string, result: PairResult): void {
  const { connection, applyMs, exec, pingMs, frames, mbps } = result
  const seconds = (ms: number | null): string => (ms === null ? 'failed' : `${(ms / 1000).toFixed(1)} s`)
  const rate = mbps === null ? '-' : `${mbps} Mb/s`
  const cells = [
    kind,
    third,
    connection,
    frames,
    seconds(pingMs),
    rate,
    seconds(applyMs),
    exec ? 'yes' : 'no'
  ]
  console.log(`| ${cells.join(' | ')} |`)
  isWhole &&= applyMs !== null && exec && pingMs !== null
}

async function runTogether(): Promise<void> {
  await using sites = await Sites.create(places)
  await startMesh(sites, announcing)
  const host = sites.lab.host.bind(sites.lab)
  for (const [one, other, kind] of withMember)
    print(kind, 'in the mesh', await tryPair(host(one), host(other), { rate: true }))
  for (const [one, other, kind] of withPart)
    print(kind, 'on the vLAN', await tryPair(host(one), host(other), { rate: true, third: host('office') }))
}

async function runAlone([one, other, kind]: Pair): Promise<void> {
  await using sites = await Sites.create(
    [one, other].map((name) => ({
      ...(places.find(({ hosts }) => hosts.includes(name)) as Site),
      hosts: [name]
    }))
  )
  await startMesh(sites, announcing)
  print(kind, 'none', await tryPair(sites.lab.host(one), sites.lab.host(other), { rate: true }))
}

/** Prints how long frames between two hosts behind separate NATs stop when something changes. */
async function runChanges(): Promise<void> {
  await using sites = await Sites.create(
    places.filter(({ hosts }) => ['office', 'home', 'cafe'].some((name) => hosts.includes(name)))
  )
  await startMesh(sites)
  console.log('\n| change at one host | without frames |\n| --- | --- |')
  for await (const [what, ms] of interruptions(sites, sites.lab.host('home'), sites.lab.host('cafe'))) {
    console.log(`| ${what} | ${(ms / 1000).toFixed(1)} s |`)
    isWhole &&= ms <= maxInterruptionMs
  }
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130))
console.log(`| ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length)}`)
await runTogether()
for (const pair of alone) await runAlone(pair)
await runChanges()
process.exitCode = isWhole ? 0 : 1
