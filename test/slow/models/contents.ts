/** Reads and changes the files of machines, and runs the writers of their databases. */
import { readFileSync } from 'node:fs'
import {
  buildTreeTool,
  checkDatabase,
  listTree,
  parseTree,
  startWriter,
  type Tree,
  treeToolPath
} from '../../support/tree-tool.ts'
import { exec, inside } from '../../support/world.ts'
import { appPath, type Machine, notePath, owner, pathOf, sharedPath } from './model.ts'
import { CommandFailed, type World } from './world.ts'

/** Its files change during operations, so it is no part of the tree. */
export const busyFolder = '/var/busy'
const databasePath = `${busyFolder}/database`
/** Folders that the operation `fill` creates. */
export const filledFolders: readonly string[] = ['/root/tree', '/tmp/tree', '/var/log/tree']
/** Mounts, generated files, and those of VIOLIN and of the test. */
const skipped = [
  '/proc',
  '/sys',
  '/dev',
  '/run',
  '/usr/bin/busybox',
  '/etc/hosts',
  '/etc/hostname',
  '/violin',
  '/var/lib',
  '/opt',
  busyFolder
]

export interface Contents {
  readonly tree: Tree
  readonly integrity: string
  /** Keys of the database, and names of the files in {@link busyFolder} that begin with `row-`. */
  readonly rows: ReadonlySet<string>
}

export function isAtOrBelow(path: string, folder: string): boolean {
  return `${path}/`.startsWith(`${folder}/`)
}

/** Returns whether only an operation can have created a path. */
export function isWritten(path: string): boolean {
  return path.startsWith('/root/') || filledFolders.some((folder) => isAtOrBelow(path, folder))
}

/** Returns the command that makes changes durable. A `netns` machine shares the cache of its host, which is not lost. */
export function syncOf({ entry }: Machine): string {
  return entry.driver === 'uml' ? 'sync' : 'true'
}

/** Ends the writer of a running machine, and reads its files. */
export async function readContents(world: World, machine: Machine): Promise<Contents> {
  const host = world.lab.host(owner)
  const target = pathOf(machine)
  await installTool(world, machine)
  const { integrity, keys } = await checkDatabase(host, target, databasePath)
  const names = await inside(host, target, 'sh', '-ec', `mkdir -p $0; ${syncOf(machine)}; ls $0`, busyFolder)
  const rows = new Set([...keys, ...names.split('\n').filter((name) => name.startsWith('row-'))])
  return { tree: comparable(await listTree(host, target, '/', skipped), machine), integrity, rows }
}

/** Starts the writer of a machine. Returns a function that adds its acknowledged rows to the model. */
export async function writeRows({ lab }: World, machine: Machine): Promise<() => Promise<void>> {
  const stop = await startWriter(lab.host(owner), pathOf(machine), databasePath)
  return async () => {
    const keys = await stop()
    if (!machine.allowed.rollsBack) for (const key of keys) machine.rows.add(key)
  }
}

/**
 * Runs a script that changes only these paths, the files below them and their folders. The model takes only those from
 * the machine, so that an edit hides no loss elsewhere. Throws CommandFailed.
 */
export async function edit(
  world: World,
  machine: Machine,
  paths: readonly string[],
  script: string
): Promise<void> {
  await installTool(world, machine)
  const lines = [script, syncOf(machine), `${treeToolPath} list / ${skipped.join(' ')}`]
  const found = comparable(parseTree(await world.exec(machine.name, lines.join('\n'))), machine)
  const isEdited = (path: string): boolean =>
    paths.some((one) => isAtOrBelow(path, one) || isAtOrBelow(one, path))
  machine.tree = new Map([
    ...[...machine.tree].filter(([path]) => !isEdited(path)),
    ...[...found].filter(([path]) => isEdited(path))
  ])
  machine.unchangedSince = Date.now()
}

/** In `files:` of all machines, the program would leave no topology whose files fit its record. Throws CommandFailed. */
async function installTool({ lab }: World, machine: Machine): Promise<void> {
  const host = lab.host(owner)
  const script = `[ -x $0 ] || { mkdir -p /opt; cat > $0; [ $(wc -c < $0) = $1 ]; ${syncOf(machine)}; chmod +x $0; }`
  if ((await exec(host, pathOf(machine), 'test', '-x', treeToolPath)).status === 0) return
  const input = readFileSync(buildTreeTool())
  const argv = ['sh', '-ec', script, treeToolPath, String(input.length)]
  const { status, stderr } = await host.runViolin(['exec', pathOf(machine), '--', ...argv], { input })
  if (status !== 0) throw new CommandFailed(`violin exec: ${stderr}`)
}

/** Drops the shared files of other machines, and the times of the image's files, which are those of the last start. */
function comparable(tree: Tree, { name }: Machine): Tree {
  const hasOwnTime = (path: string): boolean =>
    isWritten(path) || [appPath, notePath, sharedPath].some((one) => isAtOrBelow(path, one))
  return new Map(
    [...tree]
      .filter(([path]) => !isAtOrBelow(path, sharedPath) || path === `${sharedPath}/${name}`)
      .map(([path, all]) => [path, all.filter((one) => hasOwnTime(path) || !one.startsWith('mtime='))])
  )
}
