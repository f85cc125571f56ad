/** Collects the state of this host, its mesh and its VIOLINs, and what needs attention. */
import type { Check, ExitUse, FolderState, HostRow, ListRow, NetworkRow, Show } from '#api/results.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import { errorData, errorFrom } from '#core/base/errors.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { olderHostRemedy } from '#core/spec/releases.ts'
import { describeExposure } from '#core/status/exposure.ts'
import { silentSliceReason } from '#core/status/reasons.ts'
import { unwellHosts } from '#core/status/unwell-hosts.ts'
import { describeFramesOnly } from '#picture/silence.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { findDaemon } from '../base/setup.ts'
import { daemonRemedies, isMember, isStartedBySystemd } from '#client/base/systemd.ts'
import { version } from '#client/base/version.ts'
import { daemonChecks } from './checks.ts'
import { lendingNotice } from './lending.ts'

export interface Problem {
  /** The part that has the problem, such as `settings` or the name of a VIOLIN. */
  readonly name: string
  readonly detail: string
  readonly remedy: string
}

/** The output of `violin status --json`. */
export interface Status {
  readonly dir: string
  /** Null: the folder contains no host. */
  readonly name: string | null
  /** Null: none answers. The lists of hosts, VIOLINs and private networks are then empty. */
  readonly daemon: { readonly pid: number; readonly version: string; readonly isService: boolean } | null
  /** Number of VIOLINs with a process on this host, also without a daemon. */
  readonly slices: number
  readonly hosts: readonly HostRow[]
  readonly violins: readonly ListRow[]
  readonly networks: readonly NetworkRow[]
  /** Absent: this host uses no exit, or no daemon answers. */
  readonly exit?: ExitUse
  readonly attention: readonly Problem[]
}

/** Problems that are listed for one VIOLIN, and lost hosts that are named. */
const maxNamed = 3

export async function readStatus(context: Context): Promise<Status> {
  const { dir, service } = context
  const about = await findDaemon(context).catch(errorData)
  if (about !== null && 'code' in about && about.code === 'needs-root') throw errorFrom(about)
  const folder = await readFolder(context, about !== null && 'version' in about && about.version === version)
  const local = { dir, name: folder.name, slices: folder.slices }
  if (about === null || 'code' in about) {
    const absence = { message: 'it does not run', remedy: daemonRemedies(dir).start }
    const { message: detail, remedy } = about ?? absence
    const attention =
      about === null && !isMember(dir)
        ? []
        : [{ name: 'daemon', detail, remedy }, ...problemsOf(folder.checks)]
    return { ...local, daemon: null, hosts: [], violins: [], networks: [], attention }
  }
  const [hosts, violins, networks] = await Promise.all([
    service.hosts({}),
    service.list({}),
    service.networks({})
  ])
  // A VIOLIN can be deleted meanwhile.
  const shows = await Promise.all(
    violins.map(({ id }) => service.show({ name: id, brief: true }).catch(() => null))
  )
  const paths = shows.flatMap((show) => show?.paths ?? [])
  const labs = shows.filter((_, index) => violins[index]?.isLab).filter((show) => show !== null)
  const restart = daemonRemedies(dir).restart
  const attention = [
    ...problemsOf([...folder.checks, ...(await daemonChecks(context, hosts))]),
    ...(about.version === version
      ? []
      : [{ name: 'daemon', detail: `it runs release ${about.version}, not ${version}`, remedy: restart }]),
    ...hostProblems(hosts),
    ...(about.lendsByDefault === true ? lendingProblems(networks) : []),
    ...unwellHosts(paths, about.name)
      .slice(0, maxNamed)
      .map((finding) => ({ name: 'mesh', ...finding })),
    ...violins.flatMap((row, index) => {
      const show = shows[index] ?? null
      // The check of the membership or of the private network has named the cause.
      const isReported =
        about.isRevoked === true || networks.some(({ id, trouble }) => id === row.id && trouble !== undefined)
      return show === null || isReported ? [] : violinProblems({ ...show, name: distinctName(row, violins) })
    }),
    ...(await labProblems(context, labs))
  ]
  const daemon = { pid: about.pid, version: about.version, isService: isStartedBySystemd(dir) }
  const { use: exit } = await service.exit({}).catch(() => ({ use: null }))
  const state = { ...local, name: about.name, daemon, hosts, violins, networks, attention }
  return exit === null ? state : { ...state, exit }
}

function lendingProblems(networks: readonly NetworkRow[]): Problem[] {
  const joined = networks.find(({ address }) => address !== null)
  if (joined === undefined) return []
  const remedy = `choose: violin network join ${joined.name} --no-lend, or --lend`
  return [{ name: 'lending', detail: lendingNotice, remedy }]
}

