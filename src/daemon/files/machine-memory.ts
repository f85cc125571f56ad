/**
 * Sends the programs of a machine that moves to its new host, with their memory and connections. They stop here while
 * they are sent. They end when the machine runs on the new host, and continue here if that fails.
 */
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { RunsBody } from '#core/records/format/bodies.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { toolsOf } from '#images/layout.ts'
import { busyboxPath } from '#process/guest-system.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { ConcurrencyLimit } from '#mesh/limits/concurrency-limit.ts'
import { spawn } from '#process/spawn.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import {
  archiveNames,
  maxMemoryAgeMs,
  networkStateScript,
  packRunScript
} from '#slice/machines/netns/memory.ts'
import { untraceScript } from '#slice/machines/program-script.ts'
import { freezeMachine } from '../slices/frozen-machine.ts'
import type { FrozenMachinesParts } from './frozen-machines.ts'
import { machineRequest, openMachineStream, receive, serveMachineStream } from './machine-streams.ts'

const protocol = 'machine-memory'
/** Maximum size of the saved programs of a machine that moves. */
export const maxMemoryBytes: number = 256 * 2 ** 20
/**
 * Maximum number of machines whose programs this host fetches at the same time. The programs of the others run until
 * it is their turn, and start again here if that takes too long.
 */
const maxTransfers = 2
const frozenCheckMs = 100
const maxWaitMs = 60_000
/** Shorter than `frozenMs`, after which the programs continue here by themselves. */
const runningTimeoutMs = 35_000
/** The images that the new host needs: those of the user and mount namespaces describe this host. */
const sentFile = new RegExp(
  `^(?!userns|mountpoints)[a-z0-9-]+\\.img$|^(${Object.values(archiveNames).join('|')})$`
)

export interface MachineMemoryParts extends HostParts<'records' | 'slices' | 'mesh' | 'log'> {
  /** Whether this host can save and continue programs. */
  readonly isSupported: boolean
  /** Returns whether the operator allows to save them, for which criu gets rights of the host. */
  readonly isAllowed: () => boolean
  readonly freezeOf: FrozenMachinesParts['freezeOf']
  /** Folder for the programs while they are sent. */
  readonly folder: string
}

export class MachineMemory {
  readonly #parts: MachineMemoryParts
  readonly #transfers = new ConcurrencyLimit<'memory'>(maxTransfers, Infinity)

  constructor(parts: MachineMemoryParts) {
    this.#parts = parts
    if (parts.isSupported)
      serveMachineStream(parts.mesh, protocol, machineRequest, (...request) => this.#serve(...request))
  }

  /**
   * Fetches the programs of an entity from the host that runs it into an archive. Creates none if that is not possible:
   * the programs then start again here.
   */
  async fetch(from: HostId, violin: ViolinId, entity: SpecEntity, path: string): Promise<void> {
    const { isSupported, records, mesh, log } = this.#parts
    if (!isSupported || entity.driver !== 'netns' || !records.hasCapability(from, 'movedMemory')) return
    let release: (() => void) | null = null
    try {
      release = await this.#transfers.acquire('memory', AbortSignal.timeout(maxWaitMs))
      const requestedAt = new Date()
      await mkdir(dirname(path), { recursive: true, mode: 0o700 })
      const stream = await openMachineStream(mesh, from, protocol, { violin, entity: entity.name })
      const timer = setTimeout(() => stream.destroy(new Error('it took too long')), maxMemoryAgeMs)
      const hasMemory = await receive(stream, path, { maxBytes: maxMemoryBytes }).finally(() =>
        clearTimeout(timer)
      )
      if (!hasMemory) return await rm(path, { force: true })
      // The slice ignores old archives (unpackMemory).
      await utimes(path, requestedAt, requestedAt)
    } catch (error: unknown) {
      await rm(path, { force: true })
      log.warn('memory not moved', { violin, entity: entity.name, from, reason: errorData(error).message })
    } finally {
      release?.()
    }
  }

  async #serve(
    { violin, entity }: z.infer<typeof machineRequest>,
    stream: Duplex,
    to: HostId
  ): Promise<void> {
    const { folder } = this.#parts
    await mkdir(folder, { recursive: true, mode: 0o700 })
    const images = await mkdtemp(join(folder, 'memory-'))
    try {
      await this.#move(stream, to, violin as ViolinId, entity, images)
    } finally {
      await rm(images, { recursive: true, force: true })
    }
  }

