/** Collects the state of this host, its mesh and its VIOLINs, and what needs attention. */
import type { About, ExitUse, FolderState, HostRow, ListRow, NetworkRow } from '#api/results.ts'
import { errorData, errorFrom } from '#core/base/errors.ts'
import { problemsIn } from '#core/status/problems/check.ts'
import { type Problem, problemOf } from '#core/status/problems/problem.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { findDaemon } from '../base/setup.ts'
import { daemonRemedies, isMember, isStartedBySystemd } from '#client/base/systemd.ts'
import { version } from '#client/base/version.ts'
import { profileProblems } from './apparmor.ts'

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
        : [problemOf('daemon-absent', 'daemon', { detail, remedy }), ...problemsIn(folder.checks)]
    return { ...local, daemon: null, hosts: [], violins: [], networks: [], attention }
  }
  const listing = service.list({})
  const [hosts, violins, labs, networks, listed, { use: exit }] = await Promise.all([
    service.hosts({}),
    listing,
    listing.then((rows) => labProblems(context, rows)),
    service.networks({}),
    daemonProblems(context, about),
    service.exit({}).catch(() => ({ use: null }))
  ])
  const attention = [...problemsIn(folder.checks), ...profileProblems(dir), ...listed, ...labs]
  const daemon = { pid: about.pid, version: about.version, isService: isStartedBySystemd(dir) }
  const state = { ...local, name: about.name, daemon, hosts, violins, networks, attention }
  return exit === null ? state : { ...state, exit }
}

/** Returns the daemon's list. A daemon of another release is named after the problems that its checks have found. */
async function daemonProblems({ dir, service }: Context, about: About): Promise<readonly Problem[]> {
  const { problems, checks } = await service.problems({ withoutFolder: true })
  if (about.version === version) return problems
  const otherRelease = problemOf('daemon-other-release', 'daemon', {
    detail: `it runs release ${about.version}, not ${version}`,
    remedy: daemonRemedies(dir).restart
  })
  return problems.toSpliced(problemsIn(checks).length, 0, otherRelease)
}

async function labProblems({ dir, service }: Context, violins: readonly ListRow[]): Promise<Problem[]> {
  const labs = violins.filter(({ isLab }) => isLab)
  if (labs.length === 0) return []
  // Only a host with labs loads this code.
  const { labFolderProblems } = await import('#client/lab-folder/problems.ts')
  const problems = labs.map(async ({ id }) => {
    // A VIOLIN can be deleted meanwhile.
    const show = await service.show({ name: id, brief: true }).catch(() => null)
    return show === null ? [] : labFolderProblems(service, dir, show)
  })
  return (await Promise.all(problems)).flat()
}

/** Checks the folder. A running daemon of this release does that much faster than a new process of its program. */
async function readFolder({ dir, service }: Context, hasDaemon: boolean): Promise<FolderState> {
  const state = hasDaemon ? await service.folder({}).catch(() => null) : null
  // A daemon in a container has other paths, which the user could not find.
  return state?.dir === dir ? state : runDaemonTask('folder', dir, {})
}
