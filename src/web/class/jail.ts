/**
 * Runs the server of a class in a jail of bubblewrap. The jail contains only its program, the libraries of the system and
 * the socket of the broker, and nothing that it can write. Its only access to the network is the inherited socket on which
 * browsers connect. If root starts it, it gets a user of its own.
 */
import { once } from 'node:events'
import type { Server } from 'node:net'
import { basename, dirname, join, resolve } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { ViolinError } from '#core/base/errors.ts'
import { allocateUser } from '#process/ids/jail-user.ts'
import { moduleFolders } from '#process/native-modules.ts'
import {
  dropCapabilities,
  type JailedProgram,
  jailNode,
  programArguments,
  programFolder
} from '#process/node-runtime.ts'
import { programPath } from '#process/programs.ts'
import { assertCanJail } from '#process/confinement/jail-gap.ts'
import { systemCallFilter } from '#process/confinement/seccomp.ts'
import { spawn } from '#process/spawn.ts'
import { brokerPath, listenerDescriptor } from './calls.ts'
import type { Certificate } from './certificate.ts'

const filterDescriptor = listenerDescriptor + 1
/** The part of the server's standard error that is kept, characters. */
const maxErrorText = 4_096

export interface JailedServer extends AsyncDisposable {
  /** Resolves with the reason when the server has exited. */
  readonly exited: Promise<ViolinError>
}

/** Starts the server, which takes over the socket of `listener`. Throws ViolinError. */
export async function startJail(
  listener: Server,
  broker: string,
  certificate: Certificate
): Promise<JailedServer> {
  assertCanJail('the server of class pages')
  const filter = systemCallFilter(process.arch)
  // Node has no public way to pass a listening socket without a channel for messages.
  const { fd } = Reflect.get(listener, '_handle') as { readonly fd: number }
  // Detached, so that Ctrl-C reaches only this process.
  const child = spawn(programPath('bwrap'), jailArguments(broker, filter !== null), {
    stdio: ['pipe', 'pipe', 'pipe', fd, 'pipe'],
    detached: true,
    cwd: '/'
  })
  listener.close()
  const input = child.stdin as Writable
  const output = child.stdout as Readable
  const errors = child.stderr as Readable
  let errorText = ''
  errors.on('data', (chunk: Buffer) => (errorText = (errorText + chunk.toString()).slice(-maxErrorText)))
  child.on('error', (error) => (errorText = error.message))
  const exited = new Promise<ViolinError>((done) => child.once('close', () => done(exitError(errorText))))
  const filterInput = child.stdio[filterDescriptor] as Writable
  filterInput.on('error', () => undefined).end(filter ?? '')
  input.on('error', () => undefined).write(`${JSON.stringify(certificate)}\n`)
  const failure = await Promise.race([exited, once(output, 'data').then(() => null)])
  if (failure !== null) throw failure
  return {
    exited,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
    }
  }
}

function jailArguments(broker: string, hasFilter: boolean): string[] {
  const program = serverProgram()
  const user = process.getuid?.() === 0 ? String(allocateUser(new Set())) : null
  const setpriv = '/usr/setpriv'
  return [
    [
      '--unshare-net',
      '--unshare-pid',
      '--unshare-ipc',
      '--unshare-uts',
      '--new-session',
      '--die-with-parent'
    ],
    user === null ? ['--unshare-user', '--cap-drop', 'ALL'] : [],
    hasFilter ? ['--seccomp', String(filterDescriptor)] : [],
    ['--hostname', 'class', '--clearenv', '--dir', '/usr', ...programArguments(program)],
    user === null ? [] : ['--ro-bind', programPath('setpriv'), setpriv],
    ['--ro-bind', broker, brokerPath, '--proc', '/proc', '--remount-ro', '/', '--chdir', '/', '--'],
    user === null
      ? []
      : [setpriv, '--reuid', user, '--regid', user, '--clear-groups', ...dropCapabilities, '--'],
    [jailNode, join(programFolder, program.main)]
  ].flat()
}

/** Returns the program in the source tree, or in the bundle's folder. */
function serverProgram(): JailedProgram {
  const here = dirname(fileURLToPath(import.meta.url))
  if (import.meta.url.endsWith('.ts')) {
    const root = resolve(here, '../../..')
    const parts = ['package.json', 'src', 'dist/dashboard']
    return { root, parts, main: 'src/web/class/main.ts', modules: moduleFolders('ws', 'zod') }
  }
  const main = join(basename(here), 'class-server.js')
  const parts = ['package.json', main, join(basename(here), 'dashboard')]
  return { root: dirname(here), parts, main, modules: new Map() }
}

function exitError(errorText: string): ViolinError {
  const cause = /^(?:bwrap|setpriv|\w*Error\b).*$/m.exec(errorText)?.[0]
  return new ViolinError(
    'boot-failed',
    `the jailed server of the class has exited${cause === undefined ? '' : `: ${cause}`}`,
    'run `violin doctor`, then start it again'
  )
}
