/** The sockets to which the devices of a virtual machine connect. They exist before the boot and are read-only in the jail. */
import { closeSync, constants, mkdirSync, openSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { connectUnix, listenUnix } from '#syscalls/sockets/unix-socket.ts'

/** The machine runs as the same user as this process. No other user may connect. */
const socketMode = 0o600

export interface Sockets {
  /** The folder to mount in the jail. */
  readonly folder: string
  /** Listening descriptors, in the order of the names; the caller owns them. */
  readonly descriptors: readonly number[]
}

export function socketsFolder(parent: string): string {
  return join(parent, 'sockets')
}

/**
 * Listens on one socket for each name in a new folder below `parent`. Throws SyscallError and closes all if one fails.
 */
export function listenAll(parent: string, names: readonly string[]): Sockets {
  const folder = socketsFolder(parent)
  mkdirSync(folder, { mode: 0o700 })
  const folderFd = openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY)
  const descriptors: number[] = []
  try {
    // Use the folder's descriptor: the path of a socket is limited to 107 bytes, and a slice's folder has a longer
    // path.
    for (const name of names) descriptors.push(listenUnix(`/proc/self/fd/${folderFd}/${name}`, socketMode))
    return { folder, descriptors }
  } catch (error: unknown) {
    for (const descriptor of descriptors) closeSync(descriptor)
    throw error
  } finally {
    closeSync(folderFd)
  }
}

/** Listens on a socket in the folder, replacing one of the same name. Throws SyscallError. */
export function replaceSocket(folder: string, name: string): number {
  rmSync(join(folder, name), { force: true })
  return withShortPath(folder, name, (path) => listenUnix(path, socketMode))
}

/** Returns a connection to a socket in the folder. Throws SyscallError. */
export function connectSocket(folder: string, name: string): number {
  return withShortPath(folder, name, connectUnix)
}

function withShortPath(folder: string, name: string, open: (path: string) => number): number {
  const folderFd = openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY)
  try {
    return open(`/proc/self/fd/${folderFd}/${name}`)
  } finally {
    closeSync(folderFd)
  }
}
