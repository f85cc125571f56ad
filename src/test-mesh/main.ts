/**
 * The program of labs: `demo [--keep] [--json]`, `up [--hosts N] [--json]`, `link [--lab LAB] [--set SETTINGS] [--json]
 * [HOST]` with the settings as JSON, `off` and `on [--lab LAB] [--json] HOST`, `down [--all] [--json] [LAB]`. `demo` and
 * `up` start the program again as `keep`, the keeper process of a lab (keeper.ts).
 */
import { parseArgs } from 'node:util'
import { errorCodes, errorData, ignoring, ViolinError } from '#core/base/errors.ts'
import { formatLinkSettings, joinLinkSettings } from '#core/spec/link.ts'
import { runProgram } from '#process/program.ts'
import { listeningProcess } from '#process/socket-owner.ts'
import { lines, print, printJson, printLine, reportLine, reportParagraph } from '#terminal/print.ts'
import { withProgressLine, ProgressLine } from '#terminal/progress-line.ts'
import { table } from '#terminal/table.ts'
import { demo } from './demo.ts'
import { runKeeper } from './keeper.ts'
import { violinCommand } from '#process/violin-command.ts'
import { LabHost } from './host.ts'
import { assertUnderlay, isDetached, Lab, removeLabs } from './lab.ts'
import { changeLink, linksOf } from './links.ts'
import { hostNamed, type LabState, maxHosts, ownUser, type HostSite, readStates, sites } from './plan.ts'

interface LabFlags {
  readonly lab?: string
  readonly json: boolean
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      hosts: { type: 'string', default: '5' },
      keep: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      lab: { type: 'string' },
      set: { type: 'string' },
      json: { type: 'boolean', default: false }
    }
  })
  switch (positionals[0]) {
    case 'keep':
      await runKeeper()
      return 0
    case 'demo':
      return demo({ keep: values.keep, json: values.json })
    case 'up':
      return up(Number(values.hosts), values.json)
    case 'link':
      return link(positionals[1], values)
    case 'off':
    case 'on':
      return switchHost(positionals[0], positionals[1] ?? '', values)
    case 'down':
      return down(values.all, positionals[1], values.json)
    default:
      throw new ViolinError(
        'usage',
        `no lab command ${positionals[0] ?? ''}`,
        'demo, up, link, off, on or down'
      )
  }
}

/** Creates a lab with a mesh, and leaves it running. */
async function up(count: number, json: boolean): Promise<number> {
  if (!Number.isInteger(count) || count < 1 || count > maxHosts)
    throw new ViolinError('usage', `--hosts must be from 1 to ${maxHosts}`, 'violin lab up --hosts 5')
  using progress = json ? null : new ProgressLine(`creating ${count} hosts`)
  const created = await Lab.createAnywhere(sitesOf(count))
  await using lab = created.lab
  await lab.foundMesh((text) => progress?.show(text))
  lab.keepAfterExit()
  progress?.show('')
  if (created.whyLoopback !== null)
    reportParagraph(`the hosts use loopback ports, without delays (${created.whyLoopback})`)
  const hosts = lab.plan.hosts.map(({ name, namespace, folder, address, port }) => ({
    name,
    namespace,
    folder,
    address,
    port
  }))
  if (json) printJson({ name: lab.plan.name, hosts })
  else
    for (const { name, namespace, folder } of hosts) {
      const enter = namespace === null ? '' : `ip netns exec ${namespace} `
      print(lines(`${name}\t${enter}${violinCommand()} --dir ${folder}\n`))
    }
  return 0
}

/** Changes the link of a host if `set` is given, and prints the links. */
function link(
  host: string | undefined,
  { lab: name, set, json }: LabFlags & { readonly set?: string }
): number {
  const lab = requireLab(name, 'violin lab link --lab LAB')
  if (set !== undefined) assertOwn(lab, 'lab link')
  const links =
    set === undefined || host === undefined
      ? linksOf(lab, host)
      : changeLink(lab, host, JSON.parse(set) as Parameters<typeof changeLink>[2])
  const rows = links.map((one) => ({ host: one.host, link: formatLinkSettings(one.link) }))
  if (json) printJson({ name: lab.name, hosts: rows })
  else
    print(
      table(
        ['host', 'link'],
        rows.map((row) => [row.host, joinLinkSettings(row.link) || 'plain'])
      )
    )
  return 0
}

