/**
 * The `netns` driver runs an entity as a jail with its own network namespace, in which its vNICs are veths or TAPs. It shares
 * the host's kernel, so one host can run hundreds.
 */
import type { Duplex } from 'node:stream'
import { closeSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorData, ignoring, ViolinError } from '#core/base/errors.ts'
import type { StartCheck } from '#core/status/program.ts'
import { firewallPath, settledPath, startedPath } from '#core/routing/config-paths.ts'
import type { SessionCommand } from '#core/base/session.ts'
import { outputPipe, type OutputSource } from '#core/run/machine-output.ts'
import { listsRawReader } from '#core/run/offload.ts'
import { isScriptFailure } from '#core/status/reasons.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { limitsPrograms } from '#core/spec/memory.ts'
import type { ImageProgram } from '#images/container/program.ts'
import type { SliceSpec } from '#slice/contract.ts'
import { nicChanges } from '#core/run/machine-change.ts'
import { BaseMachine } from '../base-machine.ts'
import {
  imageFolder,
  imageProgram,
  type Machine,
  type MachineSetup,
  type SaveChanges,
  type StartMachine,
  warningsFrom
} from '../contract.ts'
import { writeFile, writeInside } from './files.ts'
import { type Jail, type ProgramContext, runInside, runScript, stepTimeoutMs } from './inside.ts'
import { startJail } from './jail.ts'
import { finishRestore, restoreMemory, type SavedMemory, unpackMemory } from './memory.ts'
import { PausedProcesses } from '../paused-processes.ts'
import { findRootKind, prepareRoot } from './image-root.ts'
import { HeldRoot, JailLayer, receiveUpper } from './layer.ts'
import { applyRouteChange, configureNetwork, openNetwork } from './network.ts'
import { writeNamespaceSettings } from './default-settings.ts'
import { JailNics } from './nics.ts'
import { readOutput } from './output.ts'
import { canEnter } from '#syscalls/jails/enter.ts'
import { makeTools } from './root.ts'
import { serveSession } from './session.ts'
import { MachineNames } from './names.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { atRest } from '#process/copy/rounds.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { computedRouteChange, noRouteChange } from '../computed-routes.ts'
import { changeScript, environmentOf, networkScript, runScriptOf } from '../guest-setup.ts'
import { limitMemory } from '../control-groups.ts'
import { watchMemoryKills } from '../memory-kills.ts'
import { keptSetup } from '../kept-setup.ts'
import { hostFolders } from '../stored-files.ts'
import { faultMs, pausedPath, programScript, programScriptPath } from '../program-script.ts'
import { startFolder, watchedProgram } from '../watched-program.ts'
import { hasSeed, noteSeed } from './kept-root.ts'
import { needsDiskWatch } from '../full-disk.ts'
import { reportProgram, watchDisk, watchProgram } from './watch.ts'
import { filesAndBindsScript } from '../binds/script.ts'
import { boundFoldersOf } from '#core/spec/binds.ts'
import { bindFilter } from '#process/confinement/bind-filter.ts'
import { isService, stopGraceMs } from '#core/spec/service-words.ts'
import { threadHolderFile } from '../hold-threads.ts'
import { launcherFile } from '../launch.ts'
import { nameServerFile } from '../name-server.ts'

/** Time for the start script, and for the entity's own `run` script. */
const runTimeoutMs = 300_000

/** Starts an entity of driver `netns`; see StartMachine. */
export const startNetns: StartMachine = (setup) => new NetnsMachine(setup)

class NetnsMachine extends BaseMachine implements Machine {
  layer: JailLayer | undefined
  hasContinued = false
  readonly #setup: MachineSetup
  readonly #nics: JailNics
  #env: Record<string, string> = {}
  /** The program of the image; null: none. */
  #program: ImageProgram | null = null
  /** The current state: vNICs and routes may have changed since the start. */
  #entity: SpecEntity
  readonly #started: Promise<void>
  #jail: Jail | null = null
  /** Null: it has kept files, or has not completed its start. */
  #root: HeldRoot | null = null
  #paused: PausedProcesses | null = null
  #running = false
  /** Its files are in place, so it serves sessions. */
  #hasFiles = false
  /** Its program has started, so a stop must end that first. */
  #hasProgram = false
  #stopping = false
  #failed = false
  #names: MachineNames | null = null
  /** Resolves when its names are installed, or never will be. */
  readonly #namesInstalled = Promise.withResolvers<void>()
  #flushOutput: () => void = () => undefined

