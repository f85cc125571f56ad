/**
 * Starts the process of a slice: creates its folders and its jail, and stores the data by which the next daemon finds
 * it.
 */
import type { ChildProcess } from 'node:child_process'
import { chmod, chown, mkdir, open, readFile, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import * as z from 'zod'
import { causeInLog } from '#core/run/start-failure.ts'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { UnpackedLayers } from '#images/layers/unpacked.ts'
import { linkTiny } from '#images/tiny.ts'
import { replaceFile } from '#process/durable.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import { grantedIds } from '#process/ids/subordinate-ids.ts'
import { findAcceleration } from '#process/qemu.ts'
import { spawn } from '#process/spawn.ts'
import { stallTimer } from '#process/stall.ts'
import { close } from '#syscalls/libc.ts'
import type { UdpPorts } from '#syscalls/sockets/udp.ts'
import { sliceFiles, type SliceStart, type ThreadSockets } from '#slice/contract.ts'
import type { SliceEvent } from '#slice/status.ts'
import { type ControlGroups, unbounded } from './control-groups.ts'
import { inside, jailCommand, type SliceProgram } from './jail.ts'
import { idsForFiles, keptFilesFolder } from './kept-folder.ts'
import { openLogFolder } from './log-folder.ts'
import { findProcess, killProcess, type ProcessId } from '#process/process-id.ts'
import { linkProgram } from './program-copy.ts'
import { createQemuView } from './qemu-view.ts'
import { systemCallFilter } from '#process/confinement/seccomp.ts'
import { descriptorsOf, openTrunkSockets } from './trunk-socket.ts'
import type { TapDescriptors } from './taps.ts'
import { mountUnpacked } from './unpacked-layers.ts'
import { createUsrView, hideView, views } from './views.ts'
import { prepareUnjailed, unjailedFolders } from './without-jail.ts'

/** A slice usually accepts requests within a second. */
const startTimeoutMs = 30_000
/** Longest path of a socket (unix(7)), without its NUL. */
const maxSocketPath = 107
const recordName = 'jail.json'
/** Folder with the files of machines that move here, in the folder that only the daemon writes. */
export const movedFolder = 'moved'
/** Folder with the stored files of each entity, beside it. */
export const contentsFolder = 'contents'

/** Stored data of a running slice. */
export interface JailRecord extends ProcessId {
  readonly violin: string
  /** User id of the slice; null: the user id of the daemon that started it. */
  readonly user: number | null
  readonly isUnjailed?: true
  /** It sees the unpacked layers of this host. */
  readonly hasUnpacked?: true
}

const jailRecord = z.strictObject({
  violin: z.string().regex(hex256),
  pid: z.int().positive(),
  startTicks: z.int().nonnegative(),
  user: z.int().positive().nullable(),
  isUnjailed: z.literal(true).exactOptional(),
  hasUnpacked: z.literal(true).exactOptional()
})

export interface SliceOptions {
  readonly violin: ViolinId
  /** Name of the VIOLIN; absent: its slice already runs. */
  readonly name?: string | undefined
  /** Folder of all slices. */
  readonly folder: string
  /** Folder for the kept files of all slices (kept-folder.ts); absent: none. */
  readonly kept?: string | undefined
  /** Folder for the logs of all slices (log-folder.ts); absent: none. */
  readonly logs?: string | undefined
  readonly self: HostId
  /** UDP ports for trunks: the slice gets the first free one. */
  readonly ports: UdpPorts
  readonly images: string
  readonly unpacked: UnpackedLayers
  readonly generation: number
  /** Limits the resources of slices; null: no limits. */
  readonly groups: ControlGroups | null
  /** Returns the TAP of a door of this host; null: the entity is no door. */
  readonly door: (wanted: Extract<SliceEvent, { kind: 'tap-wanted' }>) => Promise<TapDescriptors> | null
  readonly program: SliceProgram
  /** Returns whether a slice that starts now gets no jail. */
  readonly runsWithoutJail: () => boolean
  readonly log: Log
}

/**
 * Returns the paths of a slice on the host. The folder's name is short, because the length of socket paths is limited.
 */
export function pathsOf(options: Pick<SliceOptions, 'folder' | 'violin'>): {
  readonly home: string
  readonly run: string
  readonly control: string
  readonly record: string
} {
  const home = join(options.folder, options.violin.slice(0, 16))
  const run = join(home, 'run')
  return {
    home,
    run,
    control: join(run, sliceFiles.control),
    record: join(home, recordName)
  }
}

/**
 * Creates the empty folders of a slice. The folder that the slice writes belongs to `user`. Throws ViolinError
 * `too-large`.
 */
export async function makeFolders(options: SliceOptions, user: number | null): Promise<void> {
  const { home, run, control } = pathsOf(options)
  if (Buffer.byteLength(control) > maxSocketPath)
    throw new ViolinError(
      'too-large',
      `the socket path ${control} is too long`,
      'use a folder with a shorter path (--dir)'
    )
  await mkdir(home, { recursive: true, mode: 0o700 })
  removeDefaultAcl(home)
  await mkdir(join(home, 'daemon'))
  await mkdir(join(home, 'daemon', movedFolder))
  for (const folder of ['daemon', join('daemon', movedFolder)]) await chmod(join(home, folder), 0o755)
  createQemuView(join(home, 'daemon'))
  createUsrView(join(home, 'daemon'))
  await mkdir(run, { mode: 0o700 })
  if (user !== null) await chown(run, user, user)
}

/**
 * Starts a slice's jail in its folders and waits until the slice accepts requests. Throws ViolinError `boot-failed`.
 */
export async function spawnJail(
  options: SliceOptions,
  threads: number,
  user: number | null
): Promise<JailRecord> {
  const { home, record } = pathsOf(options)
  const { violin, ports } = options
  const isUnjailed = options.runsWithoutJail()
  const logPath = join(home, sliceFiles.log)
  await using log = await open(logPath, 'a', 0o600)
  const { sockets } = openTrunkSockets(ports, threads)
  const [first, ...others] = sockets
  try {
    const launch = await launchCommand(options, { threads, user, isUnjailed })
    // Detached, so that the slice keeps running after this daemon and gets no signals from the terminal.
    const [command, ...rest] = launch as [string, ...string[]]
    const child = spawn(command, rest, {
      detached: true,
      stdio: ['ignore', 'pipe', log.fd, 'pipe', first.shared, 'pipe', ...others.flatMap(descriptorsOf)],
      cwd: '/'
    })
    // Ignore errors here: waitUntilServing reports a failed start.
    const filter = ((child.stdio as readonly unknown[])[inside.filter] as Writable).on(
      'error',
      () => undefined
    )
    filter.end(systemCallFilter(process.arch) ?? '')
    const started = await waitUntilServing(child, logPath)
    const hasUnpacked = !isUnjailed && (user === null || mountUnpacked(options, started.pid))
    const jail = {
      violin,
      user,
      ...(isUnjailed && { isUnjailed }),
      ...(hasUnpacked && { hasUnpacked }),
      ...started
    }
    try {
      for (const view of views) hideView(join(home, 'daemon'), view)
      await replaceFile(record, JSON.stringify(jail), 0o600)
    } catch (error: unknown) {
      // Without its record, as on a full disk, nothing would find this process again.
      await killProcess(jail)
      throw error
    }
    return jail
  } finally {
    for (const fd of sockets.flatMap(descriptorsOf)) close(fd)
  }
}

interface Launch {
  readonly threads: number
  readonly user: number | null
  readonly isUnjailed: boolean
}

/** Gives the slice its own links to its program and to the image `tiny`. Returns the command that starts it. */
async function launchCommand(
  options: SliceOptions,
  { threads, user, isUnjailed }: Launch
): Promise<string[]> {
  const { home, run } = pathsOf(options)
  const { violin, self, images } = options
  const kept = options.kept === undefined || isUnjailed ? null : keptFilesFolder(options.kept, violin)
  const logs = options.logs === undefined ? null : await openLogFolder(options.logs, violin, user)
  const program = await linkProgram(options.program, join(home, 'program'))
  const tiny = linkTiny(join(images, 'tiny'), join(home, 'tiny'))
  const folders = isUnjailed ? unjailedFolders : inside
  const start: SliceStart = {
    violin,
    self,
    folder: folders.folder,
    socket: inside.socket,
    ...(threads === 1 ? {} : { threadSockets: inheritedSockets(threads) }),
    images: folders.images,
    acceleration: findAcceleration(),
    hasFlowCache: process.env['VIOLIN_FLOW_CACHE'] !== 'off',
    moved: join(folders.daemon, movedFolder),
    contents: join(folders.daemon, contentsFolder),
    ...(kept === null ? {} : { kept: inside.kept }),
    ...(logs === null ? {} : { logs: folders.logs }),
    daemon: folders.daemon
  }
  const { prefix, machines: groups } = options.groups?.open(violin, user, options.name) ?? unbounded
  if (isUnjailed) return [...prefix, ...(await prepareUnjailed({ home, logs, tiny, start, user, program }))]
  if (user !== null) await checkReadable(join(program.root, program.main))
  const granted = user !== null ? null : kept === null ? grantedIds() : await idsForFiles(kept)
  const daemon = join(home, 'daemon')
  const unpacked = user === null ? options.unpacked.folderFor(granted) : null
  return [
    ...prefix,
    ...jailCommand({
      folder: run,
      daemon,
      images,
      unpacked,
      kept,
      logs,
      tiny,
      groups,
      start,
      user,
      granted,
      program
    })
  ]
}

/** Returns the sockets of all forwarding threads but the first, as the slice inherits them. */
function inheritedSockets(threads: number): ThreadSockets[] {
  return Array.from({ length: threads - 1 }, (_, index) => {
    const shared = inside.threadSockets + 2 * index
    return { shared, own: shared + 1 }
  })
}

/**
 * Throws if a slice's user cannot read a program file. Its parent folders need no permission, because root mounts the
 * file itself into the jail.
 */
async function checkReadable(path: string): Promise<void> {
  const { mode } = await stat(path)
  if ((mode & 0o004) !== 0) return
  const folder = dirname(path)
  throw new ViolinError(
    'boot-failed',
    `${path} is not readable by the user of a slice`,
    `chmod -R go+rX ${folder}`
  )
}

/** Waits until the slice reports that it accepts requests; returns the first process of its jail. */
async function waitUntilServing(child: ChildProcess, logPath: string): Promise<ProcessId> {
  const stdout = child.stdout as Readable
  const jailInfo = child.stdio[3] as Readable
  const { promise, resolve, reject } = Promise.withResolvers<ProcessId>()
  const fail = async (why: string): Promise<void> => {
    const text = await readFile(logPath, 'utf8').catch(() => '')
    reject(
      new ViolinError(
        'boot-failed',
        `a slice failed to start: ${[why, causeInLog(text)].filter((part) => part !== '').join(': ')}`,
        doctorRemedy
      )
    )
  }
  using _timer = stallTimer(
    startTimeoutMs,
    () => [child.pid],
    (ms) => void fail(`not ready in ${ms} ms`)
  )
  child.once('error', (error) => void fail(error.message))
  child.once('exit', (status, signal) => void fail(`it exited (${signal ?? status})`))
  // The slice's report and the process id arrive on different pipes, in any order.
  let info = ''
  let isServing = false
  const check = (): void => {
    const pid = /"child-pid": (\d+)/.exec(info)?.[1]
    if (!isServing || pid === undefined) return
    const id = findProcess(Number(pid))
    if (id !== null) resolve(id)
  }
  jailInfo.on('data', (chunk: Buffer) => {
    info += chunk.toString()
    check()
  })
  stdout.once('data', () => {
    isServing = true
    check()
  })
  try {
    return await promise
  } catch (error: unknown) {
    child.kill('SIGKILL')
    const id = findProcess(Number(/"child-pid": (\d+)/.exec(info)?.[1] ?? 0))
    if (id !== null) await killProcess(id)
    throw error
  } finally {
    stdout.destroy()
    jailInfo.destroy()
    child.unref()
  }
}

/** Reads the data in a slice's folder; null: there is none, or it is incomplete. */
export async function readJail(home: string): Promise<JailRecord | null> {
  await using file = await open(join(home, recordName)).catch(() => null)
  // Accept only a file of the daemon's own user, because the daemon may kill the process that the file names.
  if (file === null || (await file.stat()).uid !== process.getuid?.()) return null
  try {
    return jailRecord.safeParse(JSON.parse(await file.readFile('utf8'))).data ?? null
  } catch (error: unknown) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}
