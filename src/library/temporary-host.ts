/** A host for one test: a lab with a single host on loopback. Its keeper removes it, also if the test is killed. */
import { withLinuxWriteback } from '#core/faults/writeback.ts'
import { homedir } from 'node:os'
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import { serviceOf } from '#client/base/host.ts'
import { programCommand, runDaemonTask } from '#client/base/program.ts'
import { doctorRemedy, errorData, ViolinError } from '#core/base/errors.ts'
import { compileCacheFlags } from '#process/compile-cache.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { ReservedPorts } from '#test-mesh/loopback-ports.ts'
import { checkArguments, checkMethods, type OptionTypes } from './arguments.ts'
import { Client } from './client.ts'
import { moveToLoopback } from './ports.ts'

export interface TemporaryHostOptions {
  /** Settings of the host (docs/reference/settings.md). `netns` is on by default. */
  readonly settings?: Readonly<Record<string, unknown>>
}

const hostName = 'test'
/** The path of a socket has at most 107 bytes, and that of a slice adds 41 to the folder of its host. */
const maxFolderBytes = 66

/** Starts a new host, and returns its client. Closing the client removes the host. Throws ViolinError. */
export async function temporaryHost(...args: [options?: TemporaryHostOptions]): Promise<Client> {
  checkArguments('temporaryHost', args, [{ settings: 'object' } satisfies OptionTypes<TemporaryHostOptions>])
  const [{ settings = {} } = {}] = args
  await using cleanup = new AsyncDisposableStack()
  const ports = cleanup.use(new ReservedPorts())
  const port = await ports.reserve()
  const lab = cleanup.use(await Lab.create([{ name: hostName, delayMs: 0, port }], { isTemporary: true }))
  const host = lab.host(hostName)
  if (Buffer.byteLength(host.folder) > maxFolderBytes)
    throw new ViolinError(
      'usage',
      `the path ${host.folder} is too long for the sockets of a temporary host`,
      'set TMPDIR to a shorter folder, such as /tmp'
    )
  // No other owner can run machines here.
  host.presetSettings({ netns: true })
  for (const [name, value] of Object.entries(settings))
    if (value !== undefined)
      await runDaemonTask('settings', host.folder, { change: { name, value: JSON.stringify(value) } })
  await startDaemon(host, port).catch((error: unknown) => {
    throw new ViolinError('boot-failed', errorData(error).message, doctorRemedy)
  })
  const movePorts = moveToLoopback(() => ports.reserve())
  const api = serviceOf(host.folder, undefined, (topology) => movePorts(withLinuxWriteback(topology)))
  return new TemporaryClient(api, host.folder, cleanup.move())
}

/** Creates the mesh and starts its daemon in one process, and from compiled code, because each test file waits for it. */
async function startDaemon(host: LabHost, port: number): Promise<void> {
  const mesh = ['--temporary', hostName, '--listen', `/ip4/${host.address}/tcp/${port}`]
  const { program, args } = programCommand('daemon', ['run', '--dir', host.folder, ...mesh], [])
  // The home of the daemon is the folder of its host.
  const env = { XDG_CACHE_HOME: process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache') }
  const started = host.startDaemon(env, [program, ...compileCacheFlags(), ...args])
  // This process is idle while the daemon loads its code. The daemon repeats a failed attempt, and reports the cause.
  await Promise.allSettled([started, host.prepareImages()])
  await started
}

class TemporaryClient extends Client {
  readonly #host: AsyncDisposable

  constructor(api: Service, dir: string, host: AsyncDisposable) {
    super(api, dir, true)
    this.#host = host
  }

  override async close(): Promise<void> {
    await using _host = this.#host
    await super.close()
  }
}

checkMethods<Pick<Client, 'close'>>(TemporaryClient.prototype, { close: [] })