  constructor(setup: MachineSetup) {
    super()
    this.#setup = setup
    this.#nics = new JailNics(setup)
    this.#entity = setup.entity
    this.#started = this.#start().catch((error: unknown) => this.#fail(errorData(error).message))
    void this.#started.then(this.#namesInstalled.resolve)
  }

  get firstProcess(): number | null {
    return this.#jail?.pid ?? null
  }

  /** Context of the user's programs: they begin in `workdir:`, or in the working directory of the image. */
  get #context(): ProgramContext {
    return { env: this.#env, folder: startFolder(this.#entity, this.#program) ?? '/' }
  }

  session(request: SessionCommand, stream: Duplex): void {
    this.#setup.programStarts?.()
    // A session that begins during a freeze is not frozen itself.
    const isExempt = this.layer?.isFrozen === true
    const endedFrozen = async (): Promise<boolean> => !isExempt && (await this.layer?.endedFrozen()) === true
    const { name } = this.#setup.entity
    // With the image `tiny`, no /etc/profile sets the prompt of a console.
    const env = request.argv.length === 0 ? { PS1: `root@${name}:$PWD# `, ...this.#env } : this.#env
    if (this.#jail !== null && this.#hasFiles && !this.#failed)
      return serveSession({ ...this.#jail, endedFrozen }, request, { ...this.#context, env }, stream)
    failSession(
      stream,
      new ViolinError('not-running-here', `${name} is not running`, 'wait for it: violin wait')
    )
  }

  async updateNames(names: SliceSpec['names']): Promise<void> {
    await this.#namesInstalled.promise
    if (this.#jail !== null && this.#hasFiles && !this.#failed) await this.#names?.update(this.#jail, names)
  }

  async change(entity: SpecEntity): Promise<void> {
    await this.#started
    const jail = this.#jail
    if (jail === null || !this.#running) throw new Error('the machine is not running')
    this.#setup.programStarts?.()
    if (limitOf(entity) !== limitOf(this.#entity)) limitMemory(entity.name, limitOf(entity))
    const { removed, added } = nicChanges(this.#entity, entity)
    for (const { name } of removed) this.#nics.remove(jail, name)
    for (const { name } of added) await this.#nics.add(jail, name)
    const before = { ...this.#entity, nics: this.#entity.nics.filter((nic) => !removed.includes(nic)) }
    const computed = computedRouteChange(before, entity)
    const script = changeScript(before, entity, canEnter ? noRouteChange : computed)
    await runInside(jail, ['/bin/sh', '-ec', script], { env: this.#env })
    if (canEnter) applyRouteChange(jail, computed)
    this.#entity = entity
  }

  checkProgram(): void {
    if (this.#jail !== null) reportProgram(this.#jail, this.#setup.events)
  }

  checkRawReader(): void {
    if (this.#jail === null) return
    const path = `/proc/${this.#jail.pid}/net/packet`
    ignoring(['ENOENT', 'ESRCH', 'EINVAL'], () =>
      this.#setup.rawReader?.(listsRawReader(readFileSync(path, 'utf8')))
    )
  }

  async pause(): Promise<void> {
    if (this.#jail === null) throw new Error('the machine is not running')
    this.#paused = new PausedProcesses()
    await this.#paused.pauseJail(this.#jail.pid)
  }

  resume(): Promise<void> {
    this.#paused?.resume()
    this.#paused = null
    return Promise.resolve()
  }

  async stop(isFrozen = false, saveChanges?: SaveChanges): Promise<void> {
    this.#stopping = true
    // For each memory group that ends, the kernel visits all file systems that are still open.
    if (saveChanges === undefined) this.#root?.[Symbol.dispose]()
    if (this.#jail !== null && this.#hasProgram && !this.#failed && this.#paused === null && !isFrozen)
      await this.#stopProgram(this.#jail)
    this.#jail?.kill()
    // The jail ends only when the programs that entered it have reaped their children.
    this.layer?.thaw()
    await this.resume()
    await this.#started
    await this.#jail?.ended
    using root = this.#root
    this.#root = null
    if (root !== null)
      await saveChanges?.({ ...atRest, send: () => root.sendChanges(this.#entity), thaw: () => undefined })
  }

  async #start(): Promise<void> {
    const { entity, folder, events, names } = this.#setup
    events.state('booting', '')
    this.#names = new MachineNames(entity, dirname(folder), names)
    this.#program = imageProgram(this.#setup)
    this.#env = environmentOf(entity, this.#program)
    const tools = await sharedTools(dirname(folder), entity.usr)
    if (this.#stopping) return
    const { name } = entity
    const memory = await this.#savedMemory()
    const { copy, kept } = this.#setup
    const isSeeded = copy !== undefined && kept !== undefined && hasSeed(kept, copy.id)
    const jail = await this.#startJail(tools, memory, isSeeded ? undefined : this.#upperCopy)
    this.#jail = jail
    if (this.#stopping) return jail.kill()
    this.#flushOutput = readOutput(jail, sourcesOf(this.#setup.entity), events)
    void jail.ended.then(() => this.#fail('all its processes ended'))
    const endWatch = watchMemoryKills(name, (kills) => events.killed(kills, limitOf(this.#entity)))
    void jail.ended.then(endWatch)
    this.layer = new JailLayer(jail)
    if (copy !== undefined && !isSeeded) {
      await this.layer.install(copy, this.#upperCopy !== undefined)
      if (kept !== undefined) await noteSeed(kept, copy.id)
    }
    await writeNamespaceSettings(jail, name)
    for (const { name } of entity.nics) await this.#nics.add(jail, name)
    const warnings = await this.#configure(jail, memory)
    if (this.#stopping || this.#failed) return
    this.#completeStart()
    if (this.#hasProgram) reportProgram(jail, events)
    this.#flushOutput()
    events.state('running', '', warnings)
  }

  #completeStart(): void {
    this.#running = true
    const { kept, copy } = this.#setup
    if (this.#jail === null || kept !== undefined) return
    try {
      this.#root = new HeldRoot(this.#jail)
      if (copy === undefined)
        writeInside(this.#jail, { path: settledPath, mode: 0o644, data: new Uint8Array(0) })
    } catch {
      // The jail has ended, or its scripts have changed /run. Without the mark, all its files count as changed.
    }
  }

  /** The copy that becomes the upper layer of its image, or of its kept files. Any other copy is added to the mounted root. */
  get #upperCopy(): MachineSetup['copy'] {
    const { copy, entity } = this.#setup
    return entity.image.hash !== null && copy?.hasSameBase === true ? copy : undefined
  }

  async #startJail(tools: string, memory: SavedMemory | null, copy: MachineSetup['copy']): Promise<Jail> {
    const { entity, folder, kept } = this.#setup
    const { name, memoryMiB, users, usr } = entity
    const stored = imageFolder(this.#setup)
    using whileRunning = new DisposableStack()
    const image =
      stored === null
        ? null
        : whileRunning.use(
            await prepareRoot(stored, users === true, folder, await findRootKind(dirname(folder)))
          )
    const options = {
      name,
      hostname: entity.container?.hostname ?? name,
      memoryMiB,
      limitMiB: limitOf(entity),
      tools,
      image,
      copy: kept === undefined ? copy?.content : undefined,
      memory,
      kept,
      sharedHosts: this.#names?.sharedFolder,
      folders: hostFolders(this.#setup),
      filter: filterOf(entity),
      users,
      usr
    }
    const jail = await startJail(
      options,
      copy && ((staged) => receiveUpper(staged, copy, kept !== undefined))
    )
    const resources = whileRunning.move()
    void jail.ended.then(() => resources.dispose())
    return jail
  }

  /** Configures the vNICs and mounts /sys. */
  async #setUpNetwork(jail: Jail): Promise<void> {
    const { entity, sysfs } = this.#setup
    if (!canEnter) {
      await runInside(jail, ['/bin/sh', '-ec', networkScript(entity)], { env: this.#env })
      return
    }
    using descriptors = new DisposableStack()
    const descriptor = await sysfs?.(openNetwork(jail, descriptors)).catch((error: unknown) => {
      // The kernel refuses in some containers.
      process.stderr.write(`/sys of ${entity.name}: ${errorData(error).message}\n`)
      return undefined
    })
    if (descriptor !== undefined) descriptors.adopt(descriptor, closeSync)
    configureNetwork(jail, entity, descriptor)
  }

  /** Configures the entity and returns its warnings. */
  async #configure(jail: Jail, memory: SavedMemory | null): Promise<string[]> {
    const { entity } = this.#setup
    await this.#setUpNetwork(jail)
    const up = (): void => {
      if (!this.#stopping && !this.#failed) this.#setup.events.up()
    }
    // A router must not forward frames before its firewall is loaded, and the kernel resets connections whose programs
    // do not run yet.
    const isFiltered = entity.files.some(({ path }) => path === firewallPath)
    if (!isFiltered && memory === null) up()
    await this.#names?.install(jail)
    await this.#writeFiles(jail)
    const folder = startFolder(entity, this.#program)
    if (folder !== null && folder !== '/') await runInside(jail, [`${jail.tools}/mkdir`, '-p', folder])
    await writeFile(jail, launcherFile(entity))
    const program = watchedProgram(entity, this.#program)
    if (program !== null) await writeFile(jail, threadHolderFile(entity))
    if (isService(entity)) await writeFile(jail, nameServerFile(entity))
    this.#hasFiles = true
    const earlyWarnings = (await this.#setup.beforePrograms?.()) ?? []
    // A program may fail until it finds a name that a later version adds.
    this.#namesInstalled.resolve()
    const { events } = this.#setup
    if (program !== null) watchProgram(jail, events)
    if (needsDiskWatch(entity, program)) watchDisk(jail, events)
    let problem = ''
    if (memory !== null) {
      problem = await this.#continuePrograms(jail, memory)
      if (problem === '' || !isFiltered) up()
      await finishRestore(jail, memory)
      this.#hasProgram = problem === '' && program !== null
      this.hasContinued = problem === ''
      if (this.hasContinued) return [...earlyWarnings]
    }
    const warnings = await this.#runScript(jail, 'start', entity.start ?? '')
    events.output('service', Buffer.from(warnings))
    if (isFiltered) up()
    const programWarnings =
      program === null ? '' : await this.#runScript(jail, 'program', programScript(entity, program))
    this.#hasProgram = program !== null
    const healthWarnings = await this.#check(jail, 'health')
    await this.#runScript(jail, 'run', runScriptOf(entity, folder))
    await this.#check(jail, 'stability')
    return warningsFrom([...earlyWarnings, problem, warnings, programWarnings, ...healthWarnings].join('\n'))
  }

  /** Waits for a check of the program, or for the end of the machine. Returns warnings. */
  async #check(jail: Jail, check: StartCheck): Promise<readonly string[]> {
    if (!this.#hasProgram) return []
    return (await Promise.race([this.#setup.checkStart?.(check), jail.ended.then(() => [])])) ?? []
  }

  /** Unpacks the programs of a machine that moved here; null: there are none, or they must start again. */
  async #savedMemory(): Promise<SavedMemory | null> {
    const { movedMemory } = this.#setup
    const folder = join(this.#setup.folder, 'memory')
    try {
      return movedMemory === null ? null : await unpackMemory(movedMemory, folder)
    } catch (error: unknown) {
      await removeGuestFiles(folder)
      process.stderr.write(`memory of ${this.#setup.entity.name}: ${errorData(error).message}\n`)
      return null
    }
  }

  /** Continues the programs of a machine that moved here. Returns why they must start again; empty: they run. */
  async #continuePrograms(jail: Jail, memory: SavedMemory): Promise<string> {
    this.#setup.programStarts?.()
    try {
      await restoreMemory(jail, memory)
    } catch (error: unknown) {
      return `its programs started again: ${errorData(error).message}`
    }
    // The restore has continued all processes, including those of a paused program.
    const pause = `[ ! -e ${pausedPath} ] || ${programScriptPath(this.#entity)} pause || :`
    await runInside(jail, ['/bin/sh', '-c', pause], {
      env: this.#env,
      timeoutMs: faultMs + stepTimeoutMs
    })
    return ''
  }

  /** Writes the files of the topology. */
  async #writeFiles(jail: Jail): Promise<void> {
    const { entity, kept, contents, copy } = this.#setup
    const { files } = copy ?? entity
    const own = kept === undefined ? { files, script: '' } : keptSetup(entity, contents, copy)
    for (const file of own.files) if (file.stored === undefined) await writeFile(jail, file)
    // No program of the machine runs yet. The script mounts tmpfs, and fills volumes with the modes of the image.
    const script = own.script + filesAndBindsScript({ ...this.#setup, program: this.#program })
    await runScript({ ...jail, filter: '' }, script, { timeoutMs: runTimeoutMs })
    // Files count as changed from this time on.
    if (kept === undefined) writeInside(jail, { path: startedPath, mode: 0o644, data: new Uint8Array(0) })
  }

  async #stopProgram(jail: Jail): Promise<void> {
    const options = { env: this.#env, timeoutMs: stopGraceMs(this.#entity) + stepTimeoutMs }
    // If the machine has just ended, nothing is left to stop.
    await runInside(jail, [`${jail.tools}/sh`, programScriptPath(this.#entity), 'stop'], options).catch(
      () => undefined
    )
  }

  /** Runs a script in its own session, to which its background programs belong. Returns its output. */
  async #runScript(jail: Jail, name: 'start' | 'program' | 'run', text: string): Promise<string> {
    if (text === '') return ''
    this.#setup.programStarts?.()
    const script = { path: `/run/violin/${name}`, mode: 0o755, data: Buffer.from(text) }
    await writeFile(jail, script)
    const command =
      name === 'run' ? ['-c', `exec /bin/sh ${script.path} >${outputPipe('script')} 2>&1`] : [script.path]
    const argv = [`${jail.tools}/setsid`, '/bin/sh', ...command]
    const context = name === 'run' ? this.#context : { env: this.#env }
    return runInside(jail, argv, { ...context, name, timeoutMs: runTimeoutMs })
  }

  #fail(reason: string): void {
    if (this.#stopping || this.#failed) return
    if (isScriptFailure(reason)) {
      this.#completeStart()
      this.checkProgram()
      this.#flushOutput()
      return this.#setup.events.scriptFailed(reason)
    }
    this.#failed = true
    this.#running = false
    this.#jail?.kill()
    this.#setup.events.state('failed', reason)
  }
}

/** Leaves out the pipes without a writer, because each start of a program copies the descriptors of the slice. */
function sourcesOf({ run, start, container }: MachineSetup['entity']): OutputSource[] {
  const sources: OutputSource[] = ['program']
  if (run !== '' || container?.afterReady !== undefined) sources.push('script')
  if (start !== undefined) sources.push('service')
  return sources
}

function filterOf(entity: SpecEntity): string {
  const writesToHost = boundFoldersOf(entity).some(({ isReadOnly }) => !isReadOnly)
  return writesToHost ? bindFilter(process.arch).toHex() : ''
}

function limitOf(entity: SpecEntity): number | null {
  return limitsPrograms(entity) ? entity.memoryMiB : null
}

/** Folders with links to busybox, which the entities of a slice share. */
const tools = new Map<string, Promise<string>>()

function sharedTools(folder: string, usr: SpecEntity['usr']): Promise<string> {
  const key = `${folder} ${usr}`
  const existing = tools.get(key)
  if (existing !== undefined) return existing
  const created = makeTools(folder, usr)
  tools.set(key, created)
  // After an error, the next entity tries again.
  created.catch(() => tools.delete(key))
  return created
}
