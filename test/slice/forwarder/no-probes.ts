import assert from 'node:assert/strict'
import { WorkerProbes } from '#slice/forwarder/ports/probes.ts'

/** The probes of a worker that no trace watches. */
export const noProbes: WorkerProbes = new WorkerProbes(new Uint8Array(0), {
  now: () => 0,
  report: () => assert.fail('a report without a watch')
})
