/**
 * Decides which TCP segments of a long frame arrive together, as from a network card with interrupt moderation. Such a
 * burst costs its receiver one system call. It has nothing to do with the setting `bursts`, which is a model of loss.
 */
import { isLongTcp, offloadAt } from '../offload.ts'
import type { LinkImpairment } from './settings.ts'

/** Longest time for which a segment waits for the later ones of its burst. A longer time would save more work. */
export const maxBurstMs = 0.1
/** Links up to this rate deliver each segment at its own time. */
const maxSingleRateBps = 200_000_000
/** Each waiting segment has an entry on the heap. This length bounds their number by the memory of their frames. */
const minSegmentBytes = 512
/** Keeps a rounding error from excluding the last segment of a burst. */
const roundingMs = 1e-5

/** Returns whether a link with this mean rate carries bursts. Jitter and reordering give each segment its own time. */
export function carriesBursts({ jitterMs, reorder }: LinkImpairment, rateBps: number): boolean {
  return rateBps > maxSingleRateBps && jitterMs === 0 && reorder === 0
}

/** Returns whether the segments of the frame whose offload header is at `at` can travel in bursts. */
export function suitsBursts(
  memory: { readonly bytes: Uint8Array; readonly view: DataView },
  at: number
): boolean {
  return isLongTcp(memory.bytes, at) && memory.view.getUint16(at + offloadAt.segment, true) >= minSegmentBytes
}

/** Returns how long the first segment of a burst waits. `followingBytes` are the later segments of its long frame. */
export function burstWaitMs(rateBps: number, bytes: number, followingBytes: number): number {
  const bytesPerMs = rateBps / 8_000
  const maxBytes = Math.floor(((maxBurstMs - roundingMs) * bytesPerMs) / bytes) * bytes
  return Math.min(followingBytes, maxBytes) / bytesPerMs + roundingMs
}
