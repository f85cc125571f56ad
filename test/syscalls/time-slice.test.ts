import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { release } from 'node:os'
import { test } from 'node:test'
import { setTimeSlice } from '#syscalls/time-slice.ts'

const [major = 0, minor = 0] = release().split('.').map(Number)
const isSupported = major > 6 || (major === 6 && minor >= 12)

/** Returns the time slice of this thread in nanoseconds (proc(5)). */
function timeSlice(): number {
  return Number(/se\.slice\s*:\s*(\d+)/.exec(readFileSync('/proc/thread-self/sched', 'utf8'))?.[1])
}

test(
  'a thread gets another time slice',
  { skip: isSupported ? false : 'this kernel is older than 6.12' },
  () => {
    const before = timeSlice()
    setTimeSlice(100)
    assert.equal(timeSlice(), 100_000)
    setTimeSlice(before / 1_000)
    assert.equal(timeSlice(), before)
  }
)
