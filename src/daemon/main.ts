/**
 * The daemon's program. `run --dir DIR [--listen ADDRESS]...` runs the host in the foreground; with
 * `--temporary NAME`, it first creates a mesh for a host that runs only once.
 * `TASK --dir DIR` does a task of api/tasks.ts: it reads options as JSON from standard input and prints one JSON line,
 * `{"ok":…}` or `{"error":…}`.
 */
import { channel } from 'node:diagnostics_channel'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import * as z from 'zod'
import { isName } from '#core/base/name.ts'
import type { Tasks } from '#api/tasks.ts'
import { ViolinError, errorCodes, errorData } from '#core/base/errors.ts'
import { runProgram } from '#process/program.ts'
import { warmChannel } from '#process/warm-channel.ts'
import { printable } from '#core/base/printable.ts'
import { builtInImages } from '#core/spec/image.ts'
import { buildImage, buildKernelImage, importFromFile, pullContainer, pullLabImages } from './local/build.ts'
import { readFolderVersion } from './local/folder-version.ts'
import { joinNetworkRequest } from './local/pending-joins-file.ts'
import { settingsTask } from './local/settings-task.ts'
import { removeGuard, resumeGuard } from './exits/guard.ts'
import { markMeshSockets } from './local/bypass.ts'
import { folderState } from './doctor/folder.ts'
import {
  foundMesh,
  parseEndpoints,
  parseListen,
  prepareJoin,
  saveVia,
  joinMesh,
  type SubnetCheck
} from './membership/founding.ts'
import { cloneOptions, finishReplacement, replaceIdentity } from './recovery/new-identity.ts'
import { logsToJournal, openDaemonLog } from './local/daemon-log.ts'
import { listFirst } from '#core/base/list-first.ts'

/** `RestartPreventExitStatus=` of violin.service: another start would fail as well. */
const noRestartStatus = 78

const founding = z.strictObject({
  name: z.string().optional(),
  listen: z.array(z.string()).optional(),
  anyPort: z.boolean().optional(),
  announce: z.array(z.string()).optional(),
  networkKey: z.string().max(4_096).optional()
})
const building = z.strictObject({
  image: z.enum(builtInImages),
  own: z
    .strictObject({
      name: z.string(),
      packages: z.array(z.string()),
      copies: z.array(z.strictObject({ from: z.string(), to: z.string() }))
    })
    .nullable()
})
const importing = z.strictObject({
  file: z.string(),
  path: z.string().nullable(),
  name: z.string().nullable(),
  alias: z.string().refine(isName).optional()
})
const checking = z.strictObject({ full: z.boolean().default(false) })
const pulling = z.strictObject({ image: z.string() })
const pullingLab = z.strictObject({ images: z.array(z.string()) })
const joining = founding.extend({
  token: z.string().max(64 * 1024),
  via: z.array(z.string()).optional(),
  network: joinNetworkRequest.optional()
})
const changingSettings = z.strictObject({
  change: z.strictObject({ name: z.string(), value: z.string().nullable() }).optional()
})
const readingBackup = z.strictObject({ file: z.string(), passphrase: z.string().nullable() })
const restoring = founding.pick({ listen: true, announce: true }).extend({ file: z.string() })

const checkSubnets: SubnetCheck = async (subnets, routes) => {
  const { assertUsableSubnets } = await import('./networks/joins/usable-subnets.ts')
  await assertUsableSubnets(subnets, routes)
}

/** Tasks import the API's schemas and the daemon's parts only if they need them, so that the others start quickly. */
const tasks: { readonly [T in keyof Tasks]: (dir: string) => Promise<Tasks[T][1]> } = {
  init: async (dir) => foundMesh(dir, await options(founding)),
  id: prepareJoin,
  async join(dir) {
    const { token, ...rest } = await options(joining)
    await finishReplacement(dir)
    return joinMesh(dir, token, rest, checkSubnets)
  },
  via: (dir) => options(joining.pick({ via: true })).then(({ via }) => saveVia(dir, via)),
  async rejoin(dir) {
    const { token, ...rest } = await options(joining)
    await resumeGuard(dir)
    const { trashCloneFiles } = await import('./recovery/clone-files.ts')
    return replaceIdentity(dir, token, await cloneOptions(dir, rest), {
      trashFiles: () => trashCloneFiles(dir)
    })
  },
  async 'sole-mesh'(dir) {
    const { storedState } = await import('#api/requests.ts')
    const { describeSoleMesh } = await import('./recovery/sole-mesh.ts')
    const { token, state } = await options(
      joining.pick({ token: true }).extend({ state: storedState.nullable() })
    )
    return describeSoleMesh(dir, token, state)
  },
  async 'replace-mesh'(dir) {
    const { token, ...rest } = await options(joining.extend({ givesUp: z.boolean(), mayLend: z.boolean() }))
    const { replaceSoleMesh } = await import('./recovery/sole-mesh.ts')
    return replaceSoleMesh(dir, token, rest, checkSubnets)
  },
  build: (dir) => options(building).then(({ image, own }) => buildImage(dir, image, own)),
  kernel: buildKernelImage,
  import: async (dir) => importFromFile(dir, await options(importing)),
  pull: async (dir) => pullContainer(dir, await options(pulling)),
  'pull-lab': async (dir) => pullLabImages(dir, await options(pullingLab)),
  async backup(dir) {
    const { storedState } = await import('#api/requests.ts')
    const { writeBackup } = await import('./recovery/backup.ts')
    const backingUp = readingBackup.extend({ force: z.boolean(), state: storedState.nullable() })
    return writeBackup(dir, await options(backingUp))
  },
  async 'read-backup'() {
    const { readRecoveryFile } = await import('./recovery/restore.ts')
    return readRecoveryFile(await options(readingBackup))
  },
  async restore(dir) {
    const { recovery } = await import('#api/requests.ts')
    const { restoreHost } = await import('./recovery/restore.ts')
    return restoreHost(dir, await options(restoring.extend({ content: recovery })))
  },
  settings: async (dir) => settingsTask(dir, await options(changingSettings)),
  folder: folderState,
  'exit-off': removeGuard,
  async doctor(dir) {
    const { doctor } = await import('./doctor/doctor.ts')
    return { checks: await doctor(dir, (await options(checking)).full) }
  }
}

