/** Trades processor time for memory on a host that has little of it. Other hosts keep the faster defaults. */
import { totalmem } from 'node:os'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { disableCodeReadAhead, keepNoFreeMemory, releaseFreeMemory } from './release-memory.ts'

/** A host is small up to this memory, or this limit of the process's control group. */
const smallHostBytes = 256 * 2 ** 20
const checkIntervalMs = 1_000
/** The heap is compacted when it has grown by this share, and by more than the young generation alone can add. */
const growthShare = 0.1
const minGrowthBytes = 3 * 2 ** 20
const sizeFlag = '--optimize-for-size'
/** The last compiler, Turbofan, stays on: the rates of forwarder and relay depend on it. */
const runtimeFlags = [sizeFlag, '--semi-space-growth-factor=1', '--no-sparkplug', '--no-maglev']

function isSmallHost(): boolean {
  // A slice cannot see the limit from inside its jail.
  if (process.execArgv.includes(sizeFlag)) return true
  return Math.min(totalmem(), process.constrainedMemory() || Infinity) <= smallHostBytes
}

/** Returns the additional Node flags for a daemon or slice on this host. */
export function smallHostFlags(): readonly string[] {
  return isSmallHost() ? [...runtimeFlags, '--v8-pool-size=1', '--expose-gc'] : []
}

/** Keeps this process small from now on, if its host is small. */
export function adaptToSmallHost(): void {
  if (!isSmallHost()) return
  keepNoFreeMemory()
  disableCodeReadAhead()
  globalThis.gc ??= setFlagsLate()
  let compactedBytes = 0
  // V8 itself compacts only after some idle seconds. A join needs the memory earlier, for its slice.
  setInterval(() => {
    if (heapBytes() - compactedBytes < Math.max(growthShare * compactedBytes, minGrowthBytes)) return
    compactOnSmallHost()
    compactedBytes = heapBytes()
  }, checkIntervalMs).unref()
}

/** Frees the garbage of this thread. A worker that blocks in epoll runs no timers, and calls this once after its start. */
export function compactOnSmallHost(): void {
  if (!isSmallHost()) return
  globalThis.gc?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  releaseFreeMemory()
}

/** Sets the flags in a command or task, which starts without them and needs no compiler. Returns the garbage collector. */
function setFlagsLate(): NodeJS.GCFunction {
  for (const flag of [...runtimeFlags, '--no-turbofan', '--expose-gc']) setFlagsFromString(flag)
  return runInNewContext('gc') as NodeJS.GCFunction
}

function heapBytes(): number {
  const heap = getHeapStatistics()
  return heap.total_physical_size + heap.external_memory
}
