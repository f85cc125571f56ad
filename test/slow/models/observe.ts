/** Collects what the daemons report, what the machines contain, and which processes really run. */
import { readFileSync } from 'node:fs'
import type { EventRow, HostRow, Show, ShowEntity } from '#api/results.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { serverAddress } from '../../support/outside.ts'
import { members, type Model, owner, violin } from './model.ts'
import { type NetworkView, observeNetwork } from './network.ts'
import { withFirstNames, type World } from './world.ts'

const probeTimeoutMs = 30_000

/** The inside of a running machine. */
export interface Inside {
  /** Differs after each start. */
  readonly boot: string
  readonly colour: string
  readonly mtus: readonly number[]
  /** Addresses that answered a ping. */
  readonly reached: ReadonlySet<string>
}

export interface Observation {
  /** As the owner's host reports it. */
  readonly show: Show
  /** The members, as each of them lists them. */
  readonly hosts: ReadonlyMap<string, readonly HostRow[]>
  /** A sentence for each name that a member does not know yet. */
  readonly outdatedNames: readonly string[]
  readonly inside: ReadonlyMap<string, Inside>
  /** Host names of the jails on each member: `slice`, `uml`, or the name of a `netns` machine. */
  readonly jails: ReadonlyMap<string, readonly string[]>
  readonly topologyText: string
  readonly network: ReadonlyMap<string, NetworkView>
}

/** Throws if a daemon, or a machine that is shown as running, does not answer. */
export async function observe(world: World, model: Model): Promise<Observation> {
  const show = withFirstNames(await world.api(owner).show({ name: violin }))
  const network = observeNetwork(world, model)
  network.catch(() => undefined)
  const running = show.entities.filter(({ state }) => state === 'running')
  const inside = await Promise.all(
    running.map(async (entity) => [entity.name, await probe(world, entity, show)] as const)
  )
  const hosts = await Promise.all(
    members(model).map(async ({ name }) => [name, await world.api(name).hosts({})] as const)
  )
  return {
    show,
    hosts: new Map(withFirstNames(hosts)),
    outdatedNames: hosts.flatMap(([host, rows]) =>
      members(model)
        .map(({ name }) => world.nameOf(name))
        .filter((name) => !rows.some((row) => row.name === name))
        .map((name) => `${host} knows no ${name}`)
    ),
    inside: new Map(inside),
    jails: new Map(members(model).map(({ name }) => [name, jailsOf(world.lab.host(name))])),
    topologyText: readFileSync(world.file, 'utf8'),
    network: await network
  }
}

/** Returns the events of the VIOLIN on all hosts from a time on. */
export async function eventsSince(world: World, since: Date): Promise<EventRow[]> {
  const events: EventRow[] = []
  for await (const event of world.api(owner).events({ follow: false, violin }))
    if (new Date(event.at) >= since) events.push(event)
  return events
}

export function entityIn({ entities }: Show, name: string): ShowEntity | undefined {
  return entities.find((entity) => entity.name === name)
}

/** Returns the vNICs of other machines that share a vLAN with a machine, and whether `show` promises a reply. */
export function neighbours(entity: ShowEntity, show: Show): { address: string; isUp: boolean }[] {
  return entity.nics.flatMap((own) =>
    show.entities
      .flatMap((other) => (other === entity ? [] : other.nics))
      .filter(({ lan }) => lan === own.lan)
      .map(({ ips, up }) => ({ address: ips[0]?.split('/')[0] ?? '', isUp: up && own.up }))
  )
}

async function probe(world: World, entity: ShowEntity, show: Show): Promise<Inside> {
  const script = [
    // A `netns` machine shares the boot id of its host, but its first process has a start time of its own.
    `echo "boot $(cat /proc/sys/kernel/random/boot_id) $(cut -d ' ' -f 22 /proc/1/stat)"`,
    'echo "colour $COLOUR"',
    `ip -o link | sed -n 's/.* eth[0-9].*\\(mtu [0-9]*\\).*/\\1/p'`,
    ...[...neighbours(entity, show), ...show.jetways.map(() => ({ address: serverAddress }))].map(
      ({ address }) => `(ping -c 1 -W 1 ${address} > /dev/null 2>&1 && echo "reached ${address}") &`
    ),
    'wait'
  ].join('\n')
  const output = await readOutput(world.api(owner), {
    violin,
    entity: entity.name,
    argv: ['sh', '-ec', script],
    maxBytes: 2 ** 20,
    signal: AbortSignal.timeout(probeTimeoutMs)
  })
  if (output === null) throw new Error(`${entity.name} is shown as running, but a command fails in it`)
  const lines = Buffer.from(output).toString().split('\n')
  const values = (word: string): string[] =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1))
  return {
    boot: values('boot').join(),
    colour: values('colour').join(),
    mtus: values('mtu').map(Number),
    reached: new Set(values('reached'))
  }
}

export function jailsOf(host: LabHost): string[] {
  const jails = host.processes().flatMap(({ pid }) => {
    const argv = argumentsOf(pid)
    const isJail = argv[0]?.endsWith('/bwrap') === true && argv.includes('--hostname')
    // Without `--as-pid-1`, a second process of bubblewrap is the first process inside the jail.
    const share = argv.includes('--as-pid-1') ? 1 : 0.5
    return isJail ? [{ name: argv[argv.indexOf('--hostname') + 1] as string, share }] : []
  })
  return [...Map.groupBy(jails, ({ name }) => name)]
    .flatMap(([name, all]) =>
      Array.from({ length: Math.ceil(all.reduce((sum, { share }) => sum + share, 0)) }, () => name)
    )
    .toSorted()
}
