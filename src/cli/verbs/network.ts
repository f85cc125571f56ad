import type { NetworkOptions } from '#api/contract.ts'
import { describeFramesOnly } from '#core/status/frames-only.ts'
import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { NetworkMember, NetworkRow, NetworkShow, Progress } from '#api/results.ts'
import type { JoinOptions, SoleMesh } from '#api/tasks.ts'
import { tokenPrefix } from '#core/admission/text.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { checkAcceptedDomains } from '#core/names/owner-names.ts'
import { line, print, printJson, printLine, reportLine, styled, type Styled } from '#terminal/print.ts'
import { milliseconds, table } from '#terminal/table.ts'
import { defineCommand, type FlagsOf } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { warnOfOpenNetworks } from '../base/open-networks.ts'
import { describePath } from '../base/path.ts'
import { showProgress } from '#client/base/progress.ts'
import { isMember } from '#client/base/systemd.ts'
import {
  assertRoot,
  dialVia,
  ensureDaemon,
  ensureHost,
  joinMesh,
  type NewHost,
  warnOfOtherName
} from '../base/setup.ts'
import { readToken } from '../base/token.ts'
import { device, portal, printDevices } from './network-device.ts'
import {
  announceFlag,
  jsonFlag,
  listFlag,
  nameFlag,
  networkArgument,
  problemLines,
  switchFlag,
  textArgument,
  textFlag
} from '../base/flags.ts'
import { explain, exportNetwork, rules } from './network-rules.ts'
import { exitLines, networkExit, reportUnwatchedExit } from './network-exit.ts'
import { changeLending, chooseLending, lendFlag } from '../host/lending.ts'
import { describeUses, replaceOwnMesh } from '../host/own-mesh.ts'
import { reportOwnerOf, reportOwnerOfNetwork } from '#client/input/names.ts'

/** Limits of the invite that `create` prints. */
const inviteUses = 10
const inviteHours = 24

const optionFlags = {
  name: { ...nameFlag.name, brief: 'Name of this host, if it is in no mesh yet (default: its hostname)' },
  route: listFlag(
    'NETWORK',
    'Route packets of the others to a subnet of this site, such as 192.168.7.0/24; SUBNET=OTHER shows it under another prefix'
  ),
  siteToSite: {
    kind: 'boolean',
    optional: true,
    brief:
      'Let the hosts of these subnets open connections, where the access rules permit it; implies --accept-routes'
  },
  acceptDomain: listFlag(
    'DOMAIN',
    "Use the owner's names in this domain, too; name all domains, or `none` (default: only names below NAME.violin)"
  ),
  // The parser finds the negation only of a name in camel case.
  acceptRoutes: {
    kind: 'boolean',
    optional: true,
    brief: 'Use such routes of the others (default: no, so that nobody can redirect the traffic of this host)'
  },
  ...lendFlag,
  ...jsonFlag
} as const
type OptionFlags = FlagsOf<typeof optionFlags>

const create = defineCommand({
  docs: {
    brief: 'Create a private network, and print how others join',
    fullDescription:
      'Creates a mesh and starts its daemon first if this host is in none. The host stays in the private network until `violin network leave`, also after a reboot.'
  },
  flags: {
    subnet: textFlag('CIDR', 'Subnet of the private network (default: a free /24 of 10.0.0.0/8)'),
    approve: switchFlag(
      'Admit each host by `violin offer NAME/lan --to HOST`; `violin status` lists those that ask (default: every member of the mesh can join, since it came by an invite)'
    ),
    ipv6: {
      kind: 'boolean',
      optional: true,
      brief: 'Also assign addresses of a random unique local /64 (default: yes)'
    },
    ...announceFlag,
    ...optionFlags
  },
  positional: [textArgument('NAME', 'Name of the private network')],
  async func({ subnet, approve, ipv6, announce = [], ...flags }, name) {
    await assertRoot(this)
    const storeLending = await chooseLending(this, flags, await isAlone(this))
    await ensureHost(this, { announce, ...nameOf(flags) }, storeLending)
    const creating = this.service.createNetwork({
      name,
      ...optionsOf(flags),
      ...(subnet === undefined ? {} : { subnet }),
      ...(approve === undefined ? {} : { approve }),
      ...(ipv6 === undefined ? {} : { ipv6 })
    })
    await showProgress(creating, flags.json === true, `creating ${name}`)
    if (flags.json !== true)
      reportLine('so that the private network survives the loss of this host: violin backup FILE')
    await printInvite(this, name, flags.json === true)
  }
})

/** Returns whether this host has no other members yet. Starts the daemon of a member. Throws ViolinError. */
async function isAlone(context: Context): Promise<boolean> {
  if (!isMember(context.dir)) return true
  await ensureDaemon(context)
  return (await context.service.hosts({ maxLoads: 0 })).length === 1
}

