/** Chooses the folders of a Compose project that this host mounts or mirrors, and prepares them. */
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import type { Service } from '#api/contract.ts'
import { ignoring, reasonOf, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { mirroredVolumesOf } from '#core/files/mirrored-volumes.ts'
import { formerVolumesOf } from '#core/records/format/volume-variable.ts'
import { boundFoldersOf, isBindFolder } from '#core/spec/binds.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import { maxVolumes } from '#core/spec/words.ts'
import {
  type BindProblems,
  type BindUse,
  copyReason,
  findFileUses,
  findFolderUses,
  mirrorReason,
  overlaps,
  withMirrors,
  withOverlaps
} from '#importer/formats/compose/binds.ts'
import { volumeNameFor } from '#importer/formats/compose/mounts.ts'
import { Placing, type PlacingOptions } from '#importer/formats/compose/placing.ts'
import { isBelow, readLocal } from '../../base/user-file.ts'
import { LocalFolder } from '../../lab-folder/local-folder.ts'
import type { ConfirmOutside } from '../used-files.ts'
import type { OpenProject } from './open.ts'

/** What the daemon says about the project's VIOLIN. */
export interface BindSituation extends PlacingOptions {
  readonly service: Service
  readonly name: string
  readonly hostName: string | undefined
  readonly running: Topology | null
}

export class ProjectBinds {
  readonly #open: OpenProject
  readonly #uses: readonly BindUse[]
  /** A file outside the project is a copy. */
  readonly #fileUses: readonly BindUse[]
  readonly #confirmWrites: ConfirmOutside | undefined

  /** Without `confirmWrites`, a writable folder outside the project is a copy. */
  constructor(open: OpenProject, confirmWrites: ConfirmOutside | undefined) {
    this.#open = open
    this.#confirmWrites = confirmWrites
    this.#uses = findFolderUses(open.project, futureRealPath)
    this.#fileUses = findFileUses(open.project, futureRealPath).filter(({ folder }) =>
      isBelow(folder, open.used.folder)
    )
  }

  /** Returns the uses that need no copy according to the file alone. Their folders are not read. */
  likely(driverOf: PlacingOptions['driverOf']): BindUse[] {
    const placing = new Placing(this.#open.project, { host: null, driverOf })
    const problems = this.#problemsOf((use) => copyReason(use, placing))
    const files = this.#fileUses.filter((use) => this.#fileCopyReason(use, placing) === null)
    return [...this.#uses.filter((use) => !problems.has(use)), ...files]
  }

  /** Returns the uses that are mounted or mirrored, and adds a note for each one that is not mounted. Throws ViolinError. */
  async choose(situation: BindSituation): Promise<BindUse[]> {
    return [...(await this.#chooseFolders(situation)), ...(await this.#chooseFiles(situation))]
  }

  /** A single file has no mirror. */
  async #chooseFiles(situation: BindSituation): Promise<BindUse[]> {
    if (this.#fileUses.length === 0) return []
    const { service, name, running } = situation
    const placing = new Placing(this.#open.project, situation)
    const folders = [...new Set(this.#fileUses.map(({ folder }) => folder))].filter(isBindFolder)
    const { problems } = await service.checkBinds({ folders })
    return this.#fileUses.filter((use) => {
      const problem =
        this.#fileCopyReason(use, placing) ??
        mirrorReason(use, placing, (on) => isHere(situation, on)) ??
        problems[folders.indexOf(use.folder)] ??
        formerFiles(use, name, running, [])
      if (problem !== null)
        this.#open.reader.note(use.mount.path, `${this.#localOf(use.source)} is a copy, because ${problem}`)
      return problem === null
    })
  }

  #fileCopyReason(use: BindUse, placing: Placing): string | null {
    const isWritten = this.#fileUses.some(({ folder, mount }) => folder === use.folder && mount.isWritable)
    return copyReason(use, placing) ?? (isWritten ? null : conversionOf(use))
  }

  async #chooseFolders(situation: BindSituation): Promise<BindUse[]> {
    if (this.#uses.length === 0) return []
    const { service, name, running } = situation
    const { project, reader, used } = this.#open
    const placing = new Placing(project, situation)
    const folders = [...new Set(this.#uses.map(({ folder }) => folder))].filter(isBindFolder)
    const [checked, volumes] = await Promise.all([
      service.checkBinds({ folders }),
      this.#volumeNames(situation)
    ])
    const hostProblem = ({ folder }: BindUse): string | null =>
      checked.problems[folders.indexOf(folder)] ?? null
    for (const use of this.#uses) this.#assertHidesNoVolume(use, name, volumes)
    const problems = this.#problemsOf(
      (use) =>
        copyReason(use, placing) ??
        (checked.isTemporary ? hostProblem(use) : formerFiles(use, name, running, volumes))
    )
    for (const [{ mount, source }, problem] of problems) {
      const kind = mount.kind === 'volume' ? 'a volume, and the folder stays empty' : 'a copy'
      reader.note(mount.path, `${this.#localOf(source)} is ${kind}, because ${problem}`)
    }
    await this.#assertNoWriter(situation, problems)
    const bound = this.#uses.filter((use) => !problems.has(use))
    const mounted: BindUse[] = []
    const mirrored: BindUse[] = []
    for (const use of bound) {
      const reason = mirrorReason(use, placing, (on) => isHere(situation, on)) ?? hostProblem(use)
      if (reason === null) this.#assertNoSocket(use)
      else reader.note(use.mount.path, `${this.#localOf(use.source)} is mirrored, because ${reason}`)
      const list = reason === null ? mounted : mirrored
      list.push(use)
    }
    // A running service can have replaced a folder by a link since the project was read.
    for (const { folder, mount } of bound) if (!mount.isWritable) used.addReal(folder)
    const written = new Set(bound.flatMap((use) => (this.#writesOutside(use) ? use.folder : [])))
    if (written.size > 0) await this.#confirmWrites?.(name, [...written])
    return [
      ...mounted,
      ...withMirrors(mirrored, placing, (folder, values) => this.#mirrorName(folder, values))
    ]
  }

  /** A copy is read before `up` stops any machine, so it would lack the last writes, and a database could be torn. */
  async #assertNoWriter({ service, name, running }: BindSituation, copies: BindProblems): Promise<void> {
    const writes = (machine: TopologyEntity, use: BindUse): boolean =>
      [...boundFoldersOf(machine), ...mirroredVolumesOf(machine)].some(
        (one) => !one.isReadOnly && overlaps(one, use)
      )
    for (const use of copies.keys()) {
      const writers = running?.entities.filter((machine) => writes(machine, use)) ?? []
      if (writers.length === 0) continue
      const { entities } = await service.show({ name })
      const writer = writers.find((machine) => findByName(entities, machine.name)?.state !== 'stopped')
      if (writer !== undefined)
        this.#open.reader.refuse(
          use.mount.path,
          `${this.#localOf(use.source)} becomes a copy, but ${writer.name} still writes it`,
          `first run \`violin stop ${name}/${writer.name}\``
        )
    }
  }

  /** The name stays when the user moves the project, and differs for another project of the same name. */
  #mirrorName(folder: string, values: unknown): string {
    const project = this.#open.used.folder
    const { ino, birthtimeMs } = statSync(project)
    const local = isBelow(folder, project) ? relative(project, folder) : folder
    const digest = hash('sha256', JSON.stringify([ino, birthtimeMs, local, values])).slice(0, 12)
    return `mirror.${basename(local).replaceAll(/\W/g, '_').slice(0, 40) || 'project'}.${digest}`
  }

  #problemsOf(problemOf: (use: BindUse) => string | null): BindProblems {
    const problems = this.#uses.flatMap((use) => {
      const isRefused = this.#confirmWrites === undefined && this.#writesOutside(use)
      const problem =
        problemOf(use) ?? (isRefused ? 'only `violin up` lets a service write outside its project' : null)
      return problem === null ? [] : [[use, problem] as const]
    })
    return withOverlaps(this.#uses, new Map(problems))
  }

  /** Returns the volumes that can stand for a folder. The request goes to all hosts, so it is spared if the services have their folders already. */
  async #volumeNames({ service, name, running }: BindSituation): Promise<string[]> {
    const hasFolder = ({ machines, mount }: BindUse): boolean => {
      const machine = findByName(running?.entities ?? [], machines[0] ?? '')
      if (machine === undefined || mount.kind !== 'folder') return false
      const { binds = [], shared = [] } = machine
      return [...binds, ...shared, ...mirroredVolumesOf(machine)].some(({ path }) => path === mount.target)
    }
    if (this.#uses.every((use) => !use.mount.isWritable || hasFolder(use))) return []
    // The list lacks the volumes of hosts that are off.
    const mounted = running?.entities.flatMap(({ volumes = [] }) => volumes) ?? []
    const { volumes } = await service.volumes({ violin: name })
    return [...mounted, ...volumes].flatMap((volume) => volume.name ?? [])
  }

  /** A volume stands only for a folder without files. After any new file in that folder, the service would start without its own. */
  #assertHidesNoVolume(
    { service, mount, source }: BindUse,
    violin: string,
    volumes: readonly string[]
  ): void {
    const volume = volumeNameFor(this.#open.reader, source)
    if (mount.kind !== 'folder' || !mount.isWritable || !volumes.includes(volume)) return
    this.#open.reader.refuse(
      mount.path,
      `the files in ${this.#localOf(source)} would hide those that ${service.name} has in the volume ${volume}`,
      `move them elsewhere, or give the volume up with ${removalCommands(violin, volume)}`
    )
  }

  #writesOutside({ mount, folder }: BindUse): boolean {
    return mount.isWritable && !isBelow(folder, this.#open.used.folder)
  }

  /** Even in a read-only mount, a machine could talk to the program of the host that listens there. */
  #assertNoSocket({ mount, folder }: BindUse): void {
    if (isBelow(folder, this.#open.used.folder)) return
    const entries = ignoring(['ENOENT', 'EACCES'], () => readdirSync(folder, { withFileTypes: true }))
    const socket = entries?.find((entry) => entry.isSocket())
    if (socket !== undefined)
      this.#open.reader.refuse(
        mount.path,
        `${join(folder, socket.name)} is a socket of this computer`,
        'bind a folder without sockets'
      )
  }

  #localOf(source: string): string {
    const local = relative(this.#open.used.folder, source)
    return local.startsWith('..') ? local : `./${local}`
  }
}

/** Returns why a service may fail with a read-only file itself, but not with its copy; null: it does not. */
function conversionOf({ service, folder, mount }: BindUse): string | null {
  if (service.mounts.length > maxVolumes) return `${service.name} has more than ${maxVolumes} mounts`
  if ((statSync(folder).mode & 0o004) === 0) return 'not all users can read it'
  try {
    const { data } = readLocal(folder)
    return contentAt(mount.target, data).length === data.length ? null : 'it needs Unix line ends'
  } catch {
    // A file of this size is no script.
    return null
  }
}

function isHere({ host, hostName }: BindSituation, on: string | null): boolean {
  return on === host || on === hostName
}

/** Throws ViolinError. */
export function createFolders(project: string, bound: readonly BindUse[]): void {
  for (const { folder, mirrors } of bound.filter(({ mount }) => mount.kind !== 'file'))
    try {
      // Under sudo, the mirror writes as the owner of the project.
      if (mirrors !== undefined && isBelow(folder, project))
        new LocalFolder(project, relative(project, folder)).create()
      else mkdirSync(folder, { recursive: true })
    } catch (error: unknown) {
      throw new ViolinError(
        'refused',
        `${folder} cannot be created: ${reasonOf(error)}`,
        'create it, or bind another folder'
      )
    }
}

/** A mount would hide what a service has written to its copy or volume. Returns null if it has neither. */
function formerFiles(
  { service, machines, mount, folder }: BindUse,
  violin: string,
  running: Topology | null,
  volumes: readonly string[]
): string | null {
  const former = running?.entities.filter(({ name }) => machines.includes(name)) ?? []
  const machine = `${violin}/${machines[0]}`
  if (mount.kind === 'volume') {
    const volume = mount.name ?? ''
    if (!volumes.includes(volume) && !former.flatMap(formerVolumesOf).includes(mount.target)) return null
    // A running database would change its files during the copy, and acknowledge writes after it.
    const fill = `\`violin fault kill ${machine}\`, \`violin cp ${machine}:${mount.target}/. ${folder}\``
    return `${service.name} has files there; to mount the folder, run ${fill}, ${removalCommands(violin, volume)}`
  }
  const copies = former.flatMap(({ shared = [], files }) => [
    ...shared,
    ...(mount.kind === 'file' ? files : [])
  ])
  if (!mount.isWritable || !copies.some(({ path }) => path === mount.target)) return null
  return `${service.name} may have written there; to mount it, fetch those changes with \`violin cp ${machine}:${mount.target}\`, and run \`violin down\``
}

function removalCommands(violin: string, volume: string): string {
  return `\`violin down ${violin}\` and \`violin volumes remove ${violin}/${volume}\``
}

/** Returns the real path that a folder has, or will have when it is created. */
function futureRealPath(path: string): string {
  if (existsSync(path)) return realpathSync.native(path)
  return join(futureRealPath(dirname(path)), basename(path))
}