/** These tasks also run in the folder of a later release. They only read it, except that `exit-off` unblocks the Internet. */
const tasksForAnyVersion: ReadonlySet<keyof Tasks> = new Set(['read-backup', 'folder', 'doctor', 'exit-off'])

async function runTask(name: keyof Tasks, dir: string): Promise<unknown> {
  if (!tasksForAnyVersion.has(name)) await readFolderVersion(dir)
  return tasks[name](dir)
}

interface RunFlags {
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  readonly temporary?: string
  readonly debug: boolean
}

async function run(dir: string, { listen, announce, temporary, debug }: RunFlags): Promise<number> {
  // The log and the guard of an exit would already change the folder of a later release.
  await readFolderVersion(dir)
  if (temporary !== undefined) await foundMesh(dir, { name: temporary, listen })
  // Standard output may be a file on a full disk.
  process.stdout.on('error', () => undefined)
  const { startDaemon } = await import('./daemon.ts')
  const log = openDaemonLog(dir, debug)
  markMeshSockets()
  await resumeGuard(dir)
  const daemon = await startDaemon(dir, {
    listen: listen.map(parseListen),
    announce: parseEndpoints(announce),
    isTemporary: temporary !== undefined,
    log
  })
  const addresses = daemon.mesh.addresses().map((address) => address.replace(/\/p2p\/\w+$/, ''))
  process.stdout.write(`${daemon.identity.name} is up at ${listFirst(addresses, 2)}\n`)
  // The daemon of a temporary host has a cache, and ends by SIGKILL.
  channel(warmChannel).publish(null)
  const stopRequested = new Promise<void>((resolve) => {
    process.once('SIGTERM', () => resolve())
    process.once('SIGINT', () => resolve())
  })
  await Promise.race([stopRequested, daemon.left])
  await daemon.close()
  return 0
}

async function once(work: () => Promise<unknown>): Promise<number> {
  try {
    process.stdout.write(`${JSON.stringify({ ok: await work() })}\n`)
    return 0
  } catch (error: unknown) {
    process.stdout.write(`${JSON.stringify({ error: errorData(error) })}\n`)
    return 1
  }
}

async function options<T>(schema: z.ZodType<T>): Promise<T> {
  const input = await text(process.stdin)
  return schema.parse(input.trim() === '' ? {} : JSON.parse(input))
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      dir: { type: 'string' },
      listen: { type: 'string', multiple: true, default: [] },
      announce: { type: 'string', multiple: true, default: [] },
      temporary: { type: 'string' },
      debug: { type: 'boolean', default: false }
    }
  })
  const dir = values.dir
  if (dir === undefined) throw new ViolinError('usage', 'no folder given', 'daemon run --dir DIR')
  const [mode = ''] = positionals
  if (mode === 'run') return run(dir, values)
  if (Object.hasOwn(tasks, mode)) return once(() => runTask(mode as keyof Tasks, dir))
  throw new ViolinError('usage', `no mode ${mode}`, `run, ${Object.keys(tasks).join(', ')}`)
}

runProgram(() =>
  main().catch((error: unknown) => {
    const data = errorData(error)
    process.stderr.write(`violin: ${printable(`${data.message}; ${data.remedy}`)}\n`)
    if (process.argv.includes('--debug'))
      process.stderr.write(`${error instanceof Error ? (error.stack ?? '') : ''}\n`)
    return data.code === 'store-damaged' && logsToJournal() ? noRestartStatus : errorCodes[data.code]
  })
)