/** Kills all processes of a host, or starts its daemon. A host that is already in this state stays as it is. */
async function switchHost(state: 'off' | 'on', name: string, flags: LabFlags): Promise<number> {
  const lab = requireLab(flags.lab, `violin lab ${state} HOST --lab LAB`)
  const host = new LabHost(lab, hostNamed(lab, name))
  assertOwn(lab, `lab ${state} ${name}`)
  if (state === 'off') await host.killAll()
  else if (listeningProcess(host.api) === undefined) {
    assertUnderlay(lab)
    await withProgressLine(`starting the daemon of ${name}`, host.startDaemon()).catch((error: unknown) => {
      throw new ViolinError('boot-failed', errorData(error).message, `read ${host.log}`)
    })
  }
  if (flags.json) printJson({ name: lab.name, host: name, state })
  else printLine(`${name} is ${state}`)
  return 0
}

async function down(all: boolean, name: string | undefined, json: boolean): Promise<number> {
  const lab = all ? null : findLab(name, 'violin lab down LAB')
  const matches = (state: LabState): boolean => all || state.name === lab?.name
  for (const state of visibleLabs(lab?.name).filter(matches)) assertOwn(state, 'lab down')
  const ended = await withProgressLine('stopping the hosts of the test mesh', removeLabs(matches))
  if (json) printJson({ ended })
  else for (const name of ended) printLine(`removed test mesh ${name}`)
  return 0
}

/** Returns this user's labs. If none is the wanted one, adds those of root: the user has probably left out sudo. */
function visibleLabs(name: string | undefined): LabState[] {
  const own = readStates()
  if (ownUser === 0 || own.some((lab) => name === undefined || lab.name === name)) return own
  return [...own, ...(ignoring(['EACCES'], () => readStates(0)) ?? [])]
}

/** Throws ViolinError `needs-root` for a lab of root. The remedy has the full path, because sudo uses another PATH. */
function assertOwn({ name, user }: LabState, command: string): void {
  if (user === ownUser) return
  throw new ViolinError(
    'needs-root',
    `the test mesh ${name} belongs to root`,
    `type: sudo ${violinCommand()} ${command}`
  )
}

/** As {@link findLab}, but throws ViolinError `usage` if there is no lab. */
function requireLab(name: string | undefined, usage: string): LabState {
  const lab = findLab(name, usage)
  if (lab !== null) return lab
  throw new ViolinError('usage', 'no test mesh runs on this computer', 'start one: violin lab up --hosts 5')
}

/**
 * Returns the lab with a name; without a name, the only one that was created to stay, or null. Other users of this
 * machine may have labs, so the name is required if there are several. `usage`: the command with a name.
 */
function findLab(name: string | undefined, usage: string): LabState | null {
  const labs = visibleLabs(name)
  if (name !== undefined) {
    const named = labs.find((lab) => lab.name === name)
    if (named !== undefined) return named
    throw new ViolinError('usage', `no test mesh ${name} on this computer`, `available: ${namesOf(labs)}`)
  }
  const abandoned = labs.filter(isDetached)
  if (abandoned.length > 1)
    throw new ViolinError(
      'usage',
      `this computer has ${abandoned.length} test meshes`,
      `${usage}, one of: ${namesOf(abandoned)}`
    )
  return abandoned[0] ?? null
}

const namesOf = (labs: readonly LabState[]): string => labs.map(({ name }) => name).join(', ') || 'none'

/** Returns the paper's sites, followed by further hosts with short delays. */
function sitesOf(count: number): HostSite[] {
  return Array.from({ length: count }, (_, index) => sites[index] ?? { name: `host${index + 1}`, delayMs: 1 })
}

runProgram(() =>
  main().catch((error: unknown) => {
    const { message, remedy, code } = errorData(error)
    reportLine(`violin: ${message}; ${remedy}`)
    return errorCodes[code]
  })
)
