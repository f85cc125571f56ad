/** A thread's name, its policy, and its time slice (sched_setattr(2)): how long it runs before the kernel lets others run. */
import { allocate, free, libc } from './libc.ts'

/** Numbers of sched_getattr and sched_setattr, for which older C libraries have no functions. */
const callNumbers: Readonly<Record<string, readonly [get: number, set: number]>> = {
  x64: [315, 314],
  arm64: [275, 274]
}
/** struct sched_attr, and its fields. */
const attributesBytes = 48
const policyAt = 4
const sliceAt = 24
const SCHED_OTHER = 0
const SCHED_BATCH = 3

const systemCall = libc.func(
  'int64_t syscall(int64_t number, int64_t thread, uint64_t attributes, uint64_t a, uint64_t b)'
)

/**
 * Sets the time slice of the calling thread. With a shorter one, the thread runs sooner after it wakes up, but not
 * longer in total. Has no effect before Linux 6.12, and for threads with another scheduling policy.
 */
export function setTimeSlice(microseconds: number): void {
  changeAttributes(0, (view) => view.setBigUint64(sliceAt, BigInt(microseconds * 1_000), true))
}

/** Makes a thread wait for its turn when it wakes up. Its share of the processors stays the same. */
export function setBatchPolicy(thread: number): void {
  changeAttributes(thread, (view) => view.setUint32(policyAt, SCHED_BATCH, true))
}

/** Changes only a thread with the default policy. */
function changeAttributes(thread: number, change: (attributes: DataView) => void): void {
  const [get, set] = callNumbers[process.arch] ?? []
  if (get === undefined) return
  const attributes = allocate(attributesBytes)
  const { address, view } = attributes
  if (
    systemCall(get, thread, address, attributesBytes, 0) === 0 &&
    view.getUint32(policyAt, true) === SCHED_OTHER
  ) {
    change(view)
    systemCall(set, thread, address, 0, 0)
  }
  free(attributes)
}

const PR_SET_NAME = 15
const nameCall = libc.func('int prctl(int option, const char *name)')

/** Names the calling thread in the scheduler's statistics. */
export function setThreadName(name: string): void {
  nameCall(PR_SET_NAME, name)
}
