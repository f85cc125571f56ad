/** Finds the process behind a Unix socket. It does not use `syscalls`, which every command would load at its start. */
import { closeSync } from 'node:fs'
import { loadLibc } from './libc.ts'

const AF_UNIX = 1
const SOCK_STREAM_NONBLOCK_CLOEXEC = 1 | 0o4000 | 0o2000000
const SOL_SOCKET = 1
const SO_PEERCRED = 17
/** Sizes of struct sockaddr_un, and of struct ucred, which begins with the pid. */
const addressBytes = 110
const credentialBytes = 12

/** Returns the id of the process that listens at `path`; undefined: it accepts no connection. */
export function listeningProcess(path: string): number | undefined {
  const libc = loadLibc()
  const fd = libc.func('int socket(int, int, int)')(AF_UNIX, SOCK_STREAM_NONBLOCK_CLOEXEC, 0) as number
  if (fd < 0) return undefined
  const address = Buffer.alloc(addressBytes)
  address.writeUInt16LE(AF_UNIX)
  address.write(path, 2)
  const credentials = Buffer.alloc(credentialBytes)
  const getOption = libc.func('int getsockopt(int, int, int, void *, void *)')
  const isKnown =
    libc.func('int connect(int, const void *, uint32_t)')(fd, address, addressBytes) === 0 &&
    getOption(fd, SOL_SOCKET, SO_PEERCRED, credentials, Uint32Array.of(credentialBytes)) === 0
  closeSync(fd)
  return isKnown ? credentials.readInt32LE() : undefined
}
