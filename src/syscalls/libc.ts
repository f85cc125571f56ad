/**
 * The C library of this process, and errors of failed calls. All system calls in this folder use {@link libc}.
 * Addresses, lengths and descriptors are plain numbers (a user-space address is below 2⁴⁷ and fits a double), so a
 * call allocates nothing.
 */
import { constants } from 'node:os'
import koffi, { type LibraryHandle } from 'koffi'

/** All loaded libraries: libc, and Node's own OpenSSL. Loading a second libcrypto would crash the process. */
export const libc: LibraryHandle = koffi.load(null)

/** Loads a library whose undefined symbols are those of this process; null if it does not fit this machine. */
export function loadLibrary(path: string): LibraryHandle | null {
  try {
    return koffi.load(path)
  } catch {
    return null
  }
}

const errnoNames = new Map<number, string>(
  Object.entries(constants.errno).map(([name, value]) => [value, name])
)

/** Error numbers by name (errno(3)). */
export const errno: typeof constants.errno = constants.errno

/** A system call failed. `code` is the errno's name, as in Node's own errors. */
export class SyscallError extends Error {
  override readonly name = 'SyscallError'
  readonly code: string
  readonly errno: number
  readonly syscall: string

  constructor(syscall: string, number: number) {
    const code = errnoNames.get(number) ?? `errno ${number}`
    super(`${syscall}: ${code}`)
    this.code = code
    this.errno = number
    this.syscall = syscall
  }
}

/** Returns the error number of the last call in this thread. Read it before any other call. */
export function lastErrno(): number {
  return koffi.errno()
}

/** Returns the result of a call. Throws {@link SyscallError} if it is negative. */
export function check(result: number, syscall: string): number {
  if (result < 0) throw new SyscallError(syscall, koffi.errno())
  return result
}

/** Native memory of this process: its bytes, and their address for calls. */
export interface NativeMemory {
  readonly address: number
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly view: DataView<ArrayBuffer>
}

const callocCall = libc.func('uint64_t calloc(uint64_t count, uint64_t size)')
const freeCall = libc.func('void free(uint64_t address)')

/**
 * Allocates `size` zeroed bytes at a fixed address. The kernel provides each page at its first use. Meant for buffers
 * that live as long as their thread. Throws {@link SyscallError}: ENOMEM.
 */
export function allocate(size: number): NativeMemory {
  const address = Number(callocCall(1, size))
  if (address === 0) throw new SyscallError('calloc', errno.ENOMEM)
  const buffer = koffi.view(BigInt(address), size)
  return { address, bytes: new Uint8Array(buffer), view: new DataView(buffer) }
}

/** Frees native memory. Its views must not be used afterwards. */
export function free(memory: NativeMemory): void {
  freeCall(memory.address)
}

const adviseCall = libc.func('int madvise(uint64_t address, uint64_t length, int advice)')
const MADV_DONTNEED = 4
const pageBytes = libc.func('int getpagesize()')() as number

/** Returns the whole pages within `length` bytes at `at` to the kernel. They are zero at their next use. */
export function discardPages(memory: NativeMemory, at: number, length: number): void {
  const start = Math.ceil((memory.address + at) / pageBytes) * pageBytes
  const end = Math.floor((memory.address + at + length) / pageBytes) * pageBytes
  if (start < end) adviseCall(start, end - start, MADV_DONTNEED)
}

const closeCall = libc.func('int close(int fd)')
const readCall = libc.func('int64_t read(int fd, uint64_t buffer, uint64_t length)')
const writeCall = libc.func('int64_t write(int fd, uint64_t buffer, uint64_t length)')

/** Closes a descriptor (close(2)). Never throws: the descriptor is closed even if the call fails. */
export function close(fd: number): void {
  closeCall(fd)
}

/** Calls `prepare`, and returns the descriptor. Closes it if that throws. */
export function prepareDescriptor(fd: number, prepare: (fd: number) => void): number {
  try {
    prepare(fd)
    return fd
  } catch (error: unknown) {
    close(fd)
    throw error
  }
}

/** Reads into native memory (read(2)); negative on failure, see {@link lastErrno}. */
export function readInto(fd: number, address: number, length: number): number {
  return readCall(fd, address, length) as number
}

/** Writes from native memory (write(2)); negative on failure, see {@link lastErrno}. */
export function writeFrom(fd: number, address: number, length: number): number {
  return writeCall(fd, address, length) as number
}