  /** Saves the programs of a machine, sends them, and waits until the machine runs on the other host. */
  async #move(stream: Duplex, to: HostId, violin: ViolinId, name: string, folder: string): Promise<void> {
    const { records, slices, isAllowed } = this.#parts
    if (!isAllowed())
      throw new ViolinError(
        'refused',
        'the operator of this host does not allow to save programs',
        'set "moveMemory" there'
      )
    const entity = records.view.violins.get(violin)?.spec?.entities.find((one) => one.name === name)
    const slice = slices.get(violin)
    if (entity === undefined || !entity.hosts.includes(to) || slice === null)
      throw new ViolinError('refused', `${name} does not move from here to this host`, 'see violin show')
    const tools = toolsOf(entity)
    const runInside = async (script: string, file: string): Promise<void> => {
      const stream = await slice.session({ violin, entity: name, argv: [`${tools}/sh`, '-c', script] })
      await receive(stream, join(folder, file))
    }
    const { entities } = await slice.call('status', {})
    const { firstProcess = null, claim = 0 } = entities.find((one) => one.name === name) ?? {}
    if (firstProcess === null || slice.user === null)
      throw new ViolinError('refused', 'its memory cannot be saved', 'its programs start again')
    // The next host may have TAPs, which get the default discipline.
    const qdisc = await readFile('/proc/sys/net/core/default_qdisc', 'utf8').catch(() => 'pfifo_fast')
    const script = `${untraceScript(entity)}\n${networkStateScript(tools, qdisc.trim())}`
    await runInside(script, archiveNames.network)
    const frozen = await freezeMachine({ slice: slice.pid, user: slice.user, first: firstProcess }, folder)
    let hasMoved = false
    try {
      await runInside(packRunScript(tools), archiveNames.run)
      await sendArchive(stream, folder)
      hasMoved = await this.#waitForHigherClaim(to, violin, name, claim)
      // criu must not continue the programs of a machine whose files have left.
      const isFrozen = (): boolean => !hasMoved && this.#parts.freezeOf(violin, name) !== undefined
      while (isFrozen()) await frozen.prolong().then(() => sleep(frozenCheckMs))
    } finally {
      await frozen.release(hasMoved)
    }
  }

  /**
   * Resolves with true when an entity runs on another host under a higher claim; with false if it fails there, or does
   * not run in time.
   */
  async #waitForHigherClaim(host: HostId, violin: ViolinId, name: string, claim: number): Promise<boolean> {
    const { records } = this.#parts
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const hasFailed = (row: RunsBody['entities'][number] | undefined): boolean =>
      row?.state === 'failed' || row?.state === 'refused'
    const rowThere = (): RunsBody['entities'][number] | undefined =>
      records.view.runs
        .get(violin)
        ?.get(host)
        ?.body.entities.find((row) => row.name === name)
    const before = rowThere()
    const check = (): void => {
      const row = rowThere()
      if (row === undefined || row.claim <= claim) return
      if (row.state === 'running') resolve(true)
      // The record can still contain the failure of an earlier move.
      else if (hasFailed(row) && !(hasFailed(before) && before?.claim === row.claim)) resolve(false)
    }
    const stopListening = records.onChange(check)
    const timer = setTimeout(() => resolve(false), runningTimeoutMs)
    check()
    return promise.finally(() => {
      clearTimeout(timer)
      stopListening()
    })
  }
}

/** Sends the saved programs in session frames. Throws ViolinError. */
async function sendArchive(stream: Duplex, folder: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => sentFile.test(name))
  const tar = spawn(busyboxPath, ['tar', '-c', '-f', '-', '-C', folder, ...names], {
    stdio: ['ignore', 'pipe', 'ignore']
  })
  const exit = once(tar, 'exit') as Promise<[number | null]>
  const output = async function* (): AsyncGenerator<Uint8Array> {
    yield* tar.stdout as AsyncIterable<Buffer>
    if ((await exit)[0] !== 0)
      throw new ViolinError('refused', 'its memory could not be packed', 'its programs start again')
  }
  await sendOutput(stream, output())
}
