/**
 * The interface of a port: the connection of a machine to the forwarding worker. Implementations are a TAP
 * (tap-port.ts), a veth (veth-port.ts), a vhost-user vNIC (vhost/net-port.ts), and an emulated NIC of QEMU (stream-port.ts).
 *
 * In the arena, each frame has an offload header (frame/offload.ts), followed by the Ethernet frame without FCS. The
 * loop owns the arena; guest memory is accessed only inside a port.
 */

import type { DropIndex } from '#frame/drops.ts'

/** A batch of frames in a buffer of the loop, one after the other. */
export interface Arena {
  /** The native memory as bytes. */
  readonly bytes: Uint8Array
  /** Its address, for system calls. */
  readonly address: number
  /** Offset for the next frame. */
  end: number
  /** Number of frames in the batch. */
  count: number
  /** Offset of each frame's offload header in `bytes`. */
  readonly offset: Uint32Array
  /** Length of each frame, offload header included. */
  readonly length: Uint32Array
}

export interface Port {
  /** Whether the machine accepts frames with offload. */
  readonly takesOffload: boolean
  /** Whether the machine accepts the frames of UdpCoalescer. */
  readonly takesLongUdp?: boolean
  /** Whether the machine sends without notifications at present: the loop has to call `receive` regularly. */
  readonly isPolled?: boolean
  /** Appends up to `max` frames to the arena, as many as fit; returns their number. */
  receive(arena: Arena, max: number): number
  /** Sends the frame at `offset` (offload header included). Calls `dropped` and returns false if it is dropped. */
  send(arena: Arena, offset: number, length: number): boolean
  /** Sets the carrier state that the machine sees. Initially the carrier is up. */
  setCarrier?(up: boolean): void
  /** Returns whether the machine has set its interface up. Absent: the port cannot see that. */
  isInterfaceUp?(): boolean
  /** Calls `dropped` for the frames that the kernel has dropped because `receive` came too late. */
  countOverflows?(): void
  /** Ends a batch of `send` and `receive`: notifies the machine once. */
  flush(): void
  close(): void
}

/** Watches descriptors for ports. */
export interface DescriptorWatcher {
  /** Calls `ready` from the loop with the epoll events; `edge` makes them edge-triggered. */
  watch(fd: number, events: number, ready: (events: number) => void, edge?: boolean): void
  /** Changes the events of a watched descriptor. */
  change(fd: number, events: number): void
  unwatch(fd: number): void
}

/** Notifications of a port to the loop. */
export interface PortEvents {
  /** Frames may be available: the loop calls `receive` in this turn. */
  readable(): void
  /** Frames were dropped. */
  dropped(reason: DropIndex, frames?: number): void
  up(): void
  /** The port cannot show its machine this carrier, so the machine's driver has to. */
  carrier(up: boolean): void
  /** The machine disconnected or violated the protocol: the loop closes the port. */
  down(reason: string): void
}
