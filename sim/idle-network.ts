/** Measures the traffic of the members of a private network in which no machine sends anything. */
import type { WallTime } from '#core/base/ids.ts'
import { enoughConnections } from '#core/liveness/keepalive.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import type { Host, World } from './contract.ts'
import type { Step } from './faults.ts'
import { type Meter, meteredParts, wireBytes } from './meter.ts'
import { foundNetwork } from './private-network.ts'
import { runScenario } from './run.ts'
import { type Scenario, scenario } from './scenario.ts'
import { settleMs } from './world.ts'

const dayMs = 24 * 3600_000
/** Until the vLAN rests and spare connections have ended. */
const warmUpMs = 260_000
/** A multiple of all intervals of quiet hosts. */
const measuredMs = 600_000
/** Hosts renew their records too rarely for that time. So some of them do it, and the result is scaled to a day. */
const renewingHosts = 20

/** The bytes of one host in a day, sent and received. */
export interface IdleTraffic {
  readonly pings: number
  readonly repair: number
  readonly trunks: number
  readonly renewals: number
  readonly rates: number
}

export interface IdleOutcome {
  readonly violation: string | null
  /** By host. The first hosts are the candidates for the vSwitch. */
  readonly traffic: readonly IdleTraffic[]
  readonly connections: readonly number[]
}

/** Returns a scenario of quiet hosts. They start with more connections than they keep, as after look-ups in the DHT. */
export function idleScenario(hosts: number, steps: readonly Step[] = []): Scenario {
  return scenario('idle', 'an idle private network of all hosts', hosts, {
    traffic: null,
    pauses: { afterMs: 1, forMs: dayMs },
    violins: [{ owner: 0, hosts: [] }],
    degree: 2 * enoughConnections,
    liveness: true,
    quiet: true,
    steps,
    restMs: warmUpMs + measuredMs
  })
}

export function playIdleNetwork(hosts: number, seed: number): IdleOutcome {
  const renewing = Math.min(hosts, renewingHosts)
  const onWorld = (world: World): void => {
    const { clock } = world
    clock.at(0, () => foundNetwork(world, world.hosts))
    clock.at(settleMs + warmUpMs, () => {
      for (const part of meteredParts) world.meter?.take(part)
    })
    for (let turn = 0; turn < renewing; turn++) {
      const host = world.host(Math.floor(((turn + 0.5) * hosts) / renewing))
      clock.at(settleMs + warmUpMs + ((turn + 0.5) * measuredMs) / renewing, () => publishRuns(world, host))
    }
  }
  const { world, violation } = runScenario(idleScenario(hosts), { seed, onWorld })
  const [pings, repair, trunks, gossip] = meteredParts.map((part) => (world.meter as Meter).take(part))
  const perDay = (bytes: number[] | undefined, index: number): number =>
    ((bytes?.[index] ?? 0) * dayMs) / measuredMs
  // A record is signed again after half of its lifetime. The few host records count with the same size.
  const renewalsPerDay = hosts * ((2 * dayMs) / maxLifetimeMs.runs + (2 * dayMs) / maxLifetimeMs.host)
  return {
    violation: violation === null ? null : `${violation.invariant}: ${violation.what}`,
    traffic: world.hosts.map((host) => ({
      pings: perDay(pings, host.index),
      repair: perDay(repair, host.index),
      trunks: perDay(trunks, host.index) + world.trunksOf(host).length * wireBytes.rekeysPerDay,
      renewals: ((gossip?.[host.index] ?? 0) * renewalsPerDay) / renewing,
      rates: world.trunksOf(host).length * wireBytes.ratesPerDay
    })),
    connections: world.hosts.map(({ daemon }) => daemon.connections.connected.size)
  }
}

/** Publishes the record with which a member reports that its interface runs. */
function publishRuns(world: World, { daemon, signer, wallNow, index }: Host): void {
  const entities = [{ name: `host-${index}`, claim: 1, state: 'running', reason: '' } as const]
  daemon.publishRecord(signer, {
    kind: 'runs',
    version: 1,
    issuedAt: wallNow,
    expiresAt: (wallNow + maxLifetimeMs.runs) as WallTime,
    chain: daemon.chain,
    body: { violin: world.violin(0).id, entities, switches: [] }
  })
}
