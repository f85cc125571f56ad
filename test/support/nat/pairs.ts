/** Measures the connection between two hosts through the command line. */
import type { HostPing, HostRow } from '#api/results.ts'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { until } from '../until.ts'
import { measureRate } from './rate.ts'
import type { Sites } from './sites.ts'

/** Time for a path after `apply`; later ones count as none. */
const firstPingMs = 15_000
const rateSeconds = 2

export interface PairResult {
  /** Connection of the daemons. */
  readonly connection: string
  /** Time until a VIOLIN on the two hosts runs; null: `apply` failed. */
  readonly applyMs: number | null
  /** Whether a command ran in an entity on the other host. */
  readonly exec: boolean
  /** Time from the end of `apply` until an entity on one host pinged one on the other; null: never. */
  readonly pingMs: number | null
  /** Path of the frames. */
  readonly frames: string
  readonly mbps: number | null
}

/** Founds a mesh on the first host, which must be public, and adds the others. */
export async function startMesh(sites: Sites, announcing: readonly string[] = []): Promise<void> {
  const [first, ...others] = sites.lab.hosts as [LabHost, ...LabHost[]]
  const listen = ['/ip4/0.0.0.0/tcp/4780', '/ip4/0.0.0.0/tcp/443', '/ip6/::/tcp/4780']
  const announce = (host: LabHost): string[] =>
    announcing.includes(host.name) ? ['--announce', sites.outsideAddress(host)] : []
  const listening = listen.flatMap((address) => ['--listen', address])
  await first.violin('init', '--name', first.name, ...listening, ...announce(first))
  await first.startDaemon()
  const token = await sites.lab.invite(others.length)
  for (const host of others) {
    await host.violin('join', token, '--name', host.name, ...announce(host))
    await host.startDaemon()
  }
  await sites.lab.waitUntilConverged([first])
}

/** Pings a member. Waits for its record first: a host that has just joined is unknown to the others for a moment. */
export async function pingMember(from: LabHost, to: LabHost): Promise<HostPing> {
  await until(
    `the record of ${to.name}`,
    () => from.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some(({ name }) => name === to.name)
  )
  return JSON.parse((await from.runViolin(['ping', to.name, '--json'])).stdout) as HostPing
}

/** Runs a VIOLIN on two hosts, and on a third one if there is any, and deletes it. */
export async function tryPair(
  one: LabHost,
  other: LabHost,
  options: { readonly third?: LabHost; readonly rate?: boolean } = {}
): Promise<PairResult> {
  const name = `${one.name}-${other.name}`
  const connection = await pingMember(one, other)
  const began = performance.now()
  const applied = await applyPair(one, other, options.third)
  const applyMs = applied.status === 0 ? Math.round(performance.now() - began) : null
  if (applyMs === null) console.error(`${name}: ${connection.reason ?? ''} ${applied.stderr}`)
  const pingMs = await firstPing(one, name)
  const exec = await one.runViolin(['exec', `${name}/b`, '--', 'hostname'])
  const mbps =
    options.rate === true && pingMs !== null
      ? await measureRate({ host: one, ip: '10.0.0.1' }, { host: other, ip: '10.0.0.2' }, rateSeconds)
      : null
  const { frames } = JSON.parse((await one.runViolin(['ping', other.name, '--json'])).stdout) as HostPing
  await one.runViolin(['delete', name, '--yes'])
  const path = frames.find(({ violin }) => violin === name)
  return {
    connection: describePath(connection),
    applyMs,
    exec: exec.stdout === 'b\n',
    pingMs,
    frames: path === undefined || pingMs === null ? 'none' : describePath(path),
    mbps
  }
}

/** Applies the VIOLIN `ONE-OTHER` with the entities `a` and `b` on two hosts, and `c` on a third one if there is any. */
export function applyPair(one: LabHost, other: LabHost, third?: LabHost): Promise<Outcome> {
  return one.runViolin(['apply', '-'], { input: topology(`${one.name}-${other.name}`, one, other, third) })
}

/** Returns the time until `a` reaches `b`; null: it never does. */
export async function firstPing(host: LabHost, name: string): Promise<number | null> {
  const began = performance.now()
  while (performance.now() - began < firstPingMs) {
    const { status } = await host.runViolin(['exec', `${name}/a`, '--', 'ping', '-c', '1', '-W', '1', 'b'])
    if (status === 0) return Math.round(performance.now() - began)
  }
  return null
}

export function describePath({ path, via }: { readonly path: string; readonly via: string | null }): string {
  return via === null ? path : `${path} by ${via}`
}

const topology = (name: string, one: LabHost, other: LabHost, third?: LabHost): string => `
name: ${name}
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: ${one.name} }
  b: { lan: lan1, on: ${other.name} }
${third === undefined ? '' : `  c: { lan: lan1, on: ${third.name} }`}
`
