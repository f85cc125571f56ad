/**
 * A private network beside the VIOLIN: its operations, and whom each host must reach. The owner's host is the router of a
 * site and the exit. A namespace behind it has the addresses of that site and of a server in the Internet.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { parse, stringify } from 'yaml'
import { serverAddress as server } from '../../support/outside.ts'
import { succeeded } from '../../support/world.ts'
import { hostNames, members, type Model, owner, type PrivateNetwork } from './model.ts'
import type { Action, Context, Operation } from './operations.ts'
import { withFirstNames, type World } from './world.ts'

const networkName = 'home'
const site = { subnet: '192.168.7.0/24', router: '192.168.7.1', address: '192.168.7.9' }

/** What a host knows and reaches. */
export interface NetworkView {
  /** The members in its hosts file. */
  readonly names: readonly string[]
  /** Members, `site` and `internet`, if they answered a ping. */
  readonly reached: ReadonlySet<string>
  /** Its interfaces, routing rules and firewall tables that belong to a private network. */
  readonly traces: string
}

/** Creates the network with all hosts. Disposing of the result removes the namespace. */
export async function createNetwork(world: World, model: Model): Promise<Disposable> {
  const outside = `${world.lab.plan.name}-outside`
  using undo = new DisposableStack()
  execFileSync('ip', ['netns', 'add', outside])
  undo.defer(() => void execFileSync('ip', ['netns', 'delete', outside]))
  const script = `ip link add site type veth peer name eth0 netns ${outside}
ip address add ${site.router}/24 dev site; ip link set site up; ip route add default via ${site.address}
for address in ${site.address}/24 ${server}; do ip -n ${outside} address add $address dev eth0; done
ip -n ${outside} link set eth0 up; sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1`
  succeeded(await world.lab.host(owner).run(['sh', '-ec', script]))
  await world.violin('network', 'create', networkName, '--route', site.subnet)
  await world.violin('network', 'exit', 'offer', networkName)
  const others = hostNames.filter((name) => name !== owner)
  await Promise.all(others.map((name) => world.run(name, ['network', 'join', networkName])))
  const all = hostNames.map((name) => [name, { acceptsRoutes: false, usesExit: false }] as const)
  model.network = { members: new Map(all), denied: null }
  return undo.move()
}

export async function deleteNetwork(world: World, model: Model): Promise<void> {
  for (const host of networkMembers(model))
    if (model.network?.members.get(host)?.usesExit === true) await world.run(host, ['network', 'exit', 'off'])
  await world.violin('delete', networkName, '--yes')
}

export const networkOperations: Readonly<Record<string, Operation>> = {
  membership: onOtherHost(6, (network, host) => {
    const member = network.members.get(host)
    // The block of an exit outlasts the membership.
    if (member?.usesExit === true) return null
    if (network.members.delete(host)) return ['leave', networkName]
    network.members.set(host, { acceptsRoutes: false, usesExit: false })
    return ['join', networkName]
  }),
  routes: onOtherHost(4, (network, host) => {
    const member = network.members.get(host)
    if (member === undefined) return null
    member.acceptsRoutes = !member.acceptsRoutes
    return ['join', networkName, member.acceptsRoutes ? '--accept-routes' : '--no-accept-routes']
  }),
  exit: onOtherHost(4, (network, host) => {
    const member = network.members.get(host)
    if (member === undefined) return null
    // `exit use` refuses a host that the rules keep from the Internet.
    if (!member.usesExit && network.denied?.from === host && network.denied.to === 'internet') return null
    member.usesExit = !member.usesExit
    return member.usesExit ? ['exit', 'use', networkName] : ['exit', 'off']
  }),
  rules: { weight: 6, draw: rules }
}

/** Returns an operation that types `violin network ARGS` on another host than the owner's. */
function onOtherHost(
  weight: number,
  change: (network: PrivateNetwork, host: string) => readonly string[] | null
): Operation {
  const draw = ({ random, model, world }: Context): Action | null => {
    const { name } = random.pick(members(model).filter((host) => host.name !== owner))
    const args = model.network === null ? null : change(model.network, name)
    if (args === null) return null
    let attempts = 0
    const run = async (): Promise<void> => {
      const hasLeft = args[0] === 'leave' && attempts++ > 0 && !(await isMember(world, name))
      if (!hasLeft) await world.run(name, ['network', ...args])
    }
    return { text: `network ${args.join(' ')} at ${name}`, hosts: [name, name], run }
  }
  return { weight, draw }
}

