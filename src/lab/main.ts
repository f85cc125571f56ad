/**
 * The program of labs: `demo [--keep] [--json]`, `up [--hosts N] [--json]`, `link [--lab LAB] [--set SETTINGS] [--json]
 * [HOST]` with the settings as JSON, `down [--all] [--json] [LAB]`. `demo` and `up` start the program again as `keep`,
 * the keeper process of a lab (keeper.ts).
 */
import { parseArgs } from 'node:util'
import { errorCodes, errorData, ViolinError } from '#core/base/errors.ts'
import { formatLinkSettings, joinLinkSettings } from '#core/spec/link.ts'
import { runProgram } from '#process/program.ts'
import { lines, print, printJson, printLine, reportLine } from '#terminal/print.ts'
import { withProgressLine, ProgressLine } from '#terminal/progress-line.ts'
import { table } from '#terminal/table.ts'
import { demo } from './demo.ts'
import { runKeeper } from './keeper.ts'
import { violinCommand } from '#process/violin-command.ts'
import { asRoot } from './host.ts'
import { isDetached, Lab, removeLabs } from './lab.ts'
import { changeLink, linksOf } from './links.ts'
import { type LabState, maxHosts, type HostSite, readStates, sites } from './plan.ts'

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
      requireRoot('demo')
      return demo({ keep: values.keep, json: values.json })
    case 'up':
      requireRoot('lab up')
      return up(Number(values.hosts), values.json)
    case 'link':
      return link(positionals[1], values)
    case 'down':
      return down(values.all, positionals[1], values.json)
    default:
      throw new ViolinError('usage', `no lab command ${positionals[0] ?? ''}`, 'demo, up, link or down')
  }
}

/** Throws ViolinError `needs-root` with the command to run instead. */
function requireRoot(command: string): void {
  if (process.getuid?.() === 0) return
  throw new ViolinError(
    'needs-root',
    'only root can make the network namespaces of a lab',
    `type: ${asRoot(command)}`
  )
}

/** Creates a lab with a mesh, and leaves it running. */
async function up(count: number, json: boolean): Promise<number> {
  if (!Number.isInteger(count) || count < 1 || count > maxHosts)
    throw new ViolinError('usage', `--hosts must be from 1 to ${maxHosts}`, 'violin lab up --hosts 5')
  using progress = json ? null : new ProgressLine(`creating ${count} network namespaces`)
  await using lab = await Lab.create(sitesOf(count))
  await lab.foundMesh((text) => progress?.show(text))
  lab.keepAfterExit()
  progress?.show('')
  const hosts = lab.hosts.map(({ name, namespace, folder, address }) => ({
    name,
    namespace,
    folder,
    address
  }))
  if (json) printJson({ name: lab.plan.name, hosts })
  else
    for (const { name, namespace, folder } of hosts)
      print(lines(`${name}\tip netns exec ${namespace} ${violinCommand()} --dir ${folder}\n`))
  return 0
}

/** Changes the link of a host if `set` is given, and prints the links. */
function link(
  host: string | undefined,
  { lab: name, set, json }: { readonly lab?: string; readonly set?: string; readonly json: boolean }
): number {
  if (set !== undefined) requireRoot('lab link')
  const lab = findLab(name, 'violin lab link --lab LAB')
  if (lab === null)
    throw new ViolinError('usage', 'no lab runs on this computer', 'start one: violin lab up --hosts 5')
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

async function down(all: boolean, name: string | undefined, json: boolean): Promise<number> {
  const lab = all ? null : findLab(name, 'violin lab down LAB')
  const matches = (state: LabState): boolean => all || state.name === lab?.name
  const ended = await withProgressLine('stopping the hosts of the lab', removeLabs(matches))
  if (json) printJson({ ended })
  else for (const name of ended) printLine(`removed lab ${name}`)
  return 0
}

/**
 * Returns the lab with a name; without a name, the only one that was created to stay, or null. Other users of this
 * machine may have labs, so the name is required if there are several. `usage`: the command with a name.
 */
function findLab(name: string | undefined, usage: string): LabState | null {
  const labs = readStates()
  if (name !== undefined) {
    const named = labs.find((lab) => lab.name === name)
    if (named !== undefined) return named
    throw new ViolinError('usage', `no lab ${name} on this computer`, `available: ${namesOf(labs)}`)
  }
  const abandoned = labs.filter(isDetached)
  if (abandoned.length > 1)
    throw new ViolinError(
      'usage',
      `this computer has ${abandoned.length} labs`,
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