/** Prints how other machines join. Only admins of a mesh can invite. */
async function printInvite({ service }: Context, name: string, json: boolean): Promise<void> {
  const request = {
    expiresMs: inviteHours * 3600_000,
    uses: inviteUses,
    role: 'member',
    network: name
  } as const
  const created = await service.invite(request).catch((error: unknown) => errorData(error))
  if (!('token' in created)) {
    if (!json) reportLine(`other members of the mesh can join: violin network join ${name}`)
    return
  }
  warnOfOpenNetworks(created)
  if (json) return printJson({ kind: 'invite', ...created })
  reportLine(`run this on up to ${inviteUses} other hosts within ${inviteHours} hours:`)
  printLine(`violin network join ${created.token}`)
}

const join = defineCommand({
  docs: {
    brief: 'Join a private network permanently',
    fullDescription:
      'With an invite, this host first joins its mesh, in place of an unused mesh of its own, and then the network that the invite is for. The daemon finishes a join that is interrupted, or that waits for approval. Run the command again to wait for that, or to change the options of this host.'
  },
  flags: {
    via: listFlag('ADDRESS', 'Address of a member, if the known ones or those of the invite do not answer'),
    ip: textFlag('ADDRESS', 'IPv4 address of this host in the private network (default: the next free one)'),
    ...optionFlags
  },
  positional: [
    {
      ...networkArgument,
      placeholder: 'NAME|TOKEN',
      brief: 'The private network, or an invite: its text, @FILE, or -'
    }
  ],
  async func({ via = [], ip, ...flags }, what) {
    const isInvite = what.startsWith(tokenPrefix) || what.startsWith('@') || what === '-'
    const request = {
      ...optionsOf(flags),
      ...(ip === undefined ? {} : { ip }),
      ...(isInvite ? {} : { name: what })
    }
    const joined = isInvite
      ? await joinByInvite(this, await readToken(what), { via, network: request }, flags)
      : null
    if (!isInvite) {
      if (via.length > 0) await dialVia(this, via)
      await warnOfOtherName(this, flags)
    }
    const invited = joined?.invitedTo === undefined ? {} : { invitedTo: joined.invitedTo }
    const joining = this.service.joinNetwork({ ...request, ...invited })
    await showProgress(joining, flags.json === true, 'looking for the private network').catch(
      async (error: unknown) => {
        // The daemon finishes this join, so no later command would store the choice.
        if (!isInvite && flags.lend !== undefined && (await awaitsApproval(this, what)))
          await changeLending(this, flags)
        if (joined === null || joined.repeated === true || !(error instanceof ViolinError)) throw error
        const undo = 'this host is now a member of the mesh, and `violin leave` undoes that'
        throw new ViolinError(error.code, error.message, `${error.remedy}; ${undo}`)
      }
    )
    if (isInvite) return
    await reportOwnerOfNetwork(this.service, what)
    // This can stop machines, so a mistyped name must fail first.
    await changeLending(this, flags)
  }
})

async function joinByInvite(
  context: Context,
  token: string,
  options: Pick<JoinOptions, 'network'> & Pick<NewHost, 'via'>,
  flags: OptionFlags
): ReturnType<typeof joinMesh> {
  await assertRoot(context)
  const storeLending = await chooseLending(context, flags, !isMember(context.dir))
  const host = { ...options, ...nameOf(flags) }
  const refuseLoss = ({ uses }: SoleMesh): never => {
    throw new ViolinError(
      'already-initialised',
      `this host has a mesh of its own, with ${describeUses(uses)}`,
      'give that mesh up with `violin join TOKEN`, and repeat this command; or use another folder (--dir)'
    )
  }
  return joinMesh(context, token, host, storeLending, async () => {
    await assertRoot(context, true)
    return replaceOwnMesh(context, { token, ...host }, flags, refuseLoss)
  })
}

async function awaitsApproval({ service }: Context, wanted: string): Promise<boolean> {
  const rows = await service.networks({}).catch(() => [])
  return rows.some(
    (row) => row.awaitsApproval === true && [row.id, row.name, `${row.name}@${row.owner}`].includes(wanted)
  )
}

const leave = defineCommand({
  docs: {
    brief: 'Leave a private network',
    fullDescription:
      'Removes its interface, names and routes, or withdraws a request to join it. The host stays a member of the mesh.'
  },
  flags: jsonFlag,
  positional: [networkArgument],
  async func({ json }, name) {
    await reportOwnerOfNetwork(this.service, name)
    const leaving: AsyncIterable<Progress> = this.service.leaveNetwork({ name })
    await showProgress(leaving, json === true, `leaving ${name}`)
  }
})

const enableIpv6 = defineCommand({
  docs: {
    brief: 'Give a private network without IPv6 such addresses',
    fullDescription:
      'Run it on an owner. The interface of each member is opened again, which pauses its traffic.'
  },
  flags: jsonFlag,
  positional: [networkArgument],
  async func({ json }, name) {
    await reportOwnerOf(this.service, name)
    await showProgress(this.service.enableNetworkIpv6({ name }), json === true, `changing ${name}`)
  }
})

