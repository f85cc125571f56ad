/**
 * Checks that a command failed for the expected reason. A status other than 0 proves little: a missing machine, a
 * missing program and a wrong option give one, too.
 */
import assert from 'node:assert/strict'
import type { Outcome } from '#test-mesh/host.ts'

/** The output of a `ping` that got no answer, or that its kernel did not send. */
const noAnswer = / 100% packet loss|ping: (connect|sendto): Network is unreachable/

/** Returns whether a command failed with this reason in its output. */
export function hasFailed({ status, stdout, stderr }: Outcome, reason: RegExp): boolean {
  return status !== 0 && reason.test(stdout + stderr)
}

export function failed(outcome: Outcome, reason: RegExp): void {
  assert.ok(hasFailed(outcome, reason), `expected a failure with ${reason}: ${JSON.stringify(outcome)}`)
}

/** Returns whether `ping` ran, and got no answer. */
export function isUnanswered(outcome: Outcome): boolean {
  return hasFailed(outcome, noAnswer)
}

/** Checks that `ping` ran, and got no answer. */
export function unanswered(outcome: Outcome): void {
  failed(outcome, noAnswer)
}

/** Returns whether `ping` got an answer. Throws if it did not run. */
export function isAnswered(outcome: Outcome): boolean {
  if (outcome.status !== 0) unanswered(outcome)
  return outcome.status === 0
}
