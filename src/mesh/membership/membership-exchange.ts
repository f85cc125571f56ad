/**
 * The membership exchange: two peers present their memberships to each other, on a stream of its own.
 *
 *     1. initiator → responder: its presentation, empty if it has none
 *     2. responder → initiator: its verdict on that, and its own presentation if the verdict is `admitted`
 *     3. initiator → responder: its verdict
 *
 * Both are members if both verdicts are `admitted`. A peer that presents nothing gets no presentation. The
 * verdict `refused` may be followed by a reason.
 */
import { lpStream } from '@libp2p/utils'
import { concat } from 'uint8arrays/concat'
import { maxPresentationBytes } from '../bounds.ts'
import type { Stream } from '@libp2p/interface'

/** `stranger`: one side has no membership. `refused`: one side's membership is not accepted. */
export type ExchangeOutcome = 'member' | 'stranger' | 'refused'

export interface ExchangeParty {
  readonly presentation: Uint8Array | null
  readonly admit: (presented: Uint8Array) => boolean
  /** Returns the reason sent with a refusal; empty: none. */
  readonly refusalReason: (presented: Uint8Array) => Uint8Array
  /** Called with the reason when the peer refuses this host's membership. */
  readonly onRefused: (reason: Uint8Array) => void
}

const verdicts = { stranger: 0, admitted: 1, refused: 2 } as const
type VerdictByte = (typeof verdicts)[keyof typeof verdicts]

const limits = {
  maxDataLength: maxPresentationBytes + 1,
  maxBufferSize: maxPresentationBytes * 2
}
const nothing = new Uint8Array()

/** Runs the initiator's side. Throws if the peer aborts or violates the protocol. */
export async function initiateExchange(
  stream: Stream,
  party: ExchangeParty,
  signal: AbortSignal
): Promise<ExchangeOutcome> {
  const wire = lpStream(stream, limits)
  await wire.write(party.presentation ?? nothing, { signal })
  const answer = (await wire.read({ signal })).subarray()
  const theirVerdict = readTheirVerdict(party, answer)
  const presented = answer.subarray(1)
  const ourVerdict = theirVerdict === verdicts.admitted ? judge(party, presented) : verdicts.stranger
  await wire.write(concat([Uint8Array.of(ourVerdict), reasonFor(party, ourVerdict, presented)]), { signal })
  await stream.close({ signal })
  return outcome(theirVerdict, ourVerdict)
}

/** Runs the responder's side. Throws as {@link initiateExchange} does. */
export async function answerExchange(
  stream: Stream,
  party: ExchangeParty,
  signal: AbortSignal
): Promise<ExchangeOutcome> {
  const wire = lpStream(stream, limits)
  const presented = (await wire.read({ signal })).subarray()
  const ourVerdict = judge(party, presented)
  const presentation = ourVerdict === verdicts.admitted ? (party.presentation ?? nothing) : nothing
  const reason = reasonFor(party, ourVerdict, presented)
  await wire.write(concat([Uint8Array.of(ourVerdict), presentation, reason]), { signal })
  const theirVerdict = readTheirVerdict(party, (await wire.read({ signal })).subarray())
  await stream.close({ signal })
  return outcome(theirVerdict, ourVerdict)
}

/** Returns this host's verdict on a peer. Without an own membership, this host treats every peer as a stranger. */
function judge(party: ExchangeParty, presented: Uint8Array): VerdictByte {
  if (party.presentation === null || presented.byteLength === 0) return verdicts.stranger
  return party.admit(presented) ? verdicts.admitted : verdicts.refused
}

function reasonFor(party: ExchangeParty, verdict: VerdictByte, presented: Uint8Array): Uint8Array {
  const reason = verdict === verdicts.refused ? party.refusalReason(presented) : nothing
  return reason.byteLength > maxPresentationBytes ? nothing : reason
}

/** Reads the peer's verdict on this host, and the reason of a refusal. */
function readTheirVerdict(party: ExchangeParty, message: Uint8Array): VerdictByte {
  const verdict = readVerdict(message[0])
  if (verdict === verdicts.refused && message.byteLength > 1) party.onRefused(message.subarray(1))
  return verdict
}

function outcome(theirVerdict: VerdictByte, ourVerdict: VerdictByte): ExchangeOutcome {
  if (theirVerdict === verdicts.refused || ourVerdict === verdicts.refused) return 'refused'
  return theirVerdict === verdicts.admitted && ourVerdict === verdicts.admitted ? 'member' : 'stranger'
}

function readVerdict(byte: number | undefined): VerdictByte {
  if (byte !== 0 && byte !== 1 && byte !== 2) throw new Error('the peer sent an invalid verdict')
  return byte
}
