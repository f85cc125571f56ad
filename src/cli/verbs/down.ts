import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { warnOfFullTrash } from '#client/base/trash-notice.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { ensureDaemon } from '../base/setup.ts'
import { isMember } from '#client/base/systemd.ts'
import { resolveViolin } from '#client/input/names.ts'
import { findComposeFile } from '#client/input/compose/open.ts'
import { topologyFilesIn } from '#client/input/topology-file.ts'
import {
  durationFlag,
  jsonFlag,
  noTrashFlag,
  setFlag,
  switchFlag,
  violinArgument,
  violinNameFlag,
  yesFlag
} from '../base/flags.ts'
import { composeFlags, projectSettings } from '../base/compose-flags.ts'

/** Names that a question or an error lists. */
const maxNamed = 5

export const down: Command = defineCommand({
  docs: {
    brief: 'Remove a VIOLIN; ask first if it keeps files',
    fullDescription:
      'Deletes a VIOLIN from all hosts. Its named volumes stay for the next `violin up`. If it has checkpoints, or machines with `keep:`, anonymous volumes or shared folders, it asks first, and without a terminal it needs --yes. The shared folders of a lab are saved in its folder instead. With a file, repeat the --set or --name of `violin up`. The daemon keeps running: `violin daemon --stop` ends it.'
  },
  flags: {
    ...setFlag,
    profile: { ...composeFlags.profile, brief: 'As in Compose; the services of all profiles are removed' },
    envFile: composeFlags.envFile,
    ...violinNameFlag,
    volumes: switchFlag('Also move its named volumes to the trash'),
    ...noTrashFlag,
    ...yesFlag,
    timeout: durationFlag('Longest time to wait', '60s'),
    ...jsonFlag
  },
  aliases: { v: 'volumes' },
  positional: [
    {
      ...violinArgument,
      // The file is read when the daemon runs.
      parse: String,
      optional: true,
      placeholder: 'NAME|FILE',
      brief: 'A VIOLIN or its file (default: the one *.violin.yaml here, or your only VIOLIN)'
    }
  ],
  async func(
    { yes = false, 'no-trash': noTrash, volumes = false, timeout, json = false, name: chosen, ...settings },
    given
  ) {
    // Machines run without a daemon, but only a daemon can delete them.
    if (isMember(this.dir)) await ensureDaemon(this)
    const target =
      chosen ?? given ?? (topologyFilesIn('.').length > 0 || findComposeFile('.') !== null ? '.' : null)
    const name =
      target === null
        ? await onlyViolin(this)
        : await resolveViolin(this.service, target, projectSettings(settings, []).variables)
    if (volumes && (await hasOnlyVolumes(this, name)))
      return showProgress(
        this.service.removeVolumes({ violin: name }),
        json,
        `removing the volumes of ${name}`
      )
    const keepers = await machinesWithKeptFiles(this, name)
    const hasCheckpoints = keepers.length === 0 && (await checkpointsOf(this, name)).length > 0
    const isTrashFull = noTrash !== true && (await warnOfFullTrash(this.service, { violin: name }))
    if (keepers.length > 0) await confirmKeptFiles(name, keepers, yes)
    else if (hasCheckpoints) await confirmLoss(`${name} has checkpoints`, 'delete them with --yes', yes)
    else if (target === null || isTrashFull) await confirm(`remove ${name}?`, yes)
    const remedy = 'correct the cause above, or delete them with --yes'
    const deleting = await lifecycleOf(this).delete(
      {
        name,
        timeoutMs: timeout,
        ...(noTrash === true && { trash: false }),
        ...(volumes && { volumes: 'all' })
      },
      () => confirmLoss(`shared files of ${name} may not be saved`, remedy, yes)
    )
    await showProgress(deleting, json, `deleting ${name}`)
  }
})

/** Returns the name of the only VIOLIN of this host's owner, other than a private network. Throws ViolinError. */
async function onlyViolin({ service }: Context): Promise<string> {
  const networks = new Set((await service.networks({})).map(({ id }) => id))
  const names = (await service.list({})).flatMap(({ id, name, mine }) =>
    mine && !networks.has(id) ? name : []
  )
  const [only] = names
  if (only === undefined) throw new ViolinError('unknown-violin', 'you have no VIOLIN', 'see `violin status`')
  if (names.length === 1) return only
  throw new ViolinError(
    'usage',
    `you have ${names.length} VIOLINs: ${listFirst(names, maxNamed)}`,
    'name one: violin down NAME'
  )
}

/** Returns whether a VIOLIN is deleted, but has left volumes. */
async function hasOnlyVolumes({ service }: Context, name: string): Promise<boolean> {
  if ((await service.list({})).some((one) => one.mine && one.name === name)) return false
  return (await service.volumes({ violin: name })).volumes.length > 0
}

async function machinesWithKeptFiles(context: Context, name: string): Promise<readonly string[]> {
  const lab = await lifecycleOf(context).labOf(name)
  try {
    const { entities } = await context.service.topology({ name })
    const hasAnonymous = ({ volumes = [] }: TopologyEntity): boolean =>
      volumes.some((one) => one.name === undefined)
    return entities.flatMap((one) =>
      one.keep === true || hasAnonymous(one) || !lab.savesAllOf(one) ? one.name : []
    )
  } catch (error: unknown) {
    // This host lacks large files of the topology, which list the shared folders.
    if (errorData(error).code === 'refused') return ['its machines']
    throw error
  }
}

function confirmKeptFiles(name: string, keepers: readonly string[], yes: boolean): Promise<void> {
  const fact = `${name} keeps files of ${listFirst(keepers, maxNamed)}`
  return confirmLoss(fact, 'copy them with `violin cp`, or delete them with --yes', yes)
}

/** The deletion that follows reports any error. */
function checkpointsOf({ service }: Context, violin: string): Promise<readonly unknown[]> {
  return service.checkpoints({ violin }).catch(() => [])
}

async function confirmLoss(fact: string, remedy: string, yes: boolean): Promise<void> {
  if (!yes && !process.stdin.isTTY) throw new ViolinError('refused', fact, remedy)
  await confirm(`${fact}. Delete them?`, yes)
}
