/** Returns memory to the kernel that this process does not use. */
import { existsSync, readFileSync } from 'node:fs'
import { loadLibc } from './libc.ts'

const MADV_RANDOM = 1
const MADV_DONTNEED = 4
const M_TRIM_THRESHOLD = -1
const M_MMAP_THRESHOLD = -3
const M_ARENA_MAX = -8
/** The initial value of both thresholds. glibc raises them to megabytes when a program frees its source text. */
const thresholdBytes = 128 * 1024

interface MemoryCalls {
  readonly malloc_trim: (keptBytes: number) => number
  readonly mallopt: (parameter: number, value: number) => number
  readonly madvise: (address: bigint, length: bigint, advice: number) => number
}

/** The first call of {@link releaseMemory} releases code, and so does each further one after this number. */
const codeReleaseInterval = 20

/** Loaded at the first use. */
let calls: MemoryCalls | undefined
let callCount = 0

/**
 * Releases free memory, which takes 1 ms: the C library keeps 13 MB that a daemon needs only during its start. Some
 * calls also release code that is not in use, which takes 5 ms: a daemon uses only 20 of 57 MB after its start.
 */
export function releaseMemory(): void {
  // The kernel maps the code that is still needed again, from its cache of the files.
  if (callCount++ % codeReleaseInterval === 0) adviseOnCode(MADV_DONTNEED)
  releaseFreeMemory()
}

export function releaseFreeMemory(): void {
  calls ??= loadCalls()
  calls.malloc_trim(0)
}

/** Makes the C library release large blocks at once, and use one pool for all further threads. */
export function keepNoFreeMemory(): void {
  calls ??= loadCalls()
  calls.mallopt(M_TRIM_THRESHOLD, thresholdBytes)
  calls.mallopt(M_MMAP_THRESHOLD, thresholdBytes)
  calls.mallopt(M_ARENA_MAX, 1)
}

/** Makes the kernel read only the pages of code that run. In a small page cache, read-ahead evicts code that is in use. */
export function disableCodeReadAhead(): void {
  adviseOnCode(MADV_RANDOM)
}

/** Only glibc has malloc_trim(3) and mallopt(3). */
function loadCalls(): MemoryCalls {
  try {
    const libc = loadLibc()
    return {
      malloc_trim: libc.func('int malloc_trim(uint64_t pad)') as MemoryCalls['malloc_trim'],
      mallopt: libc.func('int mallopt(int parameter, int value)') as MemoryCalls['mallopt'],
      madvise: libc.func(
        'int madvise(uint64_t address, uint64_t length, int advice)'
      ) as MemoryCalls['madvise']
    }
  } catch {
    return { malloc_trim: () => 0, mallopt: () => 0, madvise: () => 0 }
  }
}

/** Calls madvise(2) for programs and libraries. Leaves out writable parts and those that differ from the file. */
function adviseOnCode(advice: number): void {
  // A jail may have no /proc.
  if (!existsSync('/proc/self/smaps')) return
  calls ??= loadCalls()
  for (const part of readFileSync('/proc/self/smaps', 'utf8').split(/^(?=[0-9a-f]+-)/m)) {
    const range = /^([0-9a-f]+)-([0-9a-f]+) r-.p [^/\n]*\/.*$/m.exec(part)
    if (range === null || !/^Anonymous: +0 kB$/m.test(part)) continue
    const [start, end] = range.slice(1).map((address) => BigInt(`0x${address}`)) as [bigint, bigint]
    calls.madvise(start, end - start, advice)
  }
}