async function labProblems({ dir, service }: Context, shows: readonly Show[]): Promise<Problem[]> {
  if (shows.length === 0) return []
  // Only a host with labs loads this code.
  const { labFolderProblems } = await import('#client/lab-folder/problems.ts')
  const problemsIn = async (show: Show): Promise<Problem[]> =>
    (await labFolderProblems(service, dir, show)).map((problem) => ({ name: show.name, ...problem }))
  return (await Promise.all(shows.map(problemsIn))).flat()
}

/** Checks the folder. A running daemon of this release does that much faster than a new process of its program. */
async function readFolder({ dir, service }: Context, hasDaemon: boolean): Promise<FolderState> {
  const state = hasDaemon ? await service.folder({}).catch(() => null) : null
  // A daemon in a container has other paths, which the user could not find.
  return state?.dir === dir ? state : runDaemonTask('folder', dir, {})
}

/** Returns failed checks and parts of private networks, traffic that a firewall drops, missing jails, and the limitations that can end a membership or a mesh. */
function problemsOf(checks: readonly Check[]): Problem[] {
  return checks
    .filter(
      ({ name, ok, limited }) =>
        !ok || (limited === true && /^(identity|admins|firewall|jails|private network .+)$/.test(name))
    )
    .map(({ name, detail, remedy }) => ({ name, detail, remedy }))
}

export function hostProblems(hosts: readonly HostRow[]): Problem[] {
  const lost = hosts.filter(({ state }) => state === 'dead' || state === 'suspect').map(({ name }) => name)
  const framesOnly = hosts.filter(({ state }) => state === 'frames-only').map(({ name }) => name)
  const unjailed = hosts
    .filter(({ self, withoutJail }) => !self && withoutJail === true)
    .map(({ name }) => name)
  const unstarted = hosts.filter(({ hasNotStarted }) => hasNotStarted).map(({ name }) => name)
  const tooOld = hosts.filter(({ isTooOld }) => isTooOld)
  const names = (all: readonly string[]): string =>
    `${all.slice(0, maxNamed).join(', ')}${all.length > maxNamed ? ' and others' : ''}`
  return [
    ...(lost.length === 0
      ? []
      : [{ name: 'mesh', detail: `no contact with ${names(lost)}`, remedy: `violin ping ${lost[0]}` }]),
    ...tooOld.slice(0, 1).map((first) => ({
      name: 'mesh',
      detail: `no machine can move to or from ${names(tooOld.map(({ name }) => name))}, where code of a release before ${oldestPeer} runs`,
      remedy: olderHostRemedy(first.name, first.version ?? '')
    })),
    ...(unstarted.length === 0
      ? []
      : [
          {
            name: 'mesh',
            detail: `${names(unstarted)} joined, but no daemon has connected`,
            remedy: `run \`violin daemon --detach\` there, or \`violin revoke ${unstarted[0]}\``
          }
        ]),
    ...(framesOnly.length === 0
      ? []
      : [
          {
            name: 'mesh',
            detail: describeFramesOnly(names(framesOnly)),
            remedy: `run on ${framesOnly[0]}: violin status`
          }
        ]),
    ...(unjailed.length === 0
      ? []
      : [
          {
            name: 'jails',
            detail: describeExposure(unjailed),
            remedy: `run on ${unjailed[0]}: violin doctor`
          }
        ]),
    ...(hosts.some(({ self, draining }) => self && draining)
      ? [{ name: 'drain', detail: 'this host accepts no machines', remedy: 'violin drain --off' }]
      : [])
  ]
}

/** Returns what does not work in a VIOLIN. Stopped machines and cut links are their owner's choice. */
export function violinProblems({ name, entities, jetways, trouble, lost }: Show): Problem[] {
  const faults = [...entities, ...jetways].filter(
    ({ state, reason }) => reason !== '' && !['running', 'stopped', 'open', 'shut'].includes(state)
  )
  // `trouble` names each silent slice, with the evidence.
  const unexplained = faults.filter(({ reason }) => reason !== silentSliceReason)
  const details = [
    ...[trouble ?? [], lost ?? []].flat(),
    ...unexplained.map((one) => `${one.name} is ${one.state}: ${one.reason}`),
    ...entities.flatMap((one) => (one.warnings ?? []).map((text) => `${one.name}: ${text}`))
  ]
  const omitted = details.length > maxNamed ? [`and ${details.length - maxNamed} more`] : []
  const detail = [...details.slice(0, maxNamed), ...omitted].join('; ')
  return details.length === 0 ? [] : [{ name, detail, remedy: `violin show ${name}` }]
}
