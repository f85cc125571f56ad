/** The drivers of the tests that all drivers share. The group `qemu` repeats the files `*.drivers.test.ts` with `qemu`. */
import assert from 'node:assert/strict'
import type { MachineDriver } from '#core/spec/drivers.ts'

const chosen = process.env['VIOLIN_TEST_DRIVER'] ?? 'uml'
assert.ok(chosen === 'uml' || chosen === 'qemu', 'VIOLIN_TEST_DRIVER is uml or qemu')

/** The driver of the machines that have a kernel of their own. */
export const vmDriver: 'uml' | 'qemu' = chosen
export const testedDrivers: readonly MachineDriver[] = ['netns', vmDriver]