async function isMember(world: World, host: string): Promise<boolean> {
  return (await world.api(host).networks({})).some(({ address }) => address !== null)
}

/** Denies one member the pings to one target, or removes all rules. */
function rules({ random, model, world }: Context): Action | null {
  const { network } = model
  if (network === null) return null
  const [from, to] = random.sample(networkMembers(model), 2)
  const target = random.pick([to, to, 'site', 'internet'])
  const isOpen = from === undefined || from === owner || target === undefined || random.chance(0.2)
  network.denied = isOpen ? null : { from, to: target }
  const allow = { from: 'members', to: ['members', site.subnet, 'internet'] }
  const deny = {
    from: world.nameOf(from ?? ''),
    to: target === 'site' ? site.subnet : world.nameOf(target ?? ''),
    action: 'deny'
  }
  const access = isOpen ? { default: 'allow' } : { rules: [deny, allow] }
  // On no disk that can be full.
  const file = world.disks.path(`${networkName}.yaml`)
  return {
    text: isOpen ? 'remove the access rules' : `deny ${from} to ${target}`,
    run: async () => {
      const exported = await world.violin('network', 'export', networkName)
      writeFileSync(file, stringify({ ...parse(exported), access }))
      await world.violin('apply', file, '--yes')
    }
  }
}

function networkMembers(model: Model): string[] {
  return members(model).flatMap(({ name }) => (model.network?.members.has(name) === true ? name : []))
}

/** Returns the view of each host that is not revoked; none without a network. */
export async function observeNetwork(world: World, model: Model): Promise<Map<string, NetworkView>> {
  if (model.network === null) return new Map()
  const shown = withFirstNames(await world.api(owner).network({ name: networkName }))
  const targets = [
    ...shown.members.map(({ name, address }) => [name, address]),
    ['site', site.address],
    ['internet', server]
  ]
  const script = [
    ...targets.map(([name, address]) => `ping -c 1 -W 1 ${address} >/dev/null 2>&1 && echo ${name} &`),
    'wait; { ip -brief link; ip rule; nft list tables; } | grep -E "violin|proto 21[89]" >&2'
  ].join('\n')
  const look = async (name: string): Promise<[string, NetworkView]> => {
    const { stdout, stderr } = await world.lab.host(name).run(['sh', '-c', script])
    const hostsFile = world.hostsFile(name)
    const text = existsSync(hostsFile) ? readFileSync(hostsFile, 'utf8') : ''
    const names = hostNames.filter((one) => text.includes(` ${world.nameOf(one)}.${networkName}.`))
    return [name, { names, reached: new Set(stdout.split('\n').slice(0, -1)), traces: stderr }]
  }
  return new Map(await Promise.all(members(model).map(({ name }) => look(name))))
}

/** Holds some time after a command succeeded. */
export function* networkViolations(
  views: ReadonlyMap<string, NetworkView>,
  model: Model
): Generator<string, void, void> {
  const current = networkMembers(model)
  for (const [host, { names, reached, traces }] of views) {
    const member = model.network?.members.get(host)
    if (member === undefined && traces !== '') yield `${host} has left, but has ${traces}`
    if (names.join() !== (member === undefined ? '' : current.join()))
      yield `${host} has the names [${names.join()}]`
    const isAllowed = (to: string): boolean =>
      member !== undefined && !(model.network?.denied?.from === host && model.network.denied.to === to)
    const expected = [
      ...current,
      ...(host === owner || member?.acceptsRoutes === true ? ['site'] : []),
      ...(host === owner || member?.usesExit === true ? ['internet'] : [])
    ].filter(isAllowed)
    for (const to of new Set([...expected, ...reached]))
      if (reached.has(to) !== expected.includes(to))
        yield `${host} ${reached.has(to) ? 'reaches' : 'does not reach'} ${to}`
  }
}
