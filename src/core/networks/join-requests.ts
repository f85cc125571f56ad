/** Decides about requests to join a private network whose owner approves each host. */
import type { HostId } from '../base/ids.ts'
import { mayJoin } from '../layout/networks.ts'
import type { Spec } from '../spec/spec.ts'

/** Time after which a request expires, and for which a refusal stays in force. */
export const requestLifeMs: number = 24 * 3600_000

/** `unknown`: the answering host owns no such network. */
export const requestStates = ['approved', 'refused', 'waiting', 'unknown'] as const
export type RequestState = (typeof requestStates)[number]

/** A request as an owner's host stores it. */
export interface ReceivedRequest {
  /** When the request or its refusal expires, ms since 1970. */
  readonly until: number
  readonly isRefused: boolean
}

/** Returns an owner's answer to a host. `spec` null: it owns no such network. An offer overrules a refusal. */
export function requestState(
  spec: Spec | null,
  host: HostId,
  stored: ReceivedRequest | undefined,
  now: number
): RequestState {
  if (spec === null) return 'unknown'
  if (mayJoin(spec, host)) return 'approved'
  return stored?.isRefused === true && stored.until > now ? 'refused' : 'waiting'
}

/**
 * Combines the answers of a network's owners. Null stands for an owner that is off, or whose release knows no requests.
 * `hasOffer`: this host's copy of the record approves it. That copy can be outdated, so it counts only without answers.
 */
export function combinedState(answers: readonly (RequestState | null)[], hasOffer: boolean): RequestState {
  if (answers.every((answer) => answer === null)) return hasOffer ? 'approved' : 'waiting'
  if (answers.includes('approved')) return 'approved'
  if (answers.includes('refused')) return 'refused'
  return answers.every((answer) => answer === 'unknown') ? 'unknown' : 'waiting'
}