const list = defineCommand({
  docs: { brief: 'List the private networks that this host is in or can join' },
  flags: jsonFlag,
  async func({ json }) {
    const rows = await this.service.networks({})
    if (json === true) return printJson(rows)
    if (rows.length === 0) return printLine('no private networks; create one: violin network create NAME')
    const cells = rows.map((row) => [row.name, stateOf(row), row.subnet, row.members, row.owner])
    print(table(['network', 'this host', 'subnet', 'members', 'owner'], cells))
    for (const row of rows) print(styled(...troubleLines(row)))
  }
})

const show = defineCommand({
  docs: { brief: 'Show the members of a private network and the paths to them' },
  flags: jsonFlag,
  positional: [networkArgument],
  async func({ json }, name) {
    await reportOwnerOfNetwork(this.service, name)
    const shown = await this.service.network({ name }).catch(async (error: unknown) => {
      await reportUnwatchedExit(this)
      throw error
    })
    if (json === true) return printJson(shown)
    print(textOf(shown))
    const devices = await this.service.devices({ violin: shown.id })
    if (devices.length === 0) return
    printLine()
    printDevices(devices)
  }
})

export const network: RouteMap<Context> = buildRouteMap({
  routes: {
    create,
    join,
    leave,
    list,
    show,
    ipv6: enableIpv6,
    device,
    portal,
    rules,
    explain,
    export: exportNetwork,
    exit: networkExit
  },
  docs: { brief: 'Connect hosts by a permanent private network' }
})

function stateOf(row: NetworkRow): string {
  if (row.detached != null) return 'not attached'
  if (row.awaitsApproval === true) return 'awaits approval'
  return row.address ?? (row.open ? 'can join' : 'needs approval')
}

function troubleLines(network: Omit<NetworkRow, 'members'>): readonly Styled[] {
  const { name, detached } = network
  const { trouble, failures = [] } = network.diagnoses ?? {}
  if (detached != null) return [line(`this host is not attached to ${name}: ${detached}`)]
  return (trouble === undefined ? failures : [trouble, ...failures]).flatMap(problemLines)
}

function textOf(shown: NetworkShow): Styled {
  const { name, subnet, ipv6, owner, members, acceptsRoutes, exits = [], exitUse } = shown
  const { warnings = [] } = shown.diagnoses ?? {}
  const cells = members.map((member) => [
    member.name,
    member.address,
    // The whole address would not fit into 80 columns.
    ...(ipv6 === undefined ? [] : [member.ipv6?.replace(ipv6.replace(/::\/\d+$/, ''), '') ?? null]),
    connectionOf(member),
    milliseconds(member.rttMs),
    member.routes.join(' ') || null
  ])
  const framesOnly = members.flatMap((member) => (member.framesOnly === true ? [member.name] : []))
  const isOffered = members.some(({ self, routes }) => !self && routes.length > 0)
  const hint = `routes of other members are not used; to use them: violin network join ${name} --accept-routes`
  return styled(
    line(`${name} (${[subnet, ipv6].filter(Boolean).join(', ')}), owned by ${owner}`),
    ...troubleLines(shown),
    ...(framesOnly.length === 0
      ? []
      : problemLines({ detail: describeFramesOnly(framesOnly.join(', ')), remedy: '' })),
    ...warnings.flatMap(problemLines),
    line(),
    table(
      ['member', 'address', ...(ipv6 === undefined ? [] : ['ipv6']), 'connection', 'rtt', 'routes'],
      cells
    ),
    ...routeLines(shown),
    ...(isOffered && !acceptsRoutes ? [line(), line(hint)] : []),
    ...exitLines(name, exits, exitUse)
  )
}

function routeLines({ installedRoutes }: NetworkShow): readonly Styled[] {
  const cells = installedRoutes.map(({ to, via }) => [to, via])
  return cells.length === 0 ? [] : [line(), table(['route of this host', 'via'], cells)]
}

function connectionOf({ self, path, via, vswitch = null }: NetworkMember): string {
  if (self) return 'this host'
  return path === null ? 'not probed' : describePath({ path, via, vswitch })
}

function nameOf({ name }: OptionFlags): { readonly name?: string } {
  return name === undefined ? {} : { name }
}

function optionsOf(flags: OptionFlags): NetworkOptions {
  const accepts = flags.acceptRoutes
  return {
    ...(flags.acceptDomain && {
      acceptDomains: checkAcceptedDomains(flags.acceptDomain.filter((one) => one !== 'none'))
    }),
    ...(flags.route === undefined ? {} : { routes: flags.route }),
    ...(flags.siteToSite === undefined ? {} : { siteToSite: flags.siteToSite }),
    ...(accepts === undefined ? {} : { acceptRoutes: accepts })
  }
}
