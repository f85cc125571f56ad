/**
 * The native memory of a worker. Frames, datagrams and parts of frames are all in one buffer, so that a position is
 * one number and data is moved with copyWithin. Unused areas take no memory: the kernel provides pages at their first
 * use.
 */
import { maxDatagramBytes, reorderWindow } from '#frame/trunk/datagram.ts'
import { DropCounters } from '#frame/drops.ts'
import { frameStoreBytes } from '#frame/queues/frame-store.ts'
import { FrameSplitter, splitAreaBytes } from '#frame/offload.ts'
import { coalescedBytes, UdpCoalescer } from '#frame/udp-coalescer.ts'
import { assemblyBytes } from '#frame/trunk/unpacker.ts'
import { allocate, type NativeMemory } from '#syscalls/libc.ts'
import type { Arena } from './port.ts'
import { replicationAreaBytes } from './replicated-frame.ts'

/** Datagrams per sendmmsg. */
export const batchSlots = 64
/** Datagrams with frames: those of one turn of the loop. */
export const dataSlots = 256
/** Messages per recvmmsg, each with as many datagrams as the kernel coalesces. */
export const receiveSlots = 32
export const receiveSlotBytes = 65_536
/** Longest message between forwarding threads: room for three of the longest frames. */
export const passedBytes: number = 4 * receiveSlotBytes
/** Control datagrams per sendmmsg. */
export const controlSlots = 32
/** Size of a slot: one datagram with headroom, a multiple of a cache line. */
export const slotBytes = 2048
/** Maximum number of kept datagrams with incomplete frames, for all trunks together. */
export const fragmentSlots: number = reorderWindow
/** Maximum number of waiting and delayed frames, for all ports together: 256 MiB. 200 ms at 1 Gbit/s need 16,500. */
export const delayedFrames = 131_072
/** Maximum number of frames of 1,500 bytes that wait for a busy uplink: 250 ms at 100 Mbit/s. */
export const waitingFrames = 2048
/** Maximum number of frames of 1,500 bytes that wait to be copied to all ports of their vLAN. */
export const floodedFrames = 2048
/**
 * Maximum length of a frame that contains several UDP packets from a machine, offload header included. It fits into one
 * datagram, so that a lost datagram does not cost more packets.
 */
const combinedBytes = 1_344
/** Maximum number of frames that are received from one port per turn of the loop. */
export const portBatch = 64
/**
 * Bytes for these frames: room for seven of the longest. More would let a busy port delay other ports for milliseconds.
 */
const arenaBytes = 512 * 1024

export interface Buffers {
  readonly memory: NativeMemory
  readonly receiveAt: number
  /** Area for a message of another forwarding thread (thread-links.ts). */
  readonly passedAt: number
  readonly dataAt: number
  readonly controlAt: number
  readonly relayAt: number
  readonly fragmentsAt: number
  readonly assemblyAt: number
  readonly delayedAt: number
  readonly waitingAt: number
  readonly floodedAt: number
  /** Area for a burst that leaves a link. */
  readonly burstAt: number
  /** Area for a frame with the trailer of replicated-frame.ts. */
  readonly replicationAt: number
  /** Areas for a frame with the tag of sender-tags.ts, and for one that has lost it. */
  readonly taggedAt: number
  readonly untaggedAt: number
  /** Divides the frames that get a tag, while `splitter` may be in use. */
  readonly tagSplitter: FrameSplitter
  /** Start of the frames received from a port; they may fill the rest of the memory. */
  readonly arenaAt: number
  readonly arena: Arena
  /** Divides frames with offload for receivers that do not support it. */
  readonly splitter: FrameSplitter
  /** Combine UDP packets from a machine, and to a machine. */
  readonly fromMachine: UdpCoalescer
  readonly toMachine: UdpCoalescer
  /** Dropped frames of the worker. */
  readonly drops: DropCounters
}

/** Allocates a worker's memory, which lives as long as the worker. */
export function allocateBuffers(): Buffers {
  // The first slot needs headroom before it: a cache line.
  const receiveAt = 64
  const passedAt = receiveAt + receiveSlots * receiveSlotBytes
  const dataAt = passedAt + passedBytes
  const controlAt = dataAt + dataSlots * slotBytes
  const relayAt = controlAt + controlSlots * slotBytes
  const fragmentsAt = relayAt + batchSlots * slotBytes
  const assemblyAt = fragmentsAt + fragmentSlots * maxDatagramBytes
  const delayedAt = Math.ceil((assemblyAt + assemblyBytes) / 64) * 64
  const waitingAt = delayedAt + frameStoreBytes(delayedFrames)
  const floodedAt = waitingAt + frameStoreBytes(waitingFrames)
  const splitAt = floodedAt + frameStoreBytes(floodedFrames)
  const coalescedAt = Math.ceil((splitAt + splitAreaBytes) / 64) * 64
  const combinedAt = Math.ceil((coalescedAt + coalescedBytes) / 64) * 64
  const burstAt = Math.ceil((combinedAt + combinedBytes) / 64) * 64
  const replicationAt = Math.ceil((burstAt + splitAreaBytes) / 64) * 64
  const taggedAt = Math.ceil((replicationAt + replicationAreaBytes) / 64) * 64
  const untaggedAt = Math.ceil((taggedAt + splitAreaBytes) / 64) * 64
  const tagSplitAt = Math.ceil((untaggedAt + splitAreaBytes) / 64) * 64
  const arenaAt = Math.ceil((tagSplitAt + splitAreaBytes) / 64) * 64
  const memory = allocate(arenaAt + arenaBytes)
  const arena: Arena = {
    bytes: memory.bytes,
    address: memory.address,
    end: arenaAt,
    count: 0,
    offset: new Uint32Array(portBatch),
    length: new Uint32Array(portBatch)
  }
  return {
    memory,
    receiveAt,
    passedAt,
    dataAt,
    controlAt,
    relayAt,
    fragmentsAt,
    assemblyAt,
    delayedAt,
    waitingAt,
    floodedAt,
    burstAt,
    replicationAt,
    taggedAt,
    untaggedAt,
    tagSplitter: new FrameSplitter(memory.bytes, memory.view, tagSplitAt),
    arenaAt,
    arena,
    splitter: new FrameSplitter(memory.bytes, memory.view, splitAt),
    fromMachine: new UdpCoalescer(memory.bytes, memory.view, combinedAt, combinedBytes),
    toMachine: new UdpCoalescer(memory.bytes, memory.view, coalescedAt),
    drops: new DropCounters()
  }
}
